package stripe

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// How long a read of a distant shard may take before the others are asked for what is in it, and how long its server is left alone then.
const (
	lateRead     = time.Second
	lateReadRate = 1 << 20         // and a second for so many bytes
	leaveAlone   = 2 * time.Second // and twice as long each further time,
	leaveAtMost  = time.Minute
)

// A late server is waited for while at least so many bytes a second move on the connection, unless another one is so many times as quick, or was a moment ago.
const (
	leastPace    = 2 << 10
	muchQuicker  = 4
	paceLasts    = time.Minute
	paceMeasured = 8 << 10         // the least bytes that tell how quick a connection is
	pauseMost    = 3 * time.Second // that a connection may make after something was lost on it
	// mostShare is how many times its own size may move on the connection while a shard is on its way: then it is there, and its disk hangs.
	mostShare = 32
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
	until   atomic.Int64 // ns: when it is asked again
	times   atomic.Int32 // that it was late since it last answered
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
	if now.UnixNano() < s.was.until.Load() {
		return fs.Errorf("shard get", fs.KindUnavailable, addr.String(), "the server did not answer a moment ago")
	}
	bound := lateRead + time.Duration(len(dst))*time.Second/lateReadRate
	in, cancel := context.WithCancel(ctx)
	defer cancel()
	t := s.begin(len(dst))
	look := time.AfterFunc(bound, func() {
		for t.moves() {
			if fs.Sleep(in, lateRead) != nil {
				return
			}
		}
		cancel()
	})
	defer look.Stop()
	err := s.ShardStore.Get(in, addr, off, dst)
	if err != nil && in.Err() != nil && ctx.Err() == nil {
		pause := min(leaveAlone<<min(s.was.times.Add(1)-1, 10), leaveAtMost)
		s.was.until.Store(time.Now().Add(pause).UnixNano())
		return fs.Errorf("shard get", fs.KindUnavailable, addr.String(), "no answer for %v: %w", time.Since(now).Round(time.Millisecond), err)
	}
	if err == nil {
		t.done()
		if s.was.times.Load() != 0 {
			s.was.times.Store(0)
		}
	}
	return err
}

// Carrier is a chunk server behind a connection.
type Carrier interface {
	// Carried tells at which machine it is, and how many bytes have moved on the connections there.
	Carried() (machine string, bytes uint64)
}

// Carried is a Carrier's, of others nothing.
func Carried(s fs.ShardStore) (machine string, bytes uint64) {
	if c, ok := s.(Carrier); ok {
		return c.Carried()
	}
	return "", 0
}

// transfer is a shard on its way to or from a distant server.
type transfer struct {
	timelyStore
	size   int
	began  time.Time
	first  uint64    // bytes on the connection, then
	looked time.Time // last
	moved  uint64    // bytes on the connection, then
	heard  time.Time // when they moved last; zero: never
}

func (s timelyStore) begin(size int) *transfer {
	now := time.Now()
	_, moved := Carried(s.ShardStore)
	return &transfer{timelyStore: s, size: size, began: now, first: moved, looked: now, moved: moved}
}

// moves tells whether it is worth to go on waiting.
func (t *transfer) moves() bool {
	now := time.Now()
	machine, carried := Carried(t.ShardStore)
	took, moved := now.Sub(t.looked), carried-min(t.moved, carried)
	t.looked, t.moved = now, carried
	if t.size < paceMeasured || carried > t.first+mostShare*uint64(t.size) {
		return false
	}
	pace := int64(float64(moved) / max(took.Seconds(), 1e-3))
	if pace < leastPace {
		return now.Sub(t.heard) < pauseMost
	}
	t.heard = now
	t.was.paced(pace)
	return pace*muchQuicker >= t.all.quickest(machine, now)
}

// done notes that it has arrived.
func (t *transfer) done() {
	if t.size >= paceMeasured {
		t.was.paced(int64(float64(t.size) / max(time.Since(t.began).Seconds(), 1e-3)))
	}
}

func (l *lateness) paced(pace int64) {
	l.pace.Store(pace)
	l.pacedAt.Store(time.Now().UnixNano())
}

// quickest is the best pace lately of a server that is not at this machine.
func (t *timely) quickest(machine string, now time.Time) (best int64) {
	t.late.Range(func(_, v any) bool {
		l := v.(*lateness)
		if at := l.machine.Load(); at != nil && *at != machine && now.UnixNano()-l.pacedAt.Load() < int64(paceLasts) {
			best = max(best, l.pace.Load())
		}
		return true
	})
	return best
}
