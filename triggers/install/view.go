package install

import (
	"bytes"
	"context"
	iofs "io/fs"
	"path"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/triggers/layout"
	"github.com/wakefs/wakefs/triggers/script"
)

// A view is the folder of all functions in a speculation, as an io/fs.FS. It never follows a link.
// All that is read through it becomes a precondition of the speculation's Tx.
type view struct {
	notes []fs.Op // to commit with the speculation

	ctx  context.Context
	spec fs.Speculation
	c    *client.Client // of spec
	root fs.Attr
}

// lookup returns the attributes of a path. KindNotDir if it leads through a file or a link.
func (v *view) lookup(p string) (fs.Attr, error) {
	if p == "." {
		return v.root, nil
	}
	dir, err := v.lookup(path.Dir(p))
	if err != nil {
		return dir, err
	}
	if !dir.IsDir() {
		return dir, fs.Errorf("open", fs.KindNotDir, absolute(path.Dir(p)), "it is a link or a file; move it away")
	}
	a, err := v.spec.Lookup(v.ctx, dir.Ino, path.Base(p))
	return a, at(p, err)
}

// Stat implements iofs.StatFS.
func (v *view) Stat(p string) (iofs.FileInfo, error) {
	a, err := v.lookup(p)
	if err != nil {
		return nil, err
	}
	return &info{path.Base(p), a}, nil
}

// ReadDir implements iofs.ReadDirFS.
func (v *view) ReadDir(p string) (entries []iofs.DirEntry, err error) {
	dir, err := v.lookup(p)
	if err != nil {
		return nil, at(p, err)
	}
	for e, err := range fs.Entries(v.ctx, v.spec, dir.Ino, "") {
		if err != nil {
			return nil, at(p, err)
		}
		entries = append(entries, iofs.FileInfoToDirEntry(&info{e.Name, e.Attr}))
	}
	return entries, nil
}

// Open implements iofs.FS, for regular files.
func (v *view) Open(p string) (iofs.File, error) {
	a, err := v.lookup(p)
	switch {
	case err != nil:
		return nil, err
	case !a.IsRegular():
		return nil, fs.Errorf("open", fs.KindInvalid, absolute(p), "it is not a regular file")
	case a.Size > script.MaxSource:
		return nil, layout.ErrTooLarge
	}
	text, err := v.c.ReadFile(v.ctx, a.Ino, script.MaxSource)
	if err != nil {
		return nil, at(p, err)
	}
	return &file{bytes.NewReader(text), info{path.Base(p), a}}, nil
}

// ReadHead implements layout.HeadFS.
func (v *view) ReadHead(p string, n int) ([]byte, error) {
	a, err := v.lookup(p)
	if err != nil {
		return nil, err
	}
	head := make([]byte, n)
	n, err = v.c.ReadCommitted(v.ctx, a.Ino, head)
	return head[:n], at(p, err)
}

func absolute(p string) string { return path.Join(fs.ScriptDir, p) }

// at adds a path to an error of the metadata service.
func at(p string, err error) error {
	if kind := fs.KindOf(err); err != nil && kind != fs.KindOther && kind != fs.KindNotDir {
		return fs.E("", kind, absolute(p), nil)
	}
	return err
}

type file struct {
	*bytes.Reader
	info info
}

func (f *file) Stat() (iofs.FileInfo, error) { return &f.info, nil }
func (f *file) Close() error                 { return nil }

type info struct {
	name string
	attr fs.Attr
}

func (i *info) Name() string       { return i.name }
func (i *info) Size() int64        { return i.attr.Size }
func (i *info) ModTime() time.Time { return time.Unix(0, i.attr.Mtime) }
func (i *info) IsDir() bool        { return i.attr.IsDir() }
func (i *info) Sys() any           { return &i.attr }

func (i *info) Mode() iofs.FileMode {
	switch {
	case i.attr.IsDir():
		return iofs.ModeDir
	case i.attr.IsRegular():
		return 0
	}
	return iofs.ModeIrregular
}
