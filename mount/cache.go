package mount

import (
	"cmp"
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/mount/internal/kcache"
)

// ShortTTL is the short TTL of names and attributes. Within this time, the kernel of a sole mount
// stops using what it cached before another mount joined.
const ShortTTL = kcache.ShortTTL

// Changed queues an invalidation for a change made by another session. A zero Change invalidates
// everything. Changed never blocks.
func (m *Mount) Changed(c fs.Change) { m.cache.Changed(c) }

// AwaitChanges waits until the kernel has the invalidations of all earlier calls of Changed, or ctx
// ends.
func (m *Mount) AwaitChanges(ctx context.Context) { m.cache.AwaitChanges(ctx) }

// Invalidate revokes the kernel's leases on attributes and names that another session has changed.
// It returns once the kernel no longer uses them, at the latest when the leases expire.
func (m *Mount) Invalidate(list []fs.Change) { m.cache.Invalidate(list) }

// DropsPages reports whether the kernel drops a file's pages by itself when it sees new attributes.
// If not, it serves stale pages, and zeros beyond them, until Changed is called.
func (m *Mount) DropsPages() bool { return m.direct }

// readAt reads a file through a handle of its own, since a program may close its own at any time.
func (m *Mount) readAt(ctx context.Context, ino fs.Ino, dst []byte, off int64) (int, error) {
	h, _, err := m.c.Open(ctx, nil, ino, client.Read)
	if err != nil {
		return 0, err
	}
	n, err := h.ReadAt(ctx, dst, off)
	return n, cmp.Or(err, h.Release(m.ctx))
}

// Holds reports whether the kernel still references an inode, with or without a name.
func (m *Mount) Holds(ino fs.Ino) bool { return m.kernel.Recovering() || m.cache.Holds(ino) }

// Evict asks the kernel to let go of an inode that has neither a name nor a handle. Holds becomes
// false soon afterwards, unless a program still uses the inode.
func (m *Mount) Evict(ino fs.Ino) { m.cache.Evict(ino) }

// prune makes the kernel forget those of some files that no program uses. It would keep them until
// the machine runs short of memory, and each takes some of this process's.
func (m *Mount) prune(files []fs.Ino) {
	for _, ino := range files {
		if m.kernel.Prune(ino) != nil { // the kernel is too old, or the mount is gone
			return
		}
	}
}

// Forget implements gofuse.RawFileSystem.
func (m *Mount) Forget(ino, lookups uint64) {
	if m.cache.Forget(fs.Ino(ino), lookups) {
		m.names.forget(fs.Ino(ino))
		m.c.Forget(m.ctx, fs.Ino(ino))
	}
}
