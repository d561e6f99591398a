package image

import (
	"fmt"

	"github.com/dustin/go-humanize"
	"golang.org/x/sys/unix"
)

// The cache shares a disk with the node's metadata, which must never lack space because of it.

// A space is the state of the cache's disk.
type space struct {
	total, free           int64 // bytes
	totalFiles, freeFiles uint64
}

func spaceOf(dir string) (space, error) {
	var st unix.Statfs_t
	if err := unix.Statfs(dir, &st); err != nil {
		return space{}, fmt.Errorf("measure the disk of %s: %w", dir, err)
	}
	return space{int64(st.Blocks) * st.Bsize, int64(st.Bavail) * st.Bsize, st.Files, st.Ffree}, nil
}

// room returns how many more bytes a cache may take that has some already. It takes at most half of
// the disk. It leaves a twentieth free, at least 512 MiB, which is twice what the metadata takes
// for a shortage, and a twentieth of the inodes.
func (s space) room(used int64) int64 {
	if s.freeFiles < s.totalFiles/20 {
		return 0
	}
	floor := min(s.total/2, max(512<<20, min(s.total/20, 16<<30)))
	return max(0, min(s.total/2-used, s.free-floor))
}

// A RoomError reports that an image does not fit into the cache.
type RoomError struct {
	Dir  string
	Room int64 // what it could have taken, in bytes
}

func (e *RoomError) Error() string {
	return fmt.Sprintf("it needs more than the %s that images may still take of the disk of %s; "+
		"free space there, or make that folder a link to one on a larger disk", humanize.IBytes(uint64(e.Room)), e.Dir)
}

// Room returns how many bytes a further image may take now.
func (c *Cache) Room() (int64, error) {
	s, err := c.measure(c.dir)
	return s.room(c.used()), err
}

func (c *Cache) used() (bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, t := range c.trees {
		bytes += t.Bytes
	}
	return bytes
}

// reserver returns Options.Reserve for one image. Others use the disk too, so it measures again
// after each few MiB.
func (c *Cache) reserver() func(bytes int64) error {
	const step = 4 << 20

	var taken, granted int64
	return func(bytes int64) error {
		if taken+bytes > granted {
			s, err := c.measure(c.dir)
			if err != nil {
				return err
			}
			room := s.room(c.used() + taken)
			if room < bytes {
				return &RoomError{Dir: c.dir, Room: taken + room}
			}
			granted = taken + min(room, max(bytes, step))
		}

		taken += bytes
		return nil
	}
}
