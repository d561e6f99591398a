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

// An outage is a set of unavailable disks. Its effect on files must be known before a disk is
// declared lost, because no one looks for its shards afterwards.
type outage struct {
	lost   map[fs.ServerID]bool // lost according to the metadata or to --wipe
	absent map[fs.ServerID]bool // unusable at present
}

// givenUp reports whether the operator has declared a missing disk lost. --wipe alone does not mean
// that, because disks get swapped.
func (p *opener) givenUp(s *datadir.Slot) bool { return p.Replace && (s.Gone || s.Wipe) }

// outage returns the disks that are missing, or are open but have failed.
func (p *opener) outage(ctx context.Context, cluster *fs.ClusterMap) outage {
	a := outage{make(map[fs.ServerID]bool), make(map[fs.ServerID]bool)}
	for _, s := range cluster.Servers {
		i := slices.IndexFunc(p.Slots, func(o datadir.Slot) bool { return o.Lost == s.UUID })
		switch {
		case s.Lost || i >= 0 && p.givenUp(&p.Slots[i]):
			a.lost[s.ID] = true
		case i >= 0:
			a.absent[s.ID] = true
		}
	}
	for _, d := range p.Servers.Status(ctx) {
		if d.Failed != "" && !a.lost[d.ID] {
			a.absent[d.ID] = true
		}
	}
	return a
}

// losesData reports whether some stripe would be lost with the absent disks that is not lost
// already.
func (a *outage) losesData(ctx context.Context, m fs.Maintenance, servers fs.Servers, cluster *fs.ClusterMap) (bool, error) {
	type group struct {
		fs.PG
		lost, absent uint32 // bit masks of members
		parity       int
	}
	groups := make(map[fs.PGID]group, len(cluster.PGs))
	filter := fs.MissingStripes // only degraded stripes can be worse off than their group
	for _, pg := range cluster.PGs {
		g := group{PG: pg, parity: int(pg.Scheme.M)}
		for i, id := range pg.Members {
			if a.lost[id] {
				g.lost |= 1 << i
			} else if a.absent[id] {
				g.absent |= 1 << i
			}
		}
		if g.absent != 0 && bits.OnesCount32(g.lost|g.absent) > g.parity {
			filter = fs.AllStripes
		}
		groups[pg.ID] = g
	}
	for after := fs.StripeID(0); ; {
		list, err := m.Stripes(ctx, filter, after, 1024)
		if err != nil || len(list) == 0 {
			return false, err
		}
		for _, s := range list {
			after = s.ID
			g := groups[s.PG]
			if s.Live == 0 || bits.OnesCount32(s.Missing|g.lost|g.absent) <= g.parity {
				continue
			}
			without := g.lost | missing(ctx, servers, &g.PG, &s)&^g.absent
			if bits.OnesCount32(without) <= g.parity && bits.OnesCount32(without|g.absent) > g.parity {
				return true, nil
			}
		}
	}
}

// missing returns the shards that a stripe is recorded to miss and that are really absent. A shard
// that arrived late or was just rebuilt is present.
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

// checkReplace refuses to replace disks if that would lose files. The disks may merely be
// unmounted.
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
	a := p.outage(ctx, cluster)
	loses, err := a.losesData(ctx, p.Meta, p.Servers, cluster)
	if err != nil || !loses {
		return err
	}
	return fmt.Errorf("%d of this node's %d disks are missing or unusable, which is more than parity covers for some files: "+
		"replacing disks now would lose those files, so nothing was replaced\n"+
		"  reattach the disks (%s), and start without --replace-disks and --wipe\n"+
		"  if they are gone for good and you accept the loss of those files, start with --replace-disks %s",
		len(a.absent), len(p.Slots), datadir.Paths(missing), datadir.WipeFlags(missing))
}

// logMissing logs what the operator should do about missing disks.
func (p *opener) logMissing(ctx context.Context, cluster *fs.ClusterMap) error {
	var missing []string
	for i := range p.Slots {
		if s := &p.Slots[i]; s.Lost != "" && !s.Wipe && !p.Replace {
			missing = append(missing, s.Path)
		}
	}
	if len(missing) == 0 {
		return nil
	}
	a := p.outage(ctx, cluster)
	loses, err := a.losesData(ctx, p.Meta, p.Servers, cluster)
	if err != nil {
		return err
	}
	if loses {
		p.Log.Error("more disks are missing than parity covers: some or all files are unreadable. "+
			"Reattach the disks; replacing them loses data",
			"disks", strings.Join(missing, ", "))
		return nil
	}
	for _, path := range missing {
		p.Log.Error("a disk is missing: reads reconstruct its shards from the other disks. "+
			"Reattach it, or start with --replace-disks to rebuild it in the empty folder", "disk", path)
	}
	return nil
}

// LosesFilesWithout reports whether files would be lost if the node id and all currently
// unavailable disks never returned.
func LosesFilesWithout(ctx context.Context, session fs.Maintenance, servers fs.Servers, id string) (bool, error) {
	m, err := session.ClusterMap(ctx)
	if err != nil {
		return false, err
	}
	a := outage{make(map[fs.ServerID]bool), make(map[fs.ServerID]bool)}
	for i, s := range m.Servers {
		if s.Lost {
			a.lost[s.ID] = true
		} else if s.Node() == id || i < len(m.Status) && m.Status[i].Failed != "" {
			a.absent[s.ID] = true
		}
	}
	return a.losesData(ctx, session, servers, &m)
}
