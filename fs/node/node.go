// Package node puts the parts of wakefs together into a process.
//
// Open makes a node with every role, as `wakefs up` runs it; Close ends it. A role has a file: disks.go what a node stands on (its data
// directory, metadata and disks; slots.go says which disk belongs where), view.go the files that it serves, functions.go what runs scripts, serve.go
// who else may ask. What people ask of a running node is in steer.go, queue.go, backfill.go, check.go and status.go, with the questions and answers in
// package admin. Restore brings lost metadata back, and Trial tries a script without any node.
//
// Roles are opened in order and closed in the reverse one, see process.go. None of them locks anything while it calls another.
package node

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/meta"
	"github.com/wakefs/wakefs/triggers"
)

// Node is one process with every role. Open builds it up, role by role, and Close takes it down in the reverse order.
type Node struct {
	process
	cfg     Config
	started time.Time
	clock   func() int64 // ns since the Unix epoch

	// What it stands on, see disks.go: the data directory, the metadata in it, and the disks.
	dir       disk.FS // the data directory
	layout    layout  // of the data directory
	slots     []slot  // its disks as they were found
	dataDisks dataDisks
	copied    atomic.Int64 // when the disks last had the metadata as it was, ns; 0: not since the start
	meta      *meta.Node
	session   fs.Meta // the node's own: registrations, heartbeats, inspection
	disks     *localServers
	stripes   *client.Stripes
	repair    repairPace

	// The others, see cluster.go.
	raft       *wire.RaftLayer // carries the metadata's log between them
	home       *home           // the metadata, wherever it is
	well       map[string]bool // nodes whose disks answered at the last report; for that
	candidates atomic.Pointer[[]meta.Candidate]
	moved      atomic.Pointer[movedNode]
	sessionKey []byte
	rejoined   bool          // it has joined just now, with disks that the file system had
	removed    chan struct{} // closed by leave
	leaving    sync.Once     // closes it
	why        error         // see Why
	servers    *clusterServers
	trust      *trust.Authority
	ready      atomic.Bool // it answers
	identity   *trust.Identity
	options    wire.ClientOptions // to reach them with
	listener   net.Listener       // for them; nil: none
	addr       string             // where they reach this node; empty: they do not

	// What it serves: files, see view.go, and whoever asks, see serve.go.
	view
	viewing     process // the session of the view and what runs for it; they end first, see shutdown.go
	janitor     atomic.Pointer[client.Janitor]
	wire        *wire.Server
	metrics     *metrics
	metricsAddr string // where they are served; empty: nowhere
	stopMetrics func() error
	health      health
	scrub       scrubResults
	partBy      atomic.Pointer[time.Time] // see partUntil; nil: the node does not end

	// What runs functions, see functions.go.
	pool     pool
	output   *triggers.Log
	outbound *triggers.Outbound
	funcs    atomic.Pointer[functions] // the last that ran here; nil: none did
	guests   guests
}

// MetricsAddr is where the metrics are served; empty: nowhere.
func (n *Node) MetricsAddr() string { return n.metricsAddr }

func now() int64 { return time.Now().UnixNano() }

// Open starts a node and returns when it serves. On an error what was started is stopped.
func Open(ctx context.Context, cfg Config, log *slog.Logger) (n *Node, err error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if cfg.Mount != "" {
		cfg.Mount = abs(cfg.Mount) // it is told to commands that were started elsewhere
	}
	n = &Node{process: process{log: log}, cfg: cfg, started: time.Now(), clock: now, removed: make(chan struct{})}
	n.metrics, n.health.n = newMetrics(n), n
	background, stop := context.WithCancel(context.Background())
	n.stop = stop
	defer func() {
		if err != nil {
			err = errors.Join(err, n.Close(context.WithoutCancel(ctx)))
			n = nil
		}
	}()
	for _, step := range []struct {
		open  func(ctx, background context.Context) error
		first bool // only of the node that began the file system
	}{
		{open: n.openData}, {open: n.vacant}, {open: n.openMetrics}, {open: n.openIdentity}, {open: n.openMeta}, {open: n.openWire}, {open: n.openHome}, {open: n.openDisks}, {open: n.openCopies},
		{open: n.openClient}, {open: n.openScrub}, {open: n.openFunctions}, {open: n.openMount}, {open: n.makeFolders, first: true},
	} {
		if step.first && n.joined() {
			continue
		}
		if err = step.open(ctx, background); err != nil {
			return n, err
		}
	}
	n.ready.Store(true)
	return n, nil
}

// user is who the node runs as.
func (n *Node) user() fs.Cred { return fs.Cred{UID: uint32(os.Getuid()), GID: uint32(os.Getgid())} }
