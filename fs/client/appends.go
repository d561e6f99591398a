package client

import (
	"context"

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
