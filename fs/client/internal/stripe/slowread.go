package stripe

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/wakefs/wakefs/chunks/conscience"
	"github.com/wakefs/wakefs/chunks/ec"
	"github.com/wakefs/wakefs/fs"
)

// A disk that the leader has found slow gets a head start on each read, and then races against the
// parity. It still serves what is in its node's page cache, which saves reading K shards instead.

// minHeadStart is the least time that a slow disk has for a read before parity is read too.
const minHeadStart = conscience.SlowFloor / 3

// errOutrun is the cause for reconstructing a shard that is neither missing nor corrupt.
var errOutrun = errors.New("the disk is slow")

// isSlow reports whether the cached cluster map shows the disk of a shard as slow.
func (s *Store) isSlow(pg *fs.PG, shard int) bool {
	if shard >= len(pg.Members) || pg.Scheme.M == 0 {
		return false
	}
	m := s.Map()
	return slices.ContainsFunc(m.Status, func(st fs.ServerStatus) bool { return st.Slow && st.ID == pg.Members[shard] })
}

// headStart returns the time that a shard's disk has to itself. Over a slow link all disks take
// long, and parity would only fill the link further.
func (s *Store) headStart(pg *fs.PG, shard int) time.Duration {
	wait := minHeadStart
	for i, id := range pg.Members {
		store, err := s.cfg.Servers.Server(id)
		if far, remote := store.(remoteStore); err == nil && remote && i != shard && !s.isSlow(pg, i) {
			wait = max(wait, conscience.SlowFactor/2*time.Duration(far.stats.lastRead.Load()))
		}
	}
	return wait
}

// readOrOutrun is like ReadShard, but reconstructs the piece if that is faster. An error is that of
// ReadShard.
func (s *Store) readOrOutrun(ctx context.Context, pg fs.PG, id fs.StripeID, p ec.Piece, dst []byte) error {
	// The loser may go on after the call, so each has a buffer of its own.
	type outcome struct {
		data []byte
		err  error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	direct, rebuilt := make(chan outcome, 1), make(chan outcome, 1)

	go func() {
		data := make([]byte, len(dst))
		direct <- outcome{data, s.ReadShard(ctx, pg, id, p.Shard, p.Off, data)}
	}()
	late := time.AfterFunc(s.headStart(&pg, p.Shard), func() {
		data := make([]byte, len(dst))
		if s.RebuildShard(ctx, pg, id, p, data, errOutrun) == nil {
			rebuilt <- outcome{data, nil}
		}
	})
	defer late.Stop()

	var first outcome
	select {
	case first = <-direct:
	case first = <-rebuilt:
	}
	if first.err == nil {
		copy(dst, first.data)
	}
	return first.err
}
