package result

import (
	"errors"
	"fmt"
	iofs "io/fs"
	"path"
	"slices"
)

// ErrUnguarded says that a file would gain readers at another name, and that the function cannot
// prevent that. The function would own a copy, and could close it.
var ErrUnguarded = fmt.Errorf("it would gain readers there: %w", iofs.ErrPermission)

// Move renames a file or directory after Guard, and creates the missing parents of name.
func (d *Deriver) Move(old, name string) error {
	if err := d.Guard(old, name); err != nil {
		return err
	}
	return d.WithParents(name, func() error { return d.Files.Rename(old, name) })
}

// Guard prepares a file or directory for another name. It closes the file to the users whom only
// the directories above its old name keep out. Errors: ErrUnguarded.
func (d *Deriver) Guard(old, name string) error {
	if path.Dir(old) == path.Dir(name) {
		return nil
	}
	a, err := d.Files.Stat(old, false)
	if err != nil || !a.Mode.IsRegular() && !a.Mode.IsDir() { // a symbolic link guards nothing
		return err
	}

	chains, err := d.Files.Barriers(old, name)
	if err != nil || !slices.ContainsFunc(chains, leavesClosedDir) {
		return err
	}
	above, err := d.dirsAbove(name, old)
	if err != nil {
		return err
	}
	file, err := d.Files.Inode(old)
	if err != nil {
		return err
	}

	limit := d.Limit(chains, above)
	limit.sources.barriers = slices.DeleteFunc(limit.sources.barriers, func(b barrier) bool { return b.need == mayRead })
	list, err := limit.Apply(&file)
	switch {
	case err != nil || slices.Equal(list, file.List()):
		return err
	case !file.IsDir() && file.Nlink > 1: // its other names must keep their permissions
		return ErrUnguarded
	case d.UID != 0 && d.UID != file.UID:
		return ErrUnguarded
	}
	return d.Files.SetACL(old, list)
}

// leavesClosedDir reports whether a chain of Files.Barriers has a directory that keeps a user out.
func leavesClosedDir(chain []Inode) bool {
	return slices.ContainsFunc(chain[1:], func(dir Inode) bool { return !dir.AdmitsAll() })
}

// dirsAbove returns the existing directories above name, of which those above other may be missing.
func (d *Deriver) dirsAbove(name, other string) ([]Inode, error) {
	for dir := path.Dir(name); dir != "/"; dir = path.Dir(dir) {
		chains, err := d.Files.Barriers(dir, other)
		if err == nil {
			return chains[0], nil
		}
		if !errors.Is(err, iofs.ErrNotExist) {
			return nil, err
		}
	}
	return nil, nil
}
