package stripecache

import (
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

const (
	// maxFiles limits the number of copies, and thus the memory of their entries.
	maxFiles = 1 << 18
	// diskPause is how long no copy is written after an error of the disk.
	diskPause = time.Minute

	// The copies leave a tenth of their disk free for others, and at most maxHeadroom bytes.
	headroomShare = 10
	maxHeadroom   = 1 << 30
)

// space is what the files in the directory take, including those that are being written, and those
// that could not be removed.
type space struct {
	known bool // the directory has been listed
	bytes int64
	files int
	// unwritten is the part of bytes that is reserved, and that the disk may still count as free.
	unwritten int64
	limit     int64 // the last result of measureLimit
	cramped   bool  // the disk's free space has limited the cache, which was logged
	// garbage holds the files that could not be removed. The next fill tries again.
	garbage []file
	warned  time.Time // when an error was last logged
}

// footprint returns the space that a copy takes: whole blocks, and one for its inode and its name.
func (k key) footprint() int64 { return (k.size()+blockSize-1)/blockSize*blockSize + blockSize }

func (s *space) add(k key, files int) {
	s.bytes += int64(files) * k.footprint()
	s.files += files
}

// fits reports whether one more copy stays within limit bytes.
func (s *space) fits(k key, limit int64) bool {
	return s.bytes+k.footprint() <= limit && s.files < maxFiles
}

// measureLimit returns the bytes that the copies may take now: Config.Size, or what fits the disk.
func (c *Cache) measureLimit() (int64, error) {
	written := c.written()
	room, err := c.cfg.Dir.Space()
	if err != nil || room.Total == 0 { // some file systems report no size
		return c.cfg.Size, err
	}

	// A copy that was written or removed meanwhile must not count as free space too.
	written = min(written, c.written())
	headroom := int64(min(room.Total/headroomShare, maxHeadroom))
	return min(c.cfg.Size, written+int64(room.Free)-headroom), nil
}

func (c *Cache) written() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.space.bytes - c.mu.space.unwritten
}

// load takes over the copies of earlier processes, and removes those that are incomplete or exceed
// the size. No fill starts before it has succeeded.
func (c *Cache) load() {
	infos, err := c.cfg.Dir.ReadDir(".")
	for err != nil {
		c.diskFailed(err)
		if fs.Sleep(c.ctx, diskPause) != nil {
			return
		}
		infos, err = c.cfg.Dir.ReadDir(".")
	}
	slices.SortFunc(infos, func(a, b disk.Info) int { return b.Modified.Compare(a.Modified) })
	var surplus []file
	for _, info := range infos {
		if f, ours := parseName(info.Name); ours && !c.adopt(f, info.Size) {
			surplus = append(surplus, f)
		}
	}
	c.mu.Lock()
	for _, f := range surplus {
		c.mu.space.add(f.key, 1)
	}
	c.mu.Unlock()
	c.remove(surplus...)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.space.known = true
}

// adopt makes an entry for a file of the given size, as the least recently used, if it should stay.
func (c *Cache) adopt(f file, size int64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if size != f.size() || c.mu.entries[f.key] != nil || !c.mu.space.fits(f.key, c.cfg.Size) {
		return false
	}
	e := &entry{file: f}
	e.place = c.mu.recent.PushBack(e)
	c.mu.entries[f.key] = e
	if !f.isWhole() {
		c.mu.parts[f.whole()] = append(c.mu.parts[f.whole()], e)
	}
	c.mu.space.add(f.key, 1)
	return true
}

// write makes room for a fill's copy, and writes it. It reports whether the file exists.
func (c *Cache) write(to file, f *fill) bool {
	if !c.reserve(to.key) {
		return false
	}

	err := to.write(c.cfg.Dir, f.data, f.testimony)
	c.mu.Lock()
	c.mu.space.unwritten -= to.footprint()
	copies := c.mu.recent.Len()
	c.mu.Unlock()
	if err == nil {
		return true
	}

	c.diskFailed(err)
	c.remove(to)
	if fs.KindOf(err) == fs.KindNoSpace { // the free space shows neither inodes nor a user's quota
		for range copies/headroomShare + 1 {
			c.evict()
		}
	}
	return false
}

// reserve takes the space for a copy. It evicts the least recently used ones as needed.
func (c *Cache) reserve(k key) bool {
	c.mu.Lock()
	garbage := c.mu.space.garbage
	c.mu.space.garbage = nil
	c.mu.Unlock()
	if !c.remove(garbage...) {
		return false
	}

	limit, err := c.measureLimit()
	if err != nil {
		c.diskFailed(err)
		return false
	}
	for !c.tryReserve(k, limit) {
		if limit < c.cfg.Size {
			c.warnCramped(limit)
		}
		if !c.evict() {
			return false
		}
	}
	return true
}

func (c *Cache) tryReserve(k key, limit int64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.space.limit = limit
	if !c.mu.space.fits(k, limit) {
		return false
	}

	c.mu.space.add(k, 1)
	c.mu.space.unwritten += k.footprint()
	return true
}

// evict removes the least recently used copy, and reports whether that has freed space.
func (c *Cache) evict() bool {
	c.mu.Lock()
	oldest := c.mu.recent.Back()
	if oldest == nil {
		c.mu.Unlock()
		return false
	}
	victim := oldest.Value.(*entry)
	c.forgetLocked(victim)
	c.mu.Unlock()

	return c.remove(victim.file)
}

// warnCramped logs once that the disk has room for only limit bytes.
func (c *Cache) warnCramped(limit int64) {
	c.mu.Lock()
	logged := c.mu.space.cramped
	c.mu.space.cramped = true
	c.mu.Unlock()

	if !logged {
		c.cfg.Log.Warn("the cache's disk has less room than --cache-size, so the cache stays smaller; "+
			"free some space there, or lower that flag", "room_mib", max(limit, 0)>>20)
	}
}

// forgetLocked drops an entry. If it returns true, the caller must remove the file.
func (c *Cache) forgetLocked(e *entry) bool {
	if c.mu.entries[e.key] != e {
		return false
	}
	delete(c.mu.entries, e.key)
	c.mu.recent.Remove(e.place)
	c.unlistPartLocked(e)
	return true
}

// useLocked makes an entry the most recently used one, and the first choice among parts.
func (c *Cache) useLocked(e *entry) {
	c.mu.recent.MoveToFront(e.place)
	if !e.isWhole() && c.mu.entries[e.key] == e {
		c.unlistPartLocked(e)
		c.mu.parts[e.whole()] = slices.Insert(c.mu.parts[e.whole()], 0, e)
	}
}

func (c *Cache) unlistPartLocked(e *entry) {
	k := e.whole()
	c.mu.parts[k] = slices.DeleteFunc(c.mu.parts[k], func(part *entry) bool { return part == e })
	if len(c.mu.parts[k]) == 0 {
		delete(c.mu.parts, k)
	}
}

// discard drops an entry and removes its file. cause is the error of reading it, if any.
func (c *Cache) discard(e *entry, cause error) {
	c.mu.Lock()
	ours := c.forgetLocked(e)
	c.mu.Unlock()
	if !ours { // it was evicted, which explains the error
		return
	}
	if cause != nil {
		c.warn(cause)
	}
	c.remove(e.file)
}

// remove removes files that have no entry, and frees their space. It reports whether all are gone.
func (c *Cache) remove(files ...file) (all bool) {
	all = true
	for _, f := range files {
		err := c.cfg.Dir.Remove(f.name())
		gone := err == nil || fs.KindOf(err) == fs.KindNotFound
		c.mu.Lock()
		if gone {
			c.mu.space.add(f.key, -1)
		} else {
			c.mu.space.garbage = append(c.mu.space.garbage, f)
		}
		c.mu.Unlock()
		if !gone {
			c.diskFailed(err)
			all = false
		}
	}
	return all
}

// diskFailed pauses the fills after an error of the disk.
func (c *Cache) diskFailed(err error) {
	c.warn(err)
	c.pauseFills(diskPause)
}

// warn logs an error of the disk, at most once in diskPause.
func (c *Cache) warn(err error) {
	c.mu.Lock()
	due := time.Since(c.mu.space.warned) >= diskPause
	if due {
		c.mu.space.warned = time.Now()
	}
	c.mu.Unlock()
	switch {
	case !due:
	case fs.KindOf(err) == fs.KindNotFound:
		c.cfg.Log.Warn("files of the cache were removed, so more is read from the nodes; "+
			"if its folder is gone, mount again", "err", err)
	default:
		c.cfg.Log.Warn("the cache's disk is full or damaged, so more is read from the nodes; check that disk", "err", err)
	}
}
