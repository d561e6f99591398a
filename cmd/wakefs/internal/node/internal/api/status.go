package api

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/procfs"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/diagnosis"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/disks"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/wire"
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
	assessor  *assessor
	mounts    *mountHandlers
	nodes     *nodeHandlers
	reporter  *reporter
	running   func() int
	sandbox   func() ([]string, error)
	programs  func() admin.Programs
	held      *heldHandlers

	listFunctions, listQuotas call // on the leader
}

// How long the call "status" waits for a leader's first response, which outlasts an election, and
// for all the others.
const (
	statusLeaderWait  = 4 * time.Second
	statusMetricsWait = 15 * time.Second
)

// status returns the state of the node and its cluster. Without a leader, it returns what the nodes
// themselves say.
func (h *statusHandlers) status(ctx context.Context, _ struct{}) (admin.Status, error) {
	own, err := h.own(ctx)
	if err != nil {
		return own, err
	}
	collected := make(chan map[string]*report, 1)
	go func() {
		reports := h.reporter.collect(ctx)
		collected <- reports
	}()
	m, err := within(ctx, statusLeaderWait, h.session.Status)
	reports := <-collected

	self := h.reporter.peers.Self()
	_, noSandbox := h.sandbox()
	setSandbox(&reports[self].Local, noSandbox, own.Programs) // the report may have older ones

	var facts diagnosis.Facts
	if err == nil {
		examined := own
		examined.Disks = slices.Clone(own.Disks)
		facts, err = within(ctx, statusMetricsWait, func(ctx context.Context) (diagnosis.Facts, error) {
			return h.examine(ctx, &examined, &m, reports)
		})
		facts.Status = &examined
	}
	if err != nil {
		if ctx.Err() != nil || !leaderless(err) {
			return admin.Status{}, err
		}
		facts = h.withoutLeader(&own, reports)
		facts.Status = &own
	}

	st := facts.Status
	if !facts.NoLeader {
		h.addLists(ctx, &facts)
	}
	facts.Self = self
	facts.Now = time.Now()
	facts.Unreached = h.unreached(reports)
	facts.SharedDevices = h.disks.SharedDevices()
	st.Remarks = append(diagnosis.Remarks(facts), diagnosis.SpaceRemarks(facts)...)
	st.Remarks = append(st.Remarks, rightsRemarks(reports)...)
	st.Remarks = append(st.Remarks, diagnosis.WarmRemarks(facts)...)
	st.Remarks = append(st.Remarks, diagnosis.OffsiteRemarks(st)...)
	st.Problems = diagnosis.Problems(facts)
	st.Healthy = len(st.Problems) == 0
	st.Attention = append(diagnosis.Attention(facts), diagnosis.WatchWarnings(facts)...)
	return *st, nil
}

// within returns the result of ask, or gives up after a timeout even if ask does not. Behind a disk
// that hangs, a request can wait for a lock or in a system call, and the status must report that.
func within[T any](ctx context.Context, timeout time.Duration, ask func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	var result, none T
	done := make(chan error, 1)
	go func() {
		var err error
		result, err = ask(ctx)
		done <- err
	}()

	select {
	case err := <-done:
		return result, err
	case <-ctx.Done():
		return none, ctx.Err()
	}
}

// unreached returns this node's ID if the leader cannot connect to it, and otherwise "". The node's
// own calls to the others do not show that.
func (h *statusHandlers) unreached(reports map[string]*report) string {
	for _, r := range reports {
		if r != nil && slices.Contains(r.Silent, h.reporter.meta.Name()) && time.Since(h.started) > memberSilence {
			return h.reporter.peers.Self()
		}
	}
	return ""
}

// rightsRemarks names the functions whose next save would have other rights.
func rightsRemarks(reports map[string]*report) (list []admin.Problem) {
	for _, r := range reports {
		if r == nil {
			continue
		}
		for _, c := range r.Rights {
			list = append(list, admin.Problem{Kind: admin.RemarkRightsChange, What: printable(c.What), Advice: printable(c.Why)})
		}
	}
	return list
}

// printable escapes the control characters in a text that has the names of users' files.
func printable(text string) string {
	return strings.ReplaceAll(string(funcapi.AppendPrintable(nil, []byte(text))), "\n", `\n`)
}

// leaderless reports whether an error means that no leader has responded.
func leaderless(err error) bool {
	switch fs.KindOf(err) {
	case fs.KindTimeout, fs.KindUnavailable, fs.KindNotLeader:
		return true
	}
	return errors.Is(err, context.DeadlineExceeded)
}

// examine adds the cluster's metrics and nodes to st.
func (h *statusHandlers) examine(
	ctx context.Context, st *admin.Status, m *fs.MetaStatus, reports map[string]*report,
) (diagnosis.Facts, error) {
	cluster, err := h.settledMap(ctx, reports)
	if err != nil {
		return diagnosis.Facts{}, err
	}
	for _, d := range st.Disks { // the leader learns of a failure only with the next heartbeat
		i := slices.IndexFunc(cluster.Servers, func(s fs.ServerInfo) bool { return uint32(s.ID) == d.ID })
		if i >= 0 && d.Failed != "" {
			cluster.Status[i].Failed = d.Failed
		}
	}
	reachable := withoutSilent(cluster, reports)
	data, err := h.addCluster(ctx, st, m, reachable)
	if err != nil {
		return diagnosis.Facts{}, err
	}
	unchecked := uncheckedDisks(&cluster, reports)
	if err := h.assessor.discount(ctx, st.Protection, reachable, reports, unchecked); err != nil {
		return diagnosis.Facts{}, err
	}
	roles := rolesOf(h.reporter.meta)
	for _, r := range reports {
		if r != nil && r.Roles[m.Leader] == admin.MetaLeads {
			st.History, st.Space, st.Format, st.Offsite = r.History, r.Space, r.Format, r.Offsite
			roles = r.Roles // this node's replica may be out of date, or no member
		}
	}
	if st.Nodes, err = h.nodes.rows(ctx, &cluster, st.Space, roles, stripeSample); err != nil {
		return diagnosis.Facts{}, err
	}
	for i := range st.Nodes {
		if r := reports[st.Nodes[i].ID]; r != nil {
			st.Nodes[i].Running = r.Running
		}
		if c, down := data.Costs[st.Nodes[i].ID]; down {
			fits := c.Fits() || c.Rebuild == 0
			st.Nodes[i].Rebuild = &admin.Rebuild{Bytes: c.Rebuild, Kept: c.Kept, Capacity: c.Capacity, Fits: fits}
		}
	}
	nodes := addReports(st.Nodes, reports)
	isFull := fullDisks(&cluster, st.Space)
	for i, s := range cluster.Servers {
		at := slices.IndexFunc(nodes, func(n diagnosis.Node) bool { return n.ID == s.Node() })
		is := &cluster.Status[i]
		full := isFull[s.ID] && !s.Draining
		if at >= 0 && !s.Lost && (is.Failed != "" || full) {
			nodes[at].BadDisks = append(nodes[at].BadDisks, diagnosis.Disk{ID: uint32(s.ID), Failed: is.Failed})
		}
		if at >= 0 && slices.Contains(unchecked, s.ID) {
			nodes[at].Unchecked = append(nodes[at].Unchecked, uint32(s.ID))
		}
	}
	h.assessor.addNodes(st.Protection, nodes)
	return diagnosis.Facts{Nodes: nodes, Data: data, Cleaning: isCleaning(&cluster, st.Space)}, nil
}

// withoutSilent returns a map in which the disks of nodes that have not reported count as failed.
// The leader takes ten seconds to say so, during which their files would seem readable.
func withoutSilent(cluster fs.ClusterMap, reports map[string]*report) *fs.ClusterMap {
	cluster.Status = slices.Clone(cluster.Status)
	for i, s := range cluster.Servers {
		if r, asked := reports[s.Node()]; asked && r == nil {
			cluster.Status[i].Failed = meta.Unheard
		}
	}
	return &cluster
}

// firstHeartbeatWait is how long it may take until a new leader has heard from a running node.
const firstHeartbeatWait = 2 * time.Second

// settledMap returns the cluster map, with a status for each server. After an election it waits for
// the heartbeats of the nodes that have reported, whose disks would otherwise count as unreachable.
func (h *statusHandlers) settledMap(ctx context.Context, reports map[string]*report) (fs.ClusterMap, error) {
	for deadline := time.Now().Add(firstHeartbeatWait); ; {
		cluster, err := h.session.ClusterMap(ctx)
		for len(cluster.Status) < len(cluster.Servers) {
			cluster.Status = append(cluster.Status, fs.ServerStatus{Failed: meta.Unheard})
		}
		awaited := false
		for i, s := range cluster.Servers {
			r := reports[s.Node()]
			awaited = awaited || r != nil && !r.Starting && !s.Lost && cluster.Status[i].Failed == meta.Unheard
		}
		if err != nil || !awaited || time.Now().After(deadline) {
			return cluster, err
		}
		if err := fs.Sleep(ctx, leaderPoll); err != nil {
			return cluster, err
		}
	}
}

// withoutLeader adds the nodes to st, as this node last knew them.
func (h *statusHandlers) withoutLeader(st *admin.Status, reports map[string]*report) diagnosis.Facts {
	st.Nodes = memberRows(h.reporter.peers.Nodes(), rolesOf(h.reporter.meta))
	self := h.reporter.peers.Self()
	if !slices.ContainsFunc(st.Nodes, func(n admin.Node) bool { return n.ID == self }) {
		single := admin.Node{ID: self, Name: wire.HostName(), State: admin.NodeOK, Metadata: admin.MetaVotes}
		st.Nodes = append(st.Nodes, single)
	}
	for i := range st.Nodes {
		row := &st.Nodes[i]
		row.Score = 0
		if row.Metadata == admin.MetaLeads {
			row.Metadata = admin.MetaVotes
		}
		if reports[row.ID] == nil {
			row.State = admin.NodeAway
		}
	}
	sortNodes(st.Nodes)
	return diagnosis.Facts{NoLeader: true, Nodes: addReports(st.Nodes, reports)}
}

// metrics returns a status without nodes and problems. It waits for a leader, and asks no other
// node.
func (h *statusHandlers) metrics(ctx context.Context) (admin.Status, error) {
	st, err := h.own(ctx)
	if err != nil {
		return st, err
	}
	m, err := h.session.Status(ctx)
	if err != nil {
		return st, err
	}
	cluster, err := h.session.ClusterMap(ctx)
	if err != nil {
		return st, err
	}
	if h.reporter.meta.Leads() {
		st.Space = spaceOf(h.reporter.meta)
		st.Offsite = offsiteOf(h.reporter.offsite)
	}
	if _, err = h.addCluster(ctx, &st, &m, &cluster); err != nil {
		return st, err
	}
	own := map[string]*report{"": {Devices: h.disks.Devices()}}
	return st, h.assessor.discount(ctx, st.Protection, &cluster, own, nil)
}

// addCluster adds the metrics that come from the leader to st.
func (h *statusHandlers) addCluster(
	ctx context.Context, st *admin.Status, m *fs.MetaStatus, cluster *fs.ClusterMap,
) (diagnosis.Data, error) {
	size, err := h.session.StatFS(ctx)
	if err != nil {
		return diagnosis.Data{}, err
	}
	report, data, err := h.assessor.assess(ctx, cluster, true)
	if err != nil {
		return diagnosis.Data{}, err
	}
	st.Leader, st.Term, st.Applied, st.Inodes, st.Orphans = m.Leader, m.Term, m.Applied, m.Inodes, m.Orphans
	st.Capacity, st.Free = size.Capacity, size.Free
	st.Stripes, st.Degraded, st.Dead = m.Stripes, m.Degraded, m.Dead
	st.Protection, st.Lost, st.Unreadable = report, data.Lost.Stripes, data.Unreadable.Stripes
	st.OffsiteOnly, st.Tiers = data.Offsite.Stripes, data.Tiers
	st.RepairLeft = h.repair.left(m.Degraded).Seconds()
	for _, s := range m.Sessions {
		st.Sessions = append(st.Sessions, s.Name)
	}
	st.Mounts = h.mounts.allMounts(ctx)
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
	for i, s := range cluster.Servers {
		at := slices.IndexFunc(st.Disks, func(d admin.Disk) bool { return d.ID == uint32(s.ID) })
		if at >= 0 && i < len(cluster.Scores) {
			st.Disks[at].Score = cluster.Scores[i]
		}
		if at >= 0 && i < len(cluster.Status) {
			st.Disks[at].Slow = cluster.Status[i].Slow
		}
	}
	return data, nil
}

// own returns a status with the metrics of this process and its disks.
func (h *statusHandlers) own(ctx context.Context) (admin.Status, error) {
	space, err := h.dir.Space()
	if err != nil {
		return admin.Status{}, err
	}
	done := h.janitor.Counts()
	st := admin.Status{
		Version: h.version, Uptime: time.Since(h.started), Mount: h.mountPoint, Running: h.running(),
		Repaired: done.Repaired, Compacted: done.Compacted, Packed: done.Packed, Swept: done.Swept, Demoted: done.Demoted,
		RSS: rss(), CPUIdle: h.disks.CPUIdle(), Goroutines: runtime.NumGoroutine(),
		Data: admin.DataDir{
			Path: datadir.Abs(h.data), Free: space.Free, Low: meta.Low(space), Flush: h.flushTime().Seconds(),
		},
	}
	st.Programs = h.programs()
	if st.Sandbox, err = h.sandbox(); err != nil {
		st.Sandbox = []string{"none: functions cannot run: " + err.Error()}
	}
	for _, d := range h.disks.Usage(ctx) {
		st.Used += d.LiveBytes
		st.Disks = append(st.Disks, admin.Disk{
			ID: uint32(d.ID), Path: h.disks.Path(d.ID), Capacity: d.Capacity, Free: d.Free,
			Shards: d.Shards, Live: d.LiveBytes, Latency: d.Latency, Failed: d.Failed,
		})
	}
	return st, nil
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
