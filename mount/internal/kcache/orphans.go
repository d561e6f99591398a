package kcache

import (
	"time"

	"github.com/wakefs/wakefs/fs"
)

// An orphan, an inode without a name, is deleted once no kernel references it. A kernel lets go of
// a file that it deletes itself. If another session does, it keeps the unused dentry until memory
// runs short, and with it the file's space.

// abandonAfter is how long an orphan stays held if the kernel cannot be made to forget it. By then,
// a system call that found it by name has opened it.
const abandonAfter = time.Second

// Holds reports whether the kernel still references an inode, with or without a name, and Evict has
// not given up that reference.
func (k *Cache) Holds(ino fs.Ino) bool {
	if k.uncounted(ino) {
		return k.kernel.InvalidateAttr(ino) == nil
	}
	p := k.inodes.lock(ino)
	defer p.mu.Unlock()
	v := p.get(ino)
	return ino == fs.RootIno || v.lookups > 0 && (v.abandoned == 0 || uptime() < v.abandoned)
}

// Evict makes the kernel forget an orphan that has no handle, unless a program references it in
// another way, such as a working directory or an O_PATH descriptor.
//
// A kernel that cannot prune does not reveal which is the case. Its reference to a regular file
// that another session deleted then stops counting, and an O_PATH descriptor of it becomes stale.
func (k *Cache) Evict(ino fs.Ino) {
	if k.kernel.Prune(ino) == nil {
		return
	}
	if k.uncounted(ino) {
		k.countInherited(ino)
	}
	p := k.inodes.lock(ino)
	defer p.mu.Unlock()
	if v := p.get(ino); v.namedFile && v.abandoned == 0 {
		v.abandoned = uptime() + abandonAfter
		p.set(ino, v)
	}
}

// Unlinked records that this mount has removed a name of the inode that now has the attributes a.
// After the last name, any reference that the kernel keeps is a program's.
func (k *Cache) Unlinked(a *fs.Attr) {
	p := k.inodes.lock(a.Ino)
	defer p.mu.Unlock()
	if v, ok := p.find(a.Ino); ok && a.Nlink == 0 {
		v.namedFile, v.abandoned = false, 0
		p.set(a.Ino, v)
	}
}
