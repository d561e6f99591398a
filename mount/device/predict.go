package device

import (
	"sync/atomic"
	"time"
)

// predictor predicts the latency and the arrival of requests from recent ones. A wrong prediction
// only costs time.
type predictor struct {
	cpus int // immutable

	// slow holds a score for each opcode. Whether an opcode is quick depends on caches, disks and
	// the distance to the leader.
	slow [64]atomic.Int32

	// These fields belong to the worker that holds the reader role.
	queued int // consecutive requests that were already waiting when read
	misses int // rises with each useless spin and falls with each useful one
	skip   int // the number of upcoming spins to skip
}

const (
	// A request is quick if waiting for it costs no more than waking another thread and putting it
	// back to sleep. A request above maxQuickBytes is never quick.
	quickLatency  = 100 * time.Microsecond
	maxQuickBytes = 32 << 10
	// A quick request subtracts one from the score, and a slow one adds its weight. A score up to
	// lowScore is noise: on a busy machine threads are preempted now and then, and waking more of
	// them would make that worse.
	lowScore = 24
	topScore = 64

	// With longQueue consecutive requests waiting, one worker is not enough, provided that the
	// machine has CPUs to spare.
	longQueue = 8
	manyCPUs  = 4

	// spinFor is how long a worker busy-polls for the next request before it sleeps. It is about
	// the time that a program in a virtual machine needs to wake up and send its next request.
	spinFor = 50 * time.Microsecond
	// maxMisses caps the spin backoff: if spinning never pays, a worker spins once in
	// 2^(maxMisses-freeMisses) times.
	maxMisses  = 10
	freeMisses = 4
)

// quick reports whether other requests should wait for this one instead of waking another worker.
func (p *predictor) quick(op uint32) bool {
	return p.score(op).Load() <= lowScore && (p.queued < longQueue || p.cpus < manyCPUs)
}

func (p *predictor) score(op uint32) *atomic.Int32 { return &p.slow[op%uint32(len(p.slow))] }

// recordLatency updates an opcode's score. Any worker may call it.
func (p *predictor) recordLatency(op uint32, d time.Duration) {
	s := p.score(op)
	if v := s.Load(); d > quickLatency {
		s.Store(min(v+weight(op, d), topScore))
	} else if v > 0 {
		s.Store(v - 1)
	}
}

// weight returns the number of quick requests that one slow request outweighs. A slow read has
// probably waited for a disk, which can serve several at once.
func weight(op uint32, d time.Duration) int32 {
	const least, most = 2, 16
	if op == opRead {
		return most
	}
	return int32(min(least+2*d/watchEvery, most))
}

// recordQueue records whether a request was already waiting.
func (p *predictor) recordQueue(waiting bool) {
	p.queued++
	if !waiting {
		p.queued = 0
	}
}

// shouldSpin reports whether the next request is likely to arrive within spinFor. It is not if the
// program computes between requests, or needs this CPU to run.
func (p *predictor) shouldSpin() bool {
	if p.skip > 0 {
		p.skip--
		return false
	}
	return p.cpus > 1
}

// recordSpin records whether a request arrived during the spin.
func (p *predictor) recordSpin(came bool) {
	if came {
		p.misses = max(p.misses-1, 0)
		return
	}
	p.misses = min(p.misses+2, maxMisses)
	p.skip = 1 << p.misses >> freeMisses
}
