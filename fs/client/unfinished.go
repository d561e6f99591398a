package client

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/writelog"
)

// A file whose writer has broken off gets fs.UnfinishedXattr in the Tx that announces it. Until
// then its use stays fs.UseWrite, so the leader marks it if the session ends first.

// writesLost is the reason for a file whose buffered writes could not be committed.
const writesLost = "its last writes could not be stored"

// BreakOff records that the handle's writer will not complete the file, for a reason such as
// `"cp" was ended by SIGINT`. Call it before Flush and Release. The last writer's Release marks the
// file as unfinished, unless it is written, emptied or loses a temporary name before. BreakOff does
// nothing to a file that has not changed since it was last announced. The first reason stays, since
// a writer whose write has failed often exits with an error too.
func (h *Handle) BreakOff(reason string) {
	f := h.f
	f.mu.Lock()
	defer f.mu.Unlock()
	if h.flags&Write != 0 && f.mu.arrival.isDue() && f.mu.unfinished == "" {
		f.setUnfinishedLocked(reason)
	}
}

// IsWhole reports whether the file has arrived with its present content, and is not unfinished.
func (h *Handle) IsWhole(ctx context.Context) (bool, error) {
	f := h.f
	f.mu.Lock()
	isChanged := f.mu.arrival.isDue()
	f.mu.Unlock()
	if isChanged {
		return false, nil
	}

	_, err := f.c.meta.GetXattr(ctx, f.ino, fs.UnfinishedXattr)
	if fs.KindOf(err) == fs.KindNoAttr {
		return true, nil
	}
	return false, err
}

// WhyUnfinished returns the reason for which the present content is unfinished, or "".
func (h *Handle) WhyUnfinished(ctx context.Context) (string, error) {
	f := h.f
	f.mu.Lock()
	reason, isChanged := f.mu.unfinished, f.mu.arrival.isDue()
	f.mu.Unlock()
	if reason != "" || isChanged {
		return reason, nil
	}

	mark, err := f.c.meta.GetXattr(ctx, f.ino, fs.UnfinishedXattr)
	if fs.KindOf(err) == fs.KindNoAttr {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	a, err := f.c.meta.GetAttr(ctx, f.ino)
	reason, _ = fs.WhyUnfinished(&a, mark)
	return reason, err
}

// HasHole reports whether the file has a range that was never written. It commits the writes.
func (h *Handle) HasHole(ctx context.Context) (bool, error) {
	hole, err := h.Seek(ctx, 0, true)
	if fs.KindOf(err) == fs.KindNotFound { // it is empty
		return false, nil
	}
	if err != nil {
		return false, err
	}

	size, err := h.f.size(ctx)
	return hole < size, err
}

// recordBreak makes it durable that an unfinished file is still being written. The close of an
// earlier descriptor may have recorded fs.UseClosing, and a crash that lost the release would then
// make the file whole.
func (f *file) recordBreak(ctx context.Context) error {
	if f.reason() == "" {
		return nil
	}

	if err := f.recordUse(ctx, fs.Queued); err != nil {
		return err
	}
	return f.c.sync(ctx)
}

func (f *file) setUnfinishedLocked(reason string) {
	if f.mu.unfinished == reason {
		return
	}
	f.mu.unfinished = reason
	f.mu.log.Update(func(s *writelog.State) { s.Unfinished = reason })
}

// noteLostWrites records that a mount gives up on the buffered writes, unless they are appends.
func (f *file) noteLostWrites() {
	f.mu.Lock()
	defer f.mu.Unlock()
	losesWrites := len(f.mu.spans) > 0 && !f.mu.appends
	if losesWrites && f.mu.unfinished == "" && f.c.recordsUse() {
		f.setUnfinishedLocked(writesLost)
	}
}

// reason returns why the file's writer has broken off, or "".
func (f *file) reason() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.mu.unfinished
}

// markEarly marks an unfinished file that is about to be renamed before its release, because only
// the leader knows whether that rename completes it. The caller holds f.flush.
func (f *file) markEarly(ctx context.Context) error {
	reason := f.reason()
	if reason == "" {
		return nil
	}
	_, err := f.propose(ctx, f.c.newTx(nil, fs.BreakOff(f.ino, reason)), fs.Accepted)
	f.invalidate()
	return err
}

// followMark forgets the reason if the rename after markEarly has removed the mark. After an error
// the file stays unfinished.
func (f *file) followMark(ctx context.Context) {
	if f.reason() == "" {
		return
	}
	if _, err := f.c.meta.GetXattr(ctx, f.ino, fs.UnfinishedXattr); fs.KindOf(err) == fs.KindNoAttr {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.setUnfinishedLocked("")
	}
}

// markUnannounced marks an unfinished file that its last Release has not announced.
func (f *file) markUnannounced(ctx context.Context) error {
	if f.dueMark() == nil {
		return nil
	}

	return f.c.finish(ctx, func(ctx context.Context) error {
		f.flush.Lock()
		defer f.flush.Unlock()
		mark := f.dueMark()
		if mark == nil {
			return nil
		}

		_, err := f.propose(ctx, f.c.newTx(nil, mark), fs.Queued)
		f.invalidate()
		return err
	})
}

// dueMark returns the operation that marks the file, or nil unless it is unfinished and has no
// writer.
func (f *file) dueMark() fs.Op {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.mu.unfinished == "" || f.mu.writers > 0 {
		return nil
	}
	return fs.BreakOff(f.ino, f.mu.unfinished)
}
