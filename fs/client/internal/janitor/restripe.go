package janitor

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// restripeEvery is the interval between checks for stranded groups.
const restripeEvery = 10 * time.Second

// restripe rewrites the data of stranded groups into new stripes, which use a scheme that fits the
// present disks. The leader says which groups those are, and for how long.
func (j *Janitor) restripe(ctx context.Context) error {
	groups, err := j.unprotected(ctx)
	if err != nil {
		return err
	}
	if len(groups) == 0 {
		return j.restripeFiles(ctx, j.stranded())
	}
	var failed error // one unreadable stripe does not stop the pass
	for after := fs.StripeID(0); len(groups) > 0; {
		victims, next, err := j.victims().VictimsIn(ctx, groups, after)
		if fs.KindOf(err) == fs.KindUnsupported {
			return j.restripeFiles(ctx, setOf(groups))
		}
		failed = cmp.Or(failed, err)
		for _, batch := range batches(victims) {
			err := j.move(ctx, batch, j.stripes.TryWrite)
			if fs.KindOf(err) == fs.KindNoSpace {
				return err
			}
			if err == nil {
				j.count(func(c *Counts) { c.Compacted++ })
			}
			failed = cmp.Or(failed, err)
			groups, err = j.unprotected(ctx)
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

func setOf(groups []fs.PGID) map[fs.PGID]bool {
	set := make(map[fs.PGID]bool, len(groups))
	for _, id := range groups {
		set[id] = true
	}
	return set
}

// restripeFiles is restripe before format 5. It goes file by file, so clones stop sharing their
// data. Small files share the new stripes.
func (j *Janitor) restripeFiles(ctx context.Context, stranded map[fs.PGID]bool) error {
	if len(stranded) == 0 {
		return nil
	}
	if some, err := j.anyLive(ctx, stranded); err != nil || !some {
		return err
	}
	var small pack
	var failed error // one unreadable range does not stop the pass
	write := func(files ...*relocation) {
		moved, err := j.rewrite(ctx, files, changeRetries, j.stripes.TryWrite)
		j.count(func(c *Counts) { c.Compacted += uint64(min(moved, 1)) })
		failed = cmp.Or(failed, err)
	}
	belongs := func(_ context.Context, e *fs.Extent) bool { return e.Inline == nil && stranded[e.PG] }
	err := j.eachMisplaced(ctx, fs.Misplacement{Groups: slices.Collect(maps.Keys(stranded))}, func(ino fs.Ino) error {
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

// stranded returns the stranded groups that this node is responsible for. That is the node of a
// group's first healthy member that stays or, if there is none, of the first such server.
func (j *Janitor) stranded() map[fs.PGID]bool {
	m := j.stripes.Map()
	if !slices.ContainsFunc(m.PGs, func(pg fs.PG) bool { return pg.Writable && pg.Absent == 0 }) {
		return nil // there is nowhere to write
	}
	lost, draining, able := map[fs.ServerID]bool{}, map[fs.ServerID]bool{}, map[fs.ServerID]bool{}
	var first fs.ServerID
	for _, s := range m.Servers {
		lost[s.ID], draining[s.ID] = s.Lost, s.Draining
		if able[s.ID] = !s.Draining && j.stripes.Healthy(s.ID); able[s.ID] && first == 0 {
			first = s.ID
		}
	}
	// Only a few groups move at a time, so those on draining disks may be waiting for their turn.
	moving := slices.ContainsFunc(m.PGs, func(pg fs.PG) bool { return len(pg.Next) > 0 })
	list, here := make(map[fs.PGID]bool), j.servers()
	for _, pg := range m.PGs {
		var owner fs.ServerID
		stuck, readable := false, false
		for _, id := range pg.Members {
			stuck = stuck || lost[id] || draining[id] && !moving
			readable = readable || !lost[id]
			if able[id] && owner == 0 {
				owner = id
			}
		}
		if stuck && readable && len(pg.Next) == 0 && here[cmp.Or(owner, first)] != nil {
			list[pg.ID] = true
		}
	}
	return list
}

// anyLive reports whether any of the groups holds a live stripe.
func (j *Janitor) anyLive(ctx context.Context, groups map[fs.PGID]bool) (bool, error) {
	for after := fs.StripeID(0); ; {
		stripes, err := j.meta.Stripes(ctx, fs.AllStripes, after, stripeBatch)
		if err != nil {
			return false, err
		}
		for _, st := range stripes {
			if after = st.ID; st.Live > 0 && groups[st.PG] {
				return true, nil
			}
		}
		if len(stripes) < stripeBatch {
			return false, nil
		}
	}
}
