package janitor

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// restripeEvery is the interval between checks for stranded groups.
const restripeEvery = 10 * time.Second

// restripe rewrites the data of stranded groups into new stripes. A group is stranded if it has a
// member on a lost or draining disk and cannot be rebalanced, because fewer disks remain than it
// has shards. New stripes use a scheme that fits the remaining disks.
func (j *Janitor) restripe(ctx context.Context) error {
	stranded := j.stranded()
	if len(stranded) == 0 {
		return nil
	}
	if some, err := j.anyLive(ctx, stranded); err != nil || !some {
		return err
	}
	return j.eachMisplaced(ctx, fs.Misplacement{Groups: slices.Collect(maps.Keys(stranded))}, func(ino fs.Ino) error {
		return j.rewriteRuns(ctx, ino,
			func(_ context.Context, e *fs.Extent) bool { return e.Inline == nil && stranded[e.PG] },
			func([]fs.Extent) bool { return true })
	})
}

// stranded returns the stranded groups that this node is responsible for: those whose first
// remaining member is on this node.
func (j *Janitor) stranded() map[fs.PGID]bool {
	m := j.stripes.Map()
	gone := make(map[fs.ServerID]bool)
	for _, s := range m.Servers {
		gone[s.ID] = s.Lost || s.Draining
	}
	if !slices.ContainsFunc(m.PGs, func(pg fs.PG) bool { return pg.Writable }) {
		return nil // there is nowhere to write
	}
	list := make(map[fs.PGID]bool)
	for _, pg := range m.PGs {
		first := slices.IndexFunc(pg.Members, func(id fs.ServerID) bool { return !gone[id] })
		if len(pg.Next) > 0 || first < 0 ||
			!slices.ContainsFunc(pg.Members, func(id fs.ServerID) bool { return gone[id] }) {
			continue
		}
		if j.servers()[pg.Members[first]] != nil {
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
