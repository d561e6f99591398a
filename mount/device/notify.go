package device

import (
	"encoding/binary"
	"iter"
	"slices"
	"unsafe"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/keeper"
)

// An invalidation fails only if the kernel has nothing to invalidate or the mount is gone, so most
// of these methods ignore errors.

// InvalidateAttr invalidates an inode's attributes. It waits for no kernel lock, so a handler may
// call it. It returns the kernel's error: ENOENT if the kernel does not have the inode.
func (c *Conn) InvalidateAttr(ino fs.Ino) error {
	return notify(c, gofuse.NOTIFY_INVAL_INODE, gofuse.NotifyInvalInodeOut{Ino: uint64(ino), Off: -1}, nil)
}

// DropPages invalidates an inode's attributes and pages. It waits for requests that read the file.
func (c *Conn) DropPages(ino fs.Ino) {
	c.notifyBlocking(notification(gofuse.NOTIFY_INVAL_INODE, gofuse.NotifyInvalInodeOut{Ino: uint64(ino)}, 0))
}

// DropName removes a dentry. Like a deletion, that detaches the working directories and mounts at
// and below it (d_invalidate in fs/dcache.c). It waits for requests that hold the directory's lock.
func (c *Conn) DropName(dir fs.Ino, name string) { c.notifyBlocking(nameNotification(dir, name, 0)) }

// ExpireNames ends the TTL of dentries, so that the kernel looks each name up again at its next
// use. It waits as DropName does, and makes few round trips to a keeper. A kernel that does not
// offer CAP_HAS_EXPIRE_ONLY may treat it as DropName.
func (c *Conn) ExpireNames(names iter.Seq2[fs.Ino, string]) {
	const batchSize = keeper.MaxNotify / (2*replyHeader + fs.MaxName + 1)
	var batch [][]byte
	for dir, name := range names {
		batch = append(batch, nameNotification(dir, name, gofuse.EXPIRE_ONLY))
		if len(batch) == batchSize {
			c.notifyBlocking(batch...)
			batch = batch[:0]
		}
	}
	if len(batch) > 0 {
		c.notifyBlocking(batch...)
	}
}

func nameNotification(dir fs.Ino, name string, flags uint32) []byte {
	body := gofuse.NotifyInvalEntryOut{Parent: uint64(dir), NameLen: uint32(len(name)), Flags: flags}
	return append(notification(gofuse.NOTIFY_INVAL_ENTRY, body, len(name)+1), name+"\x00"...)
}

// notifyBlocking sends notifications that may wait for a request: through the keeper, if any.
func (c *Conn) notifyBlocking(list ...[]byte) {
	if c.kept != nil && c.kept.Link.Notify(slices.Concat(list...)) || c.paused() {
		return
	}
	for _, n := range list {
		_ = c.write(n, nil)
	}
}

// Prune drops those dentries of an inode that nothing uses. If none is left, the kernel forgets the
// inode. It takes no directory's lock. Kernels before 6.18 return EINVAL.
func (c *Conn) Prune(ino fs.Ino) error {
	return notify(c, gofuse.NOTIFY_PRUNE, gofuse.NotifyPruneOut{Count: 1},
		binary.NativeEndian.AppendUint64(nil, uint64(ino)))
}

// StorePages stores the start of a file in the page cache. It waits for requests that read the
// file.
func (c *Conn) StorePages(ino fs.Ino, data []byte) error {
	return notify(c, gofuse.NOTIFY_STORE_CACHE, gofuse.NotifyStoreOut{Nodeid: uint64(ino), Size: uint32(len(data))}, data)
}

// StoreByte stores one byte of a file in the page cache, and extends the kernel's size of the file
// over it. It waits for requests that read the file.
func (c *Conn) StoreByte(ino fs.Ino, off int64, value byte) {
	body := gofuse.NotifyStoreOut{Nodeid: uint64(ino), Offset: uint64(off), Size: 1}
	c.notifyBlocking(append(notification(gofuse.NOTIFY_STORE_CACHE, body, 1), value))
}

// notify sends a notification.
func notify[T any](c *Conn, code int32, body T, rest []byte) error {
	return c.write(notification(code, body, len(rest)), rest)
}

// notification returns the start of a notification, which rest bytes follow. It has the format of a
// reply without a request ID. go-fuse defines the codes negated.
func notification[T any](code int32, body T, rest int) []byte {
	m := struct {
		gofuse.OutHeader
		body T
	}{body: body}
	head := unsafe.Slice((*byte)(unsafe.Pointer(&m)), unsafe.Sizeof(m))
	m.Length, m.Status = uint32(len(head)+rest), -code
	return head
}

func (c *Conn) write(head, rest []byte) error {
	raw, err := c.file.SyscallConn()
	if err != nil {
		return err
	}
	if closed := raw.Control(func(fd uintptr) { _, err = unix.Writev(int(fd), [][]byte{head, rest}) }); closed != nil {
		return closed
	}
	return err
}
