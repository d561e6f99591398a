package meta

import (
	"context"
	"sync"

	"github.com/wakefs/wakefs/fs"
)

// leaderCheck confirms the leadership before a read, unless the leader lease is valid. One round of
// heartbeats serves all readers that arrived before it began.
type leaderCheck struct {
	n       *Node
	mu      sync.Mutex
	running bool
	next    *checkRound // the round that has not begun, which new readers join
}

type checkRound struct {
	done chan struct{}
	err  error // valid when done is closed
}

// check returns nil if the node was the leader at some point since the call began.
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

// run carries out a round, and starts the next one if readers wait for it.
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
