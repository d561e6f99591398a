package client

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// Buffered appends get their place in the file when they are committed. Beside other mounts, which
// may append first, their offsets are provisional until then. No reader sees them there, and no
// positioned write shares their commit.

// provisionalLocked reports whether the buffered writes are appends that may still move.
func (f *file) provisionalLocked() bool { return f.mu.appends && len(f.mu.spans) > 0 && f.c.shared() }

// commitAppendsBefore commits the provisional appends if a read up to end would reach them. If full
// disks or a quota refuse them, the file ends before them, and their writer gets the error.
func (f *file) commitAppendsBefore(ctx context.Context, end int64) error {
	f.mu.Lock()
	reached := f.provisionalLocked() && f.mu.spans[0].off < end
	f.mu.Unlock()
	if !reached {
		return nil
	}
	if err := f.commit(ctx, flushOptions{wait: fs.Accepted}); !isFull(err) {
		return err
	}
	return nil
}

// separateAppends commits the buffered writes if the next write is of the other kind. One commit of
// both would fix the place of the appends, and overwrite what other mounts have appended.
func (f *file) separateAppends(ctx context.Context, atEnd bool) error {
	if !f.c.shared() {
		return nil
	}
	f.mu.Lock()
	mixed := len(f.mu.spans) > 0 && f.mu.appends != atEnd
	f.mu.Unlock()
	if !mixed {
		return nil
	}
	return f.commit(ctx, flushOptions{wait: fs.Accepted})
}

// restWithin limits how long commits wait for the rest of a record, which may have none.
const restWithin = 250 * time.Millisecond

// maxRecord is the size in bytes from which commits no longer wait for the rest of a record. A
// stream of large appends looks like one record without an end.
const maxRecord = 16 << 20

// startedRecord is an append that the next one may continue.
type startedRecord struct {
	by    *Handle
	at    time.Time
	size  int           // bytes so far
	ended chan struct{} // closed when it is no longer the file's
}

// AppendStart is like WriteAt with atEnd, for what may be only the first part of a record. Another
// mount could append after a commit of that part. So commits wait for a moment, until the next
// write or EndRecord.
func (h *Handle) AppendStart(ctx context.Context, p []byte) error {
	record := &startedRecord{by: h, at: time.Now(), size: len(p), ended: make(chan struct{})}
	return h.write(ctx, p, 0, true, record)
}

// setRecordLocked ends the started record, if any, or continues it with next, which may be nil.
func (f *file) setRecordLocked(next *startedRecord) {
	last := f.mu.record
	if last != nil {
		close(last.ended)
	}
	if last != nil && next != nil && last.by == next.by {
		next.size += last.size
	}
	if next != nil && next.size >= maxRecord {
		next = nil
	}
	f.mu.record = next
}

// EndRecord says that the handle's last write has no rest.
func (h *Handle) EndRecord() {
	f := h.f
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.mu.record != nil && f.mu.record.by == h {
		f.setRecordLocked(nil)
	}
}

// awaitRecordLocked waits until no record is half written. It unlocks mu meanwhile.
func (f *file) awaitRecordLocked() {
	for r := f.mu.record; r != nil && time.Since(r.at) < restWithin; r = f.mu.record {
		f.mu.Unlock()
		select {
		case <-r.ended:
		case <-time.After(restWithin - time.Since(r.at)):
		}
		f.mu.Lock()
	}
}
