package mount

import (
	"sync"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/internal/kcache"
)

// fileNames has a name under which the kernel knows each regular file, because an OPEN has only the
// inode. It follows this mount's own renames and removals, so a name that is wrong was changed by
// another session. The zero Dentry stands for no name.
type fileNames struct {
	mu     sync.Mutex
	byFile map[fs.Ino]kcache.Dentry
	byName map[kcache.Dentry]fs.Ino // the file that had the name last
}

func (n *fileNames) init() {
	n.byFile = make(map[fs.Ino]kcache.Dentry)
	n.byName = make(map[kcache.Dentry]fs.Ino)
}

func (n *fileNames) of(ino fs.Ino) kcache.Dentry {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.byFile[ino]
}

// add records a name, unless the file has one: the kernel may still be using the earlier name.
func (n *fileNames) add(ino fs.Ino, name kcache.Dentry) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if _, named := n.byFile[ino]; !named && ino != 0 {
		n.byFile[ino] = name
		n.byName[name] = ino
	}
}

// take removes a name, and returns the file that had it, or 0.
func (n *fileNames) take(name kcache.Dentry) fs.Ino {
	n.mu.Lock()
	defer n.mu.Unlock()
	ino := n.byName[name]
	delete(n.byName, name)
	delete(n.byFile, ino)
	return ino
}

func (n *fileNames) forget(ino fs.Ino) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if name := n.byFile[ino]; n.byName[name] == ino {
		delete(n.byName, name)
	}
	delete(n.byFile, ino)
}

func (n *fileNames) rename(from, to kcache.Dentry, exchange bool) {
	moved := n.take(from)
	replaced := n.take(to)

	n.add(moved, to)
	if exchange {
		n.add(replaced, from)
	}
}
