package state

import (
	"bytes"
	"maps"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// earlierFS is a copy of a randomFS, with its data.
type earlierFS struct {
	state  kv.Reader
	shards map[fs.StripeID][]byte
}

func (s *randomFS) copyAll() earlierFS {
	state := kv.NewMem()
	s.must(s.v.Scan([]byte{0}, []byte{0xff}, false, func(k, v []byte) bool {
		state.Set(bytes.Clone(k), bytes.Clone(v))
		return true
	}))
	return earlierFS{state, maps.Clone(s.shards)}
}

// compareEarlier checks all that FindEarlier finds, and returns for how many uses it finds nothing.
func (s *randomFS) compareEarlier(old earlierFS) (missed int) {
	for id := range s.shards {
		uses, err := UsesOf(s.v, id)
		s.must(err)
		for _, u := range uses {
			list, err := FindEarlier(old.state, &u)
			s.must(err)
			if list == nil {
				missed++
				continue
			}
			var got []byte
			for _, e := range list {
				if e.Inline == nil {
					e.Inline = old.shards[e.Stripe][e.StripeOff:][:e.Len]
				}
				got = append(got, e.Inline...)
			}
			if want := s.bytes(&u.Extent); !bytes.Equal(got, want) {
				s.t.Fatalf("%+v has %q, and the earlier state gives %q", u, want, got)
			}
			s.tally["uses found"]++
		}
	}
	return missed
}

// TestFindEarlierModel checks that all data is found if it was only moved, and that no change makes
// the wrong data pass for it.
func TestFindEarlierModel(t *testing.T) {
	testkit.Slow(t)
	eachRandomFS(t, func(s *randomFS) {
		s.upgrades = true
		for c := s.counters(); !c.Indexed(); c = s.counters() {
			s.upkeep()
		}
		for range 4 {
			old := s.copyAll()
			s.evacuate()
			if missed := s.compareEarlier(old); missed > 0 {
				s.t.Fatalf("%d uses are not found after a move", missed)
			}
			for step := range 60 {
				switch x := s.rnd.IntN(20); {
				case x < 9:
					s.program()
				case x < 11:
					s.call()
				case x < 16:
					s.upkeep()
				case x < 17 || len(s.copies) == 0:
					s.snapshot()
				case x < 18:
					s.purge()
				case x < 19:
					_, _, _ = s.try(&fs.Undo{Record: oneOf(s, s.holds()), Force: true}) // it may be refused
				default:
					s.release(oneOf(s, s.holds()))
				}
				if step%10 == 9 {
					s.compareEarlier(old)
				}
			}
		}
	})
}
