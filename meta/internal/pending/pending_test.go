package pending

import (
	"fmt"
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// TestViewVisibility checks which pending writes each session sees, and which it must wait for.
func TestViewVisibility(t *testing.T) {
	base := kv.NewMem()
	for _, k := range []string{"a", "b", "d", "g"} {
		base.Set([]byte(k), []byte("base"))
	}
	p := New()
	add := func(g Gen, s fs.SessionID, set string, del string) *kv.Overlay {
		o := kv.NewOverlay(base)
		for _, k := range set {
			o.Set([]byte(string(k)), fmt.Append(nil, s, ".", g))
		}
		for _, k := range del {
			o.Delete([]byte(string(k)))
		}
		p.Add(o, g, s)
		return o
	}
	first := add(1, 1, "ax", "")
	add(2, 2, "b", "g")
	add(3, 1, "bx", "")
	scan := func(v *View) (out []string) {
		if err := v.Scan(nil, nil, false, func(k, val []byte) bool {
			out = append(out, string(k)+"="+string(val))
			return true
		}); err != nil {
			t.Fatal(err)
		}
		return out
	}
	for _, c := range []struct {
		session fs.SessionID
		key     string
		foreign Gen
	}{{1, "a", 0}, {2, "a", 1}, {1, "b", 2}, {2, "b", 3}, {1, "g", 2}, {2, "g", 0}, {1, "d", 0}, {3, "x", 3}, {1, "x", 0}} {
		v := &View{p: p, base: base, session: c.session}
		if _, _, err := v.Get([]byte(c.key)); err != nil || v.foreign != c.foreign {
			t.Errorf("session %d reading %s waits for %d, want %d, %v", c.session, c.key, v.foreign, c.foreign, err)
		}
	}
	if got := scan(&View{p: p, base: base, session: 1}); !slices.Equal(got, []string{"a=1.1", "b=1.3", "d=base", "x=1.3"}) {
		t.Errorf("the full view has %v", got)
	}
	if got := scan(&View{p: p, base: base, session: 2, ownOnly: true}); !slices.Equal(got,
		[]string{"a=base", "b=base", "d=base"}) {
		t.Errorf("session 2's own view has %v", got)
	}
	first.Flush(base)
	p.Drop(first, 1)
	if got := scan(&View{p: p, base: base, session: 1}); !slices.Equal(got, []string{"a=1.1", "b=1.3", "d=base", "x=1.3"}) {
		t.Errorf("after the first Tx is applied, the view has %v", got)
	}
	if p.keys.Len() != 3 {
		t.Errorf("%d keys are pending", p.keys.Len())
	}
}

// TestLayersAgainstModel adds and drops Txs, of which some get layers, and compares each read with
// the list of the pending Txs.
func TestLayersAgainstModel(t *testing.T) {
	defer func(keys int) { layerKeys = keys }(layerKeys)
	layerKeys = 3
	rng := testkit.Rand(t)
	base, p := kv.NewMem(), New()
	var txs []layer

	for gen := Gen(1); gen < 3000; gen++ {
		tx := layer{kv.NewOverlay(base), gen, fs.SessionID(1 + rng.IntN(2))}
		for range 1 + rng.IntN(5) {
			if key := []byte{byte(rng.IntN(8))}; rng.IntN(3) == 0 {
				tx.delta.Delete(key)
			} else {
				tx.delta.Set(key, fmt.Append(nil, gen))
			}
		}
		p.Add(tx.delta, gen, tx.session)
		txs = append(txs, tx)
		for len(txs) > rng.IntN(8) {
			txs[0].delta.Flush(base)
			p.Drop(txs[0].delta, txs[0].gen)
			txs = txs[1:]
		}

		lo := byte(rng.IntN(8))
		from, to := []byte{lo}, []byte{lo + 1 + byte(rng.IntN(3))}
		model, foreign := kv.NewOverlay(base), Gen(0)
		for _, tx := range txs {
			tx.delta.Flush(model)
			for key := from[0]; key < to[0]; key++ {
				if tx.session != 1 && tx.delta.Changed([]byte{key}) {
					foreign = tx.gen
				}
			}
		}

		scanned, got := p.View(base, 1), p.View(base, 1)
		want := scanAll(t, model, from, to)
		if have := scanAll(t, scanned, from, to); have != want || scanned.Foreign() != foreign {
			t.Fatalf("a scan finds %s and waits for %d; want %s and %d", have, scanned.Foreign(), want, foreign)
		}
		if have := getAll(t, got, from[0], to[0]); have != want || got.Foreign() != foreign {
			t.Fatalf("reads find %s and wait for %d; want %s and %d", have, got.Foreign(), want, foreign)
		}
	}
}

func scanAll(t *testing.T, r kv.Reader, from, to []byte) (all string) {
	err := r.Scan(from, to, false, func(k, v []byte) bool {
		all += fmt.Sprintf("%d=%s ", k[0], v)
		return true
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func getAll(t *testing.T, r kv.Reader, from, to byte) (all string) {
	for key := from; key < to; key++ {
		v, ok, err := r.Get([]byte{key})
		if err != nil {
			t.Fatal(err)
		}
		if ok {
			all += fmt.Sprintf("%d=%s ", key, v)
		}
	}
	return all
}
