package pending

import (
	"fmt"
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/kv"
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
