package segment

import (
	"sync"

	"github.com/wakefs/wakefs/fs"
)

// locSlots is the size of the cache; each slot takes about 100 bytes.
const locSlots = 2048

// locCache is a direct-mapped cache of the locations of recently read shards. The zero value is
// ready to use.
type locCache struct {
	slots [locSlots]struct {
		mu    sync.Mutex
		ver   uint32 // counts invalidations, so that put can reject a stale lookup
		valid bool
		addr  fs.ShardAddr
		e     entry
	}
}

func locSlot(a fs.ShardAddr) int {
	h := (uint64(a.Stripe)*31+uint64(a.PG))*31 + uint64(a.Index)
	h *= 0x9e3779b97f4a7c15
	return int(h >> 53) // 11 bits
}

// get looks up an address. It also returns the slot's version, to pass to put.
func (c *locCache) get(a fs.ShardAddr) (e entry, ok bool, ver uint32) {
	s := &c.slots[locSlot(a)]
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.valid && s.addr == a {
		return s.e, true, s.ver
	}
	return entry{}, false, s.ver
}

// put caches an entry, unless the slot was invalidated since get returned ver.
func (c *locCache) put(a fs.ShardAddr, e entry, ver uint32) {
	s := &c.slots[locSlot(a)]
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ver == ver {
		s.valid, s.addr, s.e = true, a, e
	}
}

// invalidate evicts an address whose entry has changed.
func (c *locCache) invalidate(a fs.ShardAddr) {
	s := &c.slots[locSlot(a)]
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ver++
	s.valid = false
}
