package sessions

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

const (
	// After a wrong attempt, the caller's next waits for firstPause. That doubles up to maxPause,
	// and is forgotten after forgetAfter without another.
	firstPause  = time.Second
	maxPause    = 8 * time.Second
	forgetAfter = 10 * time.Minute

	// After a wrong attempt all callers wait restFactor times as long as it took, and at least
	// minRest. So guesses take at most a quarter of a core. It also bounds the callers to remember.
	restFactor = 3
	minRest    = 200 * time.Millisecond

	maxWaitingEach = 4
	maxWaiting     = 128
)

// ErrBusy is the error of an attempt that finds too many others waiting.
var ErrBusy = errors.New("too many logins are being tried; try again in a minute")

// A Gate checks passwords one at a time, and slows down callers who guess. It delays attempts
// instead of refusing them, and keeps no state about the names that are tried, so that a guesser
// locks nobody out. The zero value is ready, and safe for concurrent use.
type Gate struct {
	mu      sync.Mutex
	all     *lane
	callers map[string]*lane
}

// A lane admits one attempt at a time, in the order of arrival.
type lane struct {
	turn    chan struct{}
	waiting int // guarded by Gate.mu

	// Guarded by turn, or by Gate.mu while waiting is 0.
	failed time.Time
	pause  time.Duration
}

func newLane() *lane { return &lane{turn: make(chan struct{}, 1)} }

// pass calls f when it is the caller's turn and the pause is over.
func (l *lane) pass(ctx context.Context, f func() error) error {
	select {
	case l.turn <- struct{}{}:
		defer func() { <-l.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if left := l.pause - time.Since(l.failed); left > 0 {
		if err := fs.Sleep(ctx, left); err != nil {
			return err
		}
	}
	return f()
}

// Try returns the result of check. The error is ErrBusy, or that of ctx.
func (g *Gate) Try(ctx context.Context, caller string, check func() bool) (ok bool, err error) {
	own, err := g.join(caller)
	if err != nil {
		return false, err
	}
	defer g.leave(own)
	attempt := func() error {
		begun := time.Now()
		ok = check()
		if !ok {
			own.failed = time.Now()
			own.pause = min(max(2*own.pause, firstPause), maxPause)
			g.all.failed = own.failed
			g.all.pause = max(restFactor*time.Since(begun), minRest)
		}
		return nil
	}
	err = own.pass(ctx, func() error { return g.all.pass(ctx, attempt) })
	return ok, err
}

func (g *Gate) join(caller string) (*lane, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.all == nil {
		g.all = newLane()
		g.callers = map[string]*lane{}
	}
	maps.DeleteFunc(g.callers, func(_ string, l *lane) bool {
		return l.waiting == 0 && time.Since(l.failed) > forgetAfter
	})
	own := g.callers[caller]
	if own == nil {
		own = newLane()
	}
	// Half of the places are kept for callers who have not failed, and have no other attempt.
	places := maxWaiting
	if own.waiting > 0 || own.pause > 0 {
		places /= 2
	}
	if own.waiting >= maxWaitingEach || g.all.waiting >= places {
		return nil, ErrBusy
	}
	g.callers[caller] = own
	own.waiting++
	g.all.waiting++
	return own, nil
}

func (g *Gate) leave(own *lane) {
	g.mu.Lock()
	defer g.mu.Unlock()
	own.waiting--
	g.all.waiting--
}
