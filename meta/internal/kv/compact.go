package kv

import (
	"bytes"
	"cmp"
	"context"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// Compact rewrites all tables to reclaim the space of deleted keys. It needs free space for the
// live data.
func (p *Pebble) Compact(ctx context.Context) error {
	if err := p.Flush(); err != nil {
		return err
	}
	return p.compact(ctx, []byte{0}, []byte{0xff})
}

func (p *Pebble) compact(ctx context.Context, lo, hi []byte) error {
	if err := p.db.Compact(ctx, lo, hi, false); err != nil {
		return ioError("compact", err)
	}
	return nil
}

// CompactStep is a part of Compact that needs less free space. It rewrites about limit bytes of
// tables, or one table and those that overlap it, from the key from on. It returns where the next
// step begins, or nil after the last. The first step begins at nil. It does not flush, and fails
// with ENOSPC if a compaction runs out of room. Calls must not be concurrent.
func (p *Pebble) CompactStep(ctx context.Context, from []byte, limit uint64) (next []byte, err error) {
	levels, err := p.db.SSTables()
	if err != nil {
		return nil, ioError("list tables", err)
	}
	before := func(t pebble.SSTableInfo) bool { return bytes.Compare(t.Largest.UserKey, from) < 0 }
	// Where only the last level has tables, nothing is left to drop.
	upper := slices.DeleteFunc(slices.Concat(levels[:len(levels)-1]...), before)
	if len(upper) == 0 {
		return nil, nil
	}
	first := slices.MinFunc(upper, func(a, b pebble.SSTableInfo) int {
		return bytes.Compare(a.Smallest.UserKey, b.Smallest.UserKey)
	})
	if bytes.Compare(first.Smallest.UserKey, from) > 0 {
		from = first.Smallest.UserKey
	}
	tables := slices.DeleteFunc(slices.Concat(levels...), before)
	slices.SortFunc(tables, func(a, b pebble.SSTableInfo) int { return bytes.Compare(a.Largest.UserKey, b.Largest.UserKey) })
	n, size := 1, tables[0].Size
	for ; n < len(tables) && size+tables[n].Size <= limit; n++ {
		size += tables[n].Size
	}
	next = append(bytes.Clone(tables[n-1].Largest.UserKey), 0)
	// Pebble retries a compaction that has no room, and this one would wait behind it for ever.
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	p.abortStep.Store(&abort)
	if err := p.compact(ctx, from, next); err != nil {
		return nil, cmp.Or(context.Cause(ctx), err)
	}
	return next, nil
}
