package kcache

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/kept"
)

// After a takeover, the kernel has inodes that the inodeTable lacks, since lookup counts are not
// kept. Where that matters, the Cache asks the kernel.

// Inherit prepares the Cache for a kernel that another process has served, and ends that process's
// long TTLs. Call it before the first request, once its leases have expired.
func (k *Cache) Inherit() {
	k.inherited = true
	k.longNames.shortUntil.Store(time.Now().Add(ShortTTL + replyLatency).UnixNano())
	blocks := k.host.Memory.Inherit(kept.Grants)
	var names []Dentry
	for _, b := range blocks {
		for _, d := range parseGrants(b.Bytes()) {
			if d.Name != "" {
				names = append(names, d)
			} else {
				_ = k.kernel.InvalidateAttr(d.Dir) // the kernel may have forgotten it
			}
		}
	}
	go func() { // unanswered requests hold the locks of directories
		k.kernel.ExpireNames(eachName(names))
		for _, b := range blocks {
			k.host.Memory.Free(b)
		}
	}()
}

// Reopened records that the kernel has a file open, with a size that is not known.
func (k *Cache) Reopened(ino fs.Ino) {
	p := k.inodes.lock(ino)
	defer p.mu.Unlock()
	if _, ok := p.find(ino); !ok {
		p.set(ino, inode{size: cachedSize{doubtful: true}})
	}
}

// uncounted reports whether the kernel may have an inode only from an earlier process.
func (k *Cache) uncounted(ino fs.Ino) bool { return k.inherited && !k.inodes.known(ino) }

// countInherited adds an uncounted orphan to the table, as if it had been looked up by name.
func (k *Cache) countInherited(ino fs.Ino) {
	ctx, cancel := context.WithTimeout(context.Background(), abandonAfter)
	defer cancel()
	a, err := k.host.GetAttr(ctx, ino)
	p := k.inodes.lock(ino)
	defer p.mu.Unlock()
	// If the kernel has it now, a FORGET will remove the entry.
	if v := p.get(ino); err == nil && v.lookups == 0 && k.kernel.InvalidateAttr(ino) == nil {
		v.lookups, v.namedFile = 1, a.IsRegular()
		p.set(ino, v)
	}
}
