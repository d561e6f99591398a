package node

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/wakefs/wakefs/fs"
)

// sharing says whether a node's mount is the only one. A sole mount lets the kernel cache for long,
// and leaves its writes buffered at an unlock.
type sharing struct {
	shared atomic.Bool // other mounts exist

	mu struct {
		sync.Mutex // held to change shared

		// committed is closed when the writes that the mount buffered while it was the only one are
		// committed. It is nil if the mount has never stopped being the only one.
		committed <-chan struct{}
	}
}

// updateSharing finds out whether other mounts exist.
func (n *Node) updateSharing() error {
	n.sharing.mu.Lock() // first, so that an old list of sessions cannot undo admitMount
	defer n.sharing.mu.Unlock()

	shared, err := n.hasOtherMounts()
	if err == nil {
		n.setSharedLocked(shared)
	}
	return err
}

func (n *Node) hasOtherMounts() (bool, error) {
	if n.router.Others() || n.s3.listener != nil {
		return true, nil
	}

	st, err := n.meta.Status()
	if err != nil {
		return false, err
	}
	if severalMounts(st.Sessions, n.mountName()) {
		return true, nil
	}

	// Unlike a new mount, one that returns does not wait until this one has noticed it.
	return n.meta.HasSuspendedMount()
}

// severalMounts reports whether a mount other than the named one has a session. Identically
// configured machines may use the same name, so a duplicate counts too.
func severalMounts(sessions []fs.SessionInfo, name string) bool {
	mine := 0
	for i := range sessions {
		if s := &sessions[i]; s.Kind().Caches() {
			mine++
			if s.Name != name || mine > 1 {
				return true
			}
		}
	}
	return false
}

func (n *Node) setSharedLocked(shared bool) {
	was := n.sharing.shared.Swap(shared)
	if m := n.front.Mount(); m != nil && shared && !was {
		m.Changed(fs.Change{}) // invalidate what the kernel cached with a long TTL
		n.sharing.mu.committed = n.front.Files().WriteBackNow()
	}
}

// admitMount is called when another mount has opened its session. It returns once that mount can
// read what programs have written under a lock on the node's own mount, or once storing those
// writes has failed. As at an unlock, full disks must not block other mounts; the writer gets the
// error from fsync or close.
func (n *Node) admitMount(ctx context.Context) error {
	n.sharing.mu.Lock()
	n.setSharedLocked(true)
	committed := n.sharing.mu.committed
	n.sharing.mu.Unlock()

	if committed == nil {
		return nil
	}

	select {
	case <-committed:
		return nil
	case <-n.group.Context().Done():
		return fs.Errorf("open session", fs.KindUnavailable, "", "the node is stopping; try again")
	case <-ctx.Done():
		return ctx.Err()
	}
}
