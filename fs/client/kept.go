package client

import (
	"context"
	"log/slog"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client/internal/session"
	"github.com/wakefs/wakefs/fs/client/internal/writelog"
	"github.com/wakefs/wakefs/fs/kept"
)

// KeptSession is a session that outlives its process, with the uncommitted changes of one Client.
// Give it to that client as both Options.Meta and Options.Kept.
type KeptSession struct {
	fs.Meta
	memory *kept.Memory
	writes *writelog.Log
}

// Resumer is a metadata service whose sessions can pass from one process to the next.
type Resumer = session.Resumer

// NewKeptSession records an unused session from OpenReconnecting in an empty memory.
func NewKeptSession(ctx context.Context, s fs.Meta, m *kept.Memory) (*KeptSession, error) {
	writes, err := writelog.Load(m)
	if err == nil {
		s, err = session.Keep(ctx, s, m, writes)
	}
	if err != nil {
		return nil, err
	}
	return &KeptSession{s, m, writes}, nil
}

// ResumeSession continues the session of a process that has exited. The caller then creates the
// Client, reopens all handles, and calls Client.Reopened. Errors: KindStale and KindCorrupt mean
// that it can never be resumed.
func ResumeSession(
	ctx context.Context, service Resumer, name string, m *kept.Memory, log *slog.Logger,
) (*KeptSession, error) {
	writes, err := writelog.Load(m)
	if err != nil {
		return nil, err
	}
	s, err := session.Resume(ctx, service, name, m, writes, log)
	if err != nil {
		return nil, err
	}
	return &KeptSession{s, m, writes}, nil
}

// UnstoredWrites returns how many buffered bytes the previous process has left of each file. m
// cannot be resumed afterwards. Errors: KindCorrupt.
func UnstoredWrites(m *kept.Memory) (map[fs.Ino]int64, error) {
	writes, err := writelog.Load(m)
	if err != nil {
		return nil, err
	}
	return writes.Discard(), nil
}

// ForRequest returns the context for the one call that is a request's effect. With a KeptSession,
// the request is settled (kept.Memory.Settle) if and only if that call takes effect. The outcome is
// the inode that it made or changed or, for CopyRange, the end of the destination's range.
func (c *Client) ForRequest(ctx context.Context, request uint64) context.Context {
	if c.o.Kept == nil {
		return ctx
	}
	return session.WithNote(ctx, session.Note{Request: request})
}

// forCommit returns the context for a Tx that commits the deferred attributes and the buffers.
func (f *file) forCommit(ctx context.Context, bufs []*buffer) context.Context {
	if f.c.o.Kept == nil {
		return ctx
	}
	return session.WithNote(ctx, session.Note{File: f.ino, Through: lastID(bufs)})
}

// lastID returns the ID in kept memory of the last buffer, or 0.
func lastID(bufs []*buffer) uint64 {
	if len(bufs) == 0 || bufs[len(bufs)-1].block == nil {
		return 0
	}
	return bufs[len(bufs)-1].block.ID()
}

// Reopen returns a handle that the previous process had opened. touched says that the open has
// created or truncated the file. Errors: KindNotFound (the deleted file, or a lock on it, is gone).
func (c *Client) Reopen(ctx context.Context, ino fs.Ino, flags OpenFlags, touched bool) (*Handle, fs.Attr, error) {
	if c.o.Kept.writes.Lost(ino) {
		return nil, fs.Attr{}, fs.Errorf("reopen", fs.KindNotFound, "", "a lock on the file was lost")
	}
	attr, err := c.GetAttr(ctx, ino)
	if err != nil {
		return nil, attr, err
	}
	return c.openWith(ctx, nil, ino, flags, func(f *file) (fs.Attr, error) {
		f.inheritUse()
		f.mu.Lock()
		if touched {
			f.mu.arrival.touch()
		}
		f.mu.dir = quotaKey(&attr)
		f.mu.Unlock()
		c.quotas.presume()
		if flags&Write == 0 {
			return attr, nil
		}
		if c.quotas.exist.Load() {
			// Inherited writes count only in the quotas that their file knows of.
			if _, err := f.reserveRoom(ctx, 0); err != nil {
				return attr, err
			}
		}
		return attr, f.recordUse(ctx, fs.Queued)
	})
}

// inheritUse notes that the previous process may have recorded any use of the file.
func (f *file) inheritUse() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.mu.use == fs.UseNone && f.c.recordsUse() && !f.ino.IsPast() {
		f.mu.use = useUnknown
		f.mu.pinned = true // it may have been deleted during the pause
	}
}

// ReopenDir is like Reopen, for a directory.
func (c *Client) ReopenDir(ino fs.Ino) *Dir { return &Dir{c: c, ino: ino} }

// Reopened drops what the previous process has left of files that no handle refers to.
func (c *Client) Reopened() {
	for _, ino := range c.o.Kept.writes.Restored() {
		f := c.get(ino)
		f.inheritUse()
		c.putUnopened(context.Background(), f)
	}
	c.quotas.discard() // they were made before all writes were restored
}

// keepLocked starts to record the changes of a file that gets a writer, after restoring those of
// the previous process.
func (f *file) keepLocked() {
	if f.c.o.Kept == nil {
		return
	}
	if f.mu.log == nil {
		f.mu.log = f.c.o.Kept.writes.Open(f.ino)
		if f.mu.log.Inherited() {
			f.restoreLocked(f.mu.log.Restore())
		}
	}
	f.mu.log.Update(func(s *writelog.State) { s.Unannounced = s.Unannounced || f.mu.arrival.touched })
}

func (f *file) restoreLocked(s writelog.State, writes []writelog.Write, blocks map[uint64]*kept.Cell) {
	f.mu.arrival.restore(s.Unannounced, s.Held)
	f.mu.unfinished = s.Unfinished
	f.mu.keepTimes = s.KeepTimes
	f.restoreDeferredLocked(s.Deferred)
	var b *buffer
	for _, w := range writes {
		f.moveLocked(w.Moved - f.mu.moved)
		for _, p := range w.Pieces {
			if block := blocks[p.Buffer]; b == nil || b.block != block {
				b = &buffer{memory: f.c.o.Kept.memory, block: block}
				f.mu.bufs = append(f.mu.bufs, b)
				f.c.budget.Overdraw(int64(len(block.Bytes())))
			}
			b.data = b.block.Bytes()[:p.Pos+p.Len]
			if p.Len > 0 {
				f.mu.spans.insert(span{off: p.Off, end: p.Off + int64(p.Len), buf: b, pos: p.Pos})
			}
		}
		f.mu.appends = w.Appends
		f.mu.dirty = writes[0].Time
		f.mu.mtime = w.Time
		f.mu.arrival.write()
	}
}
