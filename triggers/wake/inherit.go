package wake

import (
	"cmp"
	"errors"
	"io/fs"
	"path"
	"strings"
)

// WriteFileFrom is like WriteFile, for a result that is derived from just the source files in from,
// whatever else the function has read. The result is for its owner and for those who can read all
// sources, and all that the call's programs have read beside the files of its events. The sources
// must exist. All helpers that take a source, such as Copy and Thumbnail, follow the same rules:
//   - The result gets the read and write permissions that all sources grant, as an ACL where the
//     mode cannot express them. A default ACL of its directory adds no reader, but lets readers
//     write.
//   - The directories above a source restrict the result too, unless they also contain the result.
//     A source with mode 0644 in a directory with mode 0700 gives a result with mode 0600.
//   - An ACL cannot say "members of both groups". Users who reach a source only through two
//     different groups cannot read the result.
//   - A function of root gives the result to the owner and group of the first source. If that owner
//     cannot read all sources, the result belongs to root. Any other function keeps its results.
//   - Missing directories are created so that those who may change the directory above them can
//     delete them. A function of root gives them that directory's owner and group.
//   - The result is never written through a link. If name is a symbolic link or has other hard
//     links, it is replaced with a new file, and the linked file is unchanged.
//
// A file that accumulates data from earlier sources, such as a table, should be its own first
// source. That source need not exist yet:
//
//	c.WriteFileFrom(table, data, table, e.Path)
//
// If that would make an index unreadable, skip private files, as the sample wordindex does.
//
// A result follows later changes to the permissions of its sources only by [Context.Follow]. All
// this protects a result's content. Its name is as public as the directory that it is in.
//
// A result outside a team's folder leaves out a member who is named on the source, unless she has a
// passage. An owner without an account is assumed to be in the group of each folder above her file.
func (c *Context) WriteFileFrom(name string, data []byte, from ...string) error {
	w, err := c.CreateFrom(name, from...)
	if err != nil {
		return err
	}
	return w.writeAndClose(data)
}

// CreateFrom is like Create, for a result that is derived from the source files in from. See
// [Context.WriteFileFrom] for the owner and permissions that the result gets.
func (c *Context) CreateFrom(name string, from ...string) (*Writer, error) {
	var f HostFile
	err := c.derive("create", name, from, func(p string, sources []string) (err error) {
		f, err = c.host.CreateResult(p, sources)
		return err
	})
	if err != nil {
		return nil, err
	}
	return c.newWriter(name, f), nil
}

// createFromAny is CreateFrom, or Create if no source is named.
func (c *Context) createFromAny(name string, from ...string) (*Writer, error) {
	if strings.Join(from, "") == "" {
		return c.Create(name)
	}
	return c.CreateFrom(name, from...)
}

// writeBeside creates a result for a helper that reads src while it writes dst. It refuses to empty
// src.
func (c *Context) writeBeside(dst, src string, write func(*Writer) error) error {
	// CreateFrom reports any error but that of a missing file.
	if old, err := c.Lstat(dst); err == nil {
		source, err := c.Stat(src)
		if err != nil {
			return err
		}
		isOnlyName := old.Ino() == source.Ino() && old.Nlink() == 1
		if isOnlyName || path.Clean(dst) == path.Clean(src) {
			return pathErr("create", dst, errOwnSource)
		}
	}

	w, err := c.CreateFrom(dst, src)
	if err != nil {
		return err
	}
	return cmp.Or(write(w), w.Close())
}

// Inherit gives an existing file the owner and permissions that CreateFrom would give a new one. A
// directory can also be entered by those who may read it, but is closed to those who have only a
// passage through the one above. Inherit returns fs.ErrPermission instead of changing the owner of
// a file that has other hard links.
func (c *Context) Inherit(name string, from ...string) error {
	err := c.derive("inherit", name, from, c.host.RestrictResult)
	failed, ok := errors.AsType[*fs.PathError](err)
	if !ok || failed.Path != name || !errors.Is(err, fs.ErrPermission) {
		return err
	}
	if info, statErr := c.Stat(name); statErr == nil && !info.IsDir() && info.Nlink() > 1 {
		return pathErr("inherit", name, errOtherNames)
	}
	return err
}

var (
	errNoSource   = &contextError{"no source file exists", fs.ErrInvalid}
	errOwnSource  = &contextError{"it is the source itself; write to another name, and rename that", fs.ErrInvalid}
	errOtherNames = &contextError{
		"cannot change the owner of a file with other hard links; replace it with WriteFileFrom",
		fs.ErrPermission,
	}
)

// derive calls CreateResult or RestrictResult of the host.
func (c *Context) derive(op, name string, from []string, method func(string, []string) error) error {
	p, err := c.begin(op, name)
	if err != nil {
		return err
	}
	sources := make([]string, len(from))
	for i, source := range from {
		if sources[i], err = c.begin("stat", source); err != nil {
			return err
		}
	}
	if err := method(p, sources); err != nil {
		return c.blame(op, name, from, err)
	}
	return nil
}

// blame returns the error of such a call with the path that has caused it.
func (c *Context) blame(op, name string, from []string, err error) error {
	hasOtherSource := false
	for _, source := range from {
		if path.Clean(source) == path.Clean(name) {
			continue
		}
		hasOtherSource = true
		if _, statErr := c.Stat(source); statErr != nil {
			return statErr
		}
	}
	if errors.Is(err, fs.ErrInvalid) && !hasOtherSource {
		err = errNoSource
	}
	return pathErr(op, name, err)
}
