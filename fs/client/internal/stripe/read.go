package stripe

import (
	"cmp"
	"context"
	"errors"
	"sync"

	"github.com/wakefs/wakefs/chunks/ec"
	"github.com/wakefs/wakefs/fs"
)

// Read fills dst from a striped extent, starting skip bytes into it. It reads only the shards that
// hold those bytes. If a shard fails, it reconstructs the range from the other shards (a degraded
// read), and if too many fail, it turns to the off-site copy.
//
// Read returns KindUnavailable if too few shards are readable. It returns KindNotFound if the
// stripe has been deleted, which means that the extent is stale and must be looked up again.
func (s *Store) Read(ctx context.Context, e *fs.Extent, skip int, dst []byte) error {
	defer s.pacer.end(s.pacer.begin(ctx))

	if s.proxied {
		return s.readThroughProxy(ctx, e, skip, dst)
	}
	if s.cfg.Remote() {
		return s.readWithRetries(ctx, e, skip, dst)
	}
	err := s.readOrFetch(ctx, e, skip, dst)
	var short *shortageError
	if errors.As(err, &short) && short.mayBeDead() && s.isDead(ctx, e.Stripe) {
		return fs.E("read stripe", fs.KindNotFound, "", err)
	}
	return err
}

// TryRead is like Read, but reads only the disks, and does not wait out an outage. It is for
// background work.
func (s *Store) TryRead(ctx context.Context, e *fs.Extent, skip int, dst []byte) error {
	return s.read(ctx, e, skip, dst)
}

func (s *Store) read(ctx context.Context, e *fs.Extent, skip int, dst []byte) error {
	pg, err := s.Group(ctx, e.PG)
	if err != nil {
		return err
	}
	var arr [4]ec.Piece
	pieces := ec.Locate(arr[:0], pg.Scheme, int(e.StripeLen), int(e.StripeOff)+skip, len(dst))
	// remote shards are read in parallel, to pay one round trip
	if len(pieces) > 1 && s.cfg.Remote() {
		errs := make([]error, len(pieces))
		var wg sync.WaitGroup
		for i := range pieces {
			wg.Go(func() { errs[i] = s.readPiece(ctx, pg, e.Stripe, pieces[i], dst) })
		}
		wg.Wait()
		return cmp.Or(errs...)
	}
	for _, p := range pieces {
		if err := s.readPiece(ctx, pg, e.Stripe, p, dst); err != nil {
			return err
		}
	}
	return nil
}

// readPiece reads one shard's part of a range into its position in dst.
func (s *Store) readPiece(ctx context.Context, pg fs.PG, id fs.StripeID, p ec.Piece, dst []byte) error {
	part := dst[p.At : p.At+p.Len]
	var err error
	if s.isSlow(&pg, p.Shard) {
		err = s.readOrOutrun(ctx, pg, id, p, part)
	} else {
		err = s.ReadShard(ctx, pg, id, p.Shard, p.Off, part)
	}
	if err != nil && ctx.Err() == nil {
		if now, moved := s.refreshGroup(ctx, pg); moved {
			pg = now
			err = s.ReadShard(ctx, pg, id, p.Shard, p.Off, part)
		}
	}
	if err == nil {
		return nil
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	err = s.RebuildShard(ctx, pg, id, p, part, err)
	s.cfg.Degraded(id)
	return err
}

// ReadShard reads from a shard on its current server, or on the previous one if rebalancing has not
// copied it.
func (s *Store) ReadShard(ctx context.Context, pg fs.PG, id fs.StripeID, shard, off int, dst []byte) error {
	addr := fs.ShardAddr{PG: pg.ID, Stripe: id, Index: uint8(shard)}
	err := s.getFrom(ctx, pg.Members, addr, off, dst)
	if fs.KindOf(err) == fs.KindNotFound && len(pg.Past) > shard && pg.Past[shard] != 0 {
		if s.getFrom(ctx, pg.Past, addr, off, dst) == nil {
			return nil
		}
	}
	return err
}

func (s *Store) getFrom(ctx context.Context, members []fs.ServerID, addr fs.ShardAddr, off int, dst []byte) error {
	if int(addr.Index) >= len(members) {
		return fs.E("shard get", fs.KindNotFound, addr.String(), nil)
	}
	store, err := s.cfg.Servers.Server(members[addr.Index])
	if err != nil {
		return err
	}
	return store.Get(ctx, addr, off, dst)
}

// RebuildShard reconstructs a piece of an unreadable shard from the same range of K other shards.
// cause is the error from reading it.
func (s *Store) RebuildShard(ctx context.Context, pg fs.PG, id fs.StripeID, p ec.Piece, dst []byte, cause error) error {
	code, err := ec.For(pg.Scheme)
	if err != nil {
		return err
	}
	shards := make([][]byte, pg.Scheme.Shards())
	got, unknown := 0, 0
	if fs.KindOf(cause) == fs.KindNotFound {
		unknown++
	}
	var awaited []fs.ServerID
	if s.mayReturn(pg, p.Shard, cause) {
		awaited = append(awaited, pg.Members[p.Shard])
	}
	own := len(awaited) > 0 // that server alone would do
	for i := 0; i < len(shards) && got < int(pg.Scheme.K); i++ {
		if i == p.Shard {
			continue
		}
		b := GetBuffer(p.Len)[:p.Len]
		defer PutBuffer(b)
		switch err := s.ReadShard(ctx, pg, id, i, p.Off, b); {
		case err == nil:
			shards[i] = b
			got++
		case fs.KindOf(err) == fs.KindNotFound:
			unknown++
		case s.mayReturn(pg, i, err):
			awaited = append(awaited, pg.Members[i])
		}
	}
	if unknown == len(shards) {
		return fs.E("read stripe", fs.KindNotFound, "", cause)
	}
	if got < int(pg.Scheme.K) {
		if !own && got+len(awaited) < int(pg.Scheme.K) {
			awaited = nil
		}
		return &shortageError{fs.Errorf("read stripe", fs.KindUnavailable, "",
			"stripe %x has only %d of the %d shards needed: %w", uint64(id), got, pg.Scheme.K, cause), awaited, unknown}
	}
	shards[p.Shard] = dst[:0]
	return code.Reconstruct(shards, p.Shard)
}

// mayReturn reports whether a shard whose read failed with err may be readable later.
func (s *Store) mayReturn(pg fs.PG, shard int, err error) bool {
	k := fs.KindOf(err)
	return k != fs.KindNotFound && k != fs.KindCorrupt && shard < len(pg.Members) && !s.lost(pg.Members[shard])
}

// Gone reports whether an error of RebuildShard means that the shard can never be reconstructed.
func Gone(err error) bool {
	var short *shortageError
	return fs.KindOf(err) == fs.KindNotFound || errors.As(err, &short) && len(short.awaited) == 0
}

// InPlace reports whether the group's current member for a shard holds it.
func (s *Store) InPlace(ctx context.Context, pg fs.PG, addr fs.ShardAddr) bool {
	return s.getFrom(ctx, pg.Members, addr, 0, nil) == nil
}
