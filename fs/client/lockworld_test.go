package client_test

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/kept"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/meta"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// roundTrip is that of a lockWorld's network. Nothing else takes virtual time there, so the time of
// a request counts its sequential round trips.
const roundTrip = 10 * time.Millisecond

var quiet = slog.New(slog.DiscardHandler)

// lockWorld is a node and two mounts with keepers, on a network in virtual time.
type lockWorld struct {
	t      *testing.T
	net    *wire.Memory
	dir    string
	node   *meta.Node
	server *wire.Server
	a, b   *lockMount
}

func inLockWorld(t *testing.T, test func(t *testing.T, w *lockWorld)) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		w := &lockWorld{t: t, net: wire.NewMemory(), dir: t.TempDir()}
		w.net.SetFault(func(wire.Write) wire.Fault { return wire.Fault{Delay: roundTrip / 2} })
		w.startNode()
		t.Cleanup(w.stopNode)
		w.a = w.newMount("a")
		w.b = w.newMount("b")
		test(t, w)
	})
}

func (w *lockWorld) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *lockWorld) startNode() {
	var err error
	w.node, err = meta.Open(meta.Options{Dir: w.dir, SessionTTL: 30 * time.Second})
	w.must(err)
	w.must(w.node.WaitLeader(w.t.Context()))
	listener, err := w.net.Listen("node")
	w.must(err)
	w.server = wire.NewServer(wire.ServerOptions{SessionKey: []byte("key"), Log: quiet})
	w.server.ServeMeta(w.node)
	go w.server.Serve(listener) // always ErrServerClosed
}

func (w *lockWorld) stopNode() {
	now, cancel := context.WithCancel(context.Background())
	cancel()
	_ = w.server.Close(now) // without waiting for requests
	w.must(w.node.Close())
}

// newLeader begins a term whose leader knows no lock.
func (w *lockWorld) newLeader() {
	w.stopNode()
	w.startNode()
}

// lockMount is one process after another of a mount.
type lockMount struct {
	*client.Client
	w       *lockWorld
	name    string
	service *wire.MetaClient
	memory  *kept.Memory
	stall   func() // ends all background work, until resume
}

func (w *lockWorld) newMount(name string) *lockMount {
	m := &lockMount{w: w, name: name}
	m.connect()
	s, err := client.OpenReconnecting(w.t.Context(), m.service, fs.SessionMount.Name(name), quiet)
	w.must(err)
	m.memory, err = kept.New()
	w.must(err)
	m.run(client.NewKeptSession(w.t.Context(), s, m.memory))
	w.t.Cleanup(m.stop)
	return m
}

func (m *lockMount) connect() {
	m.service = wire.NewMetaClient(wire.ClientOptions{Dial: m.w.net.DialFrom(m.name)}, "node")
}

func (m *lockMount) run(s *client.KeptSession, err error) {
	m.w.must(err)
	always := func() bool { return true }
	m.Client = client.New(client.Options{
		Meta: s, Kept: s, Stripes: client.NewStripes(s, testcluster.Servers{}, 1), Distant: always, Shared: always,
		Clock: func() int64 { return time.Now().UnixNano() },
	})
	m.resume()
}

func (m *lockMount) resume() {
	ctx, cancel := context.WithCancel(m.w.t.Context())
	var running sync.WaitGroup
	running.Go(func() { m.Run(ctx) })
	m.stall = func() {
		cancel()
		running.Wait()
	}
	time.Sleep(time.Second)
}

func (m *lockMount) stop() {
	m.stall()
	m.service.Close()
}

// crash kills the mount's process, and starts the next.
func (m *lockMount) crash() {
	m.memory.Freeze()
	m.stop()
	fd, err := unix.Dup(m.memory.FD())
	m.w.must(err)
	m.memory, err = kept.Open(fd)
	m.w.must(err)
	m.connect()
	m.run(client.ResumeSession(m.w.t.Context(), m.service, fs.SessionMount.Name(m.name), m.memory, quiet))
}

func (m *lockMount) cutOff(on bool) { m.w.net.Partition(m.name, "node", on) }

// record returns a program's request for one byte of a file.
func record(ino fs.Ino, typ fs.LockType, at int64) fs.Lock {
	return fs.Lock{Ino: ino, Type: typ, Start: at, End: at, Keep: true}
}

func waiting(l fs.Lock) fs.Lock {
	l.Wait = true
	return l
}

func (m *lockMount) lock(l fs.Lock) error { return m.Meta().Lock(m.w.t.Context(), l) }

// locks makes requests that must succeed, and returns how long they took.
func (m *lockMount) locks(requests ...fs.Lock) time.Duration {
	m.w.t.Helper()
	began := time.Now()
	for _, l := range requests {
		if err := m.lock(l); err != nil {
			m.w.t.Fatalf("mount %s, %+v: %v", m.name, l, err)
		}
	}
	return time.Since(began)
}

// keeps takes and releases a lock, and checks that the leader is not told of the release.
func (m *lockMount) keeps(l fs.Lock) {
	m.w.t.Helper()
	m.locks(l)
	l.Type = fs.Unlock
	if took := m.locks(l); took != 0 {
		m.w.t.Fatalf("the lock was not kept: its release took %v", took)
	}
}

func (m *lockMount) fails(l fs.Lock, want fs.Kind) {
	m.w.t.Helper()
	if err := m.lock(l); fs.KindOf(err) != want {
		m.w.t.Fatalf("mount %s, %+v: %v, want %v", m.name, l, err, want)
	}
}
