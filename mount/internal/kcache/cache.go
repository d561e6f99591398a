package kcache

import (
	"context"
	"iter"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/kept"
)

// Kernel sends notifications to the kernel. *device.Conn implements it.
type Kernel interface {
	// InvalidateAttr drops an inode's attributes without waiting for a kernel lock. It returns
	// ENOENT if the kernel does not have the inode.
	InvalidateAttr(ino fs.Ino) error
	// DropPages drops an inode's pages and attributes. It waits for requests that read the file.
	DropPages(ino fs.Ino)
	// StoreByte stores one byte of a file in its page, and extends the file over it. It waits as
	// DropPages does.
	StoreByte(ino fs.Ino, off int64, value byte)
	// DropName drops a dentry, and detaches the working directories and mounts at and below it. It
	// waits for requests that hold the directory's lock.
	DropName(dir fs.Ino, name string)
	// ExpireNames ends the TTL of dentries, and detaches nothing. It waits as DropName does, and
	// requires Host.CanExpire.
	ExpireNames(iter.Seq2[fs.Ino, string])
	// Prune drops an inode's unused dentries. It fails if the kernel cannot do that.
	Prune(ino fs.Ino) error
	// MayWait announces that the calling handler is about to block.
	MayWait()
}

// Host is what a Cache needs to know about its mount. Only GetAttr, ReadAt and Revalidate may
// block.
type Host struct {
	// AutoInvalidate is true if the kernel drops a file's pages by itself when it sees a new size
	// or mtime.
	AutoInvalidate bool
	// CanExpire is true if the kernel supports Kernel.ExpireNames.
	CanExpire bool
	// Shared reports whether other mounts may change the file system.
	Shared func() bool
	// Leased reports whether the client holds metadata leases, so that Recalled is called for each
	// change before the change is acknowledged.
	Leased func() bool
	// GetAttr returns an inode's current attributes.
	GetAttr func(context.Context, fs.Ino) (fs.Attr, error)
	// ReadAt reads a file that the kernel has open.
	ReadAt func(ctx context.Context, ino fs.Ino, dst []byte, off int64) (int, error)
	// Revalidate calls drop if another session has changed an open file since the last call.
	Revalidate func(ino fs.Ino, drop func(fs.Ino))
	// Readers and Writers return the number of a file's read-only and writable handles.
	Readers, Writers func(fs.Ino) int
	// ReadsUncached reports whether a handle that may read a file has O_DIRECT.
	ReadsUncached func(fs.Ino) bool
	// Memory is nil unless the mount can pass to another process.
	Memory *kept.Memory
}

// Cache tracks what the kernel has cached of one mount, and keeps it coherent. It is safe for
// concurrent use.
type Cache struct {
	kernel Kernel
	host   Host

	inodes    inodeTable
	replies   replies
	pages     pageState
	longNames longNames
	leases    dentryLeases
	dirs      dirNames
	changes   changeQueue
	grants    *grantLog
	renewing  sync.Map // the files for which renewMapping is scheduled
	following sync.Map // the files for which followSize is about to check the size
	inherited bool     // see Inherit
}

// New returns the Cache of a kernel that has cached nothing yet. The caller must also start Run.
func New(kernel Kernel, host Host) *Cache {
	k := &Cache{kernel: kernel, host: host}
	k.changes.init()
	if host.Memory != nil {
		k.grants = &grantLog{memory: host.Memory}
	}
	return k
}

// Close makes Run return. Later calls of Changed have no effect.
func (k *Cache) Close() { k.changes.close() }

// Dentry identifies a directory entry.
type Dentry struct {
	Dir  fs.Ino
	Name string
}

// Request records the state of the cache when a FUSE request began. Its reply is cacheable only if
// no invalidation has happened since.
type Request struct {
	thread      uint32    // the calling thread
	unique      uint64    // the request's ID
	longGen     uint64    // the generation of the long-TTL dentries
	leaseGen    uint64    // the generation of the dentry leases
	revocations uint64    // the count of attribute revocations
	leaseEnd    time.Time // when a lease in the reply must expire; zero if there can be none
}

// Begin must be called at the start of each request, before the handler reads any metadata.
func (k *Cache) Begin(thread uint32, unique uint64) Request {
	r := Request{thread: thread, unique: unique, longGen: k.longNames.gen.Load(), revocations: k.inodes.revocations.Load()}
	k.replies.began(thread)
	if k.host.Shared() && k.host.Leased() {
		r.leaseEnd, r.leaseGen = time.Now().Add(fs.LeaseTTL), k.leases.generation()
	}
	return r
}

// Replied must be called after each reply has been written to the kernel.
func (k *Cache) Replied(thread uint32, unique uint64) { k.replies.written(thread, unique) }
