package stripe

import (
	"time"

	"github.com/wakefs/wakefs/fs"
)

// A transfer that has timed out is still making progress if its connection carries at least minRate
// bytes per second, and no other machine was fasterFactor times as fast within rateMaxAge.
const (
	minRate         = 2 << 10
	fasterFactor    = 4
	rateMaxAge      = time.Minute
	minMeasuredSize = 8 << 10         // bytes; a smaller transfer says nothing about the rate
	maxStall        = 3 * time.Second // how long a connection may stall after packet loss
	// maxTrafficFactor limits a connection's traffic during a transfer, as a multiple of the
	// shard's size. Beyond it, the shard must have arrived and the server's disk is stuck.
	maxTrafficFactor = 32
)

// Carrier is a remote chunk server that can report the traffic on its connections.
type Carrier interface {
	// Carried returns the server's machine and the total bytes transferred to and from that
	// machine.
	Carried() (machine string, bytes uint64)
}

// Carried returns s.Carried() if s is a Carrier, and zero values otherwise.
func Carried(s fs.ShardStore) (machine string, bytes uint64) {
	if c, ok := s.(Carrier); ok {
		return c.Carried()
	}
	return "", 0
}

// transfer tracks the progress of one shard to or from a remote server.
type transfer struct {
	remoteStore
	size         int
	began        time.Time
	startBytes   uint64    // the connection's byte count at that time
	checked      time.Time // the last call of progressing
	checkedBytes uint64    // the connection's byte count at that time
	lastProgress time.Time // zero if there has been none
}

func (s remoteStore) begin(size int) *transfer {
	now := time.Now()
	_, moved := Carried(s.ShardStore)
	return &transfer{remoteStore: s, size: size, began: now, startBytes: moved, checked: now, checkedBytes: moved}
}

// progressing reports whether the transfer is worth waiting for after its timeout.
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

// done records the rate of a completed transfer.
func (t *transfer) done() {
	if t.size >= minMeasuredSize {
		t.stats.recordRate(int64(float64(t.size) / max(time.Since(t.began).Seconds(), 1e-3)))
	}
}

func (l *serverStats) recordRate(rate int64) {
	l.rate.Store(rate)
	l.rateAt.Store(time.Now().UnixNano())
}

// fastestRate returns the highest recent rate of any server on a different machine, in bytes per
// second.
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

// allProgressing reports whether all pending shards are remote and making progress.
func allProgressing(remote []*transfer, pending uint32) bool {
	for i, t := range remote {
		if pending&(1<<i) != 0 && (t == nil || !t.progressing()) {
			return false
		}
	}
	return true
}
