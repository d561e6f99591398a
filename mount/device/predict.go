package device

import (
	"sync/atomic"
	"time"
)

// predictor guesses from the last requests how the next ones will go. A wrong guess costs time, nothing else.
type predictor struct {
	cpus int // immutable

	// slow is a score by opcode. The same request is quick or not as caches, disks and the way to the leader have it.
	slow [64]atomic.Int32

	// For the server that has the post.
	queued int // requests in a row that were there before they were asked for
	misses int // grows with each time that it lingered in vain, falls with the others
	skip   int // times that it is not to linger
}

const (
	// A request is quick if to wait for it costs no more than to wake a thread and let it sleep again. None is that has more bytes than maxQuickBytes.
	quickLatency  = 100 * time.Microsecond
	maxQuickBytes = 32 << 10
	// A quick request takes one off the score, a slow one adds its weight. A low score is chance: on a busy machine a thread is put aside now and
	// then, and to wake more of them would make that worse.
	lowScore = 24
	topScore = 64

	// With so many requests in a row waiting, one server is too few, if there are processors beside it and the programs.
	longQueue = 8
	manyCPUs  = 4

	// spinFor is how long a server goes on asking for the next request before it sleeps: about what it takes, in a virtual machine, for the program to wake and ask again.
	spinFor = 50 * time.Microsecond
	// maxMisses bounds paces.vain: where it never pays, a server lingers once in 2^(maxMisses-freeMisses) times.
	maxMisses  = 10
	freeMisses = 4
)

// quick tells whether other requests had better wait for this one.
func (p *predictor) quick(op uint32) bool {
	return p.score(op).Load() <= lowScore && (p.queued < longQueue || p.cpus < manyCPUs)
}

func (p *predictor) score(op uint32) *atomic.Int32 { return &p.slow[op%uint32(len(p.slow))] }

// recordLatency takes note of a request. Any server may call it.
func (p *predictor) recordLatency(op uint32, d time.Duration) {
	s := p.score(op)
	if v := s.Load(); d > quickLatency {
		s.Store(min(v+weight(op, d), topScore))
	} else if v > 0 {
		s.Store(v - 1)
	}
}

// weight is for how many quick requests a slow one makes up. A slow read has most likely waited for a disk, which takes several at a time.
func weight(op uint32, d time.Duration) int32 {
	const least, most = 2, 16
	if op == opRead {
		return most
	}
	return int32(min(least+2*d/watchEvery, most))
}

// recordQueue takes note of whether a request was waiting.
func (p *predictor) recordQueue(waiting bool) {
	if p.queued++; !waiting {
		p.queued = 0
	}
}

// shouldSpin tells whether the next request is likely to come within spinFor. It does not if the program works between two, or needs this very processor.
func (p *predictor) shouldSpin() bool {
	if p.skip > 0 {
		p.skip--
		return false
	}
	return p.cpus > 1
}

// recordSpin takes note of whether it came.
func (p *predictor) recordSpin(came bool) {
	if came {
		p.misses = max(p.misses-1, 0)
		return
	}
	p.misses = min(p.misses+2, maxMisses)
	p.skip = 1 << p.misses >> freeMisses
}
