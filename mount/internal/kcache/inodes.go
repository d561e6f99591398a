package kcache

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/wakefs/wakefs/fs"
)

// inodeTable are the inodes that the kernel knows. Until it has forgotten one it may come back to it
// without a name: through an open directory, an O_PATH descriptor, a working directory.
type inodeTable struct {
	shards [64]inodeShard
	// revocations counts the calls of announce. A request notes it before it reads attributes.
	revocations atomic.Uint64
}

type inodeShard struct {
	mu sync.Mutex
	m  map[fs.Ino]inode
	// revokedAt is nodes.revocations at the last revocation, by a hash of the inode number. It
	// covers inodes that the kernel does not know yet.
	revokedAt [64]uint64
}

// inode is one inode in the kernel.
type inode struct {
	lookups uint32 // replies that named it and that the kernel has not forgotten
	cached  cachedAttr
}

// lock returns the shard of an inode, locked.
func (n *inodeTable) lock(ino fs.Ino) *inodeShard {
	p := &n.shards[uint64(ino)%uint64(len(n.shards))]
	p.mu.Lock()
	if p.m == nil {
		p.m = make(map[fs.Ino]inode)
	}
	return p
}

func (p *inodeShard) revokedLocked(ino fs.Ino) *uint64 {
	return &p.revokedAt[uint64(ino)>>6%uint64(len(p.revokedAt))]
}

// update changes what is recorded of an inode's cached attributes, if the kernel knows the inode.
func (n *inodeTable) update(ino fs.Ino, change func(*cachedAttr)) {
	p := n.lock(ino)
	defer p.mu.Unlock()
	if v, ok := p.m[ino]; ok {
		change(&v.cached)
		p.m[ino] = v
	}
}

// forget subtracts replies that the kernel has forgotten, and reports whether none is left.
func (n *inodeTable) forget(ino fs.Ino, replies uint64) bool {
	p := n.lock(ino)
	defer p.mu.Unlock()
	if v := p.m[ino]; uint64(v.lookups) > replies {
		v.lookups -= uint32(replies)
		p.m[ino] = v
		return false
	}
	delete(p.m, ino)
	return true
}

// each calls f for every inode that the kernel was told of.
func (n *inodeTable) each(f func(fs.Ino)) {
	for i := range n.shards {
		p := &n.shards[i]
		p.mu.Lock()
		list := slices.Collect(maps.Keys(p.m))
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
	return ino == fs.RootIno || p.m[ino].lookups > 0
}

// Holds tells whether the kernel may still come back to an inode, with or without a name.
func (k *Cache) Holds(ino fs.Ino) bool { return k.inodes.known(ino) }

// Forget handles FORGET for a number of lookups, and reports whether the kernel has let go of the
// inode entirely.
func (k *Cache) Forget(ino fs.Ino, lookups uint64) bool {
	gone := k.inodes.forget(ino, lookups)
	if gone {
		k.dirs.forget(ino)
	}
	return gone
}

// CachedOwner reports whether the kernel has cached uid as the inode's owner.
func (k *Cache) CachedOwner(ino fs.Ino, uid uint32) (owns bool) {
	k.inodes.update(ino, func(c *cachedAttr) { owns = c.owner == uid })
	return owns
}
