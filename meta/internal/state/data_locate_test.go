package state

import (
	"testing"

	"github.com/wakefs/wakefs/fs"
)

func TestLocate(t *testing.T) {
	w := newWorld(t)
	first, second := fs.Location{Pack: 7, Off: 1, Len: 2}, fs.Location{Pack: 8, Len: 2}
	damaged := func(l fs.Location) fs.Location {
		l.Damaged = true
		return l
	}
	expect := func(when string, want fs.Location, counted uint64) {
		t.Helper()
		s, err := GetStripe(w.v, w.str)
		w.must(err)
		rows, err := Census(w.v)
		w.must(err)
		if sum := SumCensus(rows); s.Offsite != want || sum.OffsiteBytes != counted {
			t.Errorf("%s: the location is %+v, and the census %+v", when, s.Offsite, sum)
		}
		w.check()
	}
	w.do(&fs.Upgrade{})
	w.do(&fs.Locate{Stripe: w.str, At: first}) // it does not exist
	w.do(&fs.Commit{
		Ino:     w.file(fs.RootIno, "a"),
		Extents: []fs.Extent{{Len: 100, PG: 1, Stripe: w.str, StripeLen: 100}},
		Stripes: []fs.Stripe{{ID: w.str, PG: 1, Len: 100, Offsite: first}},
	})
	expect("claimed by a mount", fs.Location{}, 0)
	w.do(&fs.Locate{Stripe: w.str, At: first})
	expect("sent", first, 100)
	w.do(&fs.Locate{Stripe: w.str, At: damaged(first)})
	expect("damaged", damaged(first), 0)
	w.do(&fs.Locate{Stripe: w.str, At: second}, &fs.Locate{Stripe: w.str, At: damaged(first)})
	expect("sent again, with a late report", second, 100)
	w.fails(fs.KindInvalid, &fs.Locate{Stripe: w.str})
}
