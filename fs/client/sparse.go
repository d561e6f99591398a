package client

import (
	"cmp"
	"context"

	"github.com/wakefs/wakefs/fs"
)

// AllocMode is the mode of fallocate(2).
type AllocMode uint8

// The modes of Allocate.
const (
	AllocKeepSize AllocMode = 1 << iota // the size does not grow
	AllocPunch                          // make a hole; the size stays
	AllocZero                           // make the range read as zeros
)

// Allocate implements fallocate(2). It reserves no space: an allocated range reads as zeros. It
// returns KindNoSpace if the file system has less than length bytes free, and KindQuota if a
// quota has.
func (h *Handle) Allocate(ctx context.Context, mode AllocMode, off, length int64) error {
	f, c := h.f, h.f.c
	if off < 0 || length <= 0 {
		return fs.E("fallocate", fs.KindInvalid, "", nil)
	}
	if off > fs.MaxSize-length {
		return fs.E("fallocate", fs.KindTooBig, "", nil)
	}
	if mode&(AllocPunch|AllocZero) == 0 {
		if st, err := c.meta.StatFS(ctx); err != nil {
			return err
		} else if uint64(length) > st.Free {
			return fs.E("fallocate", fs.KindNoSpace, "", nil)
		}
		if err := f.admit(ctx, off, length, false); err != nil {
			return err
		}
	}
	if err := f.commit(ctx, flushOptions{wait: fs.Accepted}); err != nil {
		return err
	}
	grow := &fs.Commit{Ino: f.ino, Mtime: c.o.Clock()} // always updates mtime, as on a local disk
	if mode&(AllocPunch|AllocKeepSize) == 0 {
		grow.MinSize = off + length
	}
	f.flush.Lock()
	defer f.flush.Unlock()
	if err := h.Err(); err != nil {
		return err
	}
	var err error
	if mode&(AllocPunch|AllocZero) != 0 {
		_, _, err = c.inSteps(ctx, length, func(done int64) fs.Op {
			return &fs.Punch{Ino: f.ino, Off: off + done, Len: length - done, Step: true}
		})
	}
	if err == nil {
		_, err = c.propose(ctx, nil, fs.Accepted, grow)
	}
	f.mu.Lock()
	f.mu.arrival.touch()
	f.invalidateLocked()
	f.mu.Unlock()
	return err
}

// inSteps proposes the operations that step returns for the rest of a range, until all of its
// length bytes are done. It returns how many are, and the file's attributes after the last step.
func (c *Client) inSteps(
	ctx context.Context, length int64, step func(done int64) fs.Op,
) (done int64, attr fs.Attr, err error) {
	for done < length {
		res, err := c.propose(ctx, nil, fs.Accepted, step(done))
		if err != nil {
			return done, attr, err
		}
		done, attr = length-int64(res.Ops[0].ID), res.Ops[0].Attr
	}
	return done, attr, nil
}

// Seek implements lseek(2) with SEEK_DATA or, if hole is set, SEEK_HOLE. It returns the first such
// offset at or after off. Every file has a hole at its end. KindNotFound stands for ENXIO.
func (h *Handle) Seek(ctx context.Context, off int64, hole bool) (int64, error) {
	f := h.f
	if err := f.commit(ctx, flushOptions{wait: fs.Accepted}); err != nil {
		return 0, err
	}
	size, err := f.size(ctx)
	if err != nil {
		return 0, err
	}
	if off < 0 || off >= size {
		return 0, fs.E("lseek", fs.KindNotFound, "", nil)
	}
	for start := off; off < size; {
		crossed := off - start // the length of the hole so far, which widens the next step
		if hole {
			crossed = 0
		}
		end := min(off+fs.Stride(off, crossed), size)
		l, err := f.committed(ctx, off, end)
		if err != nil {
			return 0, err
		}
		for i := range l.extents {
			e := &l.extents[i]
			switch {
			case e.End() <= off:
				continue
			case e.Off > off && hole:
				return off, nil
			case !hole:
				if e.Off < end {
					return max(e.Off, off), nil
				}
			}
			if e.Off >= end {
				break
			}
			off = e.End()
		}
		if hole && off < end {
			return off, nil
		}
		off = max(off, end)
	}
	if hole {
		return size, nil
	}
	return 0, fs.E("lseek", fs.KindNotFound, "", nil)
}

// CopyRange implements copy_file_range(2) by making dst share the data of src. It returns the
// number of bytes copied, which is less than length at the end of src, or if a step after the first
// fails. It returns KindInvalid for overlapping ranges of one file.
func CopyRange(ctx context.Context, src *Handle, srcOff int64, dst *Handle, dstOff, length int64) (int64, error) {
	c := src.f.c
	for _, f := range []*file{src.f, dst.f} {
		if err := f.commit(ctx, flushOptions{wait: fs.Accepted}); err != nil {
			return 0, err
		}
	}
	size, err := src.f.size(ctx)
	if err != nil {
		return 0, err
	}
	length = min(length, size-srcOff)
	if length <= 0 {
		return 0, nil
	}
	f := dst.f
	if err := f.resumeWriting(ctx); err != nil {
		return 0, err
	}

	f.flush.Lock()
	defer f.flush.Unlock()
	if err := cmp.Or(src.Err(), dst.Err()); err != nil {
		return 0, err
	}
	done, attr, err := c.inSteps(ctx, length, func(done int64) fs.Op {
		return &fs.Clone{Src: src.f.ino, SrcOff: srcOff + done, Dst: f.ino, DstOff: dstOff + done, Len: length - done, Step: true}
	})
	if done == 0 {
		return 0, err
	}

	f.mu.Lock()
	defer f.mu.Unlock()
	// The leader recalls what a Create has returned, but does not track the result of a Clone.
	tracked := f.mu.fresh && f.mu.valid
	latest := err == nil && f.mu.newest <= attr.Version
	f.mu.arrival.write()
	f.setUnfinishedLocked("")
	f.invalidateLocked()
	if tracked && latest { // cp sets the attributes next, and DeferSetAttr needs the present ones
		f.cacheLocked(&attr, 0, 0, nil)
	}
	return done, nil
}
