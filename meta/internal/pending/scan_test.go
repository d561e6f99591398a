package pending

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/wakefs/wakefs/meta/internal/kv"
)

// TestScanInParts compares scans over many pending writes with those of one store that has them.
func TestScanInParts(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	base, all, p := kv.NewMem(), kv.NewMem(), New()
	delta := kv.NewOverlay(base)
	for i := range 200 {
		key := []byte{byte(i)}
		if rng.IntN(2) == 0 {
			base.Set(key, []byte("old"))
			all.Set(key, []byte("old"))
		}
		switch rng.IntN(3) {
		case 0:
			delta.Set(key, []byte("new"))
			all.Set(key, []byte("new"))
		case 1:
			delta.Delete(key)
			all.Delete(key)
		}
	}
	p.Add(delta, 1, 1)

	for range 500 {
		var lo, hi []byte
		if rng.IntN(4) > 0 {
			lo = []byte{byte(rng.IntN(100))}
		}
		if rng.IntN(4) > 0 {
			hi = []byte{byte(100 + rng.IntN(100))}
		}
		reverse, limit := rng.IntN(2) == 0, 1+rng.IntN(150)
		scan := func(r kv.Reader) (list []string) {
			err := r.Scan(lo, hi, reverse, func(k, v []byte) bool {
				list = append(list, string(k)+string(v))
				return len(list) < limit
			})
			if err != nil {
				t.Fatal(err)
			}
			return list
		}
		view := p.View(base, 2)
		got, want := scan(view), scan(all)
		if !slices.Equal(got, want) {
			t.Fatalf("[%x, %x), reverse: %v: got %q, want %q", lo, hi, reverse, got, want)
		}
		if len(got) > 30 && view.Foreign() != 1 {
			t.Fatal("the scan has read another session's writes, and does not say so")
		}
	}
}
