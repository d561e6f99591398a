package functions

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/node/internal/lifecycle"
	"github.com/wakefs/wakefs/fs/node/internal/peers"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/triggers"
)

// Functions run on all nodes. The one that leads says which call runs where, see package triggers; here is how nodes ask each other.

// runFunction is the name of the call by which the node that leads has another run a function. Only nodes may ask for that.
const RunCall = "function.run"

const (
	// aliveEvery is after what silence a node that runs a function is asked whether it is there. After twice that, three times at most, it is given up.
	aliveEvery = 1250 * time.Millisecond
	// meetEvery is how often the node that leads looks which others there are.
	meetEvery = time.Second
)

// guests is what runs functions here for the node that leads. Nothing of it is open before that asks.
type guests struct {
	group *lifecycle.Group

	opening sync.Mutex
	runner  atomic.Pointer[triggers.Runner] // nil: nobody has asked yet
}

// runnerForOthers opens what runs them. Its metadata is always that of whoever leads, over the wire: this node's own would have to move when the lead does.
func (sv *Service) runnerForOthers(ctx context.Context) (*triggers.Runner, error) {
	g := &sv.guests
	if r := g.runner.Load(); r != nil {
		return r, nil
	}
	g.opening.Lock()
	defer g.opening.Unlock()
	if r := g.runner.Load(); r != nil {
		return r, nil
	}
	secrets, err := triggers.OpenSecrets(secretStore{&sv.o, g.group.Context()})
	if err != nil {
		return nil, err
	}
	s, err := client.Lasting(ctx, sv.o.Router.Remote(), "functions", sv.o.Log.With("part", "metadata"))
	if err != nil {
		return nil, err
	}
	g.group.OnClose(func(ctx context.Context) error {
		ctx, cancel := context.WithDeadline(ctx, sv.o.Sessions.CloseDeadline())
		defer cancel()
		_ = s.Close(ctx) // else it ends by itself
		return nil
	})
	g.group.KeepAlive(s)
	r := triggers.NewRunner(triggers.Options{
		Meta: s, Stripes: sv.o.Stripes, Pool: sv.o.Pool, Clock: sv.o.Clock, Workers: sv.o.Workers, HTTP: sv.o.HTTP, Secrets: secrets,
	})
	g.runner.Store(r)
	return r, nil
}

// runForOthers answers runFunction.
func (sv *Service) ServeRun(ctx context.Context, req []byte) ([]byte, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(sv.guests.group.Context(), cancel)()
	r, err := sv.runnerForOthers(ctx)
	if err != nil {
		return nil, err
	}
	return r.Serve(ctx, req)
}

// hosts are the other nodes, as the one that leads asks them to run functions.
type hosts struct {
	o       *Options
	options wire.ClientOptions
	asks    map[string]*wire.Admin // by address; only meet uses it
	lie     atomic.Pointer[lie]
}

func newHosts(o *Options) *hosts {
	h := &hosts{o: o, options: o.Peers.Options(), asks: make(map[string]*wire.Admin)}
	h.options.Ping, h.options.DialTimeout = aliveEvery, 2*aliveEvery
	return h
}

// run tells the dispatcher which other nodes there are, until ctx ends.
func (h *hosts) run(ctx context.Context, d *triggers.Dispatcher) error {
	defer func() {
		for _, a := range h.asks {
			a.Close()
		}
	}()
	t := time.NewTicker(meetEvery)
	defer t.Stop()
	for {
		select {
		case <-t.C:
			h.meet(ctx, d)
		case <-ctx.Done():
			return nil
		}
	}
}

// meet looks who is there. Functions are given to those whose disks answer, and that are to stay.
func (h *hosts) meet(ctx context.Context, d *triggers.Dispatcher) {
	if len(h.asks) == 0 && !h.o.Router.Others() {
		return
	}
	soon, cancel := context.WithTimeout(ctx, meetEvery)
	defer cancel()
	m, err := h.o.Meta.ClusterMap(soon)
	if err != nil {
		return // the next time
	}
	h.learn(&m)
	well := peers.Loads(&m)
	var list []triggers.Peer
	known := make(map[string]bool)
	for _, o := range h.o.Router.Nodes() {
		if o.ID == h.o.Peers.Self() || o.Addr == "" {
			continue
		}
		a := h.asks[o.Addr]
		if a == nil {
			a = wire.NewAdmin(h.options, o.Addr)
			h.asks[o.Addr] = a
		}
		known[o.Addr] = true
		is := well[o.ID]
		list = append(list, triggers.Peer{
			ID: o.ID, Name: h.o.Peers.DisplayName(o.ID, o.Name, o.Addr), Well: is.Staying && !o.Leaving, Idle: is.Idle,
			Ask: func(ctx context.Context, req []byte) ([]byte, error) { return a.Call(ctx, RunCall, req) },
		})
	}
	for addr, a := range h.asks {
		if !known[addr] {
			a.Close()
			delete(h.asks, addr)
		}
	}
	d.Meet(ctx, list)
}
