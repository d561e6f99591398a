package kv

import (
	"context"
	"slices"
	"time"

	"github.com/cockroachdb/pebble/v2"

	"github.com/wakefs/wakefs/fs"
)

// Compact alone may leave a deleted value on the disk: it keeps what an open snapshot sees, and it
// does not rewrite a table that no other overlaps. To erase all, call AwaitSnapshots, TouchTables,
// Compact and AwaitDeletions.

const erasePoll = 20 * time.Millisecond

// AwaitSnapshots waits until the snapshots that are open now have been closed.
func (p *Pebble) AwaitSnapshots(ctx context.Context) error {
	return p.await(ctx, func(m *pebble.Metrics) bool { return m.Snapshots.Count == 0 })
}

// TouchTables writes the first key of each table anew, as it is. No batch may be committed
// meanwhile. It returns the size of the tables.
func (p *Pebble) TouchTables() (bytes uint64, err error) {
	levels, err := p.db.SSTables()
	if err != nil {
		return 0, ioError("list tables", err)
	}
	b := p.NewBatch()
	for _, t := range slices.Concat(levels...) {
		value, exists, err := p.Get(t.Smallest.UserKey)
		if err != nil {
			return 0, err
		}
		if exists {
			b.Set(t.Smallest.UserKey, value)
		} else {
			b.Delete(t.Smallest.UserKey)
		}
		bytes += t.Size
	}
	return bytes, p.Commit(b)
}

// AwaitDeletions waits until the tables that compactions have replaced are deleted.
func (p *Pebble) AwaitDeletions(ctx context.Context) error {
	return p.await(ctx, func(m *pebble.Metrics) bool { return m.Table.ZombieCount == 0 && m.Table.ObsoleteCount == 0 })
}

func (p *Pebble) await(ctx context.Context, done func(*pebble.Metrics) bool) error {
	for !done(p.db.Metrics()) {
		if err := fs.Sleep(ctx, erasePoll); err != nil {
			return err
		}
	}
	return nil
}
