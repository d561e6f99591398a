package wire

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// redirecting checks leadership before it looks up a session, as a real node does.
type redirecting struct{ attaching }

func (s redirecting) Attach(ctx context.Context, id fs.SessionID) (fs.Meta, error) {
	s.mu.Lock()
	down := s.down
	s.mu.Unlock()
	if down != nil {
		return nil, down
	}
	return s.attaching.Attach(ctx, id)
}

// twoNodes serves a leader at "a" and a follower at "b".
func twoNodes(t *testing.T) (m *Memory, leader, follower *fakeService) {
	m, leader, follower = NewMemory(), newFakeService(), newFakeService()
	follower.down = fs.E("metadata", fs.KindNotLeader, "a", nil)
	for addr, s := range map[string]*fakeService{"a": leader, "b": follower} {
		l, err := m.Listen(addr)
		if err != nil {
			t.Fatal(err)
		}
		serveOn(t, l, ServerOptions{SessionKey: []byte("key")}, func(srv *Server) {
			srv.ServeMeta(redirecting{attaching{s}})
		})
	}
	return m, leader, follower
}

// TestSlowLeader checks that the client stays with a silent leader as long as the other nodes
// follow it.
func TestSlowLeader(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, simulateSlowLeader)
}

func simulateSlowLeader(t *testing.T) {
	m, leader, _ := twoNodes(t)
	c := NewMetaClient(ClientOptions{Dial: m.DialFrom("client")}, "b", "a")
	defer c.Close()
	s, err := c.OpenSession(testContext(t), "")
	if err != nil {
		t.Fatal(err)
	}
	leader.mu.Lock()
	leader.sessions[s.Session()].rets = []any{fs.Attr{Ino: 7}}
	leader.mu.Unlock()
	var dialed, asked atomic.Int32
	m.SetFault(func(w Write) Fault {
		if w.To == "a" && w.Before == 0 {
			dialed.Add(1)
		}
		if w.To == "b" && w.Before == 0 {
			asked.Add(1)
		}
		if w.From == "a" {
			return Fault{Delay: 5 * failoverCheckInterval}
		}
		return Fault{}
	})
	if a, err := s.GetAttr(testContext(t), 7); err != nil || a.Ino != 7 {
		t.Errorf("%+v, %v", a, err)
	}
	if dialed.Load() != 0 || asked.Load() == 0 {
		t.Errorf("the leader was redialed %d times, the follower probed %d times", dialed.Load(), asked.Load())
	}
}

// TestFrozenLeader checks that calls fail over soon after another node becomes leader, even if the
// client has only just learned that node's address.
func TestFrozenLeader(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, simulateFrozenLeader)
}

func simulateFrozenLeader(t *testing.T) {
	m, leader, follower := twoNodes(t)
	c := NewMetaClient(ClientOptions{Dial: m.DialFrom("client")}, "a")
	defer c.Close()
	s, err := c.OpenSession(testContext(t), "")
	if err != nil {
		t.Fatal(err)
	}
	c.SetAddrs("a", "b")
	m.Partition("client", "a", true)
	follower.mu.Lock()
	follower.down = nil
	follower.sessions = leader.sessions
	follower.mu.Unlock()
	ctx, cancel := context.WithTimeout(testContext(t), time.Minute)
	defer cancel()
	start := time.Now()
	if _, err := s.Propose(ctx, create("x"), fs.Committed); err != nil {
		t.Fatal(err)
	}
	t.Logf("it took %v", time.Since(start))
	if at := c.main.order("")[0]; at != "b" {
		t.Errorf("the client is at %s", at)
	}
}

// TestSearchTriesEveryAddress has a follower that knows no leader, whose address is given twice,
// with that of a removed node in between. A node's list is like that after it has joined by that
// node.
func TestSearchTriesEveryAddress(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		m, _, follower := twoNodes(t)
		follower.mu.Lock()
		follower.down = fs.E("metadata", fs.KindUnavailable, "", nil)
		follower.mu.Unlock()
		c := NewMetaClient(ClientOptions{Dial: m.DialFrom("client")}, "b", "gone", "b", "a")
		defer c.Close()
		var err error
		for range 10 {
			if _, err = c.OpenSession(testContext(t), ""); err == nil {
				return
			}
		}
		t.Errorf("the leader is never found: %v", err)
	})
}
