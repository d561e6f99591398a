package janitor

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
)

const (
	// restripeEvery is the interval between checks for stranded groups.
	restripeEvery = 10 * time.Second
	// restripeRetries is how often the move of a file that keeps changing is retried in one pass.
	restripeRetries = 16
)

// restripe rewrites the data of stranded groups into new stripes. A group is stranded if it has a
// member on a lost or draining disk and cannot be rebalanced, because fewer disks remain than it
// has shards. New stripes use a scheme that fits the remaining disks. Small files share them.
func (j *Janitor) restripe(ctx context.Context) error {
	stranded := j.stranded()
	groups, err := j.unprotected(ctx)
	if err != nil {
		return err
	}
	if len(groups) > 0 {
		stranded = map[fs.PGID]bool{}
	}
	for _, id := range groups {
		stranded[id] = true
	}
	if len(stranded) == 0 {
		return nil
	}
	if some, err := j.anyLive(ctx, stranded); err != nil || !some {
		return err
	}
	var small pack
	var failed error // one unreadable range does not stop the pass
	write := func(files ...*relocation) {
		moved, err := j.rewrite(ctx, files, restripeRetries)
		j.count(func(c *Counts) { c.Compacted += uint64(min(moved, 1)) })
		failed = cmp.Or(failed, err)
	}
	belongs := func(_ context.Context, e *fs.Extent) bool { return e.Inline == nil && stranded[e.PG] }
	err = j.eachMisplaced(ctx, fs.Misplacement{Groups: slices.Collect(maps.Keys(stranded))}, func(ino fs.Ino) error {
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
