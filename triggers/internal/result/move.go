package result

import (
	"cmp"
	"errors"
	"fmt"
	iofs "io/fs"
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs/acl"
)

// ErrUnguarded says that a file would gain readers at another name, and that the function cannot
// prevent that. The function would own a copy, and could close it.
var ErrUnguarded = fmt.Errorf("it would gain readers there: %w", iofs.ErrPermission)

// Move renames a file or directory under Guard, and creates the missing parents of name.
func (d *Deriver) Move(old, name string) error {
	return d.WithParents(name, func() error { return d.Guard(old, name, d.Files.Rename) })
}

// Guard calls move, which gives a file or directory another name. It first closes the file to the
// users whom only the directories above its old name keep out. Errors: ErrUnguarded.
func (d *Deriver) Guard(old, name string, move func(old, name string) error) error {
	file, list, err := d.guardFor(old, name)
	switch {
	case err != nil:
		return err
	case list == nil || slices.Equal(list, file.List()):
		return move(old, name)
	case !file.IsDir() && file.Nlink > 1: // its other names must keep their permissions
		return ErrUnguarded
	case d.UID != 0 && d.UID != file.UID:
		return ErrUnguarded
	}

	if err := d.Files.SetACL(old, list); err != nil {
		return err
	}
	if err := move(old, name); err != nil {
		return cmp.Or(d.Files.SetACL(old, file.List()), err)
	}
	return nil
}

// guardFor returns the file at old, and the ACL with which it gains no reader at name. The ACL is
// nil if the file leaves no closed directory.
func (d *Deriver) guardFor(old, name string) (file Inode, list acl.List, err error) {
	if path.Dir(old) == path.Dir(name) {
		return file, nil, nil
	}
	a, err := d.Files.Stat(old, false)
	if err != nil || !a.Mode.IsRegular() && !a.Mode.IsDir() { // a symbolic link guards nothing
		return file, nil, err
	}

	chains, err := d.Files.Barriers(old, name)
	if err != nil || !slices.ContainsFunc(chains, leavesClosedDir) {
		return file, nil, err
	}
	above, err := d.dirsAbove(name, old)
	if err == nil {
		file, err = d.Files.Inode(old)
	}
	if err != nil {
		return file, nil, err
	}

	limit := d.Limit(chains, above)
	limit.sources.barriers = slices.DeleteFunc(limit.sources.barriers, func(b barrier) bool { return b.need == mayRead })
	list, err = limit.Apply(&file)
	return file, list, err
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
