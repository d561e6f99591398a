package kcache

import (
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// dirNames tracks the name under which the kernel knows each directory. The kernel allows only one
// dentry per directory. When it finds a directory that another mount has moved, it moves the
// dentry, but during or concurrently with a rename it fails with ESTALE instead. The old name is
// therefore invalidated before the kernel sees the new one.
type dirNames struct {
	mu sync.Mutex
	of map[fs.Ino]Dentry
	at map[Dentry]fs.Ino
}

// learn records a directory's new dentry, and returns the previous one if it differs.
func (p *dirNames) learn(dir fs.Ino, d Dentry) (old Dentry, moved bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.of == nil {
		p.of, p.at = make(map[fs.Ino]Dentry), make(map[Dentry]fs.Ino)
	}
	old, moved = p.of[dir]
	p.putLocked(dir, d)
	return old, moved && old != d
}

func (p *dirNames) putLocked(dir fs.Ino, d Dentry) {
	p.dropLocked(p.at[d])
	p.dropLocked(dir)
	p.of[dir], p.at[d] = d, dir
}

func (p *dirNames) dropLocked(dir fs.Ino) {
	if d, ok := p.of[dir]; ok {
		delete(p.of, dir)
		delete(p.at, d)
	}
}

// renamed records a rename by this mount.
func (p *dirNames) renamed(from, to Dentry, exchange bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	moved, other := p.at[from], p.at[to]
	p.dropLocked(moved)
	p.dropLocked(other)
	if moved != 0 {
		p.putLocked(moved, to)
	}
	if other != 0 && exchange {
		p.putLocked(other, from)
	}
}

// has reports whether the kernel knows a directory under this name.
func (p *dirNames) has(d Dentry) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.at[d] != 0
}

// forget removes a directory that the kernel has forgotten.
func (p *dirNames) forget(dir fs.Ino) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.dropLocked(dir)
}

// These limit how long a lookup waits for the invalidation of the old name, which needs the lock of
// the old parent. A rename there may hold that, and within one parent the lookup itself does.
// Between two parents, the kernel fails the lookup with ESTALE while the invalidation has the lock,
// which for a directory with many cached names takes a while.
const (
	dropNameTimeout  = 20 * time.Millisecond
	dropMovedTimeout = 500 * time.Millisecond
)

// FoundDir must be called before replying to the lookup of a directory. It invalidates any other
// name under which the kernel knows that directory.
func (k *Cache) FoundDir(dir fs.Ino, d Dentry) {
	old, moved := k.dirs.learn(dir, d)
	if !moved {
		return
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		k.kernel.DropName(old.Dir, old.Name)
	}()

	timeout := dropNameTimeout
	if old.Dir != d.Dir {
		timeout = dropMovedTimeout
	}
	select {
	case <-done:
	case <-time.After(timeout):
	}
}

// MadeDir records the name of a directory that this mount has just created.
func (k *Cache) MadeDir(dir fs.Ino, d Dentry) { k.dirs.learn(dir, d) }

// Renaming must be called before this mount proposes a rename.
func (k *Cache) Renaming(from, to Dentry) { k.leases.renaming(from, to) }

// Renamed must be called after a rename by this mount has succeeded.
func (k *Cache) Renamed(from, to Dentry, exchange bool) { k.dirs.renamed(from, to, exchange) }
