package state

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// TestMisplaced checks that a scan with any batch size finds exactly the files that a check of each
// file finds.
func TestMisplaced(t *testing.T) {
	w, seed := newWorld(t), testkit.Rand(t)
	var files []fs.Ino
	for i := range 60 {
		f := w.file(fs.RootIno, fmt.Sprint(i))
		files = append(files, f)
		for range seed.IntN(12) { // overwrites make stripes dead
			e := fs.Extent{Off: int64(seed.IntN(5)) * 50, Len: 100}
			if seed.IntN(8) == 0 {
				e.Inline = make([]byte, e.Len)
				w.do(&fs.Commit{Ino: f, Extents: []fs.Extent{e}})
				continue
			}
			w.str++
			e.PG, e.Stripe, e.StripeLen = fs.PGID(1+seed.IntN(3)), w.str, 100
			w.do(&fs.Commit{Ino: f, Extents: []fs.Extent{e}, Stripes: []fs.Stripe{{ID: e.Stripe, PG: e.PG, Len: 100}}})
		}
	}
	lost := w.str - 5
	w.v.Delete(key1(nil, tagStripe, lost))
	for _, what := range []fs.Misplacement{
		{}, {Groups: []fs.PGID{1}}, {Groups: []fs.PGID{2, 3}}, {Groups: []fs.PGID{9}}, {Dangling: true},
	} {
		want := slices.DeleteFunc(slices.Clone(files), func(f fs.Ino) bool {
			_, extents, err := Extents(w.v, f, 0, math.MaxInt64)
			if err != nil {
				t.Fatal(err)
			}
			return !slices.ContainsFunc(extents, func(e fs.Extent) bool {
				switch {
				case len(what.Groups) > 0:
					return e.Inline == nil && slices.Contains(what.Groups, e.PG)
				case what.Dangling:
					return e.Inline == nil && e.Stripe == lost
				case e.Inline != nil:
					return true
				}
				s, err := GetStripe(w.v, e.Stripe)
				if err != nil && e.Stripe != lost {
					t.Fatal(err)
				}
				return s.MostlyDead()
			})
		})
		for _, limit := range []int{1, 2, 7, 1000} {
			var got []fs.Ino
			for from := (fs.Spot{}); ; {
				found, err := Misplaced(w.v, what, from, limit)
				if err != nil {
					t.Fatal(err)
				}
				got = append(got, found.Files...)
				from = found.Next
				if from == (fs.Spot{}) {
					break
				}
			}
			got = slices.Compact(got)
			if !slices.Equal(got, want) {
				t.Errorf("%+v, %d at a time: %v, want %v", what, limit, got, want)
			}
		}
		if len(what.Groups) > 0 {
			var got []fs.Ino
			groups := func(id fs.StripeID) bool {
				s, _ := GetStripe(w.v, id)
				return id == lost || slices.Contains(what.Groups, s.PG)
			}
			for from := (fs.Spot{}); ; {
				files, next, err := FilesOn(w.v, groups, from, 3)
				if err != nil {
					t.Fatal(err)
				}
				got = append(got, files...)
				from = next
				if from == (fs.Spot{}) {
					break
				}
			}
			for _, f := range want {
				if !slices.Contains(got, f) {
					t.Errorf("%+v: file %d is on their stripes, but the scan found only %v", what, f, got)
				}
			}
		}
		if len(want) == len(files) || len(want) == 0 && !slices.Contains(what.Groups, 9) && !what.Dangling {
			t.Errorf("%+v: %d of %d files, so the test is vacuous", what, len(want), len(files))
		}
	}
}
