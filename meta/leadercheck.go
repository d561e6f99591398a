package meta

import (
	"context"
	"sync"

	"github.com/wakefs/wakefs/fs"
)

// leaderCheck makes sure that this node still leads before a read. One round of asking the others
// serves all readers that came before it began.
type leaderCheck struct {
	n       *Node
	mu      sync.Mutex
	running bool
	next    *checkRound // not begun: takes more readers
}

type checkRound struct {
	done chan struct{}
	err  error // valid when done is closed
}

// check returns nil if the node led at some moment since the call began.
func (v *leaderCheck) check(ctx context.Context) error {
	if v.n.log.HasLease() {
		return nil
	}
	v.mu.Lock()
	r := v.next
	first := r == nil
	if first {
		r = &checkRound{done: make(chan struct{})}
		v.next = r
	}
	run := first && !v.running
	if run {
		v.running, v.next = true, nil
	}
	v.mu.Unlock()
	if run {
		v.run(r)
	}
	select {
	case <-r.done:
		return r.err
	case <-ctx.Done():
		return fs.E("read", fs.KindOf(ctx.Err()), "", ctx.Err())
	}
}

// run asks, and sends the next round off.
func (v *leaderCheck) run(r *checkRound) {
	v.n.stats.leaderChecks.Add(1)
	r.err = v.n.redirect(v.n.log.VerifyLeader(v.n.ctx))
	close(r.done)
	v.mu.Lock()
	defer v.mu.Unlock()
	next := v.next
	v.next = nil
	v.running = next != nil
	if next != nil {
		go v.run(next)
	}
}
