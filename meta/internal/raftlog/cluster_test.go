package raftlog

import (
	"context"
	"crypto/rand"
	"errors"
	"hash/crc32"
	"log/slog"
	"net"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/meta/internal/datadir"
	"github.com/wakefs/wakefs/meta/internal/raftsnap"
)

// member is a Host whose state is a checksum of its entries. It takes no raft snapshots.
type member struct {
	Host
	t   *testing.T
	log *Log

	leads        atomic.Bool
	resigned     atomic.Int32
	applied      atomic.Uint64
	sum          atomic.Uint32
	largestBatch atomic.Int64  // bytes
	busy         chan struct{} // Apply waits while it holds a token
}

func (m *member) Apply(batch []Entry) error {
	m.busy <- struct{}{}
	<-m.busy
	var size int64
	for _, e := range batch {
		size += int64(len(e.Data))
		m.largestBatch.Store(max(m.largestBatch.Load(), size))
		m.sum.Store(crc32.Update(m.sum.Load(), crc32.IEEETable, e.Data))
		m.applied.Store(e.Index)
	}
	return nil
}

func (m *member) Prepare(uint64) ([]byte, error) { return nil, nil }

func (m *member) Lead(uint64) error {
	m.leads.Store(true)
	return nil
}

func (m *member) Resign(error) {
	m.leads.Store(false)
	m.resigned.Add(1)
}

func (m *member) Applied() uint64             { return m.applied.Load() }
func (m *member) Leads() bool                 { return m.leads.Load() }
func (m *member) Drain(context.Context) error { return nil }
func (m *member) Fail(err error)              { m.t.Error(err) }
func (m *member) Stopped() error              { return nil }

// trio is three voters in virtual time. Their logs are in files, and so not on the heap.
type trio struct {
	t         *testing.T
	net       *wire.Memory
	leader    *member
	followers []*member
	sum       uint32       // of the entries appended
	handshake atomic.Int64 // how long a new connection takes, in ns
}

func startTrio(t *testing.T) *trio {
	c := &trio{t: t, net: wire.NewMemory()}
	peers := []Peer{{"a", "a"}, {"b", "b"}, {"c", "c"}}
	var all []*member
	for _, p := range peers {
		all = append(all, c.start(p.Name, peers))
	}
	t.Cleanup(func() { // together, so that none is elected
		for _, m := range all {
			m.log.Halt()
		}
	})

	testkit.Until(t, "a leader", func() bool { return slices.ContainsFunc(all, (*member).Leads) })
	c.leader = all[slices.IndexFunc(all, (*member).Leads)]
	c.leader.resigned.Store(0)
	c.followers = slices.DeleteFunc(slices.Clone(all), (*member).Leads)
	time.Sleep(time.Second)
	return c
}

func (c *trio) start(name string, peers []Peer) *member {
	t := c.t
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir, err := datadir.Open(t.TempDir(), nil)
	must(err)
	snaps, err := raftsnap.NewStore(dir.FS, "snapshots")
	must(err)
	listener, err := c.net.Listen(name)
	must(err)

	quiet := slog.New(slog.DiscardHandler)
	layer := wire.NewRaftLayer(func(ctx context.Context, addr string) (net.Conn, error) {
		time.Sleep(time.Duration(c.handshake.Load()))
		return c.net.DialFrom(name)(ctx, addr)
	}, name)
	server := wire.NewServer(wire.ServerOptions{Log: quiet})
	server.ServeRaft(layer)
	go server.Serve(listener) // always ErrServerClosed

	m := &member{t: t, busy: make(chan struct{}, 1)}
	m.log = New(Config{
		Name: name, Addr: name, Streams: layer, Bootstrap: peers, Election: 500 * time.Millisecond,
		Reserve: 1 << 20, BeforeSync: func() {}, Random: rand.Reader, Logger: quiet,
	}, m, dir, snaps, datadir.OpenBallast(dir.FS))
	m.log.cfg.SnapshotBytes = 1 << 40
	must(m.log.Start())
	t.Cleanup(func() {
		_ = server.Close(t.Context()) // without waiting for requests
		must(errors.Join(m.log.Close(), dir.Close()))
	})
	return m
}

// commit appends an entry of some bytes, and waits until the leader has applied it.
func (c *trio) commit(size int) {
	c.t.Helper()
	data := make([]byte, size)
	for i := 0; i < size; i += 251 {
		data[i] = byte(i) + byte(c.sum)
	}
	c.sum = crc32.Update(c.sum, crc32.IEEETable, data)
	c.leader.log.Append(data)
	c.await(c.leader)
}

// await waits until some members have applied all entries. The leader must not change.
func (c *trio) await(members ...*member) {
	c.t.Helper()
	began := time.Now()
	behind := func(m *member) bool { return m.sum.Load() != c.sum }
	for {
		synctest.Wait()
		switch {
		case c.leader.resigned.Load() > 0:
			c.t.Fatalf("the leader has stepped down after %v", time.Since(began))
		case !slices.ContainsFunc(members, behind):
			return
		case time.Since(began) > time.Hour:
			c.t.Fatal("the entries are not applied after an hour")
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// limitRate lets the leader send rate bytes a second to some members, through one queue.
func (c *trio) limitRate(rate int, to ...*member) {
	var mu sync.Mutex
	var free time.Time
	c.net.SetFault(func(w wire.Write) wire.Fault {
		if !slices.ContainsFunc(to, func(m *member) bool { return m.log.cfg.Addr == w.To }) {
			return wire.Fault{}
		}
		mu.Lock()
		defer mu.Unlock()
		free = latest(free, time.Now()).Add(time.Duration(w.N) * time.Second / time.Duration(rate))
		return wire.Fault{Delay: time.Until(free)}
	})
}

// pause keeps some members from applying entries until resume is called, or the test ends.
func (c *trio) pause(members ...*member) (resume func()) {
	for _, m := range members {
		m.busy <- struct{}{}
	}
	resume = sync.OnceFunc(func() {
		for _, m := range members {
			<-m.busy
		}
	})
	c.t.Cleanup(resume)
	return resume
}

func liveMiB() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc >> 20)
}

// TestLagTakesNoMemory lets one follower lag by 32 MiB in receiving, and then both in applying.
func TestLagTakesNoMemory(t *testing.T) {
	testkit.Slow(t)
	testkit.Simulate(t, func(t *testing.T) {
		c := startTrio(t)
		before := liveMiB()
		resume := c.pause(c.followers...)
		c.limitRate(4<<20, c.followers[0])
		for range 32 {
			c.commit(1 << 20)
		}
		for range 6 {
			time.Sleep(2 * time.Second)
			if grown := liveMiB() - before; grown > 28 {
				t.Fatalf("the three members have grown by %d MiB", grown)
			}
		}

		resume()
		c.await(c.followers...)
		if size := c.followers[0].largestBatch.Load(); size > 4<<20 {
			t.Errorf("%d bytes were applied at once", size)
		}
	})
}

// TestSlowApplyCausesNoElection fills raft's queue for the state machine on both followers.
func TestSlowApplyCausesNoElection(t *testing.T) {
	testkit.Slow(t)
	testkit.Simulate(t, func(t *testing.T) {
		c := startTrio(t)
		resume := c.pause(c.followers...)
		for range 130 { // one batch is being applied, 128 are queued, and the last blocks the main loop
			c.commit(10)
			time.Sleep(300 * time.Millisecond)
		}
		time.Sleep(20 * time.Second)
		resume()
		c.await(c.followers...)
	})
}

// TestLaggingVoterIsNoSuccessor: a transfer to it would time out, and end in an election.
func TestLaggingVoterIsNoSuccessor(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := startTrio(t)
		c.limitRate(2<<20, c.followers[0])
		c.commit(5 << 20)
		c.net.Partition(c.leader.log.cfg.Addr, c.followers[1].log.cfg.Addr, true)
		time.Sleep(time.Second)
		if to, ok := c.leader.log.fitSuccessor(); ok {
			t.Errorf("the successor is %q, while %q lags and the other is cut off", to.ID, c.followers[0].log.cfg.Name)
		}

		c.await(c.followers[0])
		time.Sleep(time.Second)
		if _, ok := c.leader.log.fitSuccessor(); !ok {
			t.Error("a voter that has caught up is no successor")
		}
	})
}

// TestPiecesLeaveHeartbeatsTheirConnection: on a busy link, the round trips of TCP and TLS for a
// new connection outlast the leader's lease.
func TestPiecesLeaveHeartbeatsTheirConnection(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := startTrio(t)
		c.handshake.Store(int64(800 * time.Millisecond))
		c.limitRate(600<<10, c.followers...)
		c.commit(1 << 20)
		c.await(c.followers...)
	})
}
