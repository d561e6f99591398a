package mount

import (
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/mount/internal/kcache"
)

// fileNames has a name under which the kernel may be opening each regular file, because an OPEN has
// only the inode. It follows this mount's own renames and removals, so a name that is wrong was
// changed by another session. The zero Dentry stands for no name.
//
// A name is evicted when the kernel must look it up again before an open, and namesPerSweep others
// have come since it was granted. So a walk over millions of files takes little memory.
type fileNames struct {
	mu     sync.Mutex
	byFile map[fs.Ino]fileName
	byName map[kcache.Dentry]fs.Ino // the file that had the name last
	fresh  int                      // names added since the last sweep
	start  time.Time                // immutable
}

type fileName struct {
	kcache.Dentry
	expiry time.Duration // of the kernel's dentry, since fileNames.start
	swept  bool          // a sweep has passed since it was granted
}

const namesPerSweep = 16 << 10

func (n *fileNames) init() {
	n.byFile = make(map[fs.Ino]fileName)
	n.byName = make(map[kcache.Dentry]fs.Ino)
	n.start = time.Now()
}

func (n *fileNames) of(ino fs.Ino) kcache.Dentry {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.byFile[ino].Dentry
}

// grant records a name that the kernel may cache for ttl. A file that has another name keeps it,
// because the kernel may still be using the earlier one. It returns the files that it has evicted.
func (n *fileNames) grant(ino fs.Ino, name kcache.Dentry, ttl time.Duration) (evicted []fs.Ino) {
	now := time.Since(n.start)
	n.mu.Lock()
	defer n.mu.Unlock()
	if earlier, named := n.byFile[ino]; named {
		n.byFile[ino] = fileName{Dentry: earlier.Dentry, expiry: max(earlier.expiry, now+ttl)}
		return nil
	}

	if n.fresh == namesPerSweep {
		evicted = n.sweepLocked(now)
	}
	n.fresh++
	n.byFile[ino] = fileName{Dentry: name, expiry: now + ttl}
	n.byName[name] = ino
	return evicted
}

func (n *fileNames) sweepLocked(now time.Duration) (evicted []fs.Ino) {
	n.fresh = 0
	for ino, name := range n.byFile {
		switch {
		case !name.swept:
			name.swept = true
			n.byFile[ino] = name
		case name.expiry <= now:
			n.forgetLocked(ino)
			evicted = append(evicted, ino)
		}
	}
	return evicted
}

func (n *fileNames) forget(ino fs.Ino) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.forgetLocked(ino)
}

func (n *fileNames) forgetLocked(ino fs.Ino) {
	if name := n.byFile[ino].Dentry; n.byName[name] == ino {
		delete(n.byName, name)
	}
	delete(n.byFile, ino)
}

func (n *fileNames) remove(name kcache.Dentry) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.forgetLocked(n.byName[name])
}

func (n *fileNames) rename(from, to kcache.Dentry, exchange bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	moved := n.byName[from]
	replaced := n.byName[to]

	if exchange {
		n.moveLocked(replaced, from)
	} else {
		n.forgetLocked(replaced)
	}
	n.moveLocked(moved, to)
}

func (n *fileNames) moveLocked(ino fs.Ino, to kcache.Dentry) {
	name, named := n.byFile[ino]
	if !named {
		return
	}

	n.forgetLocked(ino)
	name.Dentry = to
	n.byFile[ino] = name
	n.byName[to] = ino
}
