package stripe

import (
	"time"

	"github.com/wakefs/wakefs/fs"
)

// A late server is waited for while at least so many bytes a second move on the connection, unless another one is so many times as quick, or was a moment ago.
const (
	minRate         = 2 << 10
	fasterFactor    = 4
	rateMaxAge      = time.Minute
	minMeasuredSize = 8 << 10         // the least bytes that tell how quick a connection is
	maxStall        = 3 * time.Second // that a connection may make after something was lost on it
	// maxTrafficFactor is how many times its own size may move on the connection while a shard is on its way: then it is there, and its disk hangs.
	maxTrafficFactor = 32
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
	remoteStore
	size         int
	began        time.Time
	startBytes   uint64    // bytes on the connection, then
	checked      time.Time // last
	checkedBytes uint64    // bytes on the connection, then
	lastProgress time.Time // when they moved last; zero: never
}

func (s remoteStore) begin(size int) *transfer {
	now := time.Now()
	_, moved := Carried(s.ShardStore)
	return &transfer{remoteStore: s, size: size, began: now, startBytes: moved, checked: now, checkedBytes: moved}
}

// progressing tells whether it is worth to go on waiting.
func (t *transfer) progressing() bool {
	now := time.Now()
	machine, carried := Carried(t.ShardStore)
	took, moved := now.Sub(t.checked), carried-min(t.checkedBytes, carried)
	t.checked, t.checkedBytes = now, carried
	if t.size < minMeasuredSize || carried > t.startBytes+maxTrafficFactor*uint64(t.size) {
		return false
	}
	rate := int64(float64(moved) / max(took.Seconds(), 1e-3))
	if rate < minRate {
		return now.Sub(t.lastProgress) < maxStall
	}
	t.lastProgress = now
	t.stats.recordRate(rate)
	return rate*fasterFactor >= t.all.fastestRate(machine, now)
}

// done notes that it has arrived.
func (t *transfer) done() {
	if t.size >= minMeasuredSize {
		t.stats.recordRate(int64(float64(t.size) / max(time.Since(t.began).Seconds(), 1e-3)))
	}
}

func (l *serverStats) recordRate(rate int64) {
	l.rate.Store(rate)
	l.rateAt.Store(time.Now().UnixNano())
}

// fastestRate is the best pace lately of a server that is not at this machine.
func (t *remoteServers) fastestRate(machine string, now time.Time) (best int64) {
	t.stats.Range(func(_, v any) bool {
		l := v.(*serverStats)
		if at := l.machine.Load(); at != nil && *at != machine && now.UnixNano()-l.rateAt.Load() < int64(rateMaxAge) {
			best = max(best, l.rate.Load())
		}
		return true
	})
	return best
}

// allProgressing tells whether all that are open are distant and worth to be waited for.
func allProgressing(remote []*transfer, pending uint32) bool {
	for i, t := range remote {
		if pending&(1<<i) != 0 && (t == nil || !t.progressing()) {
			return false
		}
	}
	return true
}
