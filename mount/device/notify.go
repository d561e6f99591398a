package device

import (
	"unsafe"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
)

// To have the kernel drop something cannot fail but when it has nothing of it, or the mount is gone.

// DropAttr has the kernel forget an inode's attributes. It waits for nothing, so a handler may call it.
func (c *Conn) DropAttr(ino fs.Ino) { _ = c.InvalidateAttr(ino) }

// InvalidateAttr is DropAttr with the kernel's answer: ENOENT if it does not have the inode.
func (c *Conn) InvalidateAttr(ino fs.Ino) error {
	return notify(c, gofuse.NOTIFY_INVAL_INODE, gofuse.NotifyInvalInodeOut{Ino: uint64(ino), Off: -1}, nil)
}

// DropPages has the kernel forget an inode's attributes and content. It waits for requests that read it.
func (c *Conn) DropPages(ino fs.Ino) {
	_ = notify(c, gofuse.NOTIFY_INVAL_INODE, gofuse.NotifyInvalInodeOut{Ino: uint64(ino)}, nil)
}

// DropName has the kernel forget a name. It waits for requests that hold the directory's lock.
func (c *Conn) DropName(dir fs.Ino, name string) {
	_ = notify(c, gofuse.NOTIFY_INVAL_ENTRY, gofuse.NotifyInvalEntryOut{Parent: uint64(dir), NameLen: uint32(len(name))}, []byte(name+"\x00"))
}

// StorePages puts the beginning of a file into the kernel's cache. It waits for requests that read it.
func (c *Conn) StorePages(ino fs.Ino, data []byte) error {
	return notify(c, gofuse.NOTIFY_STORE_CACHE, gofuse.NotifyStoreOut{Nodeid: uint64(ino), Size: uint32(len(data))}, data)
}

// notify sends what looks like the answer to no request. go-fuse has the codes negated.
func notify[T any](c *Conn, code int32, body T, rest []byte) error {
	m := struct {
		gofuse.OutHeader
		body T
	}{body: body}
	head := unsafe.Slice((*byte)(unsafe.Pointer(&m)), unsafe.Sizeof(m))
	m.Length, m.Status = uint32(len(head)+len(rest)), -code
	raw, err := c.file.SyscallConn()
	if err != nil {
		return err
	}
	if closed := raw.Control(func(fd uintptr) { _, err = unix.Writev(int(fd), [][]byte{head, rest}) }); closed != nil {
		return closed
	}
	return err
}
