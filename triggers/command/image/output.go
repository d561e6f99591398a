package image

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	blockSize = 4096

	// nameOverhead is what a name takes in a directory, apart from its letters. The blocks of a
	// large directory may be half empty, so both count twice.
	nameOverhead = 12
)

func blocksOf(bytes int64) int64 { return (bytes + blockSize - 1) / blockSize }

// An output writes an image to the disk: first the contents, as numbered files, and then the tree.
// Each name is created once, in a directory that the output has made, so no link is followed.
type output struct {
	Options
	contents, root string // directories
	files          int    // in contents
	rootFD         int
	blocks         int64 // of the tree
}

func newOutput(dir string, o Options) (*output, error) {
	out := &output{Options: o, contents: filepath.Join(dir, "contents"), root: filepath.Join(dir, "root")}
	if err := out.reserve(1); err != nil {
		return nil, err
	}
	return out, os.Mkdir(out.contents, 0o700)
}

func (o *output) reserve(blocks int64) error {
	if o.Reserve == nil || blocks == 0 {
		return nil
	}
	if err := o.Reserve(blocks * blockSize); err != nil {
		return fmt.Errorf("unpacking the image: %w", err)
	}
	return nil
}

func (o *output) contentOf(e *entry) string { return o.contents + "/" + strconv.Itoa(int(e.number)) }

// create creates the file for an entry's content.
func (o *output) create(e *entry) (*os.File, error) {
	blocks := int64(e.blocks)
	o.files++
	if o.files%100 == 0 {
		blocks++ // for the numbers in the directory
	}
	if err := o.reserve(blocks); err != nil {
		return nil, err
	}
	return os.OpenFile(o.contentOf(e), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
}

// finish gives the contents their names, deletes the others, and returns the bytes of the tree.
func (o *output) finish(ctx context.Context, t *tree) (int64, error) {
	if err := o.reserve(1); err != nil {
		return 0, err
	}
	if err := os.Mkdir(o.root, 0o700); err != nil {
		return 0, err
	}
	root, err := os.Open(o.root)
	if err != nil {
		return 0, err
	}

	// Paths are relative to the root, since the longest would not fit behind its name.
	o.rootFD, o.blocks = int(root.Fd()), 1
	err = o.fill(ctx, t.root, "")
	if err == nil {
		err = o.setAttributes(".", t.root.entry)
	}
	if err := errors.Join(err, root.Close()); err != nil {
		return 0, err
	}
	return o.blocks * blockSize, os.RemoveAll(o.contents)
}

// fill creates all that is below a directory, whose first block is already reserved.
func (o *output) fill(ctx context.Context, dir *node, prefix string) error {
	children := slices.DeleteFunc(dir.list(), func(n *node) bool {
		return n.entry == nil || n.entry.kind == kindDropped
	})
	slices.SortFunc(children, func(a, b *node) int { return strings.Compare(a.name(), b.name()) })

	var names, blocks int64
	for _, n := range children {
		names += 2 * int64(nameOverhead+len(n.name()))
		if n.entry.kind == kindDir || n.entry.kind == kindSymlink {
			blocks++
		}
	}
	if names > blockSize {
		blocks += blocksOf(names) // the first block becomes an index
	}
	if err := o.reserve(blocks); err != nil {
		return err
	}
	o.blocks += blocks

	for _, n := range children {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := o.place(ctx, n, prefix+n.name()); err != nil {
			return err
		}
	}
	return nil
}

func (o *output) place(ctx context.Context, n *node, name string) (err error) {
	e := n.entry
	switch e.kind {
	case kindDir:
		if err = unix.Mkdirat(o.rootFD, name, 0o700); err != nil {
			break
		}
		if err := o.fill(ctx, n, name+"/"); err != nil {
			return err
		}
	case kindSymlink:
		err = unix.Symlinkat(e.target(), o.rootFD, name)
	case kindFile:
		err = unix.Linkat(unix.AT_FDCWD, o.contentOf(e), o.rootFD, name, 0)
		if !e.counted {
			e.counted = true
			o.blocks += int64(e.blocks)
		}
	}
	if err != nil {
		return fmt.Errorf("creating %.200q in %s: %w", name, o.root, err)
	}
	return o.setAttributes(name, e)
}

func (o *output) setAttributes(name string, e *entry) (err error) {
	uid, gid, mode := o.Owner, o.Owner, uint32(e.mode)
	switch {
	case o.Owner == FirstID:
		uid, gid = uid+int(e.uid), gid+int(e.gid)
	case e.kind == kindDir || mode&0o111 != 0:
		mode |= 0o700
	default:
		mode |= 0o600
	}

	if e.kind != kindSymlink {
		err = unix.Fchmodat(o.rootFD, name, mode, 0)
	}
	if err == nil {
		date := unix.NsecToTimespec(e.modified)
		err = unix.UtimesNanoAt(o.rootFD, name, []unix.Timespec{date, date}, unix.AT_SYMLINK_NOFOLLOW)
	}
	if err == nil && o.Owner != -1 {
		err = unix.Fchownat(o.rootFD, name, uid, gid, unix.AT_SYMLINK_NOFOLLOW)
	}

	if err != nil {
		return fmt.Errorf("setting the attributes of %.200q in %s: %w", name, o.root, err)
	}
	return nil
}
