package client

import (
	"context"

	"github.com/wakefs/wakefs/fs"
)

// Data that full disks or a quota have refused stays buffered while the file has a writer, so that
// each writer learns of it, and can try again. Once a close has reported the error, it is not
// repeated to those who cannot have written that data: readers, handles that were opened later, and
// SyncAll. After any further write, all of them get the error again.

func isFull(err error) bool {
	kind := fs.KindOf(err)
	return kind == fs.KindNoSpace || kind == fs.KindQuota
}

func (f *file) writeCount() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.mu.writes
}

// noteReported records the result of a close that began after the given number of writes.
func (f *file) noteReported(err error, writes uint64) {
	if !isFull(err) {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.mu.reported = max(f.mu.reported, writes)
}

// fullReported reports whether a commit's error is a lack of space that a close has already
// reported for all buffered writes.
func (f *file) fullReported(err error) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.fullReportedLocked(err)
}

func (f *file) fullReportedLocked(err error) bool {
	return isFull(err) && f.mu.reported != 0 && f.mu.reported == f.mu.writes
}

// spared reports whether a commit's error concerns only other handles, and has been reported.
func (h *Handle) spared(err error) bool {
	if err == nil {
		return false
	}
	f := h.f
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.fullReportedLocked(err) && (h.flags&Write == 0 || h.since == f.mu.writes)
}

// discardReported drops the buffered writes if their last writer is gone and a close has reported
// the error. A reader would otherwise keep them in memory, where they make later writers fail.
func (f *file) discardReported(ctx context.Context, err error) {
	f.flush.Lock()
	defer f.flush.Unlock()
	f.mu.Lock()
	if f.mu.writers > 0 || !f.fullReportedLocked(err) {
		f.mu.Unlock()
		return
	}
	f.invalidateLocked()
	f.discardAndUnlock(ctx)
}
