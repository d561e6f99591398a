package dispatch

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/run"
	"github.com/wakefs/wakefs/triggers/run/egress"
	"github.com/wakefs/wakefs/triggers/worker"
)

// remoteCluster is the followers of a cluster, on an in-memory network.
type remoteCluster struct {
	c     *cluster
	net   *wire.Memory
	peers []Peer
	runs  map[string]*run.Runner
}

const runName = "function.run"

func (c *cluster) followers() *remoteCluster {
	c.T.Helper()
	m := &remoteCluster{c: c, net: wire.NewMemory(), runs: make(map[string]*run.Runner)}
	c.d.o.ID, c.d.o.Name = "a", "a"
	m.serve("a", func(s *wire.Server) { s.ServeMeta(c.Home) })
	return m
}

func (m *remoteCluster) serve(name string, register func(*wire.Server)) {
	m.c.T.Helper()
	l, err := m.net.Listen(name)
	must(m.c.T, err)
	s := wire.NewServer(wire.ServerOptions{Log: slog.New(slog.DiscardHandler)})
	register(s)
	go s.Serve(l)
	m.c.T.Cleanup(func() {
		now, cancel := context.WithCancel(context.Background())
		cancel()
		_ = s.Close(now)
	})
}

// add adds a node that runs functions.
func (m *remoteCluster) add(name string, o run.Options) {
	m.c.T.Helper()
	home := wire.NewMetaClient(wire.ClientOptions{Dial: m.net.DialFrom(name)}, "a")
	m.c.T.Cleanup(home.Close)
	s, err := home.OpenSession(m.c.T.Context(), "functions")
	must(m.c.T, err)
	pool := worker.NewPool(worker.Options{})
	m.c.T.Cleanup(func() { _ = pool.Close() })
	o.Meta, o.Pool, o.Clock, o.Workers = s, pool, m.c.Clock, 4
	o.Stripes = client.NewStripes(s, m.c.Disks, 1)
	m.runs[name] = run.NewRunner(o)
	m.serve(name, func(s *wire.Server) { s.Handle(runName, m.runs[name].Serve) })
	m.know(name)
}

func (m *remoteCluster) know(name string) {
	a := wire.NewAdmin(wire.ClientOptions{Dial: m.net.DialFrom("a"), Ping: 500 * time.Millisecond}, name)
	m.c.T.Cleanup(a.Close)
	m.peers = append(m.peers,
		Peer{ID: name, Name: name, Well: true, Idle: 1, Ask: func(ctx context.Context, req []byte) ([]byte, error) {
			return a.Call(ctx, runName, req)
		}})
}

// meet waits until the dispatcher knows of every node whether it accepts calls.
func (m *remoteCluster) meet(takes bool) {
	m.c.T.Helper()
	m.c.Until("all nodes are probed", func() error {
		m.c.d.SetPeers(m.c.T.Context(), m.peers)
		m.c.d.mu.Lock()
		defer m.c.d.mu.Unlock()
		for _, p := range m.c.d.peers.list {
			if p.accepts != takes || p.probing || p.probeAt == 0 && !takes {
				return fmt.Errorf("%s: accepts calls: %v", p.ID, p.accepts)
			}
		}
		return nil
	})
}

const slow = `package main

import (
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

func Handle(c *wake.Context, e wake.Event) error {
	time.Sleep(100 * time.Millisecond)
	return c.WriteFile("/out/"+e.Name, []byte(e.Path))
}
`

// waitsForGo is a function that returns once the file /go exists.
const waitsForGo = `package main

import (
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

func Handle(c *wake.Context, e wake.Event) error {
	for !c.Exists("/go") {
		time.Sleep(10 * time.Millisecond)
	}
	return c.WriteFile("/out/"+e.Name, []byte(e.Path))
}
`

// entries waits for n calls in the log and returns them by node.
func (c *cluster) entries(n int) map[string][]funcapi.Entry {
	c.T.Helper()
	by := make(map[string][]funcapi.Entry)
	c.Until("all calls are in the log", func() error {
		clear(by)
		list, _ := c.Out.Since(0, func(e *funcapi.Entry) bool { return e.Invocation != 0 })
		for _, e := range list {
			by[e.NodeID] = append(by[e.NodeID], e)
		}
		if len(list) < n {
			return fmt.Errorf("%d of %d", len(list), n)
		}
		return nil
	})
	return by
}

// Other nodes take the calls that exceed one node's slots. Each event is handled once, and is
// logged like a local call.
func TestCallsRunOnOtherNodes(t *testing.T) {
	c := newCluster(t)
	m := c.followers()
	m.add("b", run.Options{})
	m.add("c", run.Options{})
	m.meet(true)
	c.deploy("t", "//wake:on arrive /in/**\n//wake:concurrency 100\n"+slow)
	_, err := c.Files.MkdirAll(t.Context(), &fs.Cred{}, "/out", 0o755)
	must(t, err)
	const n = 60
	for i := range n {
		c.Write(fmt.Sprintf("/in/%d", i), "x")
	}
	c.run()
	c.Until("all are done", c.Ended("t", n))
	by := c.entries(n)
	total := 0
	for _, node := range []string{"a", "b", "c"} {
		total += len(by[node])
		if len(by[node]) == 0 {
			t.Errorf("node %s ran none", node)
		}
		for _, e := range by[node] {
			if e.Result != "done" || e.TakenOver != 0 || e.Wall < 100*time.Millisecond || len(e.Effects) == 0 ||
				e.Written == 0 {
				t.Errorf("on %s: %+v", node, e)
			}
		}
	}
	if total != n {
		t.Errorf("%d calls: %+v", total, by)
	}
	c.Stop()
	c.d.mu.Lock()
	defer c.d.mu.Unlock()
	if o := &c.d.peers; o.remote != 0 || len(c.d.mu.calls) != 0 || o.list[0].running+o.list[1].running != 0 {
		t.Errorf("at the end %d calls run, %d elsewhere", len(c.d.mu.calls), o.remote)
	}
}

// When a node is partitioned or dies during calls, others take them over without using up an
// attempt.
func TestCallsFailOver(t *testing.T) {
	testkit.Slow(t)
	for _, how := range []string{"cut off", "dead"} {
		t.Run(how, func(t *testing.T) {
			c := newCluster(t)
			m := c.followers()
			m.add("b", run.Options{})
			m.meet(true)
			c.deploy("t", "//wake:on arrive /in/**\n//wake:concurrency 100\n//wake:retry 1\n"+waitsForGo)
			_, err := c.Files.MkdirAll(t.Context(), &fs.Cred{}, "/out", 0o755)
			must(t, err)
			const n = 10
			for i := range n {
				c.Write(fmt.Sprintf("/in/%d", i), "x")
			}
			c.run()
			c.Until("it runs some", func() error {
				if m.runs["b"].Running() < 2 {
					return errors.New("not yet")
				}
				return nil
			})
			m.net.Partition("a", "b", true)
			if how == "dead" {
				m.net.CutAll("a", "b")
			}
			c.Write("/go", "")
			c.Until("all are done", c.Ended("t", n))
			if s := c.Stats("t"); s.Failed != 0 || s.Done != n {
				t.Errorf("%+v", s)
			}
			moved := 0
			for _, list := range c.entries(n) {
				for _, e := range list {
					moved += e.TakenOver
					if e.Result != "done" {
						t.Errorf("%+v", e)
					}
				}
			}
			if moved == 0 {
				t.Error("no call failed over")
			}
			m.net.Partition("a", "b", false)
			c.Stop()
		})
	}
}

// A function that makes HTTP requests never goes to a node with another allowlist, and such a node
// refuses it.
func TestAllowlistMustMatch(t *testing.T) {
	c := newCluster(t)
	m := c.followers()
	other, err := egress.NewOutbound([]string{"https://other.example/"})
	must(t, err)
	m.add("b", run.Options{HTTP: other})
	m.meet(true)
	c.deploy("t", "//wake:on arrive /in/**\n//wake:concurrency 100\n//wake:allow http https://one.example/\n"+slow)
	_, err = c.Files.MkdirAll(t.Context(), &fs.Cred{}, "/out", 0o755)
	must(t, err)
	const n = 12
	for i := range n {
		c.Write(fmt.Sprintf("/in/%d", i), "x")
	}
	c.run()
	c.Until("all are done", c.Ended("t", n))
	if by := c.entries(n); len(by["a"]) != n {
		t.Errorf("%+v", by)
	}
	list, err := c.Meta.Triggers(t.Context())
	must(t, err)
	q := run.Task{Trigger: list[0], Call: []fs.Invocation{{ID: 1, Trigger: "t"}}}
	a, end := m.c.d.peers.list[0].send(t.Context(), &q, &funcapi.Entry{})
	if failover, ok := end.Err.(*run.FailoverError); !ok || !failover.Unfit || a == nil {
		t.Errorf("the unfit node responded %+v, %v", a, end.Err)
	}
	c.Stop()
}

// A node that refuses the probe gets no calls, and no call waits for it.
func TestRefusingNodeGetsNoCalls(t *testing.T) {
	c := newCluster(t)
	m := c.followers()
	m.serve("b", func(s *wire.Server) {
		s.Handle("status", func(context.Context, []byte) ([]byte, error) { return nil, nil })
	})
	m.know("b")
	m.meet(false)
	c.deploy("t", "//wake:on arrive /in/**\n"+handle)
	c.run()
	c.Write("/in/a", "x")
	c.Until("it is done", c.Ended("t", 1))
	if by := c.entries(1); len(by["a"]) != 1 {
		t.Errorf("%+v", by)
	}
	c.Stop()
}

// The events of a lost node's call leave the queue if the node has committed, and also if a person
// drops them. Only the first is a success.
func TestLostCallIsDoneOnlyIfItHasCommitted(t *testing.T) {
	for _, want := range []string{funcapi.ResultDone, funcapi.ResultDropped} {
		onStage(t, byName, func(t *testing.T, s *stage) {
			s.join("b", "sh")
			s.mu.Lock()
			serve := s.peers[0].Ask
			s.peers[0].Ask = func(ctx context.Context, req []byte) (_ []byte, err error) {
				switch {
				case len(req) == 0:
					return serve(ctx, req)
				case want == funcapi.ResultDone:
					_, err = serve(ctx, req)
				default:
					_, err = registry.DropWaiting(ctx, s.Meta, "quick", s.Clock)
				}
				if err != nil {
					t.Error(err)
				}
				return nil, fs.KindUnavailable
			}
			s.mu.Unlock()
			time.Sleep(2 * time.Second)

			s.function("quick", "//wake:allow run sh")
			s.arrive("quick", 1)
			time.Sleep(time.Minute)
			entries, _ := s.Out.Since(0, func(e *funcapi.Entry) bool { return e.Invocation != 0 })
			if len(entries) != 1 || entries[0].Result != want || entries[0].TakenOver != 1 {
				t.Errorf("got %+v, want one that is %s", entries, want)
			}
		})
	}
}
