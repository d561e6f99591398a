package kv

import (
	"hash/maphash"
	"sync"
)

// cache holds recently read or committed values, and negative entries for absent keys. A Get from
// Pebble takes microseconds; a cache hit takes about 0.1 µs. Entries always reflect the latest
// commit.
//
// Eviction uses two generations. A used entry moves to the young one. When that reaches half the
// budget, the old generation is dropped as a whole. Unlike LRU, this needs no list or timestamp per
// entry.
type cache struct {
	size   int // bytes
	seed   maphash.Seed
	shards [cacheShards]cacheShard
}

type cacheShard struct {
	mu sync.Mutex
	// changes counts the commits that touched the shard. A value read from the database may be
	// cached only if there was no such commit during the read.
	changes    uint64
	young, old map[string]cached
	size       int // bytes in young
	limit      int // bytes
}

// cached is a value, or a negative entry if present is false.
type cached struct {
	val     []byte
	present bool
}

const (
	cacheShards = 16
	// maxCached is the largest cached value, in bytes. It keeps file contents from evicting
	// attributes and names.
	maxCached = 1 << 10
	// entryCost is the approximate overhead of a map entry, in bytes.
	entryCost = 96
)

func newCache(size int64) *cache {
	c := &cache{size: int(size), seed: maphash.MakeSeed()}
	for i := range c.shards {
		c.shards[i].young = map[string]cached{}
		c.shards[i].limit = int(size / cacheShards / 2)
	}
	return c
}

func (c *cache) index(key []byte) uint64 { return maphash.Bytes(c.seed, key) % cacheShards }

func (c *cache) shard(key []byte) *cacheShard { return &c.shards[c.index(key)] }

// clear drops all entries. It counts as a commit.
func (c *cache) clear() {
	for i := range c.shards {
		s := &c.shards[i]
		s.mu.Lock()
		s.changes++
		s.young, s.old, s.size = map[string]cached{}, nil, 0
		s.mu.Unlock()
	}
}

// resize adds some bytes to the size for a while, or takes them back. A shard that no longer fits
// is emptied.
func (c *cache) resize(bytes int) {
	for i := range c.shards {
		s := &c.shards[i]
		s.mu.Lock()
		s.limit += bytes / cacheShards
		if s.size > s.limit {
			s.young, s.size = map[string]cached{}, 0
		}
		s.mu.Unlock()
	}
}

// filler returns a function that caches copies of values read after this call, unless a commit
// intervenes.
func (c *cache) filler() func(key, val []byte) {
	var changes [cacheShards]uint64
	for i := range c.shards {
		s := &c.shards[i]
		s.mu.Lock()
		changes[i] = s.changes
		s.mu.Unlock()
	}
	return func(key, val []byte) {
		i := c.index(key)
		c.shards[i].fill(key, cached{append([]byte(nil), val...), true}, changes[i])
	}
}

// get returns the cached entry for key. On a miss it returns the change count to pass to fill.
func (s *cacheShard) get(key []byte) (v cached, known bool, changes uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if v, ok := s.young[string(key)]; ok {
		return v, true, 0
	}
	if v, ok := s.old[string(key)]; ok {
		delete(s.old, string(key))
		s.putLocked(key, v)
		return v, true, 0
	}
	return cached{}, false, s.changes
}

// fill caches the result of a read, unless a commit intervened.
func (s *cacheShard) fill(key []byte, v cached, changes uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.changes == changes {
		s.putLocked(key, v)
	}
}

// commit caches a committed value.
func (s *cacheShard) commit(key []byte, v cached) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.changes++
	delete(s.old, string(key))
	if len(v.val) <= maxCached {
		if v.val != nil {
			v.val = append([]byte(nil), v.val...)
		}
		s.putLocked(key, v)
		return
	}
	if was, ok := s.young[string(key)]; ok {
		s.size -= entryCost + len(key) + len(was.val)
		delete(s.young, string(key))
	}
}

func (s *cacheShard) putLocked(key []byte, v cached) {
	if len(v.val) > maxCached {
		return
	}
	cost := entryCost + len(key) + len(v.val)
	if was, ok := s.young[string(key)]; ok {
		cost = len(v.val) - len(was.val)
	}
	s.young[string(key)] = v
	s.size += cost
	if s.size > s.limit {
		s.old, s.young, s.size = s.young, map[string]cached{}, 0
	}
}
