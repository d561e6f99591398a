// Package confine is the metadata service as a machine with an fs.Scope sees it. Whatever that
// machine sends, it reads and changes only what is inside its folder, and only as its user
// could. A file that it has opened there stays usable until it is closed.
//
// The rule, request by request:
//
//	a read of an inode   It is inside or open, in the same view as the read, or else KindNotFound.
//	                     Unless it is open, it needs the user's permissions, or else KindAccess.
//	                     A directory above the folder has made-up attributes, and one entry.
//	Path                 The inode is inside. It passes over the hard links outside.
//	Propose              The Tx gets the user, the node's time, Check and Within. Its errors have
//	                     no details, and its size is limited. Package state has the rules of Within.
//	                     A symbolic link is marked, so no function follows it.
//	a lock               The file is inside or open. Giving one up is always allowed.
//	Changes              It has inode numbers, and no names.
//	Recalls              It has only the names that the session has read or made.
//	KeepAlive            The orphans outside are released for the session, unless they are open.
//	Status               It has no sessions and no counters.
//	StatFS, ClusterMap   They are as for any mount.
//	all others           They are refused.
//
// meta/internal/state/token_within.go says what is inside. File data does not pass through this
// package; see fs.StripeProxy. A Session serves one request, and has no locks. Seen outlasts it.
package confine

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// Host is the session without any limits. Its Recalls has only names that were leased to it.
type Host interface {
	fs.Meta
	fs.Delegator
	// Read calls f, perhaps several times, with the session's view.
	Read(ctx context.Context, f func(kv.Reader) error) error
	// ReadCached is like Read, and leases the inodes and names that f returns, even with an error.
	ReadCached(ctx context.Context, f func(kv.Reader) (leased []fs.Change, err error)) error
}

// Session implements fs.Meta and fs.Delegator. It must not embed its Host, so that a new method
// does not compile until it has a rule.
type Session struct {
	refused
	host  Host
	scope *fs.Scope
	seen  *Seen
}

// Seen is what a leader remembers of a session's view, for the changes that no single invalidation
// describes. It need not survive a failover, after which the session starts over anyway.
type Seen struct {
	folder  atomic.Uint64
	removal atomic.Bool // the session may have cached that its folder is gone
}

// Follow records the folder of a request, and reports whether the last request had another.
func (s *Seen) Follow(folder fs.Ino) (changed bool) {
	last := s.folder.Swap(uint64(folder))
	return last != 0 && last != uint64(folder)
}

var _ fs.Delegator = (*Session)(nil)

// New returns a session that is confined to a scope.
func New(host Host, scope *fs.Scope, seen *Seen) *Session {
	return &Session{host: host, scope: scope, seen: seen}
}

// Session implements fs.Meta.
func (s *Session) Session() fs.SessionID { return s.host.Session() }

// Sync implements fs.Meta.
func (s *Session) Sync(ctx context.Context) error { return s.host.Sync(ctx) }

// Lease implements fs.Meta.
func (s *Session) Lease(ctx context.Context) (uint64, error) { return s.host.Lease(ctx) }

// Close implements fs.Meta.
func (s *Session) Close(ctx context.Context) error { return s.host.Close(ctx) }

// StatFS implements fs.Meta.
func (s *Session) StatFS(ctx context.Context) (fs.StatFS, error) { return s.host.StatFS(ctx) }

// ClusterMap implements fs.Meta.
func (s *Session) ClusterMap(ctx context.Context) (fs.ClusterMap, error) {
	return s.host.ClusterMap(ctx)
}

// Status implements fs.Meta.
func (s *Session) Status(ctx context.Context) (fs.MetaStatus, error) {
	st, err := s.host.Status(ctx)
	return fs.MetaStatus{Node: st.Node, Leader: st.Leader, Term: st.Term, System: st.System, Generation: st.Generation}, err
}

// Propose implements fs.Meta. A field that is added to fs.Tx is dropped until it is listed here.
func (s *Session) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	if !isSmall(tx) {
		return fs.Result{}, fs.Errorf("propose", fs.KindInvalid, "", "the Tx is too large for a token for one folder")
	}

	confined := &fs.Tx{
		Session: tx.Session, Seq: tx.Seq, Pre: tx.Pre, Ops: tx.Ops, Use: tx.Use, Locked: tx.Locked, NoWait: tx.NoWait,
		Cred: s.scope.User, Check: true, Within: s.scope.Folder,
	}
	confined.Cred.Process = tx.Cred.Process
	res, err := s.host.Propose(ctx, confined, wait)
	return res, withoutDetails(err)
}

// isSmall reports whether the work of a Tx is bounded. Clones in one Tx could double a file's
// inline data with each operation.
func isSmall(tx *fs.Tx) bool {
	const maxPre, maxOps = 16, 4096 // several times what a mount or wakefs cp sends
	unbounded := func(op fs.Op) bool {
		clone, ok := op.(*fs.Clone)
		return ok && (!clone.Step || len(tx.Ops) > 1)
	}
	return len(tx.Pre) <= maxPre && len(tx.Ops) <= maxOps && !slices.ContainsFunc(tx.Ops, unbounded)
}

// withoutDetails strips the error of a Tx, which may name a snapshot, or the folder of a quota that
// limits another hard link.
func withoutDetails(err error) error {
	if err == nil || fs.KindOf(err) == fs.KindNotLeader { // it has the leader's address
		return err
	}
	op := "propose"
	if e, ok := errors.AsType[*fs.Error](err); ok {
		op = e.Op
	}
	return fs.E(op, fs.KindOf(err), "", nil)
}

// KeepAlive implements fs.Meta.
func (s *Session) KeepAlive(ctx context.Context, released []fs.Orphan) (asked []fs.Orphan, err error) {
	const maxRounds = 64
	for range maxRounds {
		offered, err := s.host.KeepAlive(ctx, released)
		if err != nil || len(offered) == 0 {
			return asked, err
		}

		var own []fs.Orphan
		err = s.host.Read(ctx, func(r kv.Reader) error {
			own, released = nil, nil
			for _, o := range offered {
				readable, err := s.isReadable(r, o.Ino)
				switch {
				case err != nil:
					return err
				case readable:
					own = append(own, o)
				default:
					released = append(released, o)
				}
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
		asked = append(asked, own...)
		if len(released) == 0 {
			break
		}
	}
	return asked, nil
}

// Changes implements fs.Meta. A mount with a lease needs no names from it.
func (s *Session) Changes(ctx context.Context, after uint64) ([]fs.Change, uint64, error) {
	changes, next, err := s.host.Changes(ctx, after)
	return slices.DeleteFunc(changes, func(c fs.Change) bool { return c.Parent != 0 }), next, err
}

// Recalls implements fs.Meta. The session starts over when the way to its folder changes, an undo
// may have brought the folder back, or a directory leaves, since what it has cached is then wrong.
func (s *Session) Recalls(ctx context.Context, done uint64) ([]fs.Change, uint64, error) {
	changes, next, err := s.host.Recalls(ctx, done)
	if err != nil || next == 0 || len(changes) == 0 {
		return changes, next, err
	}

	if s.seen.removal.Swap(false) {
		return []fs.Change{{}}, 0, nil
	}

	moved := false
	err = s.host.Read(ctx, func(r kv.Reader) (err error) {
		moved = false
		for i := 0; i < len(changes) && !moved && err == nil; i++ {
			moved, err = s.isOfDirectoryOutside(r, changes[i])
		}
		return err
	})
	if err != nil || moved {
		return []fs.Change{{}}, 0, err
	}
	return changes, next, nil
}

func (s *Session) isOfDirectoryOutside(r kv.Reader, c fs.Change) (bool, error) {
	ino := max(c.Ino, c.Parent) // one is 0
	a, err := state.GetAttr(r, ino)
	if fs.KindOf(err) == fs.KindNotFound {
		return false, nil
	}
	if err != nil || !a.IsDir() {
		return false, err
	}
	inside, err := state.Inside(r, s.scope.Folder, ino)
	return !inside, err
}
