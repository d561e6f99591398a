package stripe

import (
	"time"

	"github.com/wakefs/wakefs/fs"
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

// allMove tells whether all that are open are distant and worth to be waited for.
func allMove(distant []*transfer, open uint32) bool {
	for i, t := range distant {
		if open&(1<<i) != 0 && (t == nil || !t.moves()) {
			return false
		}
	}
	return true
}
