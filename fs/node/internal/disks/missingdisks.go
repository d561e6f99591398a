package disks

import (
	"context"
	"fmt"
	"math/bits"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/internal/datadir"
)

// away tells what it would mean that disks of this node do not come back: which must be known before one is declared lost, since its shards
// are not looked for any more from then on.
type away struct {
	given  map[fs.ServerID]bool // they are lost: the metadata has it, or --wipe says so
	absent map[fs.ServerID]bool // they cannot be used now
}

// givenUp tells whether a missing disk was said not to come back. That what lies in its place may be wiped does not say so by itself: disks get mixed up.
func (p *opener) givenUp(s *datadir.Slot) bool { return p.Replace && (s.Gone || s.Wipe) }

// away gathers the disks that are missing, and those that were opened and do not work.
func (p *opener) away(ctx context.Context, cluster *fs.ClusterMap) away {
	a := away{make(map[fs.ServerID]bool), make(map[fs.ServerID]bool)}
	for _, s := range cluster.Servers {
		i := slices.IndexFunc(p.Slots, func(o datadir.Slot) bool { return o.Lost == s.UUID })
		switch {
		case s.Lost || i >= 0 && p.givenUp(&p.Slots[i]):
			a.given[s.ID] = true
		case i >= 0:
			a.absent[s.ID] = true
		}
	}
	for _, d := range p.Servers.Status(ctx) {
		if d.Failed != "" && !a.given[d.ID] {
			a.absent[d.ID] = true
		}
	}
	return a
}

// loses tells whether there are stripes that are lost without the absent disks, and are not without the others alone.
func (a *away) loses(ctx context.Context, m fs.Maintenance, servers fs.Servers, cluster *fs.ClusterMap) (bool, error) {
	type group struct {
		fs.PG
		given, absent uint32 // places
		bears         int
	}
	groups := make(map[fs.PGID]group, len(cluster.PGs))
	look := fs.MissingStripes // only these may have lost more than their groups
	for _, pg := range cluster.PGs {
		g := group{PG: pg, bears: int(pg.Scheme.M)}
		for i, id := range pg.Members {
			if a.given[id] {
				g.given |= 1 << i
			} else if a.absent[id] {
				g.absent |= 1 << i
			}
		}
		if g.absent != 0 && bits.OnesCount32(g.given|g.absent) > g.bears {
			look = fs.AllStripes
		}
		groups[pg.ID] = g
	}
	for after := fs.StripeID(0); ; {
		list, err := m.Stripes(ctx, look, after, 1024)
		if err != nil || len(list) == 0 {
			return false, err
		}
		for _, s := range list {
			after = s.ID
			g := groups[s.PG]
			if s.Live == 0 || bits.OnesCount32(s.Missing|g.given|g.absent) <= g.bears {
				continue
			}
			without := g.given | missing(ctx, servers, &g.PG, &s)&^g.absent
			if bits.OnesCount32(without) <= g.bears && bits.OnesCount32(without|g.absent) > g.bears {
				return true, nil
			}
		}
	}
}

// missing returns which of the shards that a stripe is recorded to miss are not there: one that came late, or was rebuilt just now, is.
func missing(ctx context.Context, servers fs.Servers, pg *fs.PG, s *fs.Stripe) (places uint32) {
	for i, id := range pg.Members {
		if s.Missing&(1<<i) == 0 {
			continue
		}
		store, err := servers.Server(id)
		if err == nil {
			err = store.Get(ctx, fs.ShardAddr{PG: pg.ID, Stripe: s.ID, Index: uint8(i)}, 0, nil)
		}
		if err != nil {
			places |= 1 << i
		}
	}
	return places
}

// checkReplace refuses to replace disks if files would be lost by that: disks that are only not mounted come back.
func (p *opener) checkReplace(ctx context.Context, cluster *fs.ClusterMap) error {
	var missing []datadir.Slot
	for _, s := range p.Slots {
		if s.Lost != "" && (p.Replace || s.Wipe) && !p.givenUp(&s) {
			missing = append(missing, s)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	a := p.away(ctx, cluster)
	loses, err := a.loses(ctx, p.Meta, p.Servers, cluster)
	if err != nil || !loses {
		return err
	}
	return fmt.Errorf("%d of this node's %d disks are missing or cannot be used, and there are files that need more of them: "+
		"to replace disks now would lose those for good, so nothing was replaced\n"+
		"  bring the disks back (%s), and start without --replace-disks and --wipe\n"+
		"  if they are gone for good, and those files with them, start with --replace-disks %s", len(a.absent), len(p.Slots), datadir.Paths(missing), datadir.WipeFlags(missing))
}

// tellMissing writes to the log what is to be done about missing disks.
func (p *opener) tellMissing(ctx context.Context, cluster *fs.ClusterMap) error {
	var missing []string
	for i := range p.Slots {
		if s := &p.Slots[i]; s.Lost != "" && !s.Wipe && !p.Replace {
			missing = append(missing, s.Path)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	a := p.away(ctx, cluster)
	loses, err := a.loses(ctx, p.Meta, p.Servers, cluster)
	if err != nil {
		return err
	}
	if loses {
		p.Log.Error("more disks are missing than files bear: some or all files cannot be read until the disks are back. Bring them back; do not replace them",
			"disks", strings.Join(missing, ", "))
		return nil
	}
	for _, path := range missing {
		p.Log.Error("a disk is missing: its shards are rebuilt from the others as they are read. "+
			"Bring it back, or start with --replace-disks to rebuild it on the empty folder", "disk", path)
	}
	return nil
}

// losesWithout tells whether files are lost if neither a node comes back nor what is away besides.
func LosesFilesWithout(ctx context.Context, session fs.Maintenance, servers fs.Servers, id string) (bool, error) {
	m, err := session.ClusterMap(ctx)
	if err != nil {
		return false, err
	}
	a := away{make(map[fs.ServerID]bool), make(map[fs.ServerID]bool)}
	for i, s := range m.Servers {
		if s.Lost {
			a.given[s.ID] = true
		} else if s.Node() == id || i < len(m.Status) && m.Status[i].Failed != "" {
			a.absent[s.ID] = true
		}
	}
	return a.loses(ctx, session, servers, &m)
}
