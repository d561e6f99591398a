package dispatch

import (
	"context"
	"path"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// A writer plays a mount that has a file open for writing.
type writer struct {
	c    *cluster
	ino  fs.Ino
	size int64
}

// open opens a file for writing, and creates it if need be.
func (c *cluster) open(name string) *writer {
	c.t.Helper()
	ctx := c.t.Context()

	a, err := c.files.Resolve(ctx, name, true)
	if err == nil {
		w := &writer{c, a.Ino, a.Size}
		w.record(fs.UseWrite, fs.UseOp(a.Ino))
		return w
	}

	dir, err := c.files.MkdirAll(ctx, &fs.Cred{}, path.Dir(name), 0o755)
	must(c.t, err)
	ino, _, err := c.meta.Alloc(ctx)
	must(c.t, err)
	w := &writer{c: c, ino: ino}
	w.record(fs.UseWrite, &fs.Create{Ino: ino, Parent: dir.Ino, Name: path.Base(name), Mode: fs.ModeRegular | 0o644})
	return w
}

func (w *writer) record(use fs.Use, ops ...fs.Op) {
	w.c.t.Helper()
	_, err := w.c.meta.Propose(w.c.t.Context(), &fs.Tx{Time: w.c.clock(), Use: use, Ops: ops}, fs.Committed)
	must(w.c.t, err)
}

// add writes at the end of the file.
func (w *writer) add(text string) *writer {
	w.c.t.Helper()
	w.c.do(&fs.Commit{Ino: w.ino, Extents: []fs.Extent{{Off: w.size, Len: int64(len(text)), Inline: []byte(text)}}})
	w.size += int64(len(text))
	return w
}

func (w *writer) close() {
	w.c.t.Helper()
	w.record(fs.UseNone, &fs.Commit{Ino: w.ino, KeepTimes: true, Close: true})
}

// kill closes the file as unfinished.
func (w *writer) kill() {
	w.c.t.Helper()
	a, err := w.c.meta.GetAttr(w.c.t.Context(), w.ino)
	must(w.c.t, err)
	w.record(fs.UseNone, fs.MarkUnfinished(&a, "cp was killed"), &fs.Commit{Ino: w.ino, KeepTimes: true, Close: true})
}

// slowQueue delays the reads of the queue that wait for the commit of earlier Txs, as a busy node
// with a slow disk does.
type slowQueue struct {
	fs.Meta
	delay time.Duration
}

func (m slowQueue) Waiting(ctx context.Context, trigger string, after fs.InvocationID, limit int,
	wait bool,
) ([]fs.Invocation, error) {
	if !wait {
		if err := fs.Sleep(ctx, m.delay); err != nil {
			return nil, err
		}
	}
	return m.Meta.Waiting(ctx, trigger, after, limit, wait)
}

func TestClosedFileArrivesDespiteSlowCommits(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := newClusterWith(t, new(recordingPool))
		c.keepAlive()

		o := c.d.o
		o.Meta = slowQueue{o.Meta, time.Second}
		c.d = NewDispatcher(o)
		c.deploy("t", "//wake:on arrive /in/*\n"+handle)

		c.write("/in/a", "x")
		w := c.open("/in/a")
		c.run()
		time.Sleep(time.Minute)
		if s := c.stats("t"); s.Done != 0 {
			t.Fatalf("the function has run on an open file: %+v", s)
		}

		w.close()
		c.until("the function has run", c.ended("t", 1))
	})
}
