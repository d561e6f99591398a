package session

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// This file holds the remaining methods of fs.Meta. Unless noted, each is retried until the service
// responds.

// TestLock implements fs.Meta.
func (r *reconnecting) TestLock(ctx context.Context, want fs.Lock) (fs.Lock, error) {
	return retry(ctx, r, func(s fs.Meta) (fs.Lock, error) { return s.TestLock(ctx, want) })
}

// Lookup implements fs.Meta.
func (r *reconnecting) Lookup(ctx context.Context, dir fs.Ino, name string) (fs.Attr, error) {
	return retry(ctx, r, func(s fs.Meta) (fs.Attr, error) { return s.Lookup(ctx, dir, name) })
}

// GetAttr implements fs.Meta.
func (r *reconnecting) GetAttr(ctx context.Context, ino fs.Ino) (fs.Attr, error) {
	return retry(ctx, r, func(s fs.Meta) (fs.Attr, error) { return s.GetAttr(ctx, ino) })
}

// ReadDir implements fs.Meta.
func (r *reconnecting) ReadDir(ctx context.Context, dir fs.Ino, after string, limit int) ([]fs.Dirent, error) {
	return retry(ctx, r, func(s fs.Meta) ([]fs.Dirent, error) { return s.ReadDir(ctx, dir, after, limit) })
}

// Names implements fs.Meta.
func (r *reconnecting) Names(ctx context.Context, dir fs.Ino, after string, limit int) ([]fs.Dirent, error) {
	return retry(ctx, r, func(s fs.Meta) ([]fs.Dirent, error) { return s.Names(ctx, dir, after, limit) })
}

// Readlink implements fs.Meta.
func (r *reconnecting) Readlink(ctx context.Context, ino fs.Ino) (string, error) {
	return retry(ctx, r, func(s fs.Meta) (string, error) { return s.Readlink(ctx, ino) })
}

// GetXattr implements fs.Meta.
func (r *reconnecting) GetXattr(ctx context.Context, ino fs.Ino, name string) ([]byte, error) {
	return retry(ctx, r, func(s fs.Meta) ([]byte, error) { return s.GetXattr(ctx, ino, name) })
}

// ListXattr implements fs.Meta.
func (r *reconnecting) ListXattr(ctx context.Context, ino fs.Ino) ([]string, error) {
	return retry(ctx, r, func(s fs.Meta) ([]string, error) { return s.ListXattr(ctx, ino) })
}

// Path implements fs.Meta.
func (r *reconnecting) Path(ctx context.Context, ino fs.Ino) (string, error) {
	return retry(ctx, r, func(s fs.Meta) (string, error) { return s.Path(ctx, ino) })
}

// StatFS implements fs.Meta.
func (r *reconnecting) StatFS(ctx context.Context) (fs.StatFS, error) {
	return retry(ctx, r, func(s fs.Meta) (fs.StatFS, error) { return s.StatFS(ctx) })
}

// Walk implements fs.ObjectReader.
func (r *reconnecting) Walk(ctx context.Context, q *fs.WalkRequest) (fs.Walk, error) {
	return retry(ctx, r, func(s fs.Meta) (fs.Walk, error) { return s.Walk(ctx, q) })
}

// Keys implements fs.ObjectReader.
func (r *reconnecting) Keys(ctx context.Context, q *fs.KeysRequest) (fs.Keys, error) {
	return retry(ctx, r, func(s fs.Meta) (fs.Keys, error) { return s.Keys(ctx, q) })
}

// Triggers implements fs.Meta.
func (r *reconnecting) Triggers(ctx context.Context) ([]fs.Trigger, error) {
	return retry(ctx, r, func(s fs.Meta) ([]fs.Trigger, error) { return s.Triggers(ctx) })
}

// TriggerVersions implements fs.Meta.
func (r *reconnecting) TriggerVersions(ctx context.Context, name string) ([]fs.TriggerVersion, error) {
	return retry(ctx, r, func(s fs.Meta) ([]fs.TriggerVersion, error) { return s.TriggerVersions(ctx, name) })
}

// TriggerSource implements fs.Meta.
func (r *reconnecting) TriggerSource(ctx context.Context, name, version string) ([]byte, error) {
	return retry(ctx, r, func(s fs.Meta) ([]byte, error) { return s.TriggerSource(ctx, name, version) })
}

// Waiting implements fs.Meta.
func (r *reconnecting) Waiting(
	ctx context.Context, trigger string, after fs.InvocationID, limit int, wait bool,
) ([]fs.Invocation, error) {
	return retry(ctx, r, func(s fs.Meta) ([]fs.Invocation, error) { return s.Waiting(ctx, trigger, after, limit, wait) })
}

// DeadLetters implements fs.Meta.
func (r *reconnecting) DeadLetters(
	ctx context.Context, trigger string, after fs.InvocationID, limit int,
) ([]fs.Invocation, error) {
	return retry(ctx, r, func(s fs.Meta) ([]fs.Invocation, error) { return s.DeadLetters(ctx, trigger, after, limit) })
}

// Invocation implements fs.Meta.
func (r *reconnecting) Invocation(ctx context.Context, id fs.InvocationID) (fs.Invocation, error) {
	return retry(ctx, r, func(s fs.Meta) (fs.Invocation, error) { return s.Invocation(ctx, id) })
}

// Repetition implements fs.Meta.
func (r *reconnecting) Repetition(ctx context.Context, trigger string, id fs.InvocationID, addsUp bool) (fs.Repetition, error) {
	return retry(ctx, r, func(s fs.Meta) (fs.Repetition, error) { return s.Repetition(ctx, trigger, id, addsUp) })
}

func (r *reconnecting) Awaited(ctx context.Context, q *fs.StageQuery) (fs.OpenEvent, error) {
	return retry(ctx, r, func(s fs.Meta) (fs.OpenEvent, error) { return s.Awaited(ctx, q) })
}

// ReportStatus implements fs.Meta.
func (r *reconnecting) ReportStatus(ctx context.Context, status []fs.ServerStatus) (fs.ClusterMap, error) {
	return retry(ctx, r, func(s fs.Meta) (fs.ClusterMap, error) { return s.ReportStatus(ctx, status) })
}

// ClusterMap implements fs.Meta.
func (r *reconnecting) ClusterMap(ctx context.Context) (fs.ClusterMap, error) {
	return retry(ctx, r, func(s fs.Meta) (fs.ClusterMap, error) { return s.ClusterMap(ctx) })
}

// Stripes implements fs.Meta.
func (r *reconnecting) Stripes(
	ctx context.Context, want fs.StripeFilter, after fs.StripeID, limit int,
) ([]fs.Stripe, error) {
	return retry(ctx, r, func(s fs.Meta) ([]fs.Stripe, error) { return s.Stripes(ctx, want, after, limit) })
}

// Stripe implements fs.Meta.
func (r *reconnecting) Stripe(ctx context.Context, id fs.StripeID) (fs.Stripe, error) {
	return retry(ctx, r, func(s fs.Meta) (fs.Stripe, error) { return s.Stripe(ctx, id) })
}

// Inodes implements fs.Meta.
func (r *reconnecting) Inodes(ctx context.Context, after fs.Ino, limit int) ([]fs.Attr, error) {
	return retry(ctx, r, func(s fs.Meta) ([]fs.Attr, error) { return s.Inodes(ctx, after, limit) })
}

// Misplaced implements fs.Meta.
func (r *reconnecting) Misplaced(ctx context.Context, what fs.Misplacement, from fs.Spot) (fs.Misplaced, error) {
	return retry(ctx, r, func(s fs.Meta) (fs.Misplaced, error) { return s.Misplaced(ctx, what, from) })
}

// Note implements fs.Meta.
func (r *reconnecting) Note(ctx context.Context, name string) ([]byte, error) {
	return retry(ctx, r, func(s fs.Meta) ([]byte, error) { return s.Note(ctx, name) })
}

// Members implements fs.Meta.
func (r *reconnecting) Members(ctx context.Context) ([]fs.Member, error) {
	return retry(ctx, r, func(s fs.Meta) ([]fs.Member, error) { return s.Members(ctx) })
}

// Status implements fs.Meta.
func (r *reconnecting) Status(ctx context.Context) (fs.MetaStatus, error) {
	return retry(ctx, r, func(s fs.Meta) (fs.MetaStatus, error) { return s.Status(ctx) })
}

// Alloc implements fs.Meta.
func (r *reconnecting) Alloc(ctx context.Context) (ino fs.Ino, stripe fs.StripeID, err error) {
	_, err = retry(ctx, r, func(s fs.Meta) (_ struct{}, err error) {
		ino, stripe, err = s.Alloc(ctx)
		return struct{}{}, err
	})
	return ino, stripe, err
}

// Extents implements fs.Meta.
func (r *reconnecting) Extents(
	ctx context.Context, ino fs.Ino, off, length int64,
) (attr fs.Attr, extents []fs.Extent, err error) {
	_, err = retry(ctx, r, func(s fs.Meta) (_ struct{}, err error) {
		attr, extents, err = s.Extents(ctx, ino, off, length)
		return struct{}{}, err
	})
	return attr, extents, err
}

// Recalls implements fs.Meta. It is not retried, because a cache must learn that it may have missed
// invalidations.
func (r *reconnecting) Recalls(ctx context.Context, done uint64) ([]fs.Change, uint64, error) {
	s := r.session()
	if done == 0 { // the leader may be new, or may have suspended the session
		if err := r.locks.reassert(ctx, s, true); err != nil {
			return nil, 0, r.recoverAndFail(ctx, s, err)
		}
	}
	changes, next, err := s.Recalls(ctx, done)
	if err == nil && done == 0 { // yet another leader may have responded
		err = r.locks.reassert(ctx, s, false)
	}
	if err != nil && ctx.Err() == nil {
		err = r.recoverAndFail(ctx, s, err)
	}
	return changes, next, err
}

// Lease implements fs.Meta. It is not retried: without a lease, the cache sends ordinary requests.
func (r *reconnecting) Lease(ctx context.Context) (uint64, error) { return r.session().Lease(ctx) }

// recoverAndFail prepares a retry like recoverFrom, but always returns an error.
func (r *reconnecting) recoverAndFail(ctx context.Context, s fs.Meta, err error) error {
	if e := r.recoverFrom(ctx, s, err); e != nil {
		return e
	}
	return err
}

// Changes implements fs.Meta.
func (r *reconnecting) Changes(ctx context.Context, after uint64) (changes []fs.Change, next uint64, err error) {
	_, err = retry(ctx, r, func(s fs.Meta) (_ struct{}, err error) {
		changes, next, err = s.Changes(ctx, after)
		return struct{}{}, err
	})
	return changes, next, err
}
