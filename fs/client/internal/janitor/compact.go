package janitor

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/stripe"
)

// Compaction rewrites a run of fragments as one stripe. A fragment is a small extent, or one whose
// stripe is mostly dead. The file's content does not change, so its versions do not either.
const (
	FragmentSize = 256 << 10 // bytes; a shorter extent is a fragment
	minRun       = 16        // the shortest run of fragments that is worth rewriting
)

// compactIdle compacts the files reported to QueueCompaction that have been idle for compactAfter.
func (j *Janitor) compactIdle(ctx context.Context) error {
	old := j.clock() - int64(compactAfter)
	var ready []fs.Ino
	j.mu.Lock()
	for ino, at := range j.fragmented {
		if at < old {
			ready = append(ready, ino)
			delete(j.fragmented, ino)
		}
	}
	j.mu.Unlock()
	for _, ino := range ready {
		if err := j.Compact(ctx, ino); err != nil && fs.KindOf(err) != fs.KindNotFound {
			return err
		}
	}
	return nil
}

// Compact rewrites a file's fragments. It skips a file that changes in the meantime.
func (j *Janitor) Compact(ctx context.Context, ino fs.Ino) error {
	return j.rewriteRuns(ctx, ino, j.isFragment, func(run []fs.Extent) bool {
		return len(run) >= minRun || j.anyDead(ctx, run)
	})
}

// rewriteRuns splits a file's extents into runs that satisfy belongs, and rewrites each run that
// satisfies worth as one stripe.
func (j *Janitor) rewriteRuns(
	ctx context.Context, ino fs.Ino, belongs func(context.Context, *fs.Extent) bool, worth func(run []fs.Extent) bool,
) error {
	for off, hole := int64(0), int64(0); ; {
		step := fs.Stride(off, hole)
		attr, extents, err := j.meta.Extents(ctx, ino, off, step)
		if err != nil {
			return err
		}
		if hole += step; len(extents) > 0 {
			hole = 0
		}
		for len(extents) > 0 {
			run, rest := nextRun(ctx, extents, belongs)
			if len(run) > 0 && worth(run) {
				if err := j.rewrite(ctx, &attr, run); err != nil {
					return err
				}
			}
			extents = rest
		}
		if off += step; off >= attr.Size {
			return nil
		}
	}
}

// nextRun splits off the longest prefix of extents that satisfies belongs and fits into one stripe.
// If there is none, it skips one extent.
func nextRun(
	ctx context.Context, extents []fs.Extent, belongs func(context.Context, *fs.Extent) bool,
) (run, rest []fs.Extent) {
	n, total := 0, int64(0)
	for n < len(extents) && total+extents[n].Len <= fs.MaxStripe && belongs(ctx, &extents[n]) {
		total += extents[n].Len
		n++
	}
	if n == 0 {
		return nil, extents[1:]
	}
	return extents[:n], extents[n:]
}

// abandon deletes a stripe whose Tx failed with err, unless the Tx may still be applied. Sweep
// removes any shards that remain.
func (j *Janitor) abandon(ctx context.Context, st fs.Stripe, err error) {
	if !fs.Undecided(err) {
		_ = j.stripes.Delete(ctx, st)
	}
}

// anyDead reports whether a run refers to a mostly dead stripe.
func (j *Janitor) anyDead(ctx context.Context, run []fs.Extent) bool {
	for i := range run {
		if run[i].Inline == nil && j.mostlyDead(ctx, run[i].Stripe) {
			return true
		}
	}
	return false
}

func (j *Janitor) isFragment(ctx context.Context, e *fs.Extent) bool {
	return e.Len < FragmentSize || j.mostlyDead(ctx, e.Stripe)
}

// rewrite stores the data of a run as one new stripe and points the file's extents to it.
func (j *Janitor) rewrite(ctx context.Context, attr *fs.Attr, run []fs.Extent) error {
	total := int64(0)
	for i := range run {
		total += run[i].Len
	}
	data := stripe.GetBuffer(int(total))[:total]
	busy := false
	defer func() {
		if !busy {
			stripe.PutBuffer(data)
		}
	}()
	op := &fs.Relocate{Ino: attr.Ino, IfData: attr.DataVersion}
	pos := int64(0)
	for i := range run {
		e := &run[i]
		part := data[pos : pos+e.Len]
		if err := j.readExtent(ctx, e, part); err != nil {
			return err
		}
		if n := len(op.Extents); n > 0 && op.Extents[n-1].End() == e.Off {
			op.Extents[n-1].Len += e.Len
		} else {
			op.Extents = append(op.Extents,
				fs.Extent{Off: e.Off, Len: e.Len, StripeOff: uint32(pos), StripeLen: uint32(total)})
		}
		pos += e.Len
	}
	_, id, err := j.meta.Alloc(ctx)
	if err != nil {
		return err
	}
	var st fs.Stripe
	st, busy, err = j.stripes.Write(ctx, id, fs.Owner{Ino: attr.Ino, Off: run[0].Off}, data)
	if err != nil {
		return err
	}
	op.Stripes = []fs.Stripe{st}
	for i := range op.Extents {
		op.Extents[i].PG, op.Extents[i].Stripe = st.PG, st.ID
	}
	if err = j.commit(ctx, op); err != nil {
		j.abandon(ctx, st, err)
		if fs.KindOf(err) == fs.KindConflict || fs.KindOf(err) == fs.KindNotFound {
			return nil
		}
		return err
	}
	j.count(func(c *Counts) { c.Compacted++ })
	return nil
}

// QueueCompaction queues a fragmented file for compaction. It never blocks.
func (j *Janitor) QueueCompaction(ino fs.Ino) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(j.fragmented) < maxFragmented {
		j.fragmented[ino] = j.clock()
	}
}
