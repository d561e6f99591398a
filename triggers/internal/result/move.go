package result

import (
	iofs "io/fs"
	"slices"
)

// Move renames a file or directory, and creates the missing parents of name. If it leaves a
// directory that not all users may enter, it first gets the permissions of a result of itself.
// Move returns fs.ErrPermission if the function cannot give it those.
func (d *Deriver) Move(old, name string) error {
	a, err := d.Files.Stat(old, false)
	if err != nil {
		return err
	}
	if a.Mode.IsRegular() || a.Mode.IsDir() { // a symbolic link guards nothing
		if err := d.keepGuarded(old, name); err != nil {
			return err
		}
	}
	return d.withParents(name, func() error { return d.Files.Rename(old, name) })
}

// keepGuarded gives old the protection of those directories above it that do not contain name.
func (d *Deriver) keepGuarded(old, name string) error {
	s, err := d.sourcesOf(name, []string{old})
	if err != nil {
		return err
	}
	isClosed := func(b barrier) bool {
		audience := b.audience()
		return b.need == maySearch && !audience.IsPublic()
	}
	if !slices.ContainsFunc(s.barriers, isClosed) {
		return nil
	}

	file, err := d.Files.Inode(old)
	if err != nil {
		return err
	}
	if file.IsDir() { // its readers will be able to enter it
		s.barriers = append(s.barriers, barrier{Inode: file, need: maySearch, sourceOwner: file.UID})
		if err := s.intersect(); err != nil {
			return err
		}
	} else if file.Nlink > 1 { // its other names must keep their permissions
		return iofs.ErrPermission
	}
	return d.restrict(old, &file, s, false)
}
