package stripe

import (
	"context"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// An age says which groups a stripe goes to. Without tiers, no group takes old data.
type age uint8

const (
	newData   age = iota // the writable groups, or else those that take old data
	oldData              // the other way around
	agingData            // only those that take old data, and with all shards
)

// TryWriteOld is like TryWrite, but prefers the bulk disks.
func (s *Store) TryWriteOld(
	ctx context.Context, id fs.StripeID, owner fs.Owner, data []byte,
) (st fs.Stripe, busy bool, err error) {
	return s.write(ctx, id, owner, data, writeOptions{age: oldData})
}

// TryWriteBulk is like TryWrite, but uses only the bulk disks, and stores all shards or none.
func (s *Store) TryWriteBulk(
	ctx context.Context, id fs.StripeID, owner fs.Owner, data []byte,
) (st fs.Stripe, busy bool, err error) {
	return s.write(ctx, id, owner, data, writeOptions{age: agingData})
}

// HasTiers reports whether the cached cluster map has groups that take old data.
func (s *Store) HasTiers() bool { return slices.ContainsFunc(s.Map().PGs, takesOld) }

func takesOld(pg fs.PG) bool { return pg.TakesOld }

// isRegular reports whether a group is writable, and not just a spare.
func isRegular(pg fs.PG) bool { return pg.Writable && pg.Weight > 0 }

// forAge returns usable groups, of which those are writable that data of some age should go to.
func forAge(pgs []fs.PG, a age) []fs.PG {
	if a == newData && slices.ContainsFunc(pgs, isRegular) {
		return pgs
	}
	var bulk []fs.PG
	for _, pg := range pgs {
		if pg.TakesOld {
			pg.Writable = true
			bulk = append(bulk, pg)
		}
	}
	if len(bulk) == 0 && a != agingData {
		return pgs
	}
	return bulk
}
