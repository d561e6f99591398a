package node

import (
	"context"
	"errors"
	"maps"
	"path/filepath"
	"slices"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/functions"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/grants"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/triggers/deploy"
	"github.com/wakefs/wakefs/triggers/dispatch"
	"github.com/wakefs/wakefs/triggers/run"
	"github.com/wakefs/wakefs/triggers/run/egress"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker"
)

// pool runs functions in worker processes.
type pool interface {
	run.Pool
	Layers() ([]string, error)
	ProgramStatus() worker.ProgramStatus
	Runnable() worker.Grants
	HangingPaths() []string
	ProbeImages(withScratch bool) error
	SetPrograms(*worker.Programs)
	Close() error
}

// openFunctions starts the worker pool, the function service and the publisher of scripts.
func (n *Node) openFunctions(ctx context.Context) error {
	n.meta.AwaitKernelWith(func(ctx context.Context) { // the results of functions, and undos
		if m := n.front.Mount(); m != nil {
			m.AwaitChanges(ctx)
		}
	})

	var err error
	if n.output, err = n.openLog(n.cfg.Data); err != nil {
		return err
	}
	n.group.OnClose("the functions' log", func(context.Context) error { return n.output.Close() })
	images := n.newImageCache()
	n.pool = n.newPool(worker.Options{
		MaxRunning: dispatch.MaxCalls(n.cfg.Workers), Foreground: n.metrics.Users.Busy,
		OwnCgroup: true, Images: images,
	})
	n.group.OnClose("the workers of functions", func(context.Context) error { return n.pool.Close() })

	n.group.Go("the meter of usage", func(ctx context.Context) { n.meter.Run(ctx, n.session, n.clock, n.log.With("part", "usage")) })

	outbound, err := n.cfg.outbound()
	if err != nil {
		return err
	}
	n.group.OnClose("the connections of functions", func(context.Context) error { outbound.Close(); return nil })
	if err := n.openGrants(outbound); err != nil {
		return err
	}

	// probe the sandbox early; Status reports the result
	n.group.Go("the test of the sandbox", func(context.Context) { _, _ = n.pool.Layers() })
	if n.grants.Settings().Scratch != "" { // this probe also deletes what a killed node has left there
		n.group.Go("the test of the sandbox", func(context.Context) { n.pool.ProgramStatus() })
	}

	n.images = n.newImageKeeper(images)
	if err := n.openFunctionService(outbound); err != nil {
		return err
	}
	n.group.Go("the images of functions", n.images.Run)
	if n.meta.Leads() {
		if err := n.functions.Lead(ctx); err != nil {
			return err
		}
	}
	n.group.Go("the calls of functions", n.functions.FollowLeadership)
	if n.cfg.Triggers != "" {
		s, err := n.sessions.Open(ctx, n.group, "publisher")
		if err != nil {
			return err
		}
		c := client.New(client.Options{Meta: s, Stripes: n.stripes, Clock: n.clock})
		p, err := deploy.NewPublisher(c, n.cfg.Triggers, n.user(), n.log.With("part", "triggers"))
		if err != nil {
			return err
		}
		n.publisher = p
		n.group.KeepAlive(s)
		n.group.GoLogged("publisher of --triggers "+n.cfg.Triggers, p.Run)
	}
	return nil
}

// openGrants gives the pool and outbound what the flags and the grants allow, now and after every
// change.
func (n *Node) openGrants(outbound *egress.Outbound) (err error) {
	build := func(s grants.Settings) (*worker.Programs, error) {
		var disks []string
		for id := range n.servers.All() {
			disks = append(disks, n.servers.Path(id))
		}
		return n.cfg.programs(s, disks)
	}
	apply := func(s grants.Settings, programs *worker.Programs) error {
		n.pool.SetPrograms(programs)
		return outbound.SetAllowed(s.HTTP, s.TCP)
	}

	n.grants, err = grants.Open(grants.Options{Dir: n.dir, Flags: n.cfg.allowed(), Build: build, Apply: apply, Log: n.log})
	return err
}

// openFunctionService connects the worker pool and the function log to the rest of the node.
func (n *Node) openFunctionService(outbound *egress.Outbound) error {
	limits, err := n.cfg.ownerLimits()
	if err != nil {
		return err
	}
	budget, err := n.cfg.ownerBudget()
	if err != nil {
		return err
	}
	n.functions.Open(n.group, functions.Options{
		Meta: n.session, IsLeader: n.meta.Leads, Drain: n.meta.Drain,
		Router: n.router, Sessions: n.sessions, Peers: n.peers,
		LeadershipChanged: n.meta.LeadershipChanged, MetadataFull: n.meta.DiskFull,

		Stripes: n.stripes, Janitor: n.janitor.Load(), Writing: n.front.Files().Writing, User: n.user(), Accounts: n.users,
		Meter: &n.meter, Acks: &n.acks,
		Pool: n.pool, Runnable: n.runnable, Output: n.output, HTTP: outbound, Workers: n.cfg.Workers,
		OwnerLimits: limits, OwnerBudget: budget, CPUIdle: n.servers.CPUIdle, Attention: n.attention,
		Trust: n.trust, Dir: n.dir, Clock: n.clock, Log: n.log, Window: n.window,
		Quiet: n.metrics.Users.Quiet, Busy: n.metrics.Users.Busy,
	})
	return nil
}

// attention returns what needs a person. Functions may run before the node has started.
func (n *Node) attention(ctx context.Context) ([]wake.Problem, error) {
	if !n.health.Started() {
		return nil, errors.New("the node is starting")
	}
	return n.api.Attention(ctx)
}

// programStatus says which programs functions can run on this node.
func (n *Node) programStatus() admin.Programs {
	st := n.pool.ProgramStatus()
	allowed := n.grants.Settings()
	out := admin.Programs{Allowed: st.Allowed, TCP: allowed.TCP, Sandbox: st.Layers, Lacks: st.Lacks}
	for _, extra := range st.Extras {
		out.Extras = append(out.Extras, extra.Flag())
	}
	if st.Err != nil {
		out.Error = st.Err.Error()
	}

	check := func(name string, err error) {
		if err != nil {
			out.Missing = append(out.Missing, admin.MissingProgram{Name: name, Reason: err.Error()})
		}
	}
	for _, name := range st.Allowed {
		check(name, st.Missing[name])
	}
	for _, program := range allowed.Programs {
		out.Allowed = append(out.Allowed, program)
		check(program, st.Files[program])
	}
	for _, at := range slices.Sorted(maps.Keys(allowed.Paths)) {
		check("programs that need "+at, st.Paths[at])
	}
	for _, at := range allowed.RunPath {
		if err := st.Paths[filepath.Clean(at)]; errors.Is(err, worker.ErrPathHangs) {
			check("programs that need "+at, err)
		}
	}
	slices.Sort(out.Allowed)
	return out
}
