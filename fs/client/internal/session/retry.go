package session

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// This file holds the remaining methods of fs.Meta. Unless noted, each is retried until the service
// responds.

// Lock implements fs.Meta.
func (l *reconnecting) Lock(ctx context.Context, want fs.Lock) error {
	call := func(s fs.Meta) (struct{}, error) { return struct{}{}, s.Lock(ctx, want) }
	// hold the mutex, so that reassert cannot retake a lock that was just released
	if want.Type == fs.Unlock {
		l.locks.mu.Lock()
		defer l.locks.mu.Unlock()
		_, err := retry(ctx, l, call)
		if err == nil {
			l.locks.recordLocked(want)
		}
		return err
	}
	_, err := retry(ctx, l, call)
	if err == nil {
		l.locks.record(want)
	}
	return err
}

// TestLock implements fs.Meta.
func (l *reconnecting) TestLock(ctx context.Context, want fs.Lock) (fs.Lock, error) {
	return retry(ctx, l, func(s fs.Meta) (fs.Lock, error) { return s.TestLock(ctx, want) })
}

// Lookup implements fs.Meta.
func (l *reconnecting) Lookup(ctx context.Context, dir fs.Ino, name string) (fs.Attr, error) {
	return retry(ctx, l, func(s fs.Meta) (fs.Attr, error) { return s.Lookup(ctx, dir, name) })
}

// GetAttr implements fs.Meta.
func (l *reconnecting) GetAttr(ctx context.Context, ino fs.Ino) (fs.Attr, error) {
	return retry(ctx, l, func(s fs.Meta) (fs.Attr, error) { return s.GetAttr(ctx, ino) })
}

// ReadDir implements fs.Meta.
func (l *reconnecting) ReadDir(ctx context.Context, dir fs.Ino, after string, limit int) ([]fs.Dirent, error) {
	return retry(ctx, l, func(s fs.Meta) ([]fs.Dirent, error) { return s.ReadDir(ctx, dir, after, limit) })
}

// Names implements fs.Meta.
func (l *reconnecting) Names(ctx context.Context, dir fs.Ino, after string, limit int) ([]fs.Dirent, error) {
	return retry(ctx, l, func(s fs.Meta) ([]fs.Dirent, error) { return s.Names(ctx, dir, after, limit) })
}

// Readlink implements fs.Meta.
func (l *reconnecting) Readlink(ctx context.Context, ino fs.Ino) (string, error) {
	return retry(ctx, l, func(s fs.Meta) (string, error) { return s.Readlink(ctx, ino) })
}

// GetXattr implements fs.Meta.
func (l *reconnecting) GetXattr(ctx context.Context, ino fs.Ino, name string) ([]byte, error) {
	return retry(ctx, l, func(s fs.Meta) ([]byte, error) { return s.GetXattr(ctx, ino, name) })
}

// ListXattr implements fs.Meta.
func (l *reconnecting) ListXattr(ctx context.Context, ino fs.Ino) ([]string, error) {
	return retry(ctx, l, func(s fs.Meta) ([]string, error) { return s.ListXattr(ctx, ino) })
}

// Path implements fs.Meta.
func (l *reconnecting) Path(ctx context.Context, ino fs.Ino) (string, error) {
	return retry(ctx, l, func(s fs.Meta) (string, error) { return s.Path(ctx, ino) })
}

// StatFS implements fs.Meta.
func (l *reconnecting) StatFS(ctx context.Context) (fs.StatFS, error) {
	return retry(ctx, l, func(s fs.Meta) (fs.StatFS, error) { return s.StatFS(ctx) })
}

// Triggers implements fs.Meta.
func (l *reconnecting) Triggers(ctx context.Context) ([]fs.Trigger, error) {
	return retry(ctx, l, func(s fs.Meta) ([]fs.Trigger, error) { return s.Triggers(ctx) })
}

// TriggerVersions implements fs.Meta.
func (l *reconnecting) TriggerVersions(ctx context.Context, name string) ([]fs.TriggerVersion, error) {
	return retry(ctx, l, func(s fs.Meta) ([]fs.TriggerVersion, error) { return s.TriggerVersions(ctx, name) })
}

// TriggerSource implements fs.Meta.
func (l *reconnecting) TriggerSource(ctx context.Context, name, version string) ([]byte, error) {
	return retry(ctx, l, func(s fs.Meta) ([]byte, error) { return s.TriggerSource(ctx, name, version) })
}

// Waiting implements fs.Meta.
func (l *reconnecting) Waiting(ctx context.Context, trigger string, after fs.InvocationID, limit int, wait bool) ([]fs.Invocation, error) {
	return retry(ctx, l, func(s fs.Meta) ([]fs.Invocation, error) { return s.Waiting(ctx, trigger, after, limit, wait) })
}

// DeadLetters implements fs.Meta.
func (l *reconnecting) DeadLetters(ctx context.Context, trigger string, after fs.InvocationID, limit int) ([]fs.Invocation, error) {
	return retry(ctx, l, func(s fs.Meta) ([]fs.Invocation, error) { return s.DeadLetters(ctx, trigger, after, limit) })
}

// Invocation implements fs.Meta.
func (l *reconnecting) Invocation(ctx context.Context, id fs.InvocationID) (fs.Invocation, error) {
	return retry(ctx, l, func(s fs.Meta) (fs.Invocation, error) { return s.Invocation(ctx, id) })
}

// ReportStatus implements fs.Meta.
func (l *reconnecting) ReportStatus(ctx context.Context, status []fs.ServerStatus) (fs.ClusterMap, error) {
	return retry(ctx, l, func(s fs.Meta) (fs.ClusterMap, error) { return s.ReportStatus(ctx, status) })
}

// ClusterMap implements fs.Meta.
func (l *reconnecting) ClusterMap(ctx context.Context) (fs.ClusterMap, error) {
	return retry(ctx, l, func(s fs.Meta) (fs.ClusterMap, error) { return s.ClusterMap(ctx) })
}

// Stripes implements fs.Meta.
func (l *reconnecting) Stripes(ctx context.Context, want fs.StripeFilter, after fs.StripeID, limit int) ([]fs.Stripe, error) {
	return retry(ctx, l, func(s fs.Meta) ([]fs.Stripe, error) { return s.Stripes(ctx, want, after, limit) })
}

// Stripe implements fs.Meta.
func (l *reconnecting) Stripe(ctx context.Context, id fs.StripeID) (fs.Stripe, error) {
	return retry(ctx, l, func(s fs.Meta) (fs.Stripe, error) { return s.Stripe(ctx, id) })
}

// Inodes implements fs.Meta.
func (l *reconnecting) Inodes(ctx context.Context, after fs.Ino, limit int) ([]fs.Attr, error) {
	return retry(ctx, l, func(s fs.Meta) ([]fs.Attr, error) { return s.Inodes(ctx, after, limit) })
}

// Misplaced implements fs.Meta.
func (l *reconnecting) Misplaced(ctx context.Context, what fs.Misplacement, from fs.Spot) (fs.Misplaced, error) {
	return retry(ctx, l, func(s fs.Meta) (fs.Misplaced, error) { return s.Misplaced(ctx, what, from) })
}

// Note implements fs.Meta.
func (l *reconnecting) Note(ctx context.Context, name string) ([]byte, error) {
	return retry(ctx, l, func(s fs.Meta) ([]byte, error) { return s.Note(ctx, name) })
}

// Members implements fs.Meta.
func (l *reconnecting) Members(ctx context.Context) ([]fs.Member, error) {
	return retry(ctx, l, func(s fs.Meta) ([]fs.Member, error) { return s.Members(ctx) })
}

// Status implements fs.Meta.
func (l *reconnecting) Status(ctx context.Context) (fs.MetaStatus, error) {
	return retry(ctx, l, func(s fs.Meta) (fs.MetaStatus, error) { return s.Status(ctx) })
}

// Alloc implements fs.Meta.
func (l *reconnecting) Alloc(ctx context.Context) (ino fs.Ino, stripe fs.StripeID, err error) {
	_, err = retry(ctx, l, func(s fs.Meta) (_ struct{}, err error) {
		ino, stripe, err = s.Alloc(ctx)
		return struct{}{}, err
	})
	return ino, stripe, err
}

// Extents implements fs.Meta.
func (l *reconnecting) Extents(ctx context.Context, ino fs.Ino, off, length int64) (attr fs.Attr, extents []fs.Extent, err error) {
	_, err = retry(ctx, l, func(s fs.Meta) (_ struct{}, err error) {
		attr, extents, err = s.Extents(ctx, ino, off, length)
		return struct{}{}, err
	})
	return attr, extents, err
}

// Recalls implements fs.Meta. It is not retried, because a cache must learn that it may have missed
// invalidations.
func (l *reconnecting) Recalls(ctx context.Context, done uint64) ([]fs.Change, uint64, error) {
	s := l.session()
	// the leader may be new; its grace period lets this session reclaim its locks first
	if done == 0 {
		lost, err := l.locks.reassert(ctx, s)
		for i := range lost {
			l.log.Error("a lock was lost with the leader: another program has it now", "ino", lost[i].Ino, "pid", lost[i].PID)
		}
		if err != nil {
			return nil, 0, l.recoverAndFail(ctx, s, err)
		}
	}
	changes, next, err := s.Recalls(ctx, done)
	if err != nil && ctx.Err() == nil {
		err = l.recoverAndFail(ctx, s, err)
	}
	return changes, next, err
}

// Lease implements fs.Meta. It is not retried: without a lease, the cache sends ordinary requests.
func (l *reconnecting) Lease(ctx context.Context) (uint64, error) { return l.session().Lease(ctx) }

// recoverAndFail prepares a retry like recoverFrom, but always returns an error.
func (l *reconnecting) recoverAndFail(ctx context.Context, s fs.Meta, err error) error {
	if e := l.recoverFrom(ctx, s, err); e != nil {
		return e
	}
	return err
}

// Changes implements fs.Meta.
func (l *reconnecting) Changes(ctx context.Context, after uint64) (changes []fs.Change, next uint64, err error) {
	_, err = retry(ctx, l, func(s fs.Meta) (_ struct{}, err error) {
		changes, next, err = s.Changes(ctx, after)
		return struct{}{}, err
	})
	return changes, next, err
}
