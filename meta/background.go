package meta

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// startBackground starts the work that a leader does on its own. It runs until the node closes.
func (n *Node) startBackground() {
	n.every(func() time.Duration { return n.opts.SessionTTL / expiryChecks }, func(ctx context.Context) {
		n.expireSessions(ctx)
		n.sweepLockMarks(ctx)
		if err := n.spareReaders(); err != nil && n.Leads() {
			n.opts.Logger.Warn("cannot free the deleted files of suspended mounts; retrying", "err", err)
		}
	})
	n.every(func() time.Duration { return 20 * n.opts.SessionTTL }, n.closeSuspended)
	n.every(func() time.Duration { return time.Minute }, n.resumeQuotas)
	n.background.Go(func() { n.reaper.Run(n.ctx) })
	n.background.Go(func() { n.collector.Run(n.ctx) })
	n.background.Go(func() { n.keeper.Run(n.ctx) })
	if !n.opts.FixedPlacement {
		n.background.Go(n.placer.Run)
	}
}

// backgroundHost is the node as garbage collection, placement and history see it. It implements the
// Host of each.
type backgroundHost struct{ n *Node }

func (h backgroundHost) Leads() bool { return h.n.Leads() }

func (h backgroundHost) Read(f func(kv.Reader) error) error {
	_, err := readApplied(h.n, func(r kv.Reader) (struct{}, error) { return struct{}{}, f(r) })
	return checkStoreError(h.n, err)
}

func (h backgroundHost) Commit(ctx context.Context, tx *fs.Tx) (fs.Result, error) {
	return h.n.propose(ctx, nil, tx, fs.Committed)
}

// every calls f periodically until the node closes.
func (n *Node) every(interval func() time.Duration, f func(ctx context.Context)) {
	n.background.Go(func() {
		for {
			t := time.NewTimer(interval())
			select {
			case <-t.C:
				f(n.ctx)
			case <-n.ctx.Done():
				t.Stop()
				return
			}
		}
	})
}
