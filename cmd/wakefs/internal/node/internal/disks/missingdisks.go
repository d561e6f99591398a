package disks

import (
	"context"
	"fmt"
	"math/bits"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/wakefs/wakefs/chunks/protection"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/fs"
)

// An outage is a cluster with disks that may be given up. Its effect on files must be known before
// a disk is declared lost, because its shards are then no longer awaited.
type outage struct {
	cluster fs.ClusterMap // its Status says which other disks are unusable at present
	without []fs.ServerID
}

// givenUp reports whether the operator has declared a missing disk lost. --wipe alone does not mean
// that, because disks get swapped.
func (p *opener) givenUp(s *datadir.Slot) bool { return p.Replace && (s.Gone || s.Wipe) }

// outage returns this node's disks that are missing, or are open but have failed. It assumes that
// all other disks work.
func (p *opener) outage(ctx context.Context, cluster *fs.ClusterMap) outage {
	a := outage{cluster: *cluster}
	a.cluster.Servers, a.cluster.Status = slices.Clone(cluster.Servers), make([]fs.ServerStatus, len(cluster.Servers))
	open := p.Servers.Status(ctx)
	for i := range a.cluster.Servers {
		s := &a.cluster.Servers[i]
		slot := slices.IndexFunc(p.Slots, func(o datadir.Slot) bool { return o.Lost == s.UUID })
		failed := slices.ContainsFunc(open, func(d fs.ServerStatus) bool { return d.ID == s.ID && d.Failed != "" })
		s.Lost = s.Lost || slot >= 0 && p.givenUp(&p.Slots[slot])
		if !s.Lost && (slot >= 0 || failed) {
			a.without = append(a.without, s.ID)
		}
	}
	return a
}

// probeTimeout is how long a disk may take to return its status.
const probeTimeout = 2 * time.Second

// probeOthers asks the remaining disks whether they work, and returns the number of those that do
// not. The leader's view lags behind by seconds, and knows nothing just after an election.
func (a *outage) probeOthers(ctx context.Context, servers fs.Servers) (unusable int) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	status := make([]fs.ServerStatus, len(a.cluster.Servers))
	var probes sync.WaitGroup
	for i, s := range a.cluster.Servers {
		if s.Lost || slices.Contains(a.without, s.ID) {
			continue
		}
		probes.Go(func() {
			store, err := servers.Server(s.ID)
			if err == nil {
				status[i], err = store.Status(ctx)
			}
			if err != nil {
				status[i].Failed = err.Error()
			}
		})
	}
	probes.Wait()
	a.cluster.Status = status
	for i := range status {
		if status[i].Failed != "" {
			unusable++
		}
	}
	return unusable
}

// stripePage is how many stripes are read at a time.
const stripePage = 1024

// losesData reports whether some stripe that is not lost already needs the disks in without. It
// takes its own census, because a shard that is recorded as missing may be there after all.
func (a *outage) losesData(ctx context.Context, m fs.Maintenance, servers fs.Servers) (bool, error) {
	type group struct {
		*fs.PG
		gone, taken uint32 // bit masks of members; gone includes taken
	}
	layout := protection.NewLayout(&a.cluster)
	groups := make(map[fs.PGID]group, len(a.cluster.PGs))
	filter := fs.MissingStripes // only degraded stripes can be worse off than their group
	for i := range a.cluster.PGs {
		g := group{PG: &a.cluster.PGs[i]}
		for member, id := range g.Members {
			if slices.Contains(a.without, id) {
				g.taken |= 1 << member
			}
		}
		g.gone = g.taken | layout.Unavailable(g.PG)
		if g.taken != 0 && bits.OnesCount32(g.gone) > int(g.Scheme.M) {
			filter = fs.AllStripes
		}
		groups[g.ID] = g
	}
	census, err := protection.Count(func(after fs.StripeID) ([]fs.Stripe, error) {
		list, err := m.Stripes(ctx, filter, after, stripePage)
		for i := range list {
			s, g := &list[i], groups[list[i].PG]
			if s.Live > 0 && g.taken != 0 && bits.OnesCount32(s.Missing|g.gone) > int(g.Scheme.M) {
				s.Missing &^= g.gone // those cannot be asked
				s.Missing = missing(ctx, servers, g.PG, s)
			}
		}
		return list, err
	})
	return protection.Assess(&a.cluster, census, a.without...).Needed.Stripes > 0, err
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
	p.Servers.SetServers(cluster)
	for deadline := time.Now().Add(startingNodesWait); ; {
		others := a.probeOthers(ctx, p.Servers)
		loses, err := a.losesData(ctx, p.Meta, p.Servers)
		if err != nil || !loses {
			return err
		}
		if others == 0 || time.Now().After(deadline) {
			return refuseReplace(len(a.without), len(p.Slots), others, missing)
		}
		if err := fs.Sleep(ctx, time.Second); err != nil {
			return err
		}
	}
}

// startingNodesWait is how long checkReplace waits for the disks of other nodes, which may be
// starting at the same time.
const startingNodesWait = 10 * time.Second

func refuseReplace(unusable, all, others int, missing []datadir.Slot) error {
	also, start := "", ""
	if others > 0 {
		also = fmt.Sprintf(", as are %d of other nodes", others)
		start = "  or bring the other nodes and their disks back first; `wakefs status` on a running node names them\n"
	}
	return fmt.Errorf("%d of this node's %d disks are missing or unusable%s, which is more than parity covers for some files: "+
		"replacing disks now would lose those files, so nothing was replaced\n"+
		"  reattach the disks (%s), and start without --replace-disks and --wipe\n%s"+
		"  if they are gone for good and you accept the loss of those files, start with --replace-disks %s",
		unusable, all, also, datadir.Paths(missing), start, datadir.WipeFlags(missing))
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
	loses, err := a.losesData(ctx, p.Meta, p.Servers)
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
			"Reattach it, or put an empty disk there and run `wakefs disk replace "+path+"`", "disk", path)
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
	a := outage{cluster: m}
	for _, s := range m.Servers {
		if s.Node() == id && !s.Lost {
			a.without = append(a.without, s.ID)
		}
	}
	a.probeOthers(ctx, servers)
	return a.losesData(ctx, session, servers)
}
