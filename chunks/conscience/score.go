// Package conscience scores the health of chunk servers and decides where new data is placed. It is
// pure: time and randomness are passed in, and it does no I/O.
//
// Score maps one fs.ServerStatus to a number from 0 (send it no data) to 100 (healthy and idle). A
// Tracker smooths each server's score over time: it rises slowly, drops immediately, and decays
// while the server sends no status. SchemesFor lists the erasure coding schemes for a tolerance.
// PlaceFor chooses the members of a placement group by weighted sampling under failure-domain
// constraints, and PickPG the group for a new stripe. Capacity says how much data then fits.
//
// A Judge finds the disks that are much slower than their peers (slow.go).
//
// Scores are advisory and need no consensus: each leader keeps its own Tracker.
package conscience

import (
	"math"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Score rates a server's ability to take data, from 0 to 100, based on a single status. A failed or
// full server scores 0. A metric that is NaN counts as the worst value.
func Score(st fs.ServerStatus) float64 {
	t := termsOf(st)
	return t.Score()
}

// half falls from 1 at x = 0 through one half at x = h towards 0.
func half(x, h float64) float64 {
	if math.IsNaN(x) {
		return 0
	}
	return h / (h + max(x, 0))
}

func unit(x float64) float64 {
	if math.IsNaN(x) {
		return 0
	}
	return min(1, max(0, x))
}

// Options configure a Tracker. Zero fields select the defaults.
type Options struct {
	Rise    time.Duration // time constant of a rising score; default 10 s
	Expect  time.Duration // expected interval between statuses; default 2 s
	Silence time.Duration // half-life of the score once a status is overdue; default 3 s
}

func (o Options) withDefaults() Options {
	if o.Rise <= 0 {
		o.Rise = 10 * time.Second
	}
	if o.Expect <= 0 {
		o.Expect = 2 * time.Second
	}
	if o.Silence <= 0 {
		o.Silence = 3 * time.Second
	}
	return o
}

// Tracker keeps the scores of all servers. It is safe for concurrent use.
type Tracker struct {
	opts Options // immutable

	mu      sync.Mutex
	servers map[fs.ServerID]tracked
}

type tracked struct {
	terms Terms // except Silence, which is computed on demand
	seen  time.Time
	last  fs.ServerStatus
}

// NewTracker returns an empty tracker.
func NewTracker(o Options) *Tracker {
	return &Tracker{opts: o.withDefaults(), servers: make(map[fs.ServerID]tracked)}
}

// Observe records a status that arrived at now. A server's first status and any worse one take
// effect immediately. A better one takes effect with the time constant Rise.
func (t *Tracker) Observe(now time.Time, st fs.ServerStatus) {
	terms := termsOf(st)
	target := terms.Score()
	t.mu.Lock()
	defer t.mu.Unlock()
	if s, known := t.servers[st.ID]; known {
		was := t.termsLocked(now, s)
		if was := was.Score(); target > was {
			share := 1 - math.Exp(-max(0, now.Sub(s.seen).Seconds())/t.opts.Rise.Seconds())
			terms[Recovery] = (was + (target-was)*share) / target
		}
	}
	t.servers[st.ID] = tracked{terms: terms, seen: now, last: st}
}

// Fail immediately drops the score of an unreachable server to 0.
func (t *Tracker) Fail(now time.Time, id fs.ServerID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.servers[id]
	s.terms, s.seen = failed(), now
	s.last.ID = id
	t.servers[id] = s
}

// Forget removes a server.
func (t *Tracker) Forget(id fs.ServerID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.servers, id)
}

// Score returns a server's current score, from 0 to 100. An unknown server scores 0.
func (t *Tracker) Score(now time.Time, id fs.ServerID) float64 {
	r, _ := t.Explain(now, id)
	return r.Terms.Score()
}

// Reason explains a server's score.
type Reason struct {
	Terms  Terms
	Last   fs.ServerStatus // the status that the terms were computed from
	Silent time.Duration   // time since that status
}

// Explain returns the reason for a server's current score. For an unknown server, all terms are 0.
func (t *Tracker) Explain(now time.Time, id fs.ServerID) (r Reason, known bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	s, known := t.servers[id]
	if !known {
		return Reason{}, false
	}
	return Reason{Terms: t.termsLocked(now, s), Last: s.last, Silent: now.Sub(s.seen)}, true
}

func (t *Tracker) termsLocked(now time.Time, s tracked) Terms {
	if overdue := now.Sub(s.seen) - 2*t.opts.Expect; overdue > 0 {
		s.terms[Silence] = math.Exp2(-overdue.Seconds() / t.opts.Silence.Seconds())
	}
	return s.terms
}
