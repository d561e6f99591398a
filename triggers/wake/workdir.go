package wake

import (
	"io/fs"
	"path"
	"strings"
)

// WorkDir is the path of a call's work folder; see [Context.TempDir].
const WorkDir = "/.wakefs-work"

// TempDir returns the call's work folder, for files that only its next steps need. The function and
// all its programs share the folder. It is empty at first, nobody else sees it, and it is never
// committed. Keep a file with [Context.Rename] or [Context.Copy]:
//
//	dir := c.TempDir()
//	err := c.Command("pdftoppm", "-png", e.Path, dir+"/page").Run()
//	…
//	pages, err := c.Glob(dir + "/page-*.png")
//
// A file that is kept gets its owner and permissions from the sources with which it was written, as
// described at [Context.WriteFileFrom]. Without any, its sources are the files of the call's
// events, and all that the call has read.
//
// The folder counts as memory or, with //wake:budget scratch, as scratch space. Its files have no
// extended attributes, and its symbolic links must be relative and without "..". For a program it
// is a disk of its own: mv moves a file out of it, and rename(2) does not.
func (c *Context) TempDir() string {
	if c.alive() == nil {
		_ = c.host.Mkdir(WorkDir, 0o755) // it exists already, or its first use reports the error
	}
	return WorkDir
}

func inWorkDir(p string) bool { return isWithin(p, WorkDir) }

// rename is Host.Rename, which cannot enter or leave the work folder.
func (c *Context) rename(oldPath, newPath string) error {
	if inWorkDir(oldPath) == inWorkDir(newPath) {
		return c.host.Rename(oldPath, newPath)
	}

	source, err := c.Lstat(oldPath)
	if err != nil {
		return err
	}
	if old, err := c.Lstat(newPath); err == nil && source.IsDir() {
		if !old.IsDir() {
			return ErrNotDir
		}
		if err := c.Remove(newPath); err != nil {
			return err
		}
	}

	err = c.Walk(oldPath, func(name string, info FileInfo) error {
		return c.copyEntry(name, path.Join(newPath, strings.TrimPrefix(name, oldPath)), info)
	})
	if err != nil {
		return err
	}
	return c.RemoveAll(oldPath)
}

// A link from an unpacked archive would belong to the function's user, so functions would follow it
// wherever its folder's owner moves it.
var errMovedLink = &contextError{
	"a symbolic link cannot be moved into or out of the work folder; remove it first", fs.ErrInvalid,
}

// copyEntry copies a file, or makes an empty directory.
func (c *Context) copyEntry(from, to string, info FileInfo) error {
	switch {
	case info.IsDir():
		return c.onPath("mkdir", to, func(p string) error { return c.mkdirAll(p, true) })
	case info.Type() == fs.ModeSymlink:
		return errMovedLink
	}

	if _, err := c.Copy(from, to); err != nil {
		return err
	}
	return c.Chtimes(to, info.AccessTime(), info.ModTime())
}
