package kcache

import (
	"encoding/binary"
	"sync"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/kept"
)

// grantLog lists in kept memory what was given longTTL, so that the next process can invalidate it.
// A Dentry without a name stands for the attributes of Dir. A nil grantLog has unlimited room.
//
// A block has entries of an inode number (8 bytes), the length of a name (1) and the name, up to an
// inode number of 0. A torn last entry costs only a needless invalidation.
type grantLog struct {
	memory *kept.Memory

	mu         sync.Mutex
	young, old *kept.Cell // two generations that rotate every longTTL
	since      time.Duration
	used       int                 // bytes of young
	listed     map[Dentry]struct{} // in young
}

const (
	grantBlock = 1 << 20
	grantHead  = 9
)

// add lists a grant, and returns false if there is no room.
func (g *grantLog) add(d Dentry) bool {
	if g == nil {
		return true
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if now := uptime(); g.young == nil || now-g.since > longTTL+replyLatency {
		g.memory.Free(g.old)
		g.young, g.old = g.memory.PutBlock(nil, kept.Grants, make([]byte, grantHead), grantBlock), g.young
		g.since, g.used, g.listed = now, 0, map[Dentry]struct{}{}
	}
	if _, ok := g.listed[d]; ok {
		return true
	}
	b, size := g.young.Bytes()[g.used:], grantHead+len(d.Name)
	if size+grantHead > len(b) || len(d.Name) > fs.MaxName {
		return false
	}
	clear(b[size:][:grantHead])
	b[8] = byte(copy(b[grantHead:], d.Name))
	binary.NativeEndian.PutUint64(b, uint64(d.Dir))
	g.listed[d] = struct{}{}
	g.used += size
	return true
}

func parseGrants(b []byte) (list []Dentry) {
	for len(b) >= grantHead {
		ino, end := fs.Ino(binary.NativeEndian.Uint64(b)), grantHead+int(b[8])
		if ino == 0 || end > len(b) {
			break
		}
		list, b = append(list, Dentry{ino, string(b[grantHead:end])}), b[end:]
	}
	return list
}
