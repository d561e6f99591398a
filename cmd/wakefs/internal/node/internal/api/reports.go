package api

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/diagnosis"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/disks"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/offsite"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/peers"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/scrub"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/stall"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/meta"
	"github.com/wakefs/wakefs/triggers/deploy"
)

// reportCall is the call that returns a report. A node serves it while it starts, and without a
// leader.
const reportCall = "node.report"

// A report is what a node says about itself.
type report struct {
	ID          string         `json:"id,omitempty"`
	Starting    bool           `json:"starting,omitempty"`
	Data        string         `json:"data,omitempty"`
	DataDeleted bool           `json:"data_deleted,omitempty"`
	Replica     meta.Condition `json:"replica,omitempty"`
	ReplicaErr  string         `json:"replica_error,omitempty"`
	Violations  uint64         `json:"violations,omitempty"`
	Running     int            `json:"running,omitempty"`
	Release     string         `json:"release,omitempty"`
	// Clock is its time in ns since the Unix epoch.
	Clock int64 `json:"clock_ns,omitempty"`
	// Unchecked lists its disks whose shards it has not seen since it last opened them.
	Unchecked []fs.ServerID `json:"unchecked,omitempty"`
	// Devices names the device of each of its disks that shares one.
	Devices map[fs.ServerID]string `json:"devices,omitempty"`
	// Unwritable says why some of its disks reject writes, although they have space and serve reads.
	Unwritable map[fs.ServerID]string `json:"unwritable,omitempty"`
	// Copies is the space that copies of the metadata take on its data disks.
	Copies uint64 `json:"copies_bytes,omitempty"`
	// CopyFailed says that none of those disks has taken the latest copy.
	CopyFailed bool `json:"copy_failed,omitempty"`
	// Behind says that it has started with metadata that is older than its disks.
	Behind bool `json:"behind,omitempty"`
	// Mistaken says that nodes of another file system take this one for theirs.
	Mistaken string `json:"mistaken,omitempty"`
	// AllowedHTTP is a checksum of its HTTP allowlist, whose URLs may be secrets.
	AllowedHTTP string `json:"allowed_http,omitempty"`
	// A leader of release 0.10.0 refuses history, its retention and tokens for one folder unless all
	// nodes send these three.
	KnowsHistory      bool `json:"knows_history,omitempty"`
	KnowsRetention    bool `json:"knows_retention,omitempty"`
	KnowsFolderTokens bool `json:"knows_folder_tokens,omitempty"`
	// Format is the format in which it serves the metadata when it leads.
	Format *admin.Format `json:"format,omitempty"`
	// Space, History and Offsite are sent only by the leader.
	Space   *admin.Space        `json:"space,omitempty"`
	History *admin.HistoryState `json:"history,omitempty"`
	Offsite *admin.Offsite      `json:"offsite,omitempty"`
	// Rights lists the functions whose next save would have other rights. Only the leader sends it.
	Rights []deploy.RightsChange `json:"rights,omitempty"`
	// Roles holds the admin.Meta constants by member name. Only the leader sends it.
	Roles map[string]string `json:"roles,omitempty"`
	// Silent lists the members that do not respond to it. Only the leader sends it.
	Silent []string `json:"silent,omitempty"`
	// SlowVoters lists the IDs of the nodes whose metadata disks are slow. Only the leader sends it.
	SlowVoters []string       `json:"slow_voters,omitempty"`
	Traffic    *admin.Traffic `json:"traffic,omitempty"`
	// Stall says what its writes wait for, if they do not advance.
	Stall stall.Stall `json:"stall,omitzero"`
	// StopWaits says what its stop waits for, if it is stopping.
	StopWaits string `json:"stop_waits,omitempty"`
	// Local has the state of its sandbox, background tasks and certificates, and its disks' errors.
	Local diagnosis.Local `json:"local,omitzero"`

	offset *time.Duration // of Clock from this node's clock, when the report arrived
	// refusal stands for the report of a node whose release does not work with this one. Such a
	// node does not serve, like one that is Starting.
	refusal *wire.ReleaseError
}

// Copier describes the copies of the metadata on this node's data disks.
type Copier interface {
	Size() uint64 // the bytes that they take
	Failed() bool // no disk has taken the latest
	Behind() bool // the disks have seen newer metadata than the node has
}

// A reporter makes this node's report, and collects those of the others.
type reporter struct {
	data      string // path of the data directory
	meta      *meta.Node
	peers     *peers.Set
	scrubber  *scrub.Scrubber
	offsite   *offsite.Service
	running   func() int
	rights    func() []deploy.RightsChange
	disks     *disks.Local
	copier    Copier
	local     *localProbe
	writes    *stall.Watch
	stopWaits func() string
	http      func() string // see report.AllowedHTTP
	release   string
	clock     func() int64
}

func (h *reporter) own() report {
	r := report{ID: h.peers.Self(), Data: datadir.Abs(h.data), Running: h.running()}
	r.DataDeleted = datadir.Deleted(h.data) || h.meta.Deleted()
	r.Local = h.local.get()
	r.Stall = h.writes.Stall()
	r.StopWaits = h.stopWaits()
	r.AllowedHTTP = h.http()
	r.KnowsHistory = true
	r.KnowsRetention = true
	r.KnowsFolderTokens = true
	r.Copies = h.copier.Size()
	r.CopyFailed = h.copier.Failed()
	r.Behind = h.copier.Behind()
	r.Unchecked = h.scrubber.Unchecked()
	r.Unwritable = h.disks.Unwritable()
	r.Devices = h.disks.Devices()
	since, reads, writes := h.disks.Traffic()
	r.Traffic = &admin.Traffic{Since: since, Reads: admin.Transfers(reads), Writes: admin.Transfers(writes)}
	r.Format = new(servedFormat)
	r.Mistaken = h.peers.Mistaken()
	var err error
	if r.Replica, err = h.meta.Condition(); err != nil {
		r.ReplicaErr = err.Error()
	}
	if h.meta.Leads() {
		r.Roles = rolesOf(h.meta)
		r.Silent = h.meta.SilentMembers(memberSilence)
		r.SlowVoters = h.slowVoters()
		r.Space = spaceOf(h.meta)
		r.Offsite = offsiteOf(h.offsite)
		r.Rights = h.rights()
		r.Violations, _ = h.scrubber.Findings()
		if st, err := h.meta.HistoryState(); err == nil { // it may have just stopped leading
			r.History = historyState(&st)
		}
	}
	r.Release, r.Clock = h.release, h.clock()
	return r
}

func (h *reporter) slowVoters() (ids []string) {
	slow := h.meta.SlowVoters()
	for _, node := range h.peers.Nodes() {
		if slices.Contains(slow, node.Meta) {
			ids = append(ids, node.ID)
		}
	}
	return ids
}

// rolesOf returns the role of each raft member by name, as far as a replica knows.
func rolesOf(replica *meta.Node) map[string]string {
	roles := map[string]string{}
	for _, m := range replica.Members() {
		switch {
		case m.Leader:
			roles[m.Name] = admin.MetaLeads
		case m.Voter:
			roles[m.Name] = admin.MetaVotes
		default:
			roles[m.Name] = admin.MetaCopy
		}
	}
	return roles
}

// memberSilence is how long a member may fail to respond to the leader before that is reported.
const memberSilence = 10 * time.Second

// reportTimeout is how long a node may take to report.
const reportTimeout = 2 * time.Second

// collect asks all known nodes at once. It returns the reports by node ID; a node that does not
// respond has a nil report.
func (h *reporter) collect(ctx context.Context) map[string]*report {
	own := h.own()
	own.offset = new(time.Duration)
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	reports := map[string]*report{own.ID: &own}
	var mu sync.Mutex
	var calls sync.WaitGroup
	for _, o := range h.peers.Nodes() {
		if o.ID == own.ID || o.Addr == "" {
			continue
		}
		calls.Go(func() {
			r, err := peers.Call[*report](ctx, h.peers, o.Addr, reportCall, nil)
			refusal, isRefused := errors.AsType[*wire.ReleaseError](err)
			switch {
			case isRefused:
				r = &report{Starting: true, refusal: refusal}
			case err != nil, r != nil && r.ID != "" && r.ID != o.ID: // another node has its address
				r = nil
			case r != nil && r.Clock != 0:
				r.offset = new(time.Duration(r.Clock - h.clock()))
			}
			mu.Lock()
			defer mu.Unlock()
			reports[o.ID] = r
		})
	}
	calls.Wait()
	return reports
}

// allTraffic serves "traffic".
func (h *reporter) allTraffic(ctx context.Context, _ struct{}) (map[string]*admin.Traffic, error) {
	all := map[string]*admin.Traffic{}
	for id, r := range h.collect(ctx) {
		all[id] = nil
		if r != nil {
			all[id] = r.Traffic
		}
	}
	return all, nil
}

// addReports combines the leader's view of each node with the node's own report.
func addReports(rows []admin.Node, reports map[string]*report) []diagnosis.Node {
	var slowVoters []string
	for _, r := range reports {
		if r != nil {
			slowVoters = append(slowVoters, r.SlowVoters...)
		}
	}

	nodes := make([]diagnosis.Node, len(rows))
	for i := range rows {
		row := &rows[i]
		r, asked := reports[row.ID]
		if r == nil {
			// One that was not asked has no address, or has only just joined.
			row.Unresponsive = asked || row.State == admin.NodeAway
			if row.Unresponsive && row.Disks == 0 {
				row.State = admin.NodeAway
			}
			r = &report{}
		}
		row.Replica = string(r.Replica)
		row.Release = r.Release
		refused := ""
		if r.refusal != nil {
			refused = r.refusal.Node.String()
			row.Unresponsive, row.State, row.Release = true, admin.NodeAway, listedRelease(r.refusal.Node)
		}
		row.SlowMetadata = slices.Contains(slowVoters, row.ID)
		switch {
		case row.State != admin.NodeOK && row.State != admin.NodeFull:
		case r.ReplicaErr != "":
			row.State = admin.NodeFailing
		case r.Replica == meta.LowOnSpace:
			row.State = admin.NodeFull
		}
		nodes[i] = diagnosis.Node{
			Node: *row, Starting: r.Starting, Data: r.Data, DataDeleted: r.DataDeleted, ReplicaErr: r.ReplicaErr,
			Violations: r.Violations, Mistaken: r.Mistaken, Copies: r.Copies, CopyFailed: r.CopyFailed,
			Behind: r.Behind, Unwritable: r.Unwritable, AllowedHTTP: r.AllowedHTTP, Local: r.Local,
			Stall: r.Stall, StopWaits: r.StopWaits, Clock: r.offset, Refused: refused,
		}
	}
	return nodes
}

// listedRelease returns the admin.Node.Release of a node that is refused.
func listedRelease(r wire.Release) string {
	if r <= wire.EarlierReleases {
		return admin.EarlierRelease
	}
	return r.String()
}
