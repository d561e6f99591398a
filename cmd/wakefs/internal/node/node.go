// Package node assembles the parts of wakefs into a process, and starts and stops them.
//
// Open starts a node with every role, as `wakefs up` does. Restore and Recover repair the metadata
// of a stopped node. A mount that stores nothing is in package fs/node.
//
// The mechanisms are in the packages below internal, none of which refers back to Node:
//
//	activity    the calls of the last hour, and the folders that functions write
//	api         handlers of the admin API (package admin has the types and a client)
//	backup      copies of the metadata on the data disks; restore and recover
//	datadir     node.json, the identity of disks, the lock of the data directory
//	diagnosis   whether the cluster is healthy, and what to do if not
//	disks       chunk servers; missing, added and removed disks
//	fencing     exclusion of stale, removed and cloned nodes
//	functions   the dispatcher on the leader; calls on other nodes
//	health      readiness and liveness probes
//	metarouter  sessions that follow the metadata leader
//	metrics     Prometheus metrics
//	offsite     the copy in an S3 bucket; restore from it
//	peers       the other nodes and their liveness
//	scrub       daily checks of shards and metadata
//
// Open lists the steps of the start in order. Close stops the sources of work first and then undoes
// the steps in reverse. No part holds a lock while it calls another.
package node

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/api"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/backup"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/disks"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/fencing"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/functions"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/grants"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/health"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/metarouter"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/metrics"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/offsite"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/peers"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/scrub"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/lifecycle"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/meta"
	"github.com/wakefs/wakefs/mount/account"
	"github.com/wakefs/wakefs/mount/frontend"
	"github.com/wakefs/wakefs/triggers/calllog"
	"github.com/wakefs/wakefs/triggers/deploy"
	"github.com/wakefs/wakefs/triggers/run"
	"github.com/wakefs/wakefs/triggers/run/imagekeeper"
	"github.com/wakefs/wakefs/triggers/run/usage"
)

// A Node is one process with every role. A field is set by one step of Open and is constant from
// then on, unless it is atomic.
type Node struct {
	cfg Config
	log *slog.Logger
	environment
	started time.Time
	group   *lifecycle.Group // everything that Close stops
	// stopStep is what Close waits for: nil before it begins, and empty once that is the group.
	stopStep atomic.Pointer[string]

	// The data directory and the disks.
	dir      disk.FS
	layout   datadir.Layout // updated by several steps
	slots    []datadir.Slot // as found at startup
	rejoined bool           // the node has just joined with disks that hold data
	servers  *disks.Cluster
	stripes  *client.Stripes
	janitor  atomic.Pointer[client.Janitor]
	relay    atomic.Pointer[client.Stripes] // stripes, once they have a cluster map
	scrubber *scrub.Scrubber
	repair   api.RepairETA
	offsite  *offsite.Service

	// Changes of the disks.
	diskManager *disks.Manager
	removed     []datadir.Slot          // named by the settings, but removed earlier
	copyDirs    map[string]func() error // closes what openCopyDirs has opened at a path

	// The other nodes.
	trust    *trust.Authority
	peers    *peers.Set
	tracker  *peers.Tracker
	fence    *fencing.Fence
	listener net.Listener // nil if the node listens only on its socket
	raft     *wire.RaftLayer

	// The metadata.
	meta         *meta.Node // this node's replica
	served       metarouter.Served
	router       *metarouter.Router
	sessions     *metarouter.Sessions
	session      fs.Meta // for registrations, heartbeats and the admin API
	copier       *backup.Copier
	copyRequests backup.Requests
	grace        *backup.Grace

	// The files.
	front      frontend.Frontend
	sharing    sharing
	mountGroup *lifecycle.Group // the mount's session, which Close ends first

	// The functions.
	pool      pool
	grants    *grants.Store
	images    *imagekeeper.Keeper
	output    *calllog.Log
	publisher *deploy.Publisher // nil without --triggers
	functions functions.Service

	// The servers.
	wire        *wire.Server
	s3          objectServer
	web         webServer
	users       *account.Store
	api         api.Server
	health      *health.Checker
	metrics     *metrics.Collector
	meter       usage.Meter
	acks        run.Acks
	metricsAddr string
	stopMetrics func() error
}

// newNode returns a node of which no part is open yet.
func newNode(cfg Config, env environment, log *slog.Logger) *Node {
	n := &Node{cfg: cfg, log: log, environment: env, started: time.Now(), group: lifecycle.New(context.Background(), log)}
	var checkMount func() error
	if cfg.Keeper != "" {
		checkMount = n.checkKeptMount
	}
	n.health = health.New(health.Options{
		MountPoint: cfg.Mount,
		CheckMount: checkMount,
		Ping:       func(ctx context.Context) error { _, err := n.session.Status(ctx); return err },
		ReplicaErr: func() error { return n.meta.Stopped() },
		Following:  func() error { _, err := n.meta.Condition(); return err },
	})
	n.metrics = metrics.New(metrics.Source{
		Health: n.health, Status: n.api.Metrics, Leading: n.functions.Leading, Functions: n.api.Functions,
		DataDeleted: func() bool { return datadir.Deleted(cfg.Data) || n.meta.Deleted() },
		CopyAge:     func() time.Duration { return n.copier.Age() },
		Stalled:     func() time.Duration { return n.stripes.Waits().Stall().For },
		Scrub:       func() (uint64, uint64) { return n.scrubber.Findings() },
	}, log)
	return n
}

// Open starts a node and returns once it is serving. On error it stops whatever it has started.
func Open(ctx context.Context, cfg Config, log *slog.Logger) (*Node, error) {
	return open(ctx, cfg, thisMachine(), log)
}

func open(ctx context.Context, cfg Config, env environment, log *slog.Logger) (*Node, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if cfg.Mount != "" {
		// commands in other working directories are given this path
		cfg.Mount = datadir.Abs(cfg.Mount)
	}
	n := newNode(cfg, env, log)
	if err := n.front.DialKeeper(ctx, cfg.Keeper, cfg.Mount, n.log); err != nil {
		return nil, errors.Join(err, n.Close(context.WithoutCancel(ctx)))
	}
	ctx = n.front.StartContext(ctx)
	for _, step := range []func(context.Context) error{
		n.openData,
		n.checkMountPoint,
		n.openMetrics,
		n.listenS3,
		n.listenWeb,
		n.openIdentity,
		n.openMeta,
		n.openWire,
		n.openRouter,
		n.resumeMountSession,
		n.openDisks,
		n.openStripes,
		n.watchWrites,
		n.openCopies,
		n.openClient,
		n.openScrub,
		n.openOffsite,
		n.openUsers,
		n.holdAfterRewind,
		n.addFirstUsers,
		n.openFunctions,
		n.openMount,
		n.makeFolders,
		n.openS3,
		n.openWeb,
	} {
		if err := step(ctx); err != nil {
			n.front.KeepInherited()
			return nil, errors.Join(exportPast(err), n.Close(context.WithoutCancel(ctx)))
		}
	}
	n.markStarted()
	return n, nil
}

// Status returns the state of the node and its cluster.
func (n *Node) Status(ctx context.Context) (admin.Status, error) { return n.api.Status(ctx) }

// MetricsAddr returns the address that serves /metrics, or "" if there is none.
func (n *Node) MetricsAddr() string { return n.metricsAddr }

// user returns the credentials of the process.
func (n *Node) user() fs.Cred { return fs.Cred{UID: uint32(os.Getuid()), GID: uint32(os.Getgid())} }
