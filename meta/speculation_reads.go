package meta

import (
	"context"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// This file has the reads of a speculation, and the methods that it forwards or does not support.

// Session implements fs.Meta.
func (s *speculation) Session() fs.SessionID { return s.svc.session().id }

// Sync implements fs.Meta. There is nothing to wait for.
func (s *speculation) Sync(context.Context) error { return nil }

// Alloc implements fs.Meta with the session's numbers.
func (s *speculation) Alloc(ctx context.Context) (fs.Ino, fs.StripeID, error) {
	return s.svc.Alloc(ctx)
}

// Close implements fs.Meta. It discards the changes and closes the read view.
func (s *speculation) Close(ctx context.Context) error {
	s.lock()
	defer s.unlock()
	n := s.svc.n
	s.sealLocked(errSealed)
	n.txMemory.Release(&s.claim)
	if s.view != nil {
		n.closeReadView(s.view)
	}
	if !s.marked {
		return nil
	}
	s.marked = false
	return n.unmarkLargeCall(context.WithoutCancel(ctx), s.opts.Call)
}

func unsupported(op string) error {
	return fs.Errorf(op, fs.KindUnsupported, "", "not supported in a speculation")
}

// KeepAlive is not supported in a speculation.
func (s *speculation) KeepAlive(context.Context, []fs.Orphan) ([]fs.Orphan, error) {
	return nil, unsupported("keep alive")
}

// Lock is not supported in a speculation.
func (s *speculation) Lock(context.Context, fs.Lock) error { return unsupported("lock") }

// TestLock is not supported in a speculation.
func (s *speculation) TestLock(context.Context, fs.Lock) (fs.Lock, error) {
	return fs.Lock{}, unsupported("test lock")
}

// Changes is not supported in a speculation.
func (s *speculation) Changes(context.Context, uint64) ([]fs.Change, uint64, error) {
	return nil, 0, unsupported("changes")
}

// Walk is not supported in a speculation.
func (s *speculation) Walk(context.Context, *fs.WalkRequest) (fs.Walk, error) {
	return fs.Walk{}, unsupported("walk")
}

// Keys is not supported in a speculation.
func (s *speculation) Keys(context.Context, *fs.KeysRequest) (fs.Keys, error) {
	return fs.Keys{}, unsupported("keys")
}

// Speculate returns nil, because speculations do not nest.
func (s *speculation) Speculate(fs.SpeculateOptions) fs.Speculation { return nil }

// Lookup implements fs.Namespace.
func (s *speculation) Lookup(ctx context.Context, dir fs.Ino, name string) (fs.Attr, error) {
	return track(ctx, s, func(rs *readSet) (fs.Attr, error) {
		if err := rs.checkAccess(dir, state.MayExec); err != nil {
			return fs.Attr{}, err
		}
		rs.entry(dir, name)
		a, err := state.Lookup(rs.of(dir), dir, name)
		if err == nil && !a.IsDir() {
			rs.version(a.Ino)
		}
		return a, err
	})
}

// GetAttr implements fs.Namespace.
func (s *speculation) GetAttr(ctx context.Context, ino fs.Ino) (fs.Attr, error) {
	return track(ctx, s, func(rs *readSet) (fs.Attr, error) {
		a, err := state.GetAttr(rs.of(ino), ino)
		if err != nil || a.IsDir() {
			return a, err
		}
		rs.version(ino)
		a.Writing, err = state.Writing(rs.base, ino)
		return a, err
	})
}

// ReadDir implements fs.Namespace.
func (s *speculation) ReadDir(ctx context.Context, dir fs.Ino, after string, limit int) ([]fs.Dirent, error) {
	return s.list(ctx, dir, func(rs *readSet) ([]fs.Dirent, error) {
		err := rs.checkAccess(dir, state.MayExec)
		// stat(2) of the entries would fail: names and types only.
		if fs.KindOf(err) == fs.KindAccess {
			return state.Names(rs.of(dir), dir, after, limit)
		}
		if err != nil {
			return nil, err
		}
		return state.ReadDir(rs.of(dir), dir, after, limit)
	})
}

// Names implements fs.Namespace.
func (s *speculation) Names(ctx context.Context, dir fs.Ino, after string, limit int) ([]fs.Dirent, error) {
	return s.list(ctx, dir, func(rs *readSet) ([]fs.Dirent, error) { return state.Names(rs.of(dir), dir, after, limit) })
}

func (s *speculation) list(ctx context.Context, dir fs.Ino, read func(*readSet) ([]fs.Dirent, error)) ([]fs.Dirent, error) {
	return track(ctx, s, func(rs *readSet) ([]fs.Dirent, error) {
		if err := rs.checkAccess(dir, state.MayRead); err != nil {
			return nil, err
		}
		rs.version(dir)
		return read(rs)
	})
}

// Readlink implements fs.Namespace. A link's target never changes.
func (s *speculation) Readlink(ctx context.Context, ino fs.Ino) (string, error) {
	return track(ctx, s, func(rs *readSet) (string, error) { return state.Readlink(rs.of(ino), ino) })
}

// GetXattr implements fs.Namespace.
func (s *speculation) GetXattr(ctx context.Context, ino fs.Ino, name string) ([]byte, error) {
	return track(ctx, s, func(rs *readSet) ([]byte, error) {
		if !acl.IsName(name) { // like the mode, an ACL can be read without permission
			if err := rs.checkAccess(ino, state.MayRead); err != nil {
				return nil, err
			}
		}
		rs.version(ino)
		if rs.hides(name) {
			return nil, fs.E("getxattr", fs.KindNoAttr, name, nil)
		}
		return state.GetXattr(rs.of(ino), ino, name)
	})
}

// hides reports whether an extended attribute is for root only, and the caller is not root.
func (rs *readSet) hides(xattr string) bool {
	return rs.cred.UID != 0 && strings.HasPrefix(xattr, "trusted.")
}

// ListXattr implements fs.Namespace.
func (s *speculation) ListXattr(ctx context.Context, ino fs.Ino) ([]string, error) {
	return track(ctx, s, func(rs *readSet) ([]string, error) {
		rs.version(ino)
		names, err := state.ListXattr(rs.of(ino), ino)
		return slices.DeleteFunc(names, rs.hides), err
	})
}

// Extents implements fs.Namespace.
func (s *speculation) Extents(ctx context.Context, ino fs.Ino, off, length int64) (fs.Attr, []fs.Extent, error) {
	out, err := track(ctx, s, func(rs *readSet) (fileExtents, error) {
		if err := rs.checkAccess(ino, state.MayRead); err != nil {
			return fileExtents{}, err
		}
		rs.data(ino)
		a, e, err := state.Extents(rs.of(ino), ino, off, length)
		return fileExtents{a, e}, err
	})
	return out.attr, out.extents, err
}

// Path implements fs.Namespace. It is meant for messages, and adds no precondition.
func (s *speculation) Path(ctx context.Context, ino fs.Ino) (string, error) {
	return track(ctx, s, func(rs *readSet) (string, error) { return state.Path(rs.of(ino), ino) })
}

// StatFS implements fs.Namespace.
func (s *speculation) StatFS(ctx context.Context) (fs.StatFS, error) { return s.svc.StatFS(ctx) }

// The queue and the cluster are not files, so a speculation sees them as its session does.

// Triggers implements fs.Invocations.
func (s *speculation) Triggers(ctx context.Context) ([]fs.Trigger, error) { return s.svc.Triggers(ctx) }

// TriggerVersions implements fs.Invocations.
func (s *speculation) TriggerVersions(ctx context.Context, name string) ([]fs.TriggerVersion, error) {
	return s.svc.TriggerVersions(ctx, name)
}

// TriggerSource implements fs.Invocations.
func (s *speculation) TriggerSource(ctx context.Context, name, version string) ([]byte, error) {
	return s.svc.TriggerSource(ctx, name, version)
}

// Waiting implements fs.Invocations.
func (s *speculation) Waiting(
	ctx context.Context, trigger string, after fs.InvocationID, limit int, wait bool,
) ([]fs.Invocation, error) {
	return s.svc.Waiting(ctx, trigger, after, limit, wait)
}

// DeadLetters implements fs.Invocations.
func (s *speculation) DeadLetters(
	ctx context.Context, trigger string, after fs.InvocationID, limit int,
) ([]fs.Invocation, error) {
	return s.svc.DeadLetters(ctx, trigger, after, limit)
}

// Invocation implements fs.Invocations.
func (s *speculation) Invocation(ctx context.Context, id fs.InvocationID) (fs.Invocation, error) {
	return s.svc.Invocation(ctx, id)
}

// Repetition implements fs.Invocations.
func (s *speculation) Repetition(ctx context.Context, trigger string, id fs.InvocationID, addsUp bool) (fs.Repetition, error) {
	return s.svc.Repetition(ctx, trigger, id, addsUp)
}

// Awaited implements fs.Invocations.
func (s *speculation) Awaited(ctx context.Context, q *fs.StageQuery) (fs.OpenEvent, error) {
	return s.svc.Awaited(ctx, q)
}

// ReportStatus is not supported in a speculation.
func (s *speculation) ReportStatus(context.Context, []fs.ServerStatus) (fs.ClusterMap, error) {
	return fs.ClusterMap{}, unsupported("report status")
}

// ClusterMap implements fs.Maintenance.
func (s *speculation) ClusterMap(ctx context.Context) (fs.ClusterMap, error) {
	return s.svc.ClusterMap(ctx)
}

// Stripes implements fs.Maintenance.
func (s *speculation) Stripes(ctx context.Context, want fs.StripeFilter, after fs.StripeID, limit int) ([]fs.Stripe, error) {
	return s.svc.Stripes(ctx, want, after, limit)
}

// Stripe implements fs.Maintenance.
func (s *speculation) Stripe(ctx context.Context, id fs.StripeID) (fs.Stripe, error) {
	return s.svc.Stripe(ctx, id)
}

// Inodes implements fs.Maintenance.
func (s *speculation) Inodes(ctx context.Context, after fs.Ino, limit int) ([]fs.Attr, error) {
	return s.svc.Inodes(ctx, after, limit)
}

// Misplaced implements fs.Maintenance.
func (s *speculation) Misplaced(ctx context.Context, what fs.Misplacement, from fs.Spot) (fs.Misplaced, error) {
	return s.svc.Misplaced(ctx, what, from)
}

// Recalls is not supported in a speculation.
func (s *speculation) Recalls(context.Context, uint64) ([]fs.Change, uint64, error) {
	return nil, 0, unsupported("recalls")
}

// Lease is not supported in a speculation.
func (s *speculation) Lease(context.Context) (uint64, error) { return 0, unsupported("lease") }

// Note implements fs.Maintenance.
func (s *speculation) Note(ctx context.Context, name string) ([]byte, error) {
	return s.svc.Note(ctx, name)
}

// Members implements fs.Maintenance.
func (s *speculation) Members(ctx context.Context) ([]fs.Member, error) { return s.svc.Members(ctx) }

// Status implements fs.Maintenance.
func (s *speculation) Status(ctx context.Context) (fs.MetaStatus, error) { return s.svc.Status(ctx) }
