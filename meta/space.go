package meta

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/gc"
	"github.com/wakefs/wakefs/meta/internal/history"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/raftlog"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// Space on the data disks
//
// A write needs free bytes on its disks. When those run short, they are taken from, in this order:
//
//  1. dead stripes that are retained for backups (gc.Collector),
//  2. garbage in mostly dead stripes (gc.VictimFinder and the janitor's cleaner),
//  3. automatic history (history.Keeper),
//  4. garbage in fuller stripes.
//
// All four count as free, and a writer waits for them. Emptying a stripe costs more the fuller it
// is, so a part of the capacity is withheld: with it, an overwrite always finds garbage to take.

// withheld returns how many bytes of a capacity StatFS leaves out. On small disks, that includes
// room for the few stripes that are stored but not committed.
func withheld(capacity uint64) uint64 { return max(capacity/20, min(4*fs.MaxStripe, capacity/8)) }

// diskSpace is the space on the data disks at one moment.
type diskSpace struct {
	n    *Node
	m    *fs.ClusterMap
	rows []fs.CensusRow
}

func (n *Node) diskSpace(m *fs.ClusterMap) (diskSpace, error) {
	rows, err := n.Census()
	return diskSpace{n, m, rows}, err
}

// The bytes of a census row that diskSpace.with may count as free.
func noGarbage(*fs.CensusRow) uint64           { return 0 }
func sparseGarbage(r *fs.CensusRow) uint64     { return r.Sparse }
func allGarbage(r *fs.CensusRow) uint64        { return r.Garbage }
func garbageAndHistory(r *fs.CensusRow) uint64 { return r.Garbage + r.History }

// byServer returns how many bytes of each server's shards are in the part of each row that part
// returns.
func (s diskSpace) byServer(part func(*fs.CensusRow) uint64) map[fs.ServerID]uint64 {
	byGroup := map[fs.PGID]uint64{}
	for i := range s.rows {
		byGroup[s.rows[i].PG] += part(&s.rows[i])
	}
	bytes := map[fs.ServerID]uint64{}
	for _, pg := range s.m.PGs {
		for _, id := range pg.Members {
			bytes[id] += byGroup[pg.ID] / uint64(max(pg.Scheme.K, 1))
		}
	}
	return bytes
}

// with returns the capacity and the free space in bytes of user data, if the dead stripes and the
// part of each row that gain returns are freed.
func (s diskSpace) with(gain func(*fs.CensusRow) uint64) (capacity, free uint64) {
	byServer := s.byServer(gain)
	return s.n.placer.Space(s.m, func(st fs.ServerStatus) fs.ServerStatus {
		st = s.n.collector.CountAsFree(st)
		st.Free = min(st.Free+byServer[st.ID], max(st.Capacity, st.Free))
		return st
	})
}

// available returns what StatFS reports.
func (s diskSpace) available() (capacity, free uint64) {
	capacity, free = s.with(garbageAndHistory)
	less := withheld(capacity)
	return capacity - less, free - min(free, less)
}

// reclaiming reports whether a writer that finds the disks full should wait; see fs.ClusterMap.
func (n *Node) reclaiming(m *fs.ClusterMap, c *state.Counters) (bool, error) {
	if n.collector.Expects() || n.keeper.Reclaiming(c) {
		return true, nil
	}
	if !slices.ContainsFunc(m.Status, gc.IsShort) {
		return false, nil
	}
	s, err := n.diskSpace(m)
	if err != nil {
		return false, err
	}
	sum := state.SumCensus(s.rows)
	worthCleaning := gc.WorthCleaning(sum.Garbage, sum.Bytes, true)
	mayHide := sum.Shared > 0 && n.victims.MayFindMore()
	pending := n.victims.Busy() || n.reaper.AwaitsSessions()
	return worthCleaning || sum.History > history.Crumbs || mayHide || pending, nil
}

// SpaceReport says what takes the space on the data disks, in bytes of user data.
type SpaceReport struct {
	Capacity, Free uint64 // as in fs.StatFS
	Files          uint64 // the stripes' bytes that the next three do not account for
	Snapshots      uint64 // only named snapshots need it
	History        uint64 // only automatic history needs it; part of Free
	Garbage        uint64 // nothing needs it; part of Free
	// Short says that a disk is so full that dead stripes are not retained for backups.
	Short bool
	// Inline is the data of files and of history that the metadata holds instead of the data disks.
	// With InlinePartial, the leader has not counted all of it yet.
	Inline        uint64
	InlinePartial bool
}

// SpaceReport returns what takes the space. Errors: KindNotLeader, KindUnavailable.
func (n *Node) SpaceReport() (SpaceReport, error) {
	m, err := n.mapWithStatus()
	if err != nil {
		return SpaceReport{}, err
	}
	s, err := n.diskSpace(&m)
	if err != nil {
		return SpaceReport{}, err
	}
	sum := state.SumCensus(s.rows)
	r := SpaceReport{
		Files:     sum.Bytes - sum.Snapshots - sum.History - sum.Garbage,
		Snapshots: sum.Snapshots, History: sum.History, Garbage: sum.Garbage,
		Short: slices.ContainsFunc(m.Status, gc.IsShort),
	}
	r.Capacity, r.Free = s.available()
	r.Inline, r.InlinePartial = n.inline.Bytes()
	return r, nil
}

// Victims implements fs.VictimSource.
func (n *Node) Victims(ctx context.Context) ([]fs.Victim, error) { return n.victims.Next(ctx) }

// VictimsIn implements fs.VictimSource.
func (n *Node) VictimsIn(ctx context.Context, groups []fs.PGID, after fs.StripeID) ([]fs.Victim, fs.StripeID, error) {
	return n.victims.In(ctx, groups, after)
}

// Overflow implements fs.VictimSource. It returns none unless this node leads.
func (n *Node) Overflow(ctx context.Context) ([]fs.Victim, error) {
	if !n.Leads() {
		return nil, nil
	}
	bytes, groups, err := n.placer.Overflow()
	if bytes == 0 {
		return nil, err
	}
	return n.oldest.Next(ctx, groups, bytes)
}

// Space implements history.Host.
func (h backgroundHost) Space() (s history.Space, err error) {
	n := h.n
	m, err := h.Map()
	if err != nil {
		return s, err
	}
	disks, err := n.diskSpace(&m)
	if err != nil {
		return s, err
	}
	s.Capacity, s.Free = disks.with(allGarbage)
	_, s.Cheap = disks.with(sparseGarbage)
	for i, server := range m.Servers {
		s.Partial = s.Partial || !server.Lost && m.Status[i].Failed != ""
	}
	if n.dir == nil {
		return s, nil
	}
	disk, err := n.dir.FS.Space()
	s.MetadataCapacity, s.MetadataLow = disk.Total, raftlog.Low(n.opts.Reserve, disk)
	return s, err
}

// Pinned implements history.Host.
func (h backgroundHost) Pinned() (uint64, error) {
	rows, err := h.n.Census()
	return state.SumCensus(rows).History, err
}

// Map implements gc.VictimHost.
func (h backgroundHost) Map() (fs.ClusterMap, error) { return h.n.mapWithStatus() }

// NearlyFull implements gc.VictimHost.
func (h backgroundHost) NearlyFull(m *fs.ClusterMap) bool {
	capacity, free := diskSpace{n: h.n, m: m}.with(noGarbage)
	return free < capacity/4
}

// Cleanable implements placement.Host. It counts a server's garbage only if some stripe on it must
// be empty enough for the cleaner. History counts only while it is evicted, which one full disk
// among others with room does not cause.
func (h backgroundHost) Cleanable(m *fs.ClusterMap) (map[fs.ServerID]uint64, error) {
	if !slices.ContainsFunc(m.Status, gc.IsShort) {
		return nil, nil
	}
	s, err := h.n.diskSpace(m)
	if err != nil {
		return nil, err
	}
	whole, err := h.Space()
	if err != nil {
		return nil, err
	}
	freeable := allGarbage
	if whole.Short() {
		freeable = garbageAndHistory
	}
	garbage, stored := s.byServer(freeable), s.byServer(func(r *fs.CensusRow) uint64 { return r.Bytes })
	nearlyFull := h.NearlyFull(m)
	maps.DeleteFunc(garbage, func(id fs.ServerID, bytes uint64) bool {
		return !gc.WorthCleaning(bytes, stored[id], nearlyFull)
	})
	return garbage, nil
}

// Scan implements gc.VictimHost.
func (h backgroundHost) Scan(ctx context.Context, f func(kv.Reader) error) error {
	return h.n.scanApplied(ctx, f)
}

// Refresh implements gc.VictimHost.
func (h backgroundHost) Refresh(ctx context.Context, servers []fs.ServerID) {
	if h.n.opts.Servers == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	var asked sync.WaitGroup
	for _, id := range servers {
		asked.Go(func() {
			store, err := h.n.opts.Servers.Server(id)
			if err != nil {
				return // its heartbeats decide whether it has failed
			}
			st, err := store.Status(ctx)
			if err == nil {
				st.ID = id
				h.n.placer.Report([]fs.ServerStatus{st})
			}
		})
	}
	asked.Wait()
}
