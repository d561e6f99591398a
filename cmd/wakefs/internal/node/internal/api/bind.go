package api

import (
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/activity"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/diagnosis"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/disks"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/functions"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/grants"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/metarouter"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/offsite"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/peers"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/scrub"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/meta"
	"github.com/wakefs/wakefs/mount/account"
	"github.com/wakefs/wakefs/mount/s3/accesskey"
	"github.com/wakefs/wakefs/triggers/calllog"
	"github.com/wakefs/wakefs/triggers/install"
)

// Parts are the parts of a node that the handlers use.
type Parts struct {
	Version    string
	Started    time.Time
	MountPoint string // empty if the node has no mount
	Data       string // path of Dir
	Dir        disk.FS

	Meta    *meta.Node
	Session fs.Meta
	Router  *metarouter.Router
	Peers   *peers.Set
	Trust   *trust.Authority

	Files    *client.Client
	Servers  *disks.Cluster
	Janitor  *client.Janitor
	Scrubber *scrub.Scrubber
	Repair   *RepairETA
	Local    func() diagnosis.Local // except for what Sandbox and Programs return
	Disks    DiskParts
	Offsite  *offsite.Service

	StopWaits   func() string // what the node's stop waits for; empty unless it is stopping
	SpareMemory int64         // bytes that the machine has beyond --memory; 0 if unknown

	Functions *functions.Service
	User      fs.Cred // who runs the node
	Grants    *grants.Store
	Output    *calllog.Log
	Sandbox   func() ([]string, error) // returns the layers of the workers' sandbox
	Programs  func() admin.Programs
	// LookForImages is imagekeeper.Keeper.Look.
	LookForImages func(context.Context)

	S3Keys     *accesskey.Ring
	S3Endpoint string  // where the node accepts keys, if at all
	S3LacksTLS bool    // it refuses keys from other machines
	Console    Console // nil if it serves none
	ConsoleURL string
	HandOver   func(context.Context, fs.Cred) error // see console.HandOverUploads
	Users      *account.Store
	Links      UploadLinks
	// Credentials returns all that can be held.
	Credentials func(context.Context) ([]Credential, error)

	Clock func() int64 // ns since the Unix epoch
	Log   *slog.Logger
}

// Bind gives each group of handlers its parts. It must return before the node is marked as started.
func (s *Server) Bind(p Parts) {
	s.log = p.Log
	s.forward = forwarder{router: p.Router, peers: p.Peers, isLeader: p.Meta.Leads, dispatching: p.Functions.Leading}
	s.disks.bind(s, p)
	s.disks.canFetch = p.Offsite.CanFetch
	s.assessor = assessor{
		session: p.Session, meta: p.Meta, peers: p.Peers, leader: p.Router.Leader, moving: new(RepairETA),
		canFetch: p.Offsite.CanFetch,
	}
	s.erase = eraseHandlers{
		meta: p.Meta, session: p.Session, janitor: p.Janitor, disks: p.Servers.Local, peers: p.Peers, reporter: &s.reporter,
	}
	s.fsck = fsckHandlers{
		session: p.Session, meta: p.Meta, servers: p.Servers, janitor: p.Janitor, scrubber: p.Scrubber,
		canFetch: p.Offsite.CanFetch, hasMoved: p.Offsite.HasMoved,
	}
	s.grants = grantHandlers{store: p.Grants, peers: p.Peers, programs: p.Programs, routes: s.calls(), log: p.Log}
	s.grants.lookForImages = p.LookForImages
	s.history = historyHandlers{meta: p.Meta, session: p.Session}
	s.held = heldHandlers{holds: p.Users.Holds(), credentials: p.Credentials, trust: p.Trust}
	s.links = linkHandlers{links: p.Links}
	s.logs = logHandlers{session: p.Session, output: p.Output, router: p.Router, peers: p.Peers, log: p.Log}
	s.mounts = mountHandlers{meta: p.Meta, forward: &s.forward, removals: &s.removals}
	s.nodes = nodeHandlers{
		session: p.Session, meta: p.Meta, servers: p.Servers, trust: p.Trust, peers: p.Peers, reporter: &s.reporter,
		dispatcher: p.Functions.Dispatcher, clock: p.Clock,
	}
	s.reporter = reporter{
		data: p.Data, meta: p.Meta, peers: p.Peers, scrubber: p.Scrubber, running: p.Functions.Running,
		rights: p.Functions.RightsChanges, offsite: p.Offsite, disks: p.Servers.Local, copier: p.Disks.Copier,
		local: newLocalProbe(&p), writes: p.Files.Stripes().Waits(), stopWaits: p.StopWaits,
		release: p.Version, clock: p.Clock,
		http: func() string { return fmt.Sprintf("%x", sha256.Sum256([]byte(p.Functions.HTTPPolicy()))) },
	}
	s.offsite = offsiteHandlers{service: p.Offsite, leads: p.Meta.Leads}
	s.peer = peerHandlers{meta: p.Meta, scrubber: p.Scrubber, run: p.Functions.ServeRun}
	s.protect = protectHandlers{session: p.Session, status: &s.status, clock: p.Clock}
	s.s3 = s3Handlers{session: p.Session, keys: p.S3Keys, users: p.Users, endpoint: p.S3Endpoint, lacksTLS: p.S3LacksTLS}
	s.secrets = secretHandlers{secrets: p.Functions.Secrets, clock: p.Clock}
	s.status = statusHandlers{
		version: p.Version, started: p.Started, mountPoint: p.MountPoint, data: p.Data, dir: p.Dir,
		session: p.Session, flushTime: p.Meta.FlushTime, disks: p.Servers.Local, janitor: p.Janitor,
		repair: p.Repair, assessor: &s.assessor, mounts: &s.mounts, nodes: &s.nodes, reporter: &s.reporter,
		running: p.Functions.Running, sandbox: p.Sandbox, programs: p.Programs, held: &s.held,
		listFunctions: s.forward.toLeader(string(admin.ListFunctions), jsonCall(s.triggers.triggerList)),
		listQuotas:    s.forward.toLeader(wire.Quotas, jsonCall(s.quotas.quota)),
	}
	s.tokens = tokenHandlers{
		trust: p.Trust, session: p.Session, files: p.Files, users: p.Users,
	}
	s.triggers = triggerHandlers{
		session: p.Session, accounts: p.Users, files: p.Files, output: p.Output, logs: &s.logs,
		dispatcher: p.Functions.Dispatcher, deployer: p.Functions.Deployer, clock: p.Clock,
		activity: new(activity.Record), held: p.Meta.HeldFiles, installing: new(nameLocks), leading: p.Functions.Leading,
		strayNotes: p.Meta.Strays, rejectionsStand: p.Meta.RejectionsStand, recalls: new(recallCache),
		secrets: p.Functions.Secrets, grants: p.Grants, inheritance: new(inheritance),
		reported: new(reportedLetters), eventsAt: p.Meta.EventsAt,
		awaitCaches: p.Meta.AwaitCaches, staged: &stagedBuilds{memory: p.SpareMemory},
		installer: install.Installer{
			Meta: p.Session, Stripes: p.Files.Stripes(), Clock: p.Clock, Owner: p.User, Inlined: p.Janitor.QueuePacking,
		},
	}
	p.Output.Observe(s.triggers.activity.Add)
	s.files = fileHandlers{meta: p.Meta, triggers: &s.triggers, queueing: make(chan struct{}, 1)}
	s.web = webHandlers{console: p.Console, users: p.Users}
	s.undo = undoHandlers{
		meta: p.Meta, triggers: &s.triggers, running: make(chan struct{}, 1), rehearsing: make(chan struct{}, 1),
	}
	s.quotas = quotaHandlers{meta: p.Meta, files: p.Files}
	s.users = userHandlers{users: p.Users, consoleURL: p.ConsoleURL, handOver: p.HandOver, homes: homes{
		files: client.New(client.Options{Meta: p.Session, Stripes: p.Files.Stripes(), Clock: p.Clock}),
		owner: p.User, clock: p.Clock,
		quotas: s.forward.toLeader(wire.Quotas, jsonCall(s.quotas.quota)),
	}}
	s.users.follow = s.forward.toLeader(followAccountsCall, jsonCall(s.triggers.followAccounts))
	s.watch = watchHandlers{
		session: p.Session, watches: p.Functions.Watches, mountPoint: p.MountPoint,
		awaitCaches: p.Meta.AwaitCaches,
	}
}
