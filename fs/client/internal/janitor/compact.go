package janitor

import (
	"context"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Compaction rewrites a run of fragments as one stripe. A fragment is a small extent, or one whose
// stripe is mostly dead. The file's content does not change, so its versions do not either.
const (
	FragmentSize = 256 << 10 // bytes; a shorter extent is a fragment
	minRun       = 16        // the shortest run of fragments that is worth rewriting
	// compactRoom is the free space, in bytes, from which a disk is never too full for compaction.
	compactRoom = 128 << 30
	// knownStripes is how many stripes' records are cached while a file is compacted.
	knownStripes = 4096
)

// compactIdle compacts the files reported to QueueCompaction that have been idle for compactAfter.
func (j *Janitor) compactIdle(ctx context.Context) error {
	old := time.Now().Add(-compactAfter)
	var ready []fs.Ino
	j.mu.Lock()
	for ino, at := range j.fragmented {
		if at.Before(old) {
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
	return j.eachRun(ctx, ino, j.fragmentTest(), func(r *relocation) error {
		if len(r.from) < minRun && !j.anyDead(ctx, r.from) {
			return nil
		}
		moved, err := j.rewrite(ctx, []*relocation{r}, 0)
		j.count(func(c *Counts) { c.Compacted += uint64(moved) })
		return err
	})
}

// eachRun splits a file's extents into runs that satisfy belongs and fit into one stripe, and calls
// f for each.
func (j *Janitor) eachRun(
	ctx context.Context, ino fs.Ino, belongs func(context.Context, *fs.Extent) bool, f func(*relocation) error,
) error {
	for off, hole := int64(0), int64(0); ; {
		step := fs.Stride(off, hole)
		attr, extents, err := j.meta.Extents(ctx, ino, off, step)
		if err != nil {
			return err
		}
		hole += step
		if len(extents) > 0 {
			hole = 0
		}
		for len(extents) > 0 {
			run, rest := nextRun(ctx, extents, belongs)
			if len(run) > 0 {
				if err := f(&relocation{ino: ino, version: attr.DataVersion, from: run}); err != nil {
					return err
				}
			}
			extents = rest
		}
		off += step
		if off >= attr.Size {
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

// anyDead reports whether a run refers to a mostly dead stripe.
func (j *Janitor) anyDead(ctx context.Context, run []fs.Extent) bool {
	for i := range run {
		if run[i].Inline == nil && j.mostlyDead(ctx, run[i].Stripe) {
			return true
		}
	}
	return false
}

// fragmentTest returns a function that reports whether an extent is a fragment that should be
// rewritten. While disks are short of space, only inline data is: the cleaner needs the rest of it.
func (j *Janitor) fragmentTest() func(context.Context, *fs.Extent) bool {
	short := slices.ContainsFunc(j.stripes.Map().Status, func(s fs.ServerStatus) bool {
		return s.Failed == "" && s.Free < min(s.Capacity/8, compactRoom)
	})
	known := map[fs.StripeID]fs.Stripe{}
	return func(ctx context.Context, e *fs.Extent) bool {
		if e.Inline != nil || short {
			return e.Inline != nil && e.Len < FragmentSize
		}
		st, ok := known[e.Stripe]
		if !ok {
			var err error
			st, err = j.meta.Stripe(ctx, e.Stripe)
			if err != nil {
				return false
			}
			if len(known) == knownStripes {
				clear(known)
			}
			known[e.Stripe] = st
		}
		return !isShared(&st) && (e.Len < FragmentSize || st.MostlyDead())
	}
}

// isShared reports whether a clone or a named snapshot may need a stripe. Rewriting a file's part
// of it would store that twice.
func isShared(st *fs.Stripe) bool { return st.Cloned || st.Past > st.Reclaimable }

// QueueCompaction queues a fragmented file for compaction. It never blocks.
func (j *Janitor) QueueCompaction(ino fs.Ino) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(j.fragmented) < maxFragmented {
		j.fragmented[ino] = time.Now()
	}
}
