package stripe

import (
	"context"
	"math/bits"
	"time"

	"github.com/wakefs/wakefs/chunks/ec"
	"github.com/wakefs/wakefs/fs"
)

// Repair finds a stripe's missing and corrupt shards, reconstructs them and writes them back. It
// returns a bit mask of the shards that are still missing because their servers are not writable.
// If the stripe is lost, it returns KindCorrupt with the shards that are permanently gone.
func (s *Store) Repair(ctx context.Context, st fs.Stripe, owner fs.Owner) (missing uint32, err error) {
	pg, err := s.Group(ctx, st.PG)
	if err != nil {
		return 0, err
	}
	code, err := ec.For(pg.Scheme)
	if err != nil {
		return 0, err
	}
	shards := make([][]byte, pg.Scheme.Shards())
	n := pg.Scheme.ShardLen(int(st.Len))
	var lost, misplaced []int
	var gone uint32 // those of lost that are permanently gone
	for i := range shards {
		b := GetBuffer(n)[:n]
		defer PutBuffer(b)
		if err := s.ReadShard(ctx, pg, st.ID, i, 0, b); err != nil {
			lost = append(lost, i)
			shards[i] = b[:0]
			if k := fs.KindOf(err); k == fs.KindNotFound || k == fs.KindCorrupt || s.lost(pg.Members[i]) {
				gone |= 1 << i
			}
			continue
		}
		shards[i] = b
		// a stripe that was committed late: the previous member may be removed at any time
		if i < len(pg.Past) && pg.Past[i] != 0 &&
			!s.InPlace(ctx, pg, fs.ShardAddr{PG: pg.ID, Stripe: st.ID, Index: uint8(i)}) {
			misplaced = append(misplaced, i)
		}
	}
	if len(lost)+len(misplaced) == 0 {
		return 0, nil
	}
	if n := bits.OnesCount32(gone); n > int(pg.Scheme.M) {
		if _, moved := s.refreshGroup(ctx, pg); moved {
			return 0, fs.Errorf("repair stripe", fs.KindUnavailable, "",
				"the placement group of stripe %x changed during the repair", uint64(st.ID))
		}
		return gone, fs.Errorf("repair stripe", fs.KindCorrupt, "",
			"stripe %x is lost: %d of its %d shards are gone", uint64(st.ID), n, len(shards))
	}
	if len(lost) > 0 {
		if err := code.Reconstruct(shards, lost...); err != nil {
			return 0, err
		}
	}
	for _, i := range append(lost, misplaced...) {
		addr := fs.ShardAddr{PG: pg.ID, Stripe: st.ID, Index: uint8(i)}
		if err := s.writeBack(ctx, pg.Members[i], addr, owner, shards[i]); err != nil {
			if ctx.Err() != nil {
				return 0, ctx.Err()
			}
			missing |= 1 << i
		}
	}
	return missing, nil
}

// writeBackTimeout keeps a hung disk of another node from holding up all repairs. The shard is then
// recorded as missing, and left to that node.
const writeBackTimeout = time.Minute

func (s *Store) writeBack(ctx context.Context, to fs.ServerID, addr fs.ShardAddr, owner fs.Owner, data []byte) error {
	store, err := s.cfg.Servers.Server(to)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, writeBackTimeout)
	defer cancel()
	return store.Put(ctx, addr, owner, data)
}
