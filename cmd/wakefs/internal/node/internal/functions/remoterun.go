package functions

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/peers"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/lifecycle"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/triggers/dispatch"
	"github.com/wakefs/wakefs/triggers/run"
	"github.com/wakefs/wakefs/triggers/run/egress"
)

// RunCall is the call by which the leader has another node execute a function. Only nodes may make
// it.
const RunCall = "function.run"

const (
	// pingInterval is the silence after which the leader pings a node that executes a call. It
	// gives the node up after two to three such intervals.
	pingInterval = 1250 * time.Millisecond
	// peerRefresh is how often the leader updates the dispatcher's list of nodes.
	peerRefresh = time.Second
)

// follower executes the calls that the leader sends. It opens nothing before the first one.
type follower struct {
	group *lifecycle.Group

	opening sync.Mutex
	runner  atomic.Pointer[run.Runner] // nil before the first call
}

// followerRunner returns the follower's Runner, creating it on first use. Its session always goes
// over the network, so it need not move when leadership does.
func (sv *Service) followerRunner(ctx context.Context) (*run.Runner, error) {
	g := &sv.follower
	if r := g.runner.Load(); r != nil {
		return r, nil
	}
	g.opening.Lock()
	defer g.opening.Unlock()
	if r := g.runner.Load(); r != nil {
		return r, nil
	}
	secrets, err := egress.OpenSecrets(secretStore{&sv.o, g.group.Context()})
	if err != nil {
		return nil, err
	}
	s, err := client.OpenReconnecting(ctx, sv.o.Router.Remote(), "functions", sv.o.Log.With("part", "metadata"))
	if err != nil {
		return nil, err
	}
	g.group.OnClose("a session with the leader", func(ctx context.Context) error {
		ctx, cancel := context.WithDeadline(ctx, sv.o.Sessions.CloseDeadline())
		defer cancel()
		_ = s.Close(ctx) // after a timeout the session expires by itself
		return nil
	})
	g.group.KeepAlive(s)
	r := run.NewRunner(run.Options{
		Meta: s, Stripes: sv.o.Stripes, Pool: sv.o.Pool, Clock: sv.o.Clock, Workers: sv.o.Workers, HTTP: sv.o.HTTP,
		Runnable: sv.o.Runnable, Secrets: secrets, Accounts: sv.o.Accounts,
		Attention: sv.o.Attention, NodeUser: sv.o.User.UID,
	})
	g.runner.Store(r)
	return r, nil
}

// ServeRun serves RunCall.
func (sv *Service) ServeRun(ctx context.Context, req []byte) ([]byte, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(sv.follower.group.Context(), cancel)()
	r, err := sv.followerRunner(ctx)
	if err != nil {
		return nil, err
	}
	return r.Serve(ctx, req)
}

// remoteNodes holds the leader's connections to the nodes that execute calls for it.
type remoteNodes struct {
	o         *Options
	options   wire.ClientOptions
	clients   map[string]*wire.Admin // by address; owned by refresh
	placement atomic.Pointer[placement]
}

func newRemoteNodes(o *Options) *remoteNodes {
	h := &remoteNodes{o: o, options: o.Peers.Options(), clients: make(map[string]*wire.Admin)}
	h.options.Ping, h.options.DialTimeout = pingInterval, 2*pingInterval
	return h
}

// run calls refresh periodically until ctx is canceled.
func (h *remoteNodes) run(ctx context.Context, d *dispatch.Dispatcher) error {
	defer func() {
		for _, a := range h.clients {
			a.Close()
		}
	}()
	for {
		select {
		case <-time.After(fs.UntilTick(peerRefresh)):
			h.refresh(ctx, d)
		case <-ctx.Done():
			return nil
		}
	}
}

// refresh passes the current nodes to the dispatcher. A node gets calls if its disks are reachable
// and it is not being drained or removed.
func (h *remoteNodes) refresh(ctx context.Context, d *dispatch.Dispatcher) {
	if len(h.clients) == 0 && !h.o.Router.Others() {
		return
	}
	soon, cancel := context.WithTimeout(ctx, peerRefresh)
	defer cancel()
	m, err := h.o.Meta.ClusterMap(soon)
	if err != nil {
		return // retry on the next tick
	}
	h.updatePlacement(&m)
	loads := peers.Loads(&m)
	var list []dispatch.Peer
	known := make(map[string]bool)
	for _, o := range h.o.Router.Nodes() {
		if o.ID == h.o.Peers.Self() || o.Addr == "" {
			continue
		}
		a := h.clients[o.Addr]
		if a == nil {
			a = wire.NewAdmin(h.options, o.Addr)
			h.clients[o.Addr] = a
		}
		known[o.Addr] = true
		load := loads[o.ID]
		list = append(list, dispatch.Peer{
			ID: o.ID, Name: h.o.Peers.DisplayName(o.ID, o.Name, o.Addr), Well: load.Staying && !o.Leaving, Idle: load.Idle,
			Ask: func(ctx context.Context, req []byte) ([]byte, error) { return a.Call(ctx, RunCall, req) },
		})
	}
	for addr, a := range h.clients {
		if !known[addr] {
			a.Close()
			delete(h.clients, addr)
		}
	}
	d.SetPeers(ctx, list)
}
