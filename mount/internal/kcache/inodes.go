package kcache

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// inodeTable tracks the inodes that the kernel references. Until FORGET, the kernel can reach an
// inode without a name: through an open directory, an O_PATH descriptor or a working directory.
type inodeTable struct {
	shards [64]inodeShard
	// revocations counts the calls of beginRevoke. A request saves it before reading attributes.
	revocations atomic.Uint64
}

type inodeShard struct {
	mu sync.Mutex
	records
	// revokedAt holds inodeTable.revocations as of the last revocation, by a hash of the inode
	// number. It also covers inodes that the kernel does not know yet.
	revokedAt [64]uint64
	// checking has the files for which CheckSize or DropOldPages runs. A channel is closed when that
	// is done.
	checking map[fs.Ino]chan struct{}
}

// inode is the kernel's state of one inode.
type inode struct {
	lookups   uint32        // the FUSE lookup count
	removals  uint16        // see Cache.RemovedDir
	namedFile bool          // a regular file, of which the kernel may keep an unused dentry
	abandoned time.Duration // uptime from which the reference does not count; 0 for never
	cached    cachedAttr
	size      cachedSize
}

// lock returns the shard of an inode, locked.
func (n *inodeTable) lock(ino fs.Ino) *inodeShard {
	p := &n.shards[uint64(ino)%uint64(len(n.shards))]
	p.mu.Lock()
	if p.checking == nil {
		p.checking = make(map[fs.Ino]chan struct{})
	}
	return p
}

func (p *inodeShard) revokedLocked(ino fs.Ino) *uint64 {
	return &p.revokedAt[uint64(ino)>>6%uint64(len(p.revokedAt))]
}

// update calls change on an inode's record, if the kernel knows the inode.
func (n *inodeTable) update(ino fs.Ino, change func(*cachedAttr)) {
	p := n.lock(ino)
	defer p.mu.Unlock()
	if v, ok := p.find(ino); ok {
		change(&v.cached)
		p.set(ino, v)
	}
}

// forget decrements an inode's lookup count, and reports whether it has reached zero.
func (n *inodeTable) forget(ino fs.Ino, replies uint64) bool {
	p := n.lock(ino)
	defer p.mu.Unlock()
	if v := p.get(ino); uint64(v.lookups) > replies {
		v.lookups -= uint32(replies)
		p.set(ino, v)
		return false
	}
	p.remove(ino)
	return true
}

// each calls f for every inode in the table.
func (n *inodeTable) each(f func(fs.Ino)) {
	for i := range n.shards {
		p := &n.shards[i]
		p.mu.Lock()
		list := p.list()
		p.mu.Unlock()
		for _, ino := range list {
			f(ino)
		}
	}
}

// known reports whether the kernel has an inode. It always has the root.
func (n *inodeTable) known(ino fs.Ino) bool {
	p := n.lock(ino)
	defer p.mu.Unlock()
	return ino == fs.RootIno || p.get(ino).lookups > 0
}

// Forget handles FORGET for a number of lookups, and reports whether the kernel has dropped its
// last reference to the inode.
func (k *Cache) Forget(ino fs.Ino, lookups uint64) bool {
	gone := k.inodes.forget(ino, lookups)
	if gone {
		k.dirs.forget(ino)
	}
	return gone
}

// RemovedDir records that this mount has removed a directory. The kernel takes its inode for dead
// as long as a program sits in it. If an undo brings the directory back meanwhile, only another
// generation makes the kernel use a new inode.
func (k *Cache) RemovedDir(ino fs.Ino) {
	p := k.inodes.lock(ino)
	defer p.mu.Unlock()
	if v, ok := p.find(ino); ok {
		v.removals++
		p.set(ino, v)
	}
}

// Generation returns the FUSE generation for a reply whose lookup has been counted.
func (k *Cache) Generation(a *fs.Attr) uint64 {
	if !a.IsDir() {
		return 0
	}
	p := k.inodes.lock(a.Ino)
	defer p.mu.Unlock()
	return uint64(p.get(a.Ino).removals)
}

// CachedOwner reports whether the kernel may have cached uid as the inode's owner.
func (k *Cache) CachedOwner(ino fs.Ino, uid uint32) (owns bool) {
	owns = k.inherited
	k.inodes.update(ino, func(c *cachedAttr) {
		if c.checked != 0 { // this process has sent its attributes
			owns = c.owner == uid
		}
	})
	return owns
}
