package janitor

import (
	"cmp"
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// restripeEvery is the interval between checks for stranded groups.
const restripeEvery = 10 * time.Second

// restripe rewrites the data of stranded groups into new stripes, which use a scheme that fits the
// present disks. The leader says which groups those are, and for how long.
//
// It begins at the second check in a row that finds any. While a disk is being replaced, its groups
// look stranded for a moment, and what was rewritten then would stay in a scheme that needs more
// space.
func (j *Janitor) restripe(ctx context.Context) error {
	groups, err := j.stranded(ctx)
	confirmed := j.wasStranded
	j.wasStranded = len(groups) > 0
	if err != nil || len(groups) == 0 || !confirmed {
		return err
	}

	if err := j.stripes.Refresh(ctx); err != nil { // in an older map, those groups may be writable
		return err
	}
	var failed error // one unreadable stripe does not stop the pass
	for after := fs.StripeID(0); len(groups) > 0; {
		victims, next, err := j.victims().VictimsIn(ctx, groups, after)
		if fs.KindOf(err) == fs.KindUnsupported {
			return j.restripeFiles(ctx, groups)
		}
		failed = cmp.Or(failed, err)
		for _, batch := range batches(victims) {
			err := j.move(ctx, batch, j.writerAfter(groupsOfVictims(batch)...))
			if fs.KindOf(err) == fs.KindNoSpace {
				return err
			}
			if err == nil {
				j.count(func(c *Counts) { c.Compacted++ })
			}
			failed = cmp.Or(failed, err)
			groups, err = j.stranded(ctx)
			if err != nil || len(groups) == 0 {
				return cmp.Or(failed, err)
			}
		}
		if next == 0 {
			break
		}
		after = next
	}
	return failed
}

// restripeFiles is restripe before format 5. It goes file by file, so clones stop sharing their
// data. Small files share the new stripes.
func (j *Janitor) restripeFiles(ctx context.Context, groups []fs.PGID) error {
	stranded := make(map[fs.PGID]bool, len(groups))
	for _, id := range groups {
		stranded[id] = true
	}
	if some, err := j.anyLive(ctx, stranded); err != nil || !some {
		return err
	}
	var small pack
	var failed error // one unreadable range does not stop the pass
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	write := func(files ...*relocation) {
		moved, err := j.rewrite(ctx, files, changeRetries)
		j.count(func(c *Counts) { c.Compacted += uint64(min(moved, 1)) })
		failed = cmp.Or(failed, err)
		if still, err := j.stranded(ctx); err != nil || len(still) == 0 {
			stop() // the destination may be too full
		}
	}
	belongs := func(_ context.Context, e *fs.Extent) bool { return e.Inline == nil && stranded[e.PG] }
	err := j.eachMisplaced(ctx, fs.Misplacement{Groups: groups}, func(ino fs.Ino) error {
		return j.eachRun(ctx, ino, belongs, func(r *relocation) error {
			switch {
			case r.size() >= minPack:
				write(r)
			case small.fits(r):
				small.add(r)
			default:
				write(small.take()...)
				small.add(r)
			}
			return ctx.Err()
		})
	})
	write(small.take()...)
	return cmp.Or(err, failed)
}

// anyLive reports whether any of the groups holds a live stripe.
func (j *Janitor) anyLive(ctx context.Context, groups map[fs.PGID]bool) (bool, error) {
	for after := fs.StripeID(0); ; {
		stripes, err := j.meta.Stripes(ctx, fs.AllStripes, after, stripeBatch)
		if err != nil {
			return false, err
		}
		for _, st := range stripes {
			after = st.ID
			if st.Live > 0 && groups[st.PG] {
				return true, nil
			}
		}
		if len(stripes) < stripeBatch {
			return false, nil
		}
	}
}
