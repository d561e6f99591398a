package stripe

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Timely makes reads from distant chunk servers fail that would wait for one that was switched off, cut off or frozen: a connection does not
// tell for seconds. One that is only slow is waited for, as others are no better at the end of the same slow connection.
func WithTimeouts(servers fs.Servers) fs.Servers { return &remoteServers{Servers: servers} }

type remoteServers struct {
	fs.Servers
	stats sync.Map // ServerID → *lateness
}

// serverStats is what is remembered of a server.
type serverStats struct {
	reads   backoff
	rate    atomic.Int64 // bytes a second, at last
	rateAt  atomic.Int64 // ns
	machine atomic.Pointer[string]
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
		return fs.Errorf("shard get", fs.KindUnavailable, addr.String(), "the server did not answer a moment ago")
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
		return fs.Errorf("shard get", fs.KindUnavailable, addr.String(), "no answer for %v: %w", time.Since(now).Round(time.Millisecond), err)
	}
	if err == nil {
		t.done()
		s.stats.reads.reset()
	}
	return err
}
