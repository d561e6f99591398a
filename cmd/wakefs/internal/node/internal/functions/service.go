// Package functions connects package triggers to a cluster.
//
// The dispatcher and the deployer run only on the metadata leader, so that each event causes one
// call, and limits and ordering hold for the whole cluster. A Service starts and stops them as
// leadership moves (leader.go). The calls themselves execute on any node (remoterun.go), preferably
// one that stores their input (locality.go).
//
// Two leaders may overlap briefly. That is safe, because a call's effects commit together with the
// acknowledgement of its event, and only one acknowledgement succeeds.
package functions

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/metarouter"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/peers"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/lifecycle"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/triggers/calllog"
	"github.com/wakefs/wakefs/triggers/deploy"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/dispatch"
	"github.com/wakefs/wakefs/triggers/run"
	"github.com/wakefs/wakefs/triggers/run/egress"
	"github.com/wakefs/wakefs/triggers/run/usage"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/watch"
	"github.com/wakefs/wakefs/triggers/worker"
)

// Options configure a Service. All are required.
type Options struct {
	// The metadata and the other nodes.
	Meta         fs.Meta // the node's own session
	IsLeader     func() bool
	MetadataFull func() bool                 // see meta.Node.DiskFull
	Drain        func(context.Context) error // see meta.Node.Drain
	Router       *metarouter.Router
	Sessions     *metarouter.Sessions
	Peers        *peers.Set

	LeadershipChanged func() <-chan struct{} // see meta.Node.LeadershipChanged

	// The files.
	Stripes *client.Stripes
	Janitor *client.Janitor
	Writing func(fs.Ino) bool // reports whether this node's mount has a file open for writing
	User    fs.Cred           // owns the folders of the functions' logs

	// Execution; see dispatch.Options.
	Pool        run.Pool
	Output      *calllog.Log
	Accounts    registry.Accounts
	HTTP        *egress.Outbound
	Runnable    func() worker.Grants // what this node gives to programs
	Workers     int
	Window      int
	OwnerLimits []fs.Limit
	OwnerBudget fs.Budget
	CPUIdle     func() float64
	Meter       *usage.Meter
	Acks        *run.Acks
	Quiet       func() float64
	Busy        func() bool
	Attention   func(context.Context) ([]wake.Problem, error)

	// Secrets.
	Trust *trust.Authority // encrypts them
	Dir   disk.FS          // the data directory, where the first release kept them

	Clock func() int64 // ns since the Unix epoch
	Log   *slog.Logger
}

// A Service runs functions on one node. It is safe for concurrent use. Before Open, only Leading
// and LeaderSince may be called.
type Service struct {
	o        Options
	ctx      context.Context        // canceled when the node stops
	leader   atomic.Pointer[leader] // of the current or last leadership; nil if there was none
	follower follower
}

// Open prepares the service, which is closed with g. It starts nothing: see Lead and
// FollowLeadership.
func (sv *Service) Open(g *lifecycle.Group, o Options) {
	sv.o, sv.ctx = o, g.Context()
	sv.follower.group = lifecycle.New(sv.ctx, o.Log)
	g.OnClose("the calls of functions", sv.follower.group.Close)
}

// Leading reports whether the dispatcher runs on this node.
func (sv *Service) Leading() bool { return !sv.LeaderSince().IsZero() }

// LeaderSince returns when the dispatcher started on this node, or zero if it is not running here.
func (sv *Service) LeaderSince() time.Time {
	if l := sv.leader.Load(); l != nil && !l.ended.Load() {
		return l.began
	}
	return time.Time{}
}

// Running returns the number of calls that are executing on this node.
func (sv *Service) Running() (calls int) {
	if sv.Leading() {
		calls, _, _ = sv.Dispatcher().Load()
	}
	if r := sv.follower.runner.Load(); r != nil {
		calls += r.Running()
	}
	return calls
}

// Dispatcher returns the dispatcher of the current or last leadership. Like Deployer, Secrets and
// Watches, it may be called only after Leading has returned true.
func (sv *Service) Dispatcher() *dispatch.Dispatcher { return sv.leader.Load().dispatcher }

// Deployer returns the deployer of the current or last leadership.
func (sv *Service) Deployer() *deploy.Deployer { return sv.leader.Load().deployer }

// RightsChanges lists the functions whose next save would have other rights, if this node leads.
func (sv *Service) RightsChanges() []deploy.RightsChange {
	if !sv.Leading() {
		return nil
	}
	return sv.Deployer().RightsChanges()
}

// HTTPPolicy returns a canonical form of the requests that this node allows.
func (sv *Service) HTTPPolicy() string { return sv.o.HTTP.Policy() }

// Secrets returns the secrets as of the current or last leadership.
func (sv *Service) Secrets() *egress.Secrets { return sv.leader.Load().secrets }

// Watches returns the watches of the current or last leadership.
func (sv *Service) Watches() *watch.Watches { return sv.leader.Load().watches }
