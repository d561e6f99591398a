package wire

import (
	"context"
	"reflect"
	"sync/atomic"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/internal/replay"
)

// largeCluster serves a map and members that a test changes between its calls.
type largeCluster struct {
	*fakeMeta
	m       fs.ClusterMap
	members []fs.Member
}

func (c *largeCluster) ReportStatus(context.Context, []fs.ServerStatus) (fs.ClusterMap, error) {
	return c.m, nil
}

func (c *largeCluster) Members(context.Context) ([]fs.Member, error) { return c.members, nil }

func (c *largeCluster) Status(context.Context) (fs.MetaStatus, error) {
	return fs.MetaStatus{Term: 7, Sessions: make([]fs.SessionInfo, 300)}, nil
}

// serveLargeCluster returns a session of a cluster with 100 nodes, and counts the bytes sent.
func serveLargeCluster(t *testing.T) (c *largeCluster, s *metaSession, sent *atomic.Int64) {
	c = &largeCluster{fakeMeta: &fakeMeta{s: newFakeService(), id: 1}}
	for id := fs.ServerID(1); id <= 100; id++ {
		c.m.Servers = append(c.m.Servers, fs.ServerInfo{ID: id, Addr: "box:7400"})
		c.m.Status = append(c.m.Status, fs.ServerStatus{ID: id, Capacity: 1 << 40, Free: 1 << 39})
		c.members = append(c.members, fs.Member{ID: "0123abcd", Name: "box", Secret: []byte("secret")})
	}

	network, sent := NewMemory(), new(atomic.Int64)
	network.SetFault(func(w Write) Fault {
		sent.Add(int64(w.N))
		return Fault{}
	})
	listener, err := network.Listen("leader")
	if err != nil {
		t.Fatal(err)
	}
	serveOn(t, listener, ServerOptions{}, func(s *Server) { s.ServeMeta(oneSession{c}) })

	client := NewMetaClient(ClientOptions{Dial: network.Dial}, "leader")
	t.Cleanup(func() { client.Close() })
	session, err := client.OpenSession(testContext(t), "node")
	if err != nil {
		t.Fatal(err)
	}
	return c, session.(*metaSession), sent
}

func TestHeartbeatsCarryOnlyChanges(t *testing.T) {
	c, s, sent := serveLargeCluster(t)
	ctx := testContext(t)
	for _, step := range []struct {
		name   string
		change func()
		whole  bool // the map or the members are sent
	}{
		{"the first", func() {}, true},
		{"nothing", func() {}, false},
		{"its own disk", func() { c.m.Status[0].CPUIdle, c.m.Status[0].Free = 0.5, 1<<39+1 }, false},
		{"a failure", func() { c.m.Status[7].Failed = "silent" }, true},
		{"a verdict", func() { c.m.Status[8].Slow = true }, true},
		{"free space", func() { c.m.Status[9].Free -= 1 << 33 }, true},
		{"the protection", func() { c.m.Protection.Failures = 2 }, true},
		{"a member", func() { c.members = c.members[1:] }, true},
		{"nothing again", func() {}, false},
	} {
		step.change()
		before := sent.Load()
		m, err := s.ReportStatus(ctx, c.m.Status[:1])
		if err != nil || !reflect.DeepEqual(m, c.m) {
			t.Fatalf("after %s, the map is wrong: %v", step.name, err)
		}
		members, err := s.Members(ctx)
		if err != nil || !reflect.DeepEqual(members, c.members) {
			t.Fatalf("after %s, the members are wrong: %v", step.name, err)
		}
		if bytes := sent.Load() - before; bytes > 1000 != step.whole {
			t.Errorf("after %s, a heartbeat takes %d bytes", step.name, bytes)
		}

		clear(m.Status) // they belong to the caller
		clear(members[0].Secret)
	}

	c.m.Status[5].Latency, c.m.Status[5].Free = 0.1, 1<<39+4096
	before := sent.Load()
	if _, err := s.ReportStatus(ctx, c.m.Status[:1]); err != nil || sent.Load()-before > 1000 {
		t.Errorf("the load of another disk makes a heartbeat take %d bytes: %v", sent.Load()-before, err)
	}
}

func TestTermComesWithoutSessions(t *testing.T) {
	_, s, _ := serveLargeCluster(t)
	ctx := testContext(t)
	for want, ctx := range map[int]context.Context{300: ctx, 0: replay.TermOnly(ctx)} {
		if st, err := s.Status(ctx); err != nil || st.Term != 7 || len(st.Sessions) != want {
			t.Errorf("term %d and %d sessions, want %d: %v", st.Term, len(st.Sessions), want, err)
		}
	}
}
