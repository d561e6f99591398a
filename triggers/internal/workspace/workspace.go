// Package workspace keeps the bytes of the files in a call's work folder, in memory or on a scratch
// disk.
//
// All files of a call share one sparse file of the machine that has no name. So a call takes one
// descriptor however many files it makes, the kernel counts the space, none of it is in the node's
// heap, and a killed node leaves nothing behind.
package workspace

import (
	"errors"
	"io"
	"os"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/internal/memfs"
	"github.com/wakefs/wakefs/triggers/wake"
)

// slotSize is the unit in which files get their parts of the backing file, in bytes. Only the pages
// that are written take space.
const slotSize = 1 << 20

// A Space holds the files of one call. Used and Exceeded may be called at any time; everything else
// is for one goroutine at a time. The backing file is created by the first write.
type Space struct {
	dir   string // empty for memory
	limit int64  // bytes

	backing *os.File
	slots   int64   // how many have been given out
	free    []int64 // the offsets of those that were returned

	used     atomic.Int64 // bytes
	exceeded atomic.Bool
}

// New returns a Space of limit bytes in a directory of the machine or, if dir is empty, in memory.
func New(dir string, limit int64) *Space { return &Space{dir: dir, limit: limit} }

// InMemory reports whether the files take memory.
func (s *Space) InMemory() bool { return s.dir == "" }

// Used returns how many bytes the files take.
func (s *Space) Used() int64 { return s.used.Load() }

// Exceeded reports whether a write has failed because of the limit.
func (s *Space) Exceeded() bool { return s.exceeded.Load() }

// Close frees all files.
func (s *Space) Close() error {
	if s.backing == nil {
		return nil
	}
	return s.backing.Close()
}

// NewContent returns an empty file.
func (s *Space) NewContent() memfs.Content { return &content{space: s} }

func (s *Space) createBacking() error {
	if s.InMemory() {
		fd, err := unix.MemfdCreate("work", unix.MFD_CLOEXEC)
		if err != nil {
			return os.NewSyscallError("memfd_create", err)
		}
		s.backing = os.NewFile(uintptr(fd), "work")
		return nil
	}

	fd, err := unix.Open(s.dir, unix.O_TMPFILE|unix.O_RDWR|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return &os.PathError{Op: "create a file in", Path: s.dir, Err: err}
	}
	s.backing = os.NewFile(uintptr(fd), "work")
	return nil
}

// takeSlot returns the offset of a slot that reads as zeros.
func (s *Space) takeSlot() (int64, error) {
	if last := len(s.free) - 1; last >= 0 {
		at := s.free[last]
		s.free = s.free[:last]
		return at, nil
	}
	if s.backing == nil {
		if err := s.createBacking(); err != nil {
			return 0, err
		}
	}

	s.slots++
	return (s.slots - 1) * slotSize, nil
}

// measure updates what Used returns.
func (s *Space) measure() error {
	var st unix.Stat_t
	if err := unix.Fstat(int(s.backing.Fd()), &st); err != nil {
		return os.NewSyscallError("fstat", err)
	}
	s.used.Store(st.Blocks * 512)
	return nil
}

// content is one file.
type content struct {
	space *Space
	slots map[int64]int64 // offsets in the backing file, by the file's offset divided by slotSize
}

// eachPart calls do with each part of p that lies within one slot, if p is at off in the file.
func eachPart(p []byte, off int64, do func(part []byte, index, within int64) error) error {
	for len(p) > 0 {
		within := off % slotSize
		n := min(int64(len(p)), slotSize-within)
		if err := do(p[:n], off/slotSize, within); err != nil {
			return err
		}
		p = p[n:]
		off += n
	}
	return nil
}

func (c *content) Load(p []byte, off int64) error {
	return eachPart(p, off, func(part []byte, index, within int64) error {
		at, stored := c.slots[index]
		if !stored {
			clear(part)
			return nil
		}

		n, err := c.space.backing.ReadAt(part, at+within)
		clear(part[n:])
		if errors.Is(err, io.EOF) {
			return nil
		}
		return err
	})
}

func (c *content) Store(p []byte, off int64) error {
	s := c.space
	if c.slots == nil {
		c.slots = map[int64]int64{}
	}

	return eachPart(p, off, func(part []byte, index, within int64) error {
		at, stored := c.slots[index]
		if !stored {
			var err error
			if at, err = s.takeSlot(); err != nil {
				return err
			}
			c.slots[index] = at
		}

		_, err := s.backing.WriteAt(part, at+within)
		if err = errors.Join(err, s.measure()); err != nil {
			return err
		}
		if s.Used() > s.limit {
			s.exceeded.Store(true)
			return wake.ErrNoSpace
		}
		return nil
	})
}

func (c *content) Cut(size int64) error {
	s := c.space
	if len(c.slots) == 0 {
		return nil
	}

	for index, at := range c.slots {
		keep := max(0, size-index*slotSize)
		if keep >= slotSize {
			continue
		}
		const punch = unix.FALLOC_FL_PUNCH_HOLE | unix.FALLOC_FL_KEEP_SIZE
		if err := unix.Fallocate(int(s.backing.Fd()), punch, at+keep, slotSize-keep); err != nil {
			return os.NewSyscallError("fallocate", err)
		}
		if keep == 0 {
			delete(c.slots, index)
			s.free = append(s.free, at)
		}
	}
	return s.measure()
}
