package transfer

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
)

// get is the state of one Get.
type get struct {
	*Copy
	ctx   context.Context
	last  []func() error // set the attributes of directories at the end; outermost first
	top   string         // the destination that the caller has named
	leave string         // a directory that keeps its own attributes
	names []func()       // create the remaining hard links
}

// Get copies a file or tree to the local path dst. If whole is false, an existing directory dst
// receives the contents of the source but keeps its own attributes.
func (c *Copy) Get(ctx context.Context, from fs.Attr, dst string, whole bool) error {
	c.begin()
	g := &get{Copy: c, ctx: ctx, top: dst}
	if !whole {
		g.leave = dst
	}
	g.entry(from, dst)
	c.busy.Wait()
	for _, f := range g.names {
		f()
	}
	var err error
	for _, f := range slices.Backward(g.last) {
		err = errors.Join(err, f())
	}
	return errors.Join(err, ctx.Err())
}

func (g *get) entry(a fs.Attr, dst string) {
	g.fail(g.ctx, dst, g.copy(a, dst))
}

func (g *get) copy(a fs.Attr, dst string) error {
	existing, err := lstat(dst)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	exists := err == nil
	if exists && modeOf(&existing)&fs.ModeType != a.Mode&fs.ModeType {
		if dst == g.top {
			return errors.New("it already exists with a different file type; remove it, and copy again")
		}
		if err := g.setAside(dst); err != nil {
			return err
		}
		exists = false
	}
	switch a.Mode & fs.ModeType {
	case fs.ModeDir:
		return g.tree(a, dst, exists, !exists || g.mayChange(existing.Uid) && dst != g.leave)
	case fs.ModeSymlink:
		return g.symlink(a, dst, exists, &existing)
	case fs.ModeRegular:
		if g.deferLink(a, dst) {
			return nil
		}
		if exists && existing.Size == a.Size && existing.Mtim.Nano() == a.Mtime {
			return g.syncAttrs(a, dst, &existing)
		}
		if exists && existing.Nlink > 1 { // its other names keep their content
			err = os.Remove(dst)
			if err != nil {
				return err
			}
		}
		g.do(g.ctx, dst, func() error { return g.file(a, dst) })
		return nil
	}
	return errFileType
}

// setAside renames a local file or directory whose source has another type now. A copy deletes
// nothing, since it may be the only backup.
func (g *get) setAside(dst string) error {
	suffix := ".replaced-" + strings.ToLower(rand.Text()[:10])
	dir, name := filepath.Split(dst)
	name = strings.ToValidUTF8(name[:min(len(name), unix.NAME_MAX-len(suffix))], "")

	if err := os.Rename(dst, dir+name+suffix); err != nil {
		return err
	}
	if g.Warn != nil {
		g.Warn(fmt.Sprintf("%s has another file type now; what was there is kept as %s", dst, name+suffix))
	}
	return nil
}

// tree copies a directory. If finish is set, it also sets the mode and time, even of an existing
// directory, since an earlier copy may have been interrupted before that step.
func (g *get) tree(a fs.Attr, dst string, exists, finish bool) error {
	if !exists {
		if err := os.Mkdir(dst, 0o700); err != nil {
			return err
		}
	}
	if finish {
		g.last = append(g.last, func() error { return g.finish(&a, dst) })
	}
	for e, err := range fs.Entries(g.ctx, g.Client.Meta(), a.Ino, "") {
		if err != nil {
			return err
		}
		if !filepath.IsLocal(e.Name) || filepath.Base(e.Name) != e.Name {
			return fmt.Errorf("%q is not a valid local file name", e.Name)
		}
		g.entry(e.Attr, filepath.Join(dst, e.Name))
	}
	return nil
}

func (g *get) symlink(a fs.Attr, dst string, exists bool, existing *unix.Stat_t) error {
	target, err := g.Client.Meta().Readlink(g.ctx, a.Ino)
	if err != nil {
		return err
	}
	if exists {
		if was, err := os.Readlink(dst); err != nil || was == target {
			if err == nil && g.asRoot() && (existing.Uid != a.UID || existing.Gid != a.GID) {
				g.Changed.Add(1)
				return os.Lchown(dst, int(a.UID), int(a.GID))
			}
			g.Same.Add(1)
			return err
		}
		if err := os.Remove(dst); err != nil {
			return err
		}
	}
	if err := os.Symlink(target, dst); err != nil {
		return err
	}
	g.copied(0)
	if g.asRoot() {
		if err := os.Lchown(dst, int(a.UID), int(a.GID)); err != nil {
			return err
		}
	}
	at := unix.NsecToTimespec(a.Mtime)
	if err := unix.UtimesNanoAt(unix.AT_FDCWD, dst, []unix.Timespec{at, at}, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return &os.PathError{Op: "utimes", Path: dst, Err: err}
	}
	return nil
}

// file copies a regular file. It sets the mtime last, so that an interrupted copy is not mistaken
// for a complete one.
func (g *get) file(a fs.Attr, dst string) error {
	if a.Size > client.MaxBulk { // a handle keeps a deleted file, but costs a request
		h, _, err := g.Client.Open(g.ctx, &g.Cred, a.Ino, client.Read)
		if err != nil {
			return err
		}
		defer h.Release(g.ctx) // releasing a read handle cannot fail
	}
	v, err := g.Client.Version(g.ctx, a.Ino, 0, fs.MaxSize)
	if err != nil {
		return err
	}
	out, err := os.OpenFile(dst, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	n, err := g.data(v, out)
	if err = errors.Join(err, out.Close()); err != nil {
		return err
	}
	if err := g.finish(&v.Attr, dst); err != nil {
		return err
	}
	g.copied(n)
	return nil
}

// data copies a version in chunks, skipping holes. If that is lost halfway, it returns errMixed,
// but goes on with the newer ones: the copy of a growing log is still of use.
func (g *get) data(v client.FileVersion, out *os.File) (n int64, failure error) {
	size := v.Attr.Size
	buf := make([]byte, min(size, chunkSize))
	for off := int64(0); off < size; {
		start, err := g.Client.NextData(g.ctx, &v, off)
		if err == nil && start >= size {
			return n, errors.Join(failure, out.Truncate(size))
		}
		off = min(start, size)
		chunk := buf[:min(int64(len(buf)), size-off)]
		if err == nil {
			err = g.Client.ReadVersion(g.ctx, &v, chunk, off)
		}
		if errors.Is(err, client.ErrChanged) {
			failure = errMixed
			v, err = g.Client.Version(g.ctx, v.Attr.Ino, off, fs.MaxSize)
		} else if err == nil {
			_, err = out.WriteAt(chunk, off)
			n += int64(len(chunk))
			off += int64(len(chunk))
		}
		if err != nil {
			return n, err
		}
	}
	return n, failure
}

// finish gives a local file the owner, attributes, mode and time of its source.
func (g *get) finish(a *fs.Attr, dst string) error {
	if g.asRoot() {
		if err := os.Lchown(dst, int(a.UID), int(a.GID)); err != nil {
			return err
		}
	}
	mode, err := g.xattrs(a, dst)
	if err != nil {
		return err
	}
	if err := unix.Chmod(dst, mode); err != nil {
		return &os.PathError{Op: "chmod", Path: dst, Err: err}
	}
	at := time.Unix(0, a.Mtime)
	return os.Chtimes(dst, at, at)
}
