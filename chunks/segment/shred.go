package segment

import (
	"context"
	"errors"
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// Shred is like Wipe, but first overwrites each file with zeros. It calls allowed once no process
// can open the store, and changes nothing if that fails. It may be repeated after an error.
func Shred(ctx context.Context, fsys disk.FS, allowed func() error) error {
	lock, err := fsys.Lock(lockFile)
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := allowed(); err != nil {
		return err
	}

	list, err := fsys.ReadDir(".")
	if err != nil {
		return err
	}
	// The copies of the metadata go first: they have the names, and free space for filling holes.
	for _, e := range slices.Backward(list) {
		_, isSegment := parseSegmentName(e.Name)
		if isSegment || e.Name == indexDir || e.Name == CopiesDir {
			if err := shred(ctx, fsys, e.Name, &e); err != nil {
				return err
			}
		}
	}

	// These have no data. Until they are gone, the directory can be identified.
	for _, name := range []string{testFile, formatFile + ".tmp", formatFile, lockFile} {
		if err := fsys.Remove(name); err != nil && !errors.Is(err, fs.KindNotFound) {
			return err
		}
	}
	return fsys.SyncDir(".")
}

// shred overwrites and removes a file or a tree. It follows no symbolic link.
func shred(ctx context.Context, fsys disk.FS, name string, info *disk.Info) error {
	switch {
	case info.Dir:
		list, err := fsys.ReadDir(name)
		if err != nil {
			return err
		}
		for _, e := range list {
			if err := shred(ctx, fsys, path.Join(name, e.Name), &e); err != nil {
				return err
			}
		}
	case !info.Special:
		if err := overwrite(ctx, fsys, name); err != nil {
			return err
		}
	}
	return fsys.Remove(name)
}

// overwrite fills a file with zeros, unless it has another name, under which it may be in use.
func overwrite(ctx context.Context, fsys disk.FS, name string) (err error) {
	f, err := fsys.OpenFile(name, disk.ReadWrite)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	info, err := f.Stat()
	if err != nil || info.Links > 1 {
		return err
	}

	zeros := make([]byte, min(info.Size, 1<<20))
	for off := int64(0); off < info.Size; off += int64(len(zeros)) {
		if ctx.Err() != nil {
			return contextError(ctx.Err())
		}
		if _, err := f.WriteAt(zeros[:min(int64(len(zeros)), info.Size-off)], off); err != nil {
			return err
		}
	}
	return f.Sync() // or the removal would discard the zeros in the page cache
}
