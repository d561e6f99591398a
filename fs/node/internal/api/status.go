package api

import (
	"context"
	"fmt"
	"math/bits"
	"runtime"
	"time"

	"github.com/prometheus/procfs"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/node/internal/datadir"
	"github.com/wakefs/wakefs/fs/node/internal/disks"
	"github.com/wakefs/wakefs/meta"
)

// statusHandlers serve `wakefs status`.
type statusHandlers struct {
	version    string
	started    time.Time
	mountPoint string
	data       string // path of dir
	dir        disk.FS

	session   fs.Meta
	flushTime func() time.Duration
	disks     *disks.Local
	janitor   *client.Janitor
	repair    *RepairETA
	mounts    *mountHandlers
	running   func() int
	sandbox   func() ([]string, error)
}

// status collects the state of the node and its cluster.
func (h *statusHandlers) status(ctx context.Context, _ struct{}) (admin.Status, error) {
	m, err := h.session.Status(ctx)
	if err != nil {
		return admin.Status{}, err
	}
	size, err := h.session.StatFS(ctx)
	if err != nil {
		return admin.Status{}, err
	}
	cluster, err := h.session.ClusterMap(ctx)
	if err != nil {
		return admin.Status{}, err
	}
	st := admin.Status{
		Version: h.version, Uptime: time.Since(h.started), Mount: h.mountPoint,
		Leader: m.Leader, Term: m.Term, Applied: m.Applied, Inodes: m.Inodes, Orphans: m.Orphans,
		Capacity: size.Capacity, Free: size.Free,
		Stripes: m.Stripes, Degraded: m.Degraded, Dead: m.Dead,
		RSS: rss(), CPUIdle: h.disks.CPUIdle(), Goroutines: runtime.NumGoroutine(),
	}
	if st.Lost, err = h.lostStripes(ctx, &cluster, m.Degraded); err != nil {
		return admin.Status{}, err
	}
	if st.Unreadable, err = h.unreadable(ctx, &cluster); err != nil {
		return admin.Status{}, err
	}
	st.Unreadable = max(st.Unreadable, st.Lost)
	st.RepairLeft = h.repair.left(m.Degraded).Seconds()
	if st.Sandbox, err = h.sandbox(); err != nil {
		st.Sandbox = []string{"none: functions cannot run: " + err.Error()}
	}
	st.Running = h.running()
	done := h.janitor.Counts()
	st.Repaired, st.Compacted, st.Packed, st.Swept = done.Repaired, done.Compacted, done.Packed, done.Swept
	for _, s := range m.Sessions {
		st.Sessions = append(st.Sessions, s.Name)
	}
	st.Mounts = h.mounts.allMounts(ctx)
	space, err := h.dir.Space()
	if err != nil {
		return st, err
	}
	st.Data = admin.DataDir{
		Path: datadir.Abs(h.data), Free: space.Free, Low: meta.Low(space), Flush: h.flushTime().Seconds(),
	}
	scores := make(map[fs.ServerID]float64)
	for i, s := range cluster.Servers {
		if i < len(cluster.Scores) {
			scores[s.ID] = cluster.Scores[i]
		}
	}
	for _, d := range h.disks.Usage(ctx) {
		st.Used += d.LiveBytes
		st.Disks = append(st.Disks, admin.Disk{
			ID: uint32(d.ID), Path: h.disks.Path(d.ID), Score: scores[d.ID], Capacity: d.Capacity, Free: d.Free,
			Shards: d.Shards, Live: d.LiveBytes, Latency: d.Latency, Failed: d.Failed,
		})
	}
	for _, g := range cluster.PGs {
		row := admin.Group{
			ID: uint32(g.ID), Scheme: fmt.Sprintf("%d+%d", g.Scheme.K, g.Scheme.M), Writable: g.Writable && g.Weight > 0,
		}
		for _, id := range g.Members {
			row.Members = append(row.Members, uint32(id))
		}
		for _, id := range g.Next {
			row.Next = append(row.Next, uint32(id))
		}
		st.Groups = append(st.Groups, row)
	}
	return st, nil
}

// lostStripes counts the stripes that miss more shards than parity covers, among the first 4096
// degraded ones.
func (h *statusHandlers) lostStripes(ctx context.Context, cluster *fs.ClusterMap, degraded uint64) (lost uint64, err error) {
	if degraded == 0 {
		return 0, nil
	}
	parity := make(map[fs.PGID]int, len(cluster.PGs))
	for _, g := range cluster.PGs {
		parity[g.ID] = int(g.Scheme.M)
	}
	list, err := h.session.Stripes(ctx, fs.MissingStripes, 0, 4096)
	for _, s := range list {
		if bits.OnesCount32(s.Missing) > parity[s.PG] {
			lost++
		}
	}
	return lost, err
}

// unreadable counts the stripes with too few reachable disks, among the first 4096.
func (h *statusHandlers) unreadable(ctx context.Context, cluster *fs.ClusterMap) (count uint64, err error) {
	gone := make(map[fs.ServerID]bool)
	for i := range cluster.Servers {
		gone[cluster.Servers[i].ID] = i < len(cluster.Status) && cluster.Status[i].Failed != ""
	}
	type group struct {
		away   uint32 // bit mask of members, as in Stripe.Missing
		parity int
	}
	groups, worst := make(map[fs.PGID]group, len(cluster.PGs)), 0
	for _, g := range cluster.PGs {
		is := group{parity: int(g.Scheme.M)}
		for i, id := range g.Members {
			if gone[id] {
				is.away |= 1 << i
			}
		}
		groups[g.ID] = is
		worst = max(worst, bits.OnesCount32(is.away)-is.parity)
	}
	if worst <= 0 {
		return 0, nil
	}
	list, err := h.session.Stripes(ctx, fs.AllStripes, 0, 4096)
	for _, s := range list {
		if g := groups[s.PG]; s.Live > 0 && bits.OnesCount32(s.Missing|g.away) > g.parity {
			count++
		}
	}
	return count, err
}

// rss returns the resident memory of the process in bytes, or 0 if it is unknown.
func rss() uint64 {
	self, err := procfs.Self()
	if err != nil {
		return 0
	}
	stat, err := self.Stat()
	if err != nil {
		return 0
	}
	return uint64(stat.ResidentMemory())
}
