package leases

import (
	"hash/maphash"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Read calls read for a session that may cache the response, and tracks what the response is about,
// as given by keys. If one of those items changes during the read, read is called again.
func Read[T any](t *Table, id fs.SessionID, read func() (T, error), keys func(*T) []uint64) (T, error) {
	t.expect(id)
	for range 2 {
		since := t.position()
		v, err := read()
		if t.trackIfUnchanged(id, since, keys(&v)) {
			return v, err
		}
	}
	defer t.trackAll(id)() // the items change faster than they can be read
	v, err := read()
	t.track(id, keys(&v))
	return v, err
}

// InodeKey returns the key under which an inode's attributes are tracked.
func (t *Table) InodeKey(ino fs.Ino) uint64 { return uint64(ino) * 0x9e3779b97f4a7c15 }

// DentryKey returns the key under which a dentry is tracked. Keys may collide, which only causes
// needless invalidations.
func (t *Table) DentryKey(dir fs.Ino, name string) uint64 {
	return maphash.String(t.seed, name) ^ t.InodeKey(dir)
}

// Key returns the key of what has changed.
func (t *Table) Key(c fs.Change) uint64 {
	if c.Parent != 0 {
		return t.DentryKey(c.Parent, c.Name)
	}
	return t.InodeKey(c.Ino)
}

// position returns the position of the next change.
func (t *Table) position() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.nextChange
}

// trackIfUnchanged tracks items that a session has read since a position. It returns false if one
// of them has changed in the meantime, because the writer did not know to invalidate it.
func (t *Table) trackIfUnchanged(id fs.SessionID, since uint64, keys []uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	h := t.holders[id]
	if h == nil {
		return true
	}
	if t.nextChange-since > uint64(len(t.recent)) {
		return false
	}
	for at := since; at < t.nextChange; at++ {
		if slices.Contains(keys, t.recent[at%uint64(len(t.recent))]) {
			return false
		}
	}
	t.trackLocked(h, keys)
	return true
}

// track records that a session may cache some items.
func (t *Table) track(id fs.SessionID, keys []uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if h := t.holders[id]; h != nil && len(keys) > 0 {
		t.trackLocked(h, keys)
	}
}

func (t *Table) trackLocked(h *holder, keys []uint64) {
	h.leaseEnd = time.Now().Add(fs.LeaseExpiry) // a response may be cached even without a lease
	h.overflowed = h.overflowed || !h.limited && len(h.cached)+len(keys) > maxTracked
	if h.overflowed {
		return
	}
	for _, key := range keys {
		h.cached[key] = struct{}{}
	}
}

// TrackTx tracks the items that a session may cache from the result of its Tx.
func (t *Table) TrackTx(id fs.SessionID, tx *fs.Tx) {
	var keys []uint64
	inode := func(ino fs.Ino) { keys = append(keys, t.InodeKey(ino)) }
	for _, op := range tx.Ops {
		switch op := op.(type) {
		case *fs.Create:
			inode(op.Ino)
			keys = append(keys, t.DentryKey(op.Parent, op.Name))
		case *fs.Link:
			inode(op.Ino)
			keys = append(keys, t.DentryKey(op.Parent, op.Name))
		case *fs.Rename: // its inodes are tracked already
			keys = append(keys, t.DentryKey(op.Parent, op.Name), t.DentryKey(op.NewParent, op.NewName))
		case *fs.SetAttr:
			inode(op.Ino)
		case *fs.SetXattr:
			inode(op.Ino)
		case *fs.Commit:
			inode(op.Ino)
		}
	}
	t.expect(id)
	t.track(id, keys)
}

// trackAll treats a session as if it cached everything, until the caller has tracked the result of
// a read and calls done.
func (t *Table) trackAll(id fs.SessionID) (done func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	h := t.holders[id]
	if h == nil {
		return func() {}
	}
	h.openReads++
	h.leaseEnd = time.Now().Add(fs.LeaseExpiry)
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		h.openReads--
	}
}
