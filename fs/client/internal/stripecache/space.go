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
)

// space is what the files in the directory take, including those that are being written, and those
// that could not be removed.
type space struct {
	known bool // the directory has been listed
	bytes int64
	files int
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

func (c *Cache) fitsLocked(bytes int64, files int) bool {
	return c.mu.space.bytes+bytes <= c.cfg.Size && c.mu.space.files+files <= maxFiles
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
	if size != f.size() || c.mu.entries[f.key] != nil || !c.fitsLocked(f.footprint(), 1) {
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

// reserve takes the space for a copy. It evicts the least recently used ones as needed.
func (c *Cache) reserve(k key) bool {
	c.mu.Lock()
	garbage := c.mu.space.garbage
	c.mu.space.garbage = nil
	c.mu.Unlock()
	for removed := c.remove(garbage...); removed; {
		c.mu.Lock()
		fits := c.fitsLocked(k.footprint(), 1)
		oldest := c.mu.recent.Back()
		if fits {
			c.mu.space.add(k, 1)
		}
		if fits || oldest == nil {
			c.mu.Unlock()
			return fits
		}
		victim := oldest.Value.(*entry)
		c.forgetLocked(victim)
		c.mu.Unlock()
		removed = c.remove(victim.file)
	}
	return false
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
