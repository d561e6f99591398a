package meta

import (
	"context"
	"errors"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/leases"
	"github.com/wakefs/wakefs/meta/internal/pending"
	"github.com/wakefs/wakefs/meta/internal/statestore"
)

// read runs f on the session's view, in the caller's goroutine. The view has every Tx that was
// accepted before the call. If f touches another session's uncommitted Tx, read waits for the
// commit and runs f again, so f must have no side effects.
func read[T any](ctx context.Context, svc *service, f func(r kv.Reader) (T, error)) (T, error) {
	var zero T
	n := svc.n
	if err := svc.alive(ctx); err != nil {
		return zero, err
	}
	if err := n.leaderCheck.check(ctx); err != nil {
		return zero, err
	}
	if err := svc.checkNoLoss(); err != nil {
		return zero, err
	}
	out, foreign, err := readPending(n, func() *pending.View { return n.mu.pending.View(n.store, svc.session().id) }, f)
	if foreign == 0 {
		return out, checkStoreError(n, err)
	}
	// Once everything accepted so far is applied, the store alone has all that this read must see,
	// and nothing uncommitted.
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

// readAccepted runs f on the state after all accepted Txs, without waiting for their commit.
func readAccepted[T any](n *Node, f func(kv.Reader) (T, error)) (T, error) {
	out, _, err := readPending(n, func() *pending.View { return n.mu.pending.View(n.store, 0) }, f)
	return out, checkStoreError(n, err)
}

// readApplied runs f on the store alone. It fails if the node does not serve.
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

// readStore runs f on the store, whether or not the node leads. f must be brief.
func readStore[T any](n *Node, f func(r kv.Reader) (T, error)) (out T, err error) {
	n.storeMu.RLock()
	defer n.storeMu.RUnlock()
	if err := n.Stopped(); err != nil { // the store may be closed
		return out, err
	}
	out, err = f(n.store)
	return out, checkStoreError(n, err)
}

// readOwn runs f on the store and the session's own pending writes. It misses the Txs of other
// sessions that are not applied yet, even those that have been acknowledged as committed. So it
// suits only estimates, and readers that are woken after each apply.
func readOwn[T any](ctx context.Context, svc *service, f func(r kv.Reader) (T, error)) (T, error) {
	var zero T
	if err := svc.alive(ctx); err != nil {
		return zero, err
	}
	if err := svc.n.leaderCheck.check(ctx); err != nil {
		return zero, err
	}
	if err := svc.checkNoLoss(); err != nil {
		return zero, err
	}
	svc.n.storeMu.RLock() // it reads the store beneath the pending writes of others
	defer svc.n.storeMu.RUnlock()
	view := func() *pending.View { return svc.n.mu.pending.OwnView(svc.n.store, svc.session().id) }
	out, _, err := readPending(svc.n, view, f)
	return out, checkStoreError(svc.n, err)
}

// checkStoreError stops the node if err is an I/O error of the store. It returns the error for the
// caller.
func checkStoreError(n *Node, err error) error {
	if err != nil && errors.Is(err, kv.ErrIO) {
		go n.fatal(err)
		return fs.E("read", fs.KindUnavailable, n.opts.Name, err)
	}
	return err
}

// readCached is like read for a response that the session may cache. keys returns the lease keys of
// the items in the response.
func readCached[T any](ctx context.Context, svc *service, f func(kv.Reader) (T, error), keys func(*T) []uint64) (T, error) {
	if !svc.session().caching.Load() {
		return read(ctx, svc, f)
	}
	if err := svc.alive(ctx); err != nil { // an ended session must not become a holder
		var zero T
		return zero, err
	}
	return leases.Read(svc.n.leases, svc.session().id, func() (T, error) { return read(ctx, svc, f) }, keys)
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
