package stripe_test

import (
	"bytes"
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/client/internal/stripe"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta/testcluster"
)

// slowServer is a chunk server behind a slow link.
type slowServer struct {
	fs.ShardStore
	machine string
	latency time.Duration
	rate    int // bytes per second during a transfer

	busy    atomic.Int64 // start of the current transfer, ns; 0 if there is none
	carried atomic.Int64
	puts    atomic.Int64
}

func (s *slowServer) Carried() (string, uint64) {
	now := time.Now().UnixNano()
	if since := s.busy.Swap(now); since != 0 {
		s.carried.Add((now - since) * int64(s.rate) / int64(time.Second))
	} else {
		s.busy.Store(0)
	}
	return s.machine, uint64(s.carried.Load())
}

func (s *slowServer) Put(ctx context.Context, addr fs.ShardAddr, owner fs.Owner, data []byte) error {
	s.puts.Add(1)
	s.busy.Store(time.Now().UnixNano())
	defer s.busy.Store(0)
	if err := fs.Sleep(ctx, s.latency); err != nil {
		return err
	}
	return s.ShardStore.Put(ctx, addr, owner, data)
}

func (s *slowServer) Get(ctx context.Context, addr fs.ShardAddr, off int, dst []byte) error {
	s.busy.Store(time.Now().UnixNano())
	defer s.busy.Store(0)
	if err := fs.Sleep(ctx, s.latency); err != nil {
		return err
	}
	if s.ShardStore == nil {
		return nil
	}
	return s.ShardStore.Get(ctx, addr, off, dst)
}

// localAndRemote treats server 1 as a local disk and all others as remote.
type localAndRemote struct{ local, remote fs.Servers }

func (s localAndRemote) Server(id fs.ServerID) (fs.ShardStore, error) {
	if id == 1 {
		return s.local.Server(id)
	}
	return s.remote.Server(id)
}

// TestSlowLinkSendsShardsOnce checks that a writer behind a slow link sends each shard once,
// however much slower that is than its local disk.
func TestSlowLinkSendsShardsOnce(t *testing.T) {
	testkit.Slow(t)
	w := testcluster.New(t)
	ctx := t.Context()
	remote := testcluster.Servers{}
	for id := range w.Disks {
		remote[id] = &slowServer{ShardStore: w.Disks[id], machine: fmt.Sprint("box", id), latency: 3 * time.Second,
			rate: 50 << 10}
	}
	stripes := client.NewStripes(w.Meta, localAndRemote{w.Servers, stripe.WithTimeouts(remote)}, 1)
	data := bytes.Repeat([]byte("photo"), 50_000)
	_, id, err := w.Meta.Alloc(ctx)
	if err != nil {
		t.Fatal(err)
	}
	st, busy, err := stripes.Write(ctx, id, fs.Owner{}, bytes.Clone(data))
	if err != nil || busy || st.Missing != 0 {
		t.Fatalf("it is stored as %+v, %v, %v", st, busy, err)
	}
	for id, s := range remote {
		if n := s.(*slowServer).puts.Load(); id != 1 && n != 1 {
			t.Errorf("server %d got its shard %d times", id, n)
		}
	}
}

// TestSlowOrDead checks that a reader waits for a slow server unless another is much faster, and
// does not wait for a silent one.
func TestSlowOrDead(t *testing.T) {
	for _, c := range []struct {
		what           string
		pace, another  int
		waited, failed bool
	}{
		{"all are slow", 50 << 10, 60 << 10, true, false},
		{"another is quick", 50 << 10, 10 << 20, false, true},
		{"nothing comes", 0, 60 << 10, false, true},
	} {
		t.Run(c.what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const size = 1 << 20
				one := &slowServer{machine: "a", latency: 20 * time.Second, rate: c.pace}
				other := &slowServer{machine: "b", latency: size * time.Second / time.Duration(c.another), rate: c.another}
				all := stripe.WithTimeouts(testcluster.Servers{1: one, 2: other})
				read := func(id fs.ServerID) (time.Duration, error) {
					s, err := all.Server(id)
					if err != nil {
						t.Fatal(err)
					}
					began := time.Now()
					err = s.Get(t.Context(), fs.ShardAddr{}, 0, make([]byte, size))
					return time.Since(began), err
				}
				if _, err := all.Server(1); err != nil {
					t.Fatal(err)
				}
				if _, err := read(2); err != nil {
					t.Fatal(err)
				}
				took, err := read(1)
				if (err != nil) != c.failed || (took > 5*time.Second) != c.waited {
					t.Errorf("after %v: %v", took, err)
				}
			})
		})
	}
}

// TestStuckDiskOnBusyLink checks that other traffic on a connection does not keep a reader waiting
// for a stuck disk.
func TestStuckDiskOnBusyLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := stripe.WithTimeouts(testcluster.Servers{1: &slowServer{machine: "a", latency: time.Hour,
			rate: 1 << 20}}).Server(1)
		if err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		err = s.Get(t.Context(), fs.ShardAddr{}, 0, make([]byte, 100<<10))
		if took := time.Since(began); err == nil || took > 10*time.Second {
			t.Errorf("%v after %v", err, took)
		}
	})
}
