package mount

import (
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// places are the names by which the kernel knows directories. A directory has one at a time there. If another mount has moved it the kernel finds it at its
// new one and moves it too, unless that happens within a rename, or beside one: then the program gets ESTALE. So the old name is taken back before the kernel hears of
// the new one.
type places struct {
	mu sync.Mutex
	of map[fs.Ino]nameIn
	at map[nameIn]fs.Ino
}

// learn notes where the kernel is about to find a directory, and returns where it has it now if that is elsewhere.
func (p *places) learn(dir fs.Ino, k nameIn) (old nameIn, moved bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.of == nil {
		p.of, p.at = make(map[fs.Ino]nameIn), make(map[nameIn]fs.Ino)
	}
	old, moved = p.of[dir]
	p.putLocked(dir, k)
	return old, moved && old != k
}

func (p *places) putLocked(dir fs.Ino, k nameIn) {
	p.dropLocked(p.at[k])
	p.dropLocked(dir)
	p.of[dir], p.at[k] = k, dir
}

func (p *places) dropLocked(dir fs.Ino) {
	if k, ok := p.of[dir]; ok {
		delete(p.of, dir)
		delete(p.at, k)
	}
}

// renamed notes a rename that the kernel has asked for.
func (p *places) renamed(from, to nameIn, exchange bool) {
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
func (p *places) forget(dir fs.Ino) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.dropLocked(dir)
}

// takeBackFor is how long an answer waits for the kernel to let go of an old name: it may be about to rename something there.
const takeBackFor = 20 * time.Millisecond

// found prepares the kernel for a directory that it may know by another name.
func (m *Mount) found(dir fs.Ino, k nameIn) {
	old, moved := m.places.learn(dir, k)
	if !moved {
		return
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		m.kernel.DropName(old.dir, old.name)
	}()
	select {
	case <-done:
	case <-time.After(takeBackFor):
	}
}
