package state

import (
	"math/bits"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// maxGuessedSlots bounds the search of changedSlots, which doubles with each slot that has moved.
const maxGuessedSlots = 12

// changedSlots returns a mask of the slots that have moved or were added since a group had a
// fingerprint. Marking more could make an intact stripe count as lost. But the group knows only the
// last former member of each slot; if those do not explain the fingerprint, all that have ever
// moved are marked.
func changedSlots(pg *fs.PG, fingerprint uint32) uint32 {
	moved := uint32(0)
	for i, id := range pg.Past {
		if id != 0 {
			moved |= 1 << i
		}
	}
	for guess := uint32(0); bits.OnesCount32(moved) <= maxGuessedSlots; {
		if added, ok := matchesFormer(pg, guess, fingerprint); ok {
			return guess | added
		}
		if guess == moved {
			break
		}
		guess = (guess - moved) & moved // the next subset
	}
	return max(moved, 1) // a repair examines all shards, so it finds an added one
}

// matchesFormer reports whether a group has a fingerprint with its former members in some slots,
// and without the parity shards in added.
func matchesFormer(pg *fs.PG, slots, fingerprint uint32) (added uint32, ok bool) {
	former := fs.PG{Members: slices.Clone(pg.Members)}
	for i := range former.Members {
		if slots&(1<<i) != 0 {
			former.Members[i] = pg.Past[i]
		}
	}
	for former.Fingerprint() != fingerprint {
		last := len(former.Members) - 1
		if last < int(pg.Scheme.K) {
			return 0, false
		}
		former.Members = former.Members[:last]
		added |= 1 << last
	}
	return added, true
}
