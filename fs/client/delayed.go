package client

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// A mount may keep a handle after its program has closed it, so that an empty file does not arrive
// before its content.

// WouldArriveEmpty reports whether the file was created or emptied, and would be announced as whole
// without a write. It reports false for a file that cannot be read, and may be called after
// Release.
func (h *Handle) WouldArriveEmpty(ctx context.Context) bool {
	f := h.f
	f.mu.Lock()
	unwritten := f.mu.arrival.touched && !f.mu.arrival.wrote && f.mu.unfinished == ""
	f.mu.Unlock()
	if !unwritten || h.Err() != nil {
		return false
	}

	a, err := f.c.GetAttr(ctx, f.ino)
	return err == nil && a.Size == 0 && a.Nlink > 0
}

// DelayRelease records that a writable handle will write no more, although its Release comes later.
// While the file has no other writer, the leader counts it as closed and yet to arrive.
func (h *Handle) DelayRelease(ctx context.Context) {
	f := h.f
	f.mu.Lock()
	if h.flags&Write != 0 && !h.delayed {
		h.delayed = true
		f.mu.delayed++
	}
	f.mu.Unlock()

	if err := f.recordUse(ctx, fs.Queued); err != nil {
		f.c.o.Log.Info("cannot record that a file is closed; its release does", "ino", f.ino, "err", err)
	}
}

// onlyDelayedLocked reports whether nothing but delayed handles keeps a whole file from arriving.
func (f *file) onlyDelayedLocked() bool {
	return f.mu.delayed == f.mu.writers && f.mu.opening == 0 && f.mu.unfinished == ""
}
