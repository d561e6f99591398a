package metacache

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// listen keeps answers until it has to begin anew.
func (k *Cache) listen(ctx context.Context) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	_, at, err := k.Meta.Recalls(ctx, 0)
	if err != nil {
		return
	}
	k.mu.Lock()
	k.anew, k.told = stop, at
	k.mu.Unlock()
	k.on.Store(true)
	for at != 0 {
		changes, next, err := k.Meta.Recalls(ctx, at)
		if err != nil {
			return
		}
		k.forget(changes, next)
		at = next
	}
}

// forget drops what others change, here and in the kernel.
func (k *Cache) forget(changes []fs.Change, upTo uint64) {
	k.mu.Lock()
	for _, ch := range changes {
		if ch.Parent != 0 {
			k.forgetNameLocked(nameIn{ch.Parent, ch.Name})
		} else {
			k.forgetAttrLocked(ch.Ino)
		}
	}
	k.mu.Unlock()
	k.cfg.Invalidate(changes)
	k.mu.Lock()
	k.told = upTo
	k.mu.Unlock()
}

func (k *Cache) forgetNameLocked(n nameIn) {
	k.gone.add(n)
	delete(k.names, n)
	delete(k.whole, n.dir)
}

func (k *Cache) forgetAttrLocked(ino fs.Ino) {
	k.gone.add(nameIn{dir: ino})
	delete(k.attrs, ino)
}

func (k *Cache) end() {
	k.on.Store(false)
	k.mu.Lock()
	defer k.mu.Unlock()
	k.clearLocked()
	k.life++
	k.lease, k.answers = 0, 0
}

func (k *Cache) clearLocked() {
	k.gone.next++
	k.gone.all = k.gone.next
	clear(k.attrs)
	clear(k.names)
	clear(k.whole)
	clear(k.lists)
	clear(k.visits)
	clear(k.contents)
	k.older, k.contentBytes = nil, 0
}

// forgotten knows what was forgotten last: an answer that was asked for before must not be kept.
type forgotten struct {
	last [256]nameIn // that at position p at p % len; an inode has no name
	next uint64      // position
	all  uint64      // everything was, before this one
}

func (f *forgotten) add(n nameIn) {
	f.last[f.next%uint64(len(f.last))] = n
	f.next++
}

func (f *forgotten) since(at uint64, n nameIn) bool {
	if at < f.all || f.next-at > uint64(len(f.last)) {
		return true
	}
	for ; at < f.next; at++ {
		if f.last[at%uint64(len(f.last))] == n {
			return true
		}
	}
	return false
}
