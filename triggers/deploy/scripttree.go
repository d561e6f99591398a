package deploy

import (
	"bytes"
	"context"
	"errors"
	iofs "io/fs"
	"path"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/triggers/layout"
	"github.com/wakefs/wakefs/triggers/script"
)

// A scriptTree is a folder of scripts as package layout reads it. It lists each folder once, and
// opens only files that are still as they were listed, so what is deployed is what was judged.
type scriptTree struct {
	ctx   context.Context
	c     *client.Client
	files map[string]*file // the folder itself, as ".", and all entries listed so far
	used  map[fs.Ino]bool  // the folders that were listed, and the files that were examined
}

// newScriptTree returns the tree of the last folder of way.
func newScriptTree(ctx context.Context, c *client.Client, way []file) *scriptTree {
	root := way[len(way)-1]
	root.way = way[:len(way)-1]
	return &scriptTree{ctx: ctx, c: c, files: map[string]*file{".": &root}, used: make(map[fs.Ino]bool)}
}

// ReadDir implements fs.ReadDirFS.
func (t *scriptTree) ReadDir(name string) ([]iofs.DirEntry, error) {
	dir := t.files[name]
	if dir == nil {
		return nil, gone(name)
	}
	t.used[dir.attr.Ino] = true
	way := append(slices.Clip(dir.way), *dir)
	var entries []iofs.DirEntry
	for e, err := range fs.Entries(t.ctx, t.c.Meta(), dir.attr.Ino, "") {
		if fs.KindOf(err) == fs.KindNotFound {
			return nil, gone(dir.path)
		}
		if err != nil {
			return nil, err
		}
		f := &file{dir.path + "/" + e.Name, e.Attr, way}
		t.files[path.Join(name, e.Name)] = f
		entries = append(entries, treeEntry{t, f})
	}
	return entries, nil
}

// Open implements fs.FS, for the regular files that have been listed.
func (t *scriptTree) Open(name string) (iofs.File, error) {
	f := t.files[name]
	if f == nil {
		return nil, gone(name)
	}
	if f.attr.Size > script.MaxSource {
		return nil, layout.ErrTooLarge
	}
	t.c.Changed(fs.Change{Ino: f.attr.Ino, Data: true})
	text, err := t.c.ReadFile(t.ctx, f.attr.Ino, script.MaxSource)
	var now fs.Attr
	if err == nil {
		now, err = t.c.Meta().GetAttr(t.ctx, f.attr.Ino)
	}
	changed := err == nil && now.DataVersion != f.attr.DataVersion || fs.KindOf(err) == fs.KindTooBig
	if changed || fs.KindOf(err) == fs.KindNotFound {
		return nil, gone(f.path) // another scan follows
	}
	if err != nil {
		return nil, err
	}
	return treeFile{bytes.NewReader(text), treeEntry{t, f}}, nil
}

// ReadHead implements layout.HeadFS.
func (t *scriptTree) ReadHead(name string, n int) ([]byte, error) {
	f := t.files[name]
	if f == nil {
		return nil, gone(name)
	}

	t.c.Changed(fs.Change{Ino: f.attr.Ino, Data: true})
	head := make([]byte, n)
	n, err := t.c.ReadCommitted(t.ctx, f.attr.Ino, head)
	if fs.KindOf(err) == fs.KindNotFound {
		return nil, gone(f.path)
	}
	return head[:n], err
}

// gone returns an error that both io/fs and package fs take for a missing file.
func gone(name string) error {
	return errors.Join(fs.E("read", fs.KindNotFound, name, nil), iofs.ErrNotExist)
}

// treeEntry is the fs.DirEntry and the fs.FileInfo of a listed file.
type treeEntry struct {
	tree *scriptTree
	*file
}

func (e treeEntry) Name() string        { return path.Base(e.path) }
func (e treeEntry) IsDir() bool         { return e.attr.IsDir() }
func (e treeEntry) Size() int64         { return e.attr.Size }
func (e treeEntry) ModTime() time.Time  { return time.Unix(0, e.attr.Mtime) }
func (e treeEntry) Sys() any            { return &e.attr }
func (e treeEntry) Mode() iofs.FileMode { return e.Type() | iofs.FileMode(e.attr.Mode&fs.ModePerm) }

func (e treeEntry) Type() iofs.FileMode {
	switch {
	case e.attr.IsRegular():
		return 0
	case e.attr.IsDir():
		return iofs.ModeDir
	}
	return iofs.ModeIrregular
}

func (e treeEntry) Info() (iofs.FileInfo, error) {
	e.tree.used[e.attr.Ino] = true
	return e, nil
}

// contentVersion is the layout.Finder.Version of a scriptTree.
func contentVersion(info iofs.FileInfo) any {
	a := info.Sys().(*fs.Attr)
	return [2]uint64{uint64(a.Ino), uint64(a.DataVersion)}
}

// treeFile is an open file of a scriptTree.
type treeFile struct {
	*bytes.Reader
	entry treeEntry
}

func (f treeFile) Stat() (iofs.FileInfo, error) { return f.entry, nil }
func (f treeFile) Close() error                 { return nil }
