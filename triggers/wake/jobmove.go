package wake

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/internal/filenames"
)

// This file moves a unit into Job.Done or Job.Failed.

// reasonEnding follows the name of a failed file in the name of its reason.
const reasonEnding = ".error.txt"

// moveFailed is the call for a failure.
func (r *jobRun) moveFailed(e Event, reason string) error {
	if r.Failed == "" || r.home() == path.Clean(r.Failed) {
		return fmt.Errorf("there is no other folder to move %q to, so it stays", r.file)
	}

	info, err := r.c.Lstat(r.file)
	if err != nil {
		return err
	}
	if !info.IsDir() && e.Version != 0 && (info.Ino() != e.Ino || info.DataVersion() > e.Version) {
		return fmt.Errorf("%q has changed since it arrived, so it stays", r.file)
	}

	parts, err := r.parts()
	if err != nil {
		return err
	}
	return r.moveUnit(parts, r.Failed, reason)
}

// home returns the innermost of In, Done and Failed that has the file, which a person may have run
// the function on again. It is the root if none has.
func (r *jobRun) home() string {
	home := "/"
	for _, folder := range []string{r.In, r.Done, r.Failed} {
		folder = path.Clean(folder)
		if len(folder) > len(home) && isWithin(path.Dir(r.file), folder) {
			home = folder
		}
	}
	return home
}

// moveUnit moves those of the parts that still exist into a folder, under one number. A reason, if
// there is one, is written beside the first.
func (r *jobRun) moveUnit(parts []string, folder, reason string) error {
	parts = slices.DeleteFunc(parts, func(p string) bool { return !r.c.Exists(p) })
	if len(parts) == 0 || r.home() == path.Clean(folder) {
		return nil
	}

	var targets []string
	for _, p := range parts {
		targets = append(targets, path.Join(folder, strings.TrimPrefix(p, r.home())))
	}
	if reason != "" {
		targets = append(targets, targets[0]+reasonEnding)
	}
	n, err := filenames.FreeNumber(func(n int) (bool, error) { return r.c.areFree(targets, n) })
	if err != nil {
		return err
	}

	if err := r.mirrorFolders(path.Dir(parts[0]), folder); err != nil {
		return fmt.Errorf("cannot make the folder for %q in %s: %w", parts[0], folder, err)
	}
	if reason != "" { // first, while its sources are in place
		name := filenames.Numbered(targets[len(parts)], n)
		if err := r.c.WriteFileFrom(name, []byte(reason+"\n"), r.withUnit(r.namedSources())...); err != nil {
			return err
		}
	}
	for i, p := range parts {
		if err := r.c.moveGuarded(p, filenames.Numbered(targets[i], n)); err != nil {
			return fmt.Errorf("cannot move %q into %s: %w", p, folder, err)
		}
	}

	others := ""
	if len(parts) > 1 {
		others = fmt.Sprintf(", and %d more with it", len(parts)-1)
	}
	r.c.Logf("moved %q to %q%s", parts[0], filenames.Numbered(targets[0], n), others)
	return nil
}

// mirrorFolders makes the missing counterparts of a subfolder, and of those above it, in another
// folder. A sender's own folder stays hers: others do not see the names, and she can delete her
// files.
func (r *jobRun) mirrorFolders(dir, folder string) error {
	if dir == r.home() || !isWithin(dir, r.home()) {
		return nil
	}
	target := path.Join(folder, strings.TrimPrefix(dir, r.home()))
	if r.c.Exists(target) {
		return nil
	}

	if err := r.mirrorFolders(path.Dir(dir), folder); err != nil {
		return err
	}
	if err := r.c.MkdirAll(target); err != nil {
		return err
	}

	const othersList, othersWrite = 0o005, 0o022
	source, err := r.c.Lstat(dir)
	if err != nil {
		return err
	}
	made, err := r.c.Lstat(target)
	if err != nil || (source.Mode()&othersList == othersList && (source.Mode()|made.Mode())&othersWrite != 0) {
		return err // a public folder that several users may change stays so
	}
	return r.c.Inherit(target, dir)
}

// moveGuarded moves a file or folder to a free name, where it has no more readers than before.
func (c *Context) moveGuarded(from, to string) error {
	info, err := c.Lstat(from)
	if err != nil {
		return err
	}
	if c.Exists(to) { // two long names were shortened to one
		return pathErr("rename", to, fs.ErrExist)
	}

	err = c.onPaths("rename", from, to, c.host.MoveGuarded)
	if !errors.Is(err, fs.ErrPermission) {
		return err
	}

	// Only its owner can change the permissions of a file, but the function owns a copy.
	switch {
	case info.IsDir():
		err = c.moveEntries(from, to)
	case info.Mode().IsRegular():
		err = c.copyEntry(from, to, info)
	default:
		return c.Rename(from, to)
	}
	if err != nil {
		return err
	}
	return c.Remove(from)
}

// moveEntries moves all that is in a folder into a new one.
func (c *Context) moveEntries(from, to string) error {
	entries, err := c.ReadDir(from)
	if err != nil {
		return err
	}
	if err := c.MkdirAll(to); err != nil {
		return err
	}

	for _, entry := range entries {
		if err := c.moveGuarded(path.Join(from, entry.Name()), path.Join(to, entry.Name())); err != nil {
			return err
		}
	}
	return c.Inherit(to, from)
}

// areFree reports whether all paths are free with a number.
func (c *Context) areFree(paths []string, n int) (bool, error) {
	for _, p := range paths {
		if _, err := c.Lstat(filenames.Numbered(p, n)); !isNotExist(err) {
			return false, err
		}
	}
	return true, nil
}
