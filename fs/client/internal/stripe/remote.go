package stripe

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// WithTimeouts wraps remote chunk servers with adaptive timeouts and backoff. A connection takes
// seconds to notice a server that is powered off, partitioned or frozen; with the wrapper, a read
// fails sooner and falls back to parity. A server that is merely slow is waited for, because the
// others are no faster over the same slow link.
func WithTimeouts(servers fs.Servers) fs.Servers { return &remoteServers{Servers: servers} }

type remoteServers struct {
	fs.Servers
	stats sync.Map // fs.ServerID → *serverStats
}

// serverStats is the recent history of one remote server.
type serverStats struct {
	reads   backoff
	rate    atomic.Int64 // the last measured rate, in bytes per second
	rateAt  atomic.Int64 // when it was measured, in ns since the Unix epoch
	machine atomic.Pointer[string]

	lastRead atomic.Int64 // how long the last successful read took, in ns
}

// Server implements fs.Servers.
func (t *remoteServers) Server(id fs.ServerID) (fs.ShardStore, error) {
	s, err := t.Servers.Server(id)
	if err != nil {
		return nil, err
	}
	stats, ok := t.stats.Load(id)
	if !ok {
		l := new(serverStats)
		machine, _ := Carried(s)
		l.machine.Store(&machine)
		stats, _ = t.stats.LoadOrStore(id, l)
	}
	return remoteStore{s, stats.(*serverStats), t}, nil
}

type remoteStore struct {
	fs.ShardStore
	stats *serverStats
	all   *remoteServers
}

// Get implements fs.ShardStore.
func (s remoteStore) Get(ctx context.Context, addr fs.ShardAddr, off int, dst []byte) error {
	now := time.Now()
	if s.stats.reads.active(now) {
		return fs.Errorf("shard get", fs.KindUnavailable, addr.String(), "backing off from the server after a timeout")
	}
	in, cancel := context.WithCancel(ctx)
	defer cancel()
	t := s.begin(len(dst))
	look := time.AfterFunc(readTimeout(len(dst)), func() {
		for t.progressing() {
			if fs.Sleep(in, minReadTimeout) != nil {
				return
			}
		}
		cancel()
	})
	defer look.Stop()
	err := s.ShardStore.Get(in, addr, off, dst)
	if err != nil && in.Err() != nil && ctx.Err() == nil {
		s.stats.reads.fail(time.Now())
		return fs.Errorf("shard get", fs.KindUnavailable, addr.String(), "no response after %v: %w",
			time.Since(now).Round(time.Millisecond), err)
	}
	if err == nil {
		t.done()
		s.stats.reads.reset()
		s.stats.lastRead.Store(int64(time.Since(now)))
	}
	return err
}
