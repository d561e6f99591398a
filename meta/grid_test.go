package meta

import (
	"context"
	"fmt"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/meta/internal/raftlog"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// grid is a set of nodes wired as in the product: each serves metadata and raft on one listener,
// and lists all others as candidates.
type grid struct {
	t   testing.TB
	net *wire.Memory
	dir string // parent of the nodes' directories

	mu    sync.Mutex
	nodes []*gridNode
}

type gridNode struct {
	g          *grid
	name, addr string
	dir        string
	join       bool
	adjust     func(*Options) // may be nil

	// Guarded by grid.mu.
	node        *Node // nil while it is down
	server      *wire.Server
	unreachable bool // as listed in the candidates
}

func newGrid(t testing.TB) *grid {
	g := &grid{t: t, net: wire.NewMemory(), dir: t.TempDir()}
	t.Cleanup(func() {
		// The leader stops last. A successor would be stopped while it waits for its first barrier,
		// which raft may then never resolve, and synctest would report that goroutine.
		for _, x := range g.up() {
			if !x.node.Leads() {
				x.stop()
			}
		}
		for _, x := range g.nodes {
			x.stop()
		}
	})
	return g
}

// add adds a node without starting it.
func (g *grid) add(name string, join bool) *gridNode {
	g.mu.Lock()
	defer g.mu.Unlock()
	x := &gridNode{
		g: g, name: name, addr: fmt.Sprintf("10.0.0.%d:7400", len(g.nodes)+1), dir: filepath.Join(g.dir, name),
		join: join, unreachable: true,
	}
	g.nodes = append(g.nodes, x)
	return x
}

func (g *grid) candidates() []Candidate {
	g.mu.Lock()
	defer g.mu.Unlock()
	var out []Candidate
	for _, x := range g.nodes {
		out = append(out, Candidate{Name: x.name, Addr: x.addr, Alive: !x.unreachable})
	}
	return out
}

func (x *gridNode) start() {
	t := x.g.t
	t.Helper()
	layer := wire.NewRaftLayer(x.g.net.DialFrom(x.addr), x.addr)
	o := Options{
		Dir: x.dir, Name: x.name, Join: x.join, Streams: layer, Peers: x.g.candidates, Logger: testLogger(),
		FixedPlacement: true, SessionTTL: time.Hour, Stable: 200 * time.Millisecond, Away: 2 * time.Second,
	}
	if x.adjust != nil {
		x.adjust(&o)
	}
	n, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	l, err := x.g.net.Listen(x.addr)
	if err != nil {
		t.Fatal(err)
	}
	s := wire.NewServer(wire.ServerOptions{SessionKey: []byte("of the cluster"), Log: slog.New(slog.DiscardHandler)})
	s.ServeMeta(n)
	s.ServeRaft(layer)
	go s.Serve(l) // always ErrServerClosed
	x.g.mu.Lock()
	defer x.g.mu.Unlock()
	x.node, x.server, x.unreachable, x.name = n, s, false, n.Name()
}

// stop shuts the node down, as a signal would.
func (x *gridNode) stop() {
	x.g.mu.Lock()
	n, s := x.node, x.server
	x.node, x.unreachable = nil, true
	x.g.mu.Unlock()
	if n == nil {
		return
	}
	now, cancel := context.WithCancel(context.Background())
	cancel()
	_ = s.Close(now) // without waiting for requests
	if err := n.Close(); err != nil {
		x.g.t.Error(err)
	}
}

// cutOff blocks all traffic of a node, including that of clients, as if it froze or lost its
// network.
func (x *gridNode) cutOff(on bool) {
	x.g.net.Partition(x.addr, "client", on)
	x.partition(on)
}

// partition blocks the traffic between a node and the other nodes. Clients still reach all of them.
func (x *gridNode) partition(on bool) {
	x.g.mu.Lock()
	defer x.g.mu.Unlock()
	x.unreachable = on
	for _, o := range x.g.nodes {
		if o != x {
			x.g.net.Partition(x.addr, o.addr, on)
		}
	}
}

// up returns the nodes that are running and reachable.
func (g *grid) up() []*gridNode {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(g.nodes), func(x *gridNode) bool { return x.node == nil || x.unreachable })
}

// leader waits for a leader whose configuration has the given number of voters.
func (g *grid) leader(voters int) (lead *gridNode) {
	g.t.Helper()
	until(g.t, fmt.Sprintf("a leader of %d voters", voters), func() bool {
		for _, x := range g.up() {
			n := 0
			for _, m := range x.node.Members() {
				if m.Voter {
					n++
				}
			}
			if n == voters && x.node.Leads() && x.node.leaderCheck.check(g.t.Context()) == nil {
				lead = x
				return true
			}
		}
		return false
	})
	return lead
}

// client opens a session that fails over between all nodes, as a mount's does.
func (g *grid) client() (*wire.MetaClient, fs.Meta) {
	g.t.Helper()
	var addrs []string
	for _, x := range g.nodes {
		addrs = append(addrs, x.addr)
	}
	c := wire.NewMetaClient(wire.ClientOptions{Dial: g.net.DialFrom("client")}, addrs...)
	g.t.Cleanup(c.Close)
	var s fs.Meta
	until(g.t, "a session", func() (ok bool) {
		var err error
		s, err = c.OpenSession(g.t.Context(), "mount")
		return err == nil
	})
	return c, s
}

// converged waits until all nodes that are up have the same state.
func (g *grid) converged() {
	g.t.Helper()
	began := time.Now()
	until(g.t, "the same state on all nodes", func() bool {
		// Hashing takes no simulated time, so until cannot see that it is expensive.
		time.Sleep(min(time.Since(began)/20, time.Second))
		sums := map[uint32]bool{}
		for _, x := range g.up() {
			sums[storeSum(g.t, x.node)] = true
		}
		return len(sums) == 1
	})
}

// steadyGrid starts nodes that are never replaced, however long they are down, and waits until all
// are members.
func steadyGrid(t *testing.T, nodes int) (g *grid, lead *gridNode) {
	t.Helper()
	g = newGrid(t)
	for i := range nodes {
		x := g.add(fmt.Sprint("n", i+1), i > 0)
		x.adjust = func(o *Options) { o.Away = time.Hour }
		x.start()
	}
	voters := min(nodes, 3)
	if nodes == 2 {
		voters = 1
	}
	until(t, "all nodes to be members", func() bool {
		lead = g.leader(voters)
		return len(lead.node.Members()) == nodes
	})
	g.converged()
	return g, lead
}

func (x *gridNode) raftLog() raftlog.Internals { return x.node.raft.Internals() }

// otherVoters returns the voters other than lead, in the order in which raft picks a successor.
func (g *grid) otherVoters(lead *gridNode) (others []*gridNode) {
	for _, s := range lead.raftLog().Raft.GetConfiguration().Configuration().Servers {
		i := slices.IndexFunc(g.nodes, func(x *gridNode) bool { return x.name == string(s.ID) })
		if s.Suffrage == raft.Voter && g.nodes[i] != lead {
			others = append(others, g.nodes[i])
		}
	}
	return others
}

// checkStores checks the invariants on all nodes that are up, once they agree.
func (g *grid) checkStores() {
	g.t.Helper()
	g.converged()
	for _, x := range g.up() {
		x.node.storeMu.RLock()
		problems, err := state.Check(x.node.store)
		x.node.storeMu.RUnlock()
		if err != nil || len(problems) > 0 {
			g.t.Errorf("the store of %s: %q, %v", x.name, problems, err)
		}
	}
}
