package kcache

import (
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// dirNames are the names by which the kernel knows directories. A directory has one at a time there. If another mount has moved it the kernel finds it at its
// new one and moves it too, unless that happens within a rename, or beside one: then the program gets ESTALE. So the old name is taken back before the kernel hears of
// the new one.
type dirNames struct {
	mu sync.Mutex
	of map[fs.Ino]Dentry
	at map[Dentry]fs.Ino
}

// learn notes where the kernel is about to find a directory, and returns where it has it now if that is elsewhere.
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

// renamed notes a rename that the kernel has asked for.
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

// forget notes that the kernel knows a directory no more.
func (p *dirNames) forget(dir fs.Ino) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.dropLocked(dir)
}

// dropNameTimeout is how long an answer waits for the kernel to let go of an old name: it may be about to rename something there.
const dropNameTimeout = 20 * time.Millisecond

// found prepares the kernel for a directory that it may know by another name.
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
	select {
	case <-done:
	case <-time.After(dropNameTimeout):
	}
}

// MadeDir records the name of a directory that this mount has just created.
func (k *Cache) MadeDir(dir fs.Ino, d Dentry) { k.dirs.learn(dir, d) }

// Renaming must be called before this mount proposes a rename.
func (k *Cache) Renaming(from, to Dentry) { k.leases.renaming(from, to) }

// Renamed must be called after a rename by this mount has succeeded.
func (k *Cache) Renamed(from, to Dentry, exchange bool) { k.dirs.renamed(from, to, exchange) }
