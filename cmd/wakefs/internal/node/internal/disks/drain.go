package disks

import (
	"context"
	"errors"
	"time"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/fs"
)

// The leader moves the data off a draining disk. The disk's own node watches that, and releases the
// disk at the end, whether or not the command that began the removal still runs.
const (
	drainPoll = time.Second
	// drainSettle is how long nothing must have needed a disk before it is released. A writer learns
	// of the drain within a second, and commits within five.
	drainSettle = 6 * time.Second
	// uncommittedFor is how long the only copy of an uncommitted shard keeps its disk. A writer that
	// commits later notices that the shard is gone.
	uncommittedFor = 2 * fs.LateCommit
)

// finishRemovals releases the disks that have been drained, until ctx is canceled.
func (m *Manager) finishRemovals(ctx context.Context) {
	unneededSince := map[string]time.Time{} // by UUID
	for failing := false; fs.Sleep(ctx, fs.UntilTick(drainPoll)) == nil; {
		if !m.leaving.Load() {
			clear(unneededSince)
			continue
		}
		l, err := m.layout()
		for _, uuid := range l.Leaving {
			err = errors.Join(err, m.finishRemoval(ctx, uuid, unneededSince))
		}
		if err != nil && ctx.Err() == nil && !failing {
			m.Log.Warn("cannot finish the removal of a disk yet; retrying", "err", err)
		}
		failing = err != nil
	}
}

// finishRemoval releases a leaving disk if it is ready for that.
func (m *Manager) finishRemoval(ctx context.Context, uuid string, unneededSince map[string]time.Time) error {
	if err := m.begin(ctx); err != nil {
		return err
	}
	defer m.end()
	cluster, err := m.Meta.ClusterMap(ctx)
	if err != nil {
		return err
	}
	s := findUUID(&cluster, uuid)
	since := unneededSince[uuid]
	delete(unneededSince, uuid)
	switch {
	case s == nil || s.Node() != m.node || !s.Lost && !s.Draining: // the drain was canceled
		return m.markLeaving(uuid, false)
	case s.Lost:
		return m.giveUp(ctx, *s)
	}
	need, err := m.host.Need(ctx, s.ID, false)
	if err != nil || need.Stripes > 0 {
		return err
	}
	if since.IsZero() {
		since = time.Now()
	}
	unneededSince[uuid] = since
	if time.Since(since) < drainSettle {
		return nil
	}
	if m.works(s) {
		if err := m.handOver(ctx, s.ID); err != nil {
			return err
		}
	}
	need, err = m.host.Need(ctx, s.ID, true)
	if err != nil || need.Stripes > 0 || need.Lost > 0 {
		return err
	}
	return m.giveUp(ctx, *s)
}

var errUncommitted = errors.New("the disk has the only copy of a write that is not committed yet")

// handOver copies the shards of uncommitted writes to the disks that have taken over from id. The
// drain knows only committed stripes, and an upload or a function may commit long after it wrote.
func (m *Manager) handOver(ctx context.Context, id fs.ServerID) error {
	ctx = chunks.Abandonable(ctx)
	from := m.served[id]
	return eachShard(ctx, m.Meta, from, func(pg *fs.PG, s *fs.ShardInfo) error {
		st, err := m.Meta.Stripe(ctx, s.Addr.Stripe)
		uncommitted := fs.KindOf(err) == fs.KindNotFound
		if err != nil && !uncommitted {
			return err
		}
		late := err == nil && st.Live > 0 && st.PG == pg.ID && st.Missing != 0 // committed just now
		if !uncommitted && !late {
			return nil
		}
		successor := pg.Members[s.Addr.Index]
		if successor != id {
			return m.copyShard(ctx, from, successor, s)
		}
		if uncommitted && pg.Scheme.M == 0 && time.Duration(m.Clock()-s.Written) < uncommittedFor {
			return errUncommitted
		}
		return nil // parity covers it
	})
}

// copyShard copies a shard unless it is corrupt.
func (m *Manager) copyShard(ctx context.Context, from fs.ShardStore, id fs.ServerID, s *fs.ShardInfo) error {
	to, err := m.Servers.Server(id)
	if err != nil {
		return err
	}
	if err := to.Get(ctx, s.Addr, 0, nil); err == nil {
		return nil
	}
	data := make([]byte, s.Len)
	err = from.Get(ctx, s.Addr, 0, data)
	if kind := fs.KindOf(err); kind == fs.KindCorrupt || kind == fs.KindNotFound {
		return nil
	}
	if err != nil {
		return err
	}
	return to.Put(ctx, s.Addr, s.Owner, data)
}
