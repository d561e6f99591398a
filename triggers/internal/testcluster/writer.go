package testcluster

import (
	"path"

	"github.com/wakefs/wakefs/fs"
)

// A Writer plays a mount that has a file open for writing.
type Writer struct {
	Cluster *Cluster
	Ino     fs.Ino
	size    int64
}

// Open opens a file for writing, and creates it if need be.
func (c *Cluster) Open(name string) *Writer {
	c.T.Helper()
	ctx := c.T.Context()

	a, err := c.Files.Resolve(ctx, name, true)
	if err == nil {
		w := &Writer{c, a.Ino, a.Size}
		w.Record(fs.UseWrite, fs.UseOp(a.Ino))
		return w
	}

	dir, err := c.Files.MkdirAll(ctx, &fs.Cred{}, path.Dir(name), 0o755)
	must(c.T, err)
	ino, _, err := c.Meta.Alloc(ctx)
	must(c.T, err)
	w := &Writer{Cluster: c, Ino: ino}
	w.Record(fs.UseWrite, &fs.Create{Ino: ino, Parent: dir.Ino, Name: path.Base(name), Mode: fs.ModeRegular | 0o644})
	return w
}

// Record commits some operations, together with the use of the file.
func (w *Writer) Record(use fs.Use, ops ...fs.Op) {
	w.Cluster.T.Helper()
	_, err := w.Cluster.Meta.Propose(w.Cluster.T.Context(), &fs.Tx{Time: w.Cluster.Clock(), Use: use, Ops: ops}, fs.Committed)
	must(w.Cluster.T, err)
}

// Add writes at the end of the file.
func (w *Writer) Add(text string) *Writer {
	w.Cluster.T.Helper()
	w.Cluster.Do(&fs.Commit{Ino: w.Ino, Extents: []fs.Extent{{Off: w.size, Len: int64(len(text)), Inline: []byte(text)}}})
	w.size += int64(len(text))
	return w
}

// Close closes the file, which then arrives.
func (w *Writer) Close() {
	w.Cluster.T.Helper()
	w.Record(fs.UseNone, &fs.Commit{Ino: w.Ino, KeepTimes: true, Close: true})
}

// Kill closes the file as unfinished.
func (w *Writer) Kill() {
	w.Cluster.T.Helper()
	a, err := w.Cluster.Meta.GetAttr(w.Cluster.T.Context(), w.Ino)
	must(w.Cluster.T, err)
	w.Record(fs.UseNone, fs.MarkUnfinished(&a, "cp was killed"), &fs.Commit{Ino: w.Ino, KeepTimes: true, Close: true})
}

func (w *Writer) Append(text string) *Writer {
	w.Cluster.T.Helper()
	extent := fs.Extent{Off: w.size, Len: int64(len(text)), Inline: []byte(text)}
	w.Cluster.Do(&fs.Commit{Ino: w.Ino, Append: true, Base: w.size, Extents: []fs.Extent{extent}})
	w.size += int64(len(text))
	return w
}
