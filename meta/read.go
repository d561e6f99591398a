package meta

import (
	"context"
	"errors"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/leases"
	"github.com/wakefs/wakefs/meta/internal/pending"
	"github.com/wakefs/wakefs/meta/internal/statestore"
	"github.com/wakefs/wakefs/meta/kv"
)

// read runs f on what the session sees now, in the caller's goroutine. f may run twice, and
// must only return what it read.
func read[T any](ctx context.Context, b *service, f func(r kv.Reader) (T, error)) (T, error) {
	var zero T
	n := b.n
	if err := b.session().alive(); err != nil {
		return zero, err
	}
	if err := n.leaderCheck.check(ctx); err != nil {
		return zero, err
	}
	if err := b.checkNoLoss(); err != nil {
		return zero, err
	}
	out, foreign, err := readPending(n, func() *pending.View { return n.mu.pending.View(n.store, b.session().id) }, f)
	if foreign == 0 {
		return out, checkStoreError(n, err)
	}
	// The read met what other sessions were only promised. Everything accepted until now gets
	// committed; then the applied state alone has all that this read must see, and nothing it must not.
	n.stats.foreignReads.Add(1)
	e, err := n.proposer.flush()
	if err == nil && e != nil {
		err = e.wait(ctx)
	}
	if err != nil {
		return zero, err
	}
	out, err = readApplied(n, f)
	return out, checkStoreError(n, err)
}

// readPending runs f on the view that newView returns, and returns the view's Foreign.
func readPending[T any](n *Node, newView func() *pending.View, f func(kv.Reader) (T, error)) (T, pending.Gen, error) {
	n.mu.RLock()
	defer n.mu.RUnlock()
	if !n.mu.serving {
		var zero T
		return zero, 0, n.notLeading()
	}
	v := newView()
	out, err := f(v)
	return out, v.Foreign(), err
}

// readApplied runs f on the applied state.
func readApplied[T any](n *Node, f func(r kv.Reader) (T, error)) (T, error) {
	n.storeMu.RLock()
	defer n.storeMu.RUnlock()
	n.mu.RLock()
	defer n.mu.RUnlock()
	if !n.mu.serving {
		var zero T
		return zero, n.notLeading()
	}
	return f(n.store)
}

// readOwn runs f on the applied state and what the session was promised itself. It does not
// wait for what others were promised: for queues, whose readers are told of news.
func readOwn[T any](ctx context.Context, b *service, f func(r kv.Reader) (T, error)) (T, error) {
	var zero T
	if err := b.session().alive(); err != nil {
		return zero, err
	}
	if err := b.n.leaderCheck.check(ctx); err != nil {
		return zero, err
	}
	if err := b.checkNoLoss(); err != nil {
		return zero, err
	}
	b.n.storeMu.RLock() // it reads beneath what is pending
	defer b.n.storeMu.RUnlock()
	out, _, err := readPending(b.n, func() *pending.View { return b.n.mu.pending.OwnView(b.n.store, b.session().id) }, f)
	return out, checkStoreError(b.n, err)
}

// checkStoreError stops the node when its store fails.
func checkStoreError(n *Node, err error) error {
	if err != nil && errors.Is(err, kv.ErrIO) {
		go n.fatal(err)
		return fs.E("read", fs.KindUnavailable, n.opts.Name, err)
	}
	return err
}

// readCached is like read for a response that the session may cache. keys returns the lease keys of
// the items in the response.
func readCached[T any](ctx context.Context, b *service, f func(kv.Reader) (T, error), keys func(*T) []uint64) (T, error) {
	if !b.session().caching.Load() {
		return read(ctx, b, f)
	}
	return leases.Read(b.n.leases, b.session().id, func() (T, error) { return read(ctx, b, f) }, keys)
}

// beginScan freezes the applied state for a long read. The caller must close the scan.
func (n *Node) beginScan(ctx context.Context) (*statestore.Scan, error) {
	n.storeMu.RLock()
	defer n.storeMu.RUnlock()
	if err := n.Stopped(); err != nil {
		return nil, err
	}
	return n.scans.Begin(ctx, n.store), nil
}
