package stripe_test

import (
	"bytes"
	"context"
	"fmt"
	"math/bits"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/fs/wire"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// oneGroup is metadata with one group, of all disks.
type oneGroup struct {
	fs.Meta
	pg   fs.PG
	last atomic.Uint64
}

func (m *oneGroup) ClusterMap(context.Context) (fs.ClusterMap, error) {
	return fs.ClusterMap{PGs: []fs.PG{m.pg}}, nil
}

func (m *oneGroup) ReportStatus(ctx context.Context, _ []fs.ServerStatus) (fs.ClusterMap, error) {
	return m.ClusterMap(ctx)
}

func (m *oneGroup) Alloc(context.Context) (fs.Ino, fs.StripeID, error) {
	return 0, fs.StripeID(m.last.Add(1)), nil
}

// relayWorld is a mount, and nodes with one disk each, in virtual time.
type relayWorld struct {
	t      *testing.T
	meta   *oneGroup
	disks  testcluster.Servers
	node   *client.Stripes // all nodes share it
	mount  *client.Stripes
	sent   atomic.Int64 // by the mount
	rate   atomic.Int64 // of the mount's link, in bytes per second; 0 means no limit
	before func(context.Context) error
}

func newRelayWorld(t *testing.T, scheme fs.Scheme, relays bool) *relayWorld {
	w := &relayWorld{t: t, meta: &oneGroup{pg: fs.PG{ID: 1, Scheme: scheme, Writable: true, Weight: 1}}}
	w.disks = testcluster.Servers{}
	w.node = client.NewStripes(w.meta, w.disks, 1)
	network := wire.NewMemory()
	var infos []fs.ServerInfo
	for id := fs.ServerID(1); id <= fs.ServerID(scheme.Shards()); id++ {
		w.disks[id] = chunks.NewMem(id)
		w.meta.pg.Members = append(w.meta.pg.Members, id)
		infos = append(infos, fs.ServerInfo{ID: id, Addr: fmt.Sprint("node", id)})
		listener, err := network.Listen(fmt.Sprint("node", id))
		w.must(err)
		server := wire.NewServer(wire.ServerOptions{})
		server.ServeShards(w.disks)
		if relays {
			server.ServeRelay(w.relay)
		}
		go server.Serve(listener) // always ErrServerClosed

		t.Cleanup(func() { _ = server.Close(t.Context()) }) // without waiting for requests
	}
	var mu sync.Mutex
	var free time.Time // when the link has sent all so far
	network.SetFault(func(write wire.Write) wire.Fault {
		if write.From != "mount" {
			return wire.Fault{}
		}
		w.sent.Add(int64(write.N))
		mu.Lock()
		defer mu.Unlock()
		queue := max(time.Until(free), 0)
		if rate := w.rate.Load(); rate != 0 {
			queue += time.Duration(write.N) * time.Second / time.Duration(rate)
		}
		free = time.Now().Add(queue)
		return wire.Fault{Delay: queue}
	})
	servers := wire.NewServers(wire.ClientOptions{Dial: network.DialFrom("mount")}, infos)
	t.Cleanup(servers.Close)
	w.mount = client.NewStripes(w.meta, client.WithTimeouts(servers), 1)
	w.mount.UseRelays(w.meta)
	w.must(w.mount.Refresh(t.Context()))
	return w
}

func (w *relayWorld) relay(ctx context.Context, st fs.Stripe, o fs.Owner, data []byte) (uint32, bool, error) {
	if w.before != nil && len(data) > 0 {
		if err := w.before(ctx); err != nil {
			return 0, false, err
		}
	}
	return w.node.Relay(ctx, st, o, data)
}

func (w *relayWorld) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *relayWorld) disk(id fs.ServerID) *chunks.Mem { return w.disks[id].(*chunks.Mem) }

// write stores a stripe, and checks its record against the disks. It also returns the bytes sent
// for each byte, and whether the stripe has its first ID.
func (w *relayWorld) write() (st fs.Stripe, cost float64, firstID bool) {
	w.t.Helper()
	ctx := w.t.Context()
	data := make([]byte, 1<<20+1)
	_, _ = rand.NewChaCha8([32]byte{byte(w.meta.last.Load())}).Read(data) // never fails
	_, id, _ := w.meta.Alloc(ctx)
	sent := w.sent.Load()
	st, _, err := w.mount.Write(ctx, id, fs.Owner{Ino: 5}, bytes.Clone(data))
	w.must(err)
	for i, member := range w.meta.pg.Members {
		info, err := w.disks[member].Verify(ctx, fs.ShardAddr{PG: st.PG, Stripe: st.ID, Index: uint8(i)})
		if stored := err == nil && info.Owner.Ino == 5; stored == (st.Missing&(1<<i) != 0) {
			w.t.Fatalf("shard %d of %+v: %+v, %v", i, st, info, err)
		}
	}
	got := make([]byte, st.Len)
	w.must(w.node.ReadWhole(ctx, &st, got))
	if !bytes.Equal(got, data) || st.WrittenTo != w.meta.pg.Fingerprint() {
		w.t.Fatalf("%+v is not what was written", st)
	}
	return st, float64(w.sent.Load()-sent) / float64(len(data)), st.ID == id
}

func failPuts(op chunks.Op, _ fs.ShardAddr) error {
	if op == chunks.OpPut {
		return fs.KindUnavailable
	}
	return nil
}

func TestRelayComputesParity(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		w := newRelayWorld(t, fs.Scheme{K: 2, M: 2}, true)
		if st, cost, _ := w.write(); st.Missing != 0 || cost > 1.01 {
			t.Errorf("%+v, at %.2f bytes for each", st, cost)
		}
		w.disk(1).SetFault(failPuts)
		if st, cost, _ := w.write(); bits.OnesCount32(st.Missing) != 1 || cost > 1.01 {
			t.Errorf("with a failed disk: %+v, at %.2f bytes for each", st, cost)
		}
		w.disk(2).SetFault(failPuts)
		time.Sleep(time.Minute)
		if st, _, err := w.mount.Write(t.Context(), 1000, fs.Owner{}, make([]byte, 1<<20)); err == nil {
			t.Errorf("only K shards were stored: %+v", st)
		}
	})
}

func TestNodeThatDoesNotRelayIsNotSentDataInVain(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		w := newRelayWorld(t, fs.Scheme{K: 2, M: 1}, false)
		for range 5 {
			if _, cost, _ := w.write(); cost > 1.51 {
				t.Errorf("%.2f bytes were sent for each", cost)
			}
		}
	})
}

func TestStalledRelayDelaysBriefly(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		w := newRelayWorld(t, fs.Scheme{K: 2, M: 1}, true)
		thawed := make(chan struct{})
		w.before = func(context.Context) error {
			<-thawed
			return nil
		}
		began := time.Now()
		st, _, firstID := w.write()
		if took := time.Since(began); firstID || st.Missing != 0 || took > 2*time.Second {
			t.Errorf("%+v, after %v", st, took)
		}
		close(thawed)
		time.Sleep(time.Minute)
		if _, cost, firstID := w.write(); !firstID || cost > 1.01 {
			t.Errorf("after the stall, %.2f bytes were sent for each", cost)
		}
	})
}

// TestRelayDeletesNothing makes a relay fail with the ID of a stripe that exists.
func TestRelayDeletesNothing(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		w := newRelayWorld(t, fs.Scheme{K: 2, M: 1}, true)
		st, _, _ := w.write()
		for id := range w.disks {
			w.disk(id).SetFault(failPuts)
		}
		if _, _, err := w.node.Relay(t.Context(), st, fs.Owner{}, make([]byte, st.Len)); err == nil {
			t.Error("the relay reports success")
		}
		w.must(w.node.ReadWhole(t.Context(), &st, make([]byte, st.Len)))
	})
}

func TestRelayRefusesOtherMembers(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		w := newRelayWorld(t, fs.Scheme{K: 2, M: 1}, true)
		w.node.SetMap(fs.ClusterMap{PGs: []fs.PG{{ID: 1, Scheme: w.meta.pg.Scheme, Members: []fs.ServerID{3, 2, 1}}}})
		st, _, err := w.mount.Write(t.Context(), 1000, fs.Owner{}, make([]byte, 1<<20))
		w.must(err)
		_, err = w.disks[1].Verify(t.Context(), fs.ShardAddr{PG: 1, Stripe: st.ID})
		w.must(err)
	})
}

// TestRelayHoldsFewStripes has a disk hang, so that each stripe stays in the relay's memory.
func TestRelayHoldsFewStripes(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		w := newRelayWorld(t, fs.Scheme{K: 2, M: 2}, true)
		thawed := make(chan struct{})
		var held atomic.Int32
		w.disk(1).SetFault(func(chunks.Op, fs.ShardAddr) error {
			held.Add(1)
			<-thawed
			return nil
		})
		relay := func(id int) error {
			st := fs.Stripe{ID: fs.StripeID(1000 + id), PG: 1, WrittenTo: w.meta.pg.Fingerprint()}
			_, _, err := w.node.Relay(t.Context(), st, fs.Owner{}, make([]byte, 1000))
			return err
		}
		for id := range 100 {
			_ = relay(id) // most are refused
		}
		if n := held.Load(); n != 16 {
			t.Errorf("the relay holds %d stripes", n)
		}
		close(thawed)
		time.Sleep(time.Second)
		w.must(relay(100))
	})
}

func TestRelaysAreForFullLinks(t *testing.T) {
	testkit.Slow(t)
	testkit.Simulate(t, func(t *testing.T) {
		w := newRelayWorld(t, fs.Scheme{K: 2, M: 1}, true)
		for _, link := range []struct {
			rate int64
			cost float64
		}{{125e6, 1}, {1250e6, 1.5}, {125e6, 1}} {
			w.rate.Store(link.rate)
			time.Sleep(2 * time.Minute)
			var cost float64
			for range 35 {
				_, cost, _ = w.write()
			}
			if cost < link.cost || cost > link.cost+0.01 {
				t.Errorf("at %d bytes per second, %.2f bytes are sent for each", link.rate, cost)
			}
		}
	})
}
