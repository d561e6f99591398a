package userfs

import (
	"context"
	"errors"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
)

// Stat returns the attributes of a path.
func (u *FS) Stat(ctx context.Context, p string) (a fs.Attr, err error) {
	err = u.view(ctx, func(o *op) (err error) {
		a, err = o.resolve(p)
		return err
	})
	return a, err
}

// CheckRead returns an error unless p is a regular file that the user may read.
func (u *FS) CheckRead(ctx context.Context, p string) error {
	_, err := u.StatReadable(ctx, p)
	return err
}

// StatReadable is like CheckRead, and returns the file's attributes.
func (u *FS) StatReadable(ctx context.Context, p string) (a fs.Attr, err error) {
	err = u.view(ctx, func(o *op) (err error) {
		a, err = o.readable(p)
		return err
	})
	return a, err
}

// Readlink returns the target of a symbolic link.
func (u *FS) Readlink(ctx context.Context, p string) (target string, err error) {
	err = u.view(ctx, func(o *op) error {
		a, err := o.resolve(p)
		if err != nil {
			return err
		}
		target, err = o.spec.Readlink(o.ctx, a.Ino)
		return err
	})
	return target, at(p, err)
}

// Xattr returns an extended attribute.
func (u *FS) Xattr(ctx context.Context, p, name string) (value []byte, err error) {
	err = u.view(ctx, func(o *op) error {
		a, err := o.resolve(p)
		if err != nil {
			return err
		}
		value, err = o.spec.GetXattr(o.ctx, a.Ino, name)
		return err
	})
	return value, at(p, err)
}

// List returns up to limit entries of a folder with names greater than after, and whether more
// follow.
func (u *FS) List(ctx context.Context, p, after string, limit int) ([]fs.Dirent, bool, error) {
	return u.list(ctx, p, after, limit, fs.Speculation.ReadDir)
}

// Names is like List but faster, because each entry may have only its inode number and type.
func (u *FS) Names(ctx context.Context, p, after string, limit int) ([]fs.Dirent, bool, error) {
	return u.list(ctx, p, after, limit, fs.Speculation.Names)
}

// listPage is how many entries one request asks for at most.
const listPage = 8192

type readDirFunc func(fs.Speculation, context.Context, fs.Ino, string, int) ([]fs.Dirent, error)

func (u *FS) list(
	ctx context.Context, p, after string, limit int, read readDirFunc,
) (list []fs.Dirent, more bool, err error) {
	isTop := Present(p) == "/"
	err = u.view(ctx, func(o *op) error {
		dir, err := o.resolve(p)
		if err != nil {
			return err
		}
		for full := true; full && len(list) <= limit; {
			want := min(limit+1, listPage)
			page, err := read(o.spec, o.ctx, dir.Ino, after, want)
			if err != nil {
				return err
			}
			full = len(page) == want
			if full {
				after = page[want-1].Name
			}
			list = append(list, page...)
			if isTop {
				list = slices.DeleteFunc(list, func(e fs.Dirent) bool {
					return !o.covers(path.Join(p, e.Name), e.Attr.IsDir())
				})
			}
		}
		return nil
	})
	return list[:min(len(list), limit)], len(list) > limit, at(p, err)
}

// Before returns the argument "after" with which a listing begins at a name.
func Before(name string) string {
	end := len(name) - 1
	lower := name[:end] + string([]byte{max(name[end], 1) - 1})
	return lower + strings.Repeat("\xff", max(fs.MaxName-len(lower), 0))
}

// Attrs returns the attributes of those of the names that a folder has. Names that are neighbours
// share a request.
func (u *FS) Attrs(ctx context.Context, p string, names []string) (map[string]fs.Attr, error) {
	const neighbours = 34
	attrs := make(map[string]fs.Attr, len(names))
	names = slices.Sorted(slices.Values(names))
	err := u.view(ctx, func(o *op) error {
		dir, err := o.resolve(p)
		if err != nil {
			return err
		}
		for more := true; more && len(names) > 0; {
			page, err := o.spec.ReadDir(o.ctx, dir.Ino, Before(names[0]), neighbours)
			if err != nil {
				return err
			}
			for _, e := range page {
				next, wanted := slices.BinarySearch(names, e.Name)
				if wanted && o.covers(path.Join(p, e.Name), e.Attr.IsDir()) {
					attrs[e.Name] = e.Attr
					next++
				}
				names = names[next:]
			}
			more = len(page) == neighbours
		}
		return nil
	})
	return attrs, at(p, err)
}

// A File is one version of a file, open for reading. It stays readable if the file is deleted. If
// the file is written to, reads may fail with client.ErrChanged.
type File struct {
	*io.SectionReader
	Attr   fs.Attr
	reader *reader
}

type reader struct {
	ctx     context.Context
	files   *client.Client
	h       *client.Handle // keeps a deleted file
	version client.FileVersion
}

func (r *reader) ReadAt(p []byte, off int64) (int, error) {
	if err := r.files.ReadVersion(r.ctx, &r.version, p, off); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Open opens a regular file. Reads end with ctx.
func (u *FS) Open(ctx context.Context, p string) (*File, error) { return u.open(ctx, p, fs.MaxSize) }

// open is Open for a caller that reads at most the first n bytes.
func (u *FS) open(ctx context.Context, p string, n int64) (f *File, err error) {
	err = u.view(ctx, func(o *op) error {
		a, err := o.readable(p)
		if err != nil {
			return err
		}
		h, _, err := u.Files.Open(o.ctx, nil, a.Ino, client.Read)
		if err != nil {
			return err
		}
		v, err := u.Files.Version(o.ctx, a.Ino, 0, n)
		if err != nil {
			return errors.Join(err, h.Release(o.ctx))
		}
		r := &reader{ctx, u.Files, h, v}
		f = &File{io.NewSectionReader(r, 0, v.Attr.Size), v.Attr, r}
		return nil
	})
	return f, at(p, err)
}

// Close closes the file.
func (f *File) Close() { _ = f.reader.h.Release(f.reader.ctx) } // it cannot fail for a reader

// Head returns a file's attributes and up to limit of its first bytes.
func (u *FS) Head(ctx context.Context, p string, limit int64) (fs.Attr, []byte, error) {
	ctx, cancel := u.WithTimeout(ctx)
	defer cancel()
	f, err := u.open(ctx, p, limit)
	if err != nil {
		return fs.Attr{}, nil, err
	}
	defer f.Close()
	b := make([]byte, min(limit, f.Size()))
	n, err := f.ReadAt(b, 0)
	if err == io.EOF {
		err = nil
	}
	return f.Attr, b[:n], err
}
