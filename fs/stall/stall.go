// Package stall notices that the writes of a process do not advance, and tells what they wait for.
//
// Each place where a write can wait has a Gauge. A gauge has stalled if operations have been under
// way for a long time, and none has advanced. The gauge of the mount's requests encloses the
// others, so that a stall shows even if its cause has no gauge. A stall is only reported: it fails
// no write.
package stall

import (
	"sync"
	"time"
)

// After is how long writes may stand still before that is a stall. It outlasts a failover.
const After = 30 * time.Second

// A Gauge observes operations of one kind. It is safe for concurrent use. A nil Gauge does nothing.
type Gauge struct {
	mu       sync.Mutex // a leaf lock
	running  int
	busy     time.Time // since when running has not been 0
	advanced time.Time
}

// Begin records the start of an operation. The caller must call End.
func (g *Gauge) Begin() {
	if g == nil {
		return
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	if g.running == 0 {
		g.busy = time.Now()
	}
	g.running++
}

// Advance records that an operation has made progress.
func (g *Gauge) Advance() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.advanced = time.Now()
}

// End records the end of an operation. One whose caller has given up has not advanced.
func (g *Gauge) End(advanced bool) {
	if g == nil {
		return
	}

	g.mu.Lock()
	defer g.mu.Unlock()
	g.running--
	if advanced {
		g.advanced = time.Now()
	}
}

// still returns for how long operations have been under way without progress.
func (g *Gauge) still() time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.running == 0 {
		return 0
	}
	return min(time.Since(g.busy), time.Since(g.advanced))
}

func (g *Gauge) sinceAdvance() time.Duration {
	g.mu.Lock()
	defer g.mu.Unlock()
	return time.Since(g.advanced)
}

// A Watch has the gauges of one process. The zero value is ready to use.
type Watch struct {
	// LogDisk, if set, returns for how long the node's own raft log has waited for its disk. On a
	// follower, no writer waits for that. Set it before the first call of Stall.
	LogDisk func() time.Duration

	Log      Gauge // on the leader, the wait until accepted transactions are applied
	Leader   Gauge // transactions and syncs
	Disks    Gauge // writes of stripes
	Memory   Gauge // waits for write buffers
	Requests Gauge // a mount's requests that change something
}

// A Stall says what writes wait for. The zero value is none. Nodes send it to each other.
type Stall struct {
	Cause  string        `json:"cause"` // completes "they wait for"
	Advice string        `json:"advice"`
	For    time.Duration `json:"for_ns"`
	// OfReplica says that the node's replica can take part in no commit.
	OfReplica bool `json:"of_replica,omitempty"`
}

// waits returns for how long each cause has held up writes, the innermost first.
func (w *Watch) waits() []Stall {
	var logDisk time.Duration
	if w.LogDisk != nil {
		logDisk = w.LogDisk()
	}
	// On a slow link, a writer rightly waits for minutes while earlier data goes out.
	sinceStored := w.Disks.sinceAdvance()

	return []Stall{{
		Cause: "the disk of its data directory", For: logDisk, OfReplica: true,
		Advice: "check that disk, and see the kernel's log",
	}, {
		Cause: "the metadata log", For: w.Log.still(),
		Advice: "check the disks of the voters' data directories, and the links between the voters",
	}, {
		Cause: "the metadata leader", For: w.Leader.still(),
		Advice: "check the leader's data directory, and the link to it",
	}, {
		Cause: "the data disks", For: w.Disks.still(),
		Advice: "check that they are reachable and have free space, and see the kernel's log",
	}, {
		Cause: "memory, because all write buffers are taken", For: min(w.Memory.still(), sinceStored),
		Advice: "end the functions or uploads that hold them, or raise --write-buffers",
	}, {
		Cause: "a request in its mount", For: min(w.Requests.still(), sinceStored, w.Leader.sinceAdvance()),
		Advice: "if that lasts, end the process with SIGQUIT, start it again, and report the stacks that it has printed",
	}}
}

// Stall returns the innermost cause that holds up writes.
func (w *Watch) Stall() Stall {
	all := w.waits()
	var longest time.Duration
	for _, s := range all {
		longest = max(longest, s.For)
	}

	// The innermost wait may have begun, or have been noticed, later than those around it.
	for _, s := range all {
		if longest >= After && s.For >= After/2 {
			s.For = longest.Round(time.Second)
			return s
		}
	}
	return Stall{}
}
