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
func WithTimeouts(servers fs.Servers) fs.Servers { return &timely{Servers: servers} }

type timely struct {
	fs.Servers
	late sync.Map // ServerID → *lateness
}

// lateness is what is remembered of a server.
type lateness struct {
	reads   backoff
	pace    atomic.Int64 // bytes a second, at last
	pacedAt atomic.Int64 // ns
	machine atomic.Pointer[string]
}

// Server implements fs.Servers.
func (t *timely) Server(id fs.ServerID) (fs.ShardStore, error) {
	s, err := t.Servers.Server(id)
	if err != nil {
		return nil, err
	}
	was, ok := t.late.Load(id)
	if !ok {
		l := new(lateness)
		machine, _ := Carried(s)
		l.machine.Store(&machine)
		was, _ = t.late.LoadOrStore(id, l)
	}
	return timelyStore{s, was.(*lateness), t}, nil
}

type timelyStore struct {
	fs.ShardStore
	was *lateness
	all *timely
}

// Get implements fs.ShardStore.
func (s timelyStore) Get(ctx context.Context, addr fs.ShardAddr, off int, dst []byte) error {
	now := time.Now()
	if s.was.reads.active(now) {
		return fs.Errorf("shard get", fs.KindUnavailable, addr.String(), "the server did not answer a moment ago")
	}
	in, cancel := context.WithCancel(ctx)
	defer cancel()
	t := s.begin(len(dst))
	look := time.AfterFunc(readTimeout(len(dst)), func() {
		for t.moves() {
			if fs.Sleep(in, minReadTimeout) != nil {
				return
			}
		}
		cancel()
	})
	defer look.Stop()
	err := s.ShardStore.Get(in, addr, off, dst)
	if err != nil && in.Err() != nil && ctx.Err() == nil {
		s.was.reads.fail(time.Now())
		return fs.Errorf("shard get", fs.KindUnavailable, addr.String(), "no answer for %v: %w", time.Since(now).Round(time.Millisecond), err)
	}
	if err == nil {
		t.done()
		s.was.reads.reset()
	}
	return err
}
