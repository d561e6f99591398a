// Package result gives the files that a function derives from other files their owner and ACL.
// [wake.Context.WriteFileFrom] documents the rules. A node and package waketest both use a Deriver,
// each on its own Files.
//
// The invariant is that no user other than its owner can read a result, unless she could read all
// of its sources. The directories that contain both the source and the result guard both, so they
// do not count.
package result

import (
	"errors"
	iofs "io/fs"
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/triggers/wake"
)

// An Inode is a file or directory with its access ACL, which may be nil.
type Inode struct {
	fs.Attr
	ACL acl.List
}

// Files is the file system of one call. Its errors are those of a wake.Host.
type Files interface {
	// These are the methods of a wake.Host.
	Stat(path string, follow bool) (wake.Attr, error)
	Open(path string, flag wake.OpenFlag, perm iofs.FileMode) (wake.HostFile, wake.Attr, error)
	Remove(path string) error
	Rename(oldPath, newPath string) error
	SetAttr(path string, change wake.Change) error

	// Barriers returns source, following symbolic links, and then the directories above it that do
	// not contain result. result need not exist. A source that stands for others, as a file in the
	// work folder does, has one such list for each.
	Barriers(source, result string) ([][]Inode, error)
	// Inode returns a file or directory, following symbolic links.
	Inode(name string) (Inode, error)
	// SetACL replaces an access ACL, and with it the permission bits.
	SetACL(name string, list acl.List) error
	// MakeResultDir creates one directory that is to hold results; see DirUmask.
	MakeResultDir(name string) error
}

// A Deriver makes results on behalf of a function.
type Deriver struct {
	Files Files
	UID   uint32 // of the function
	// Account returns the identity of a user of the console, or nil if the ID has never had an
	// account. Account may be nil.
	Account func(uid uint32) (*fs.Cred, error)
	// Publishes reports whether a result at a path is to be like any new file there, whatever its
	// sources are. It may be nil.
	Publishes func(name string) bool
	// DefaultACL returns the directory of a file, with its default ACL in place of the access ACL.
	// It may be nil.
	DefaultACL func(name string) (Inode, error)
	// Above returns the directory of a file. It may be nil.
	Above func(name string) (Inode, error)
}

func (d *Deriver) publishes(name string) bool { return d.Publishes != nil && d.Publishes(name) }

// Create opens name for writing, as an empty file with the owner and ACL of a result of the sources
// in from. It returns fs.ErrInvalid if there is no source.
func (d *Deriver) Create(name string, from []string) (wake.HostFile, error) {
	s, err := d.sourcesOf(name, from)
	if err != nil {
		return nil, err
	}
	kept, err := d.keepOrRemove(name, s)
	if err != nil {
		return nil, err
	}
	var f wake.HostFile
	err = d.WithParents(name, func() (err error) {
		f, _, err = d.Files.Open(name, wake.OpenWrite|wake.OpenCreate|wake.OpenTrunc, 0o644)
		return err
	})
	if err != nil {
		return nil, err
	}
	if d.publishes(name) {
		return f, nil
	}
	file, err := d.Files.Inode(name)
	if err == nil {
		err = d.restrict(name, &file, s, !kept)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// Restrict gives an existing file or directory the owner and ACL of a result. It returns
// fs.ErrPermission instead of changing the owner of a file that has other hard links.
func (d *Deriver) Restrict(name string, from []string) error {
	s, err := d.sourcesOf(name, from)
	if err != nil {
		return err
	}
	file, err := d.Files.Inode(name)
	if err != nil || d.publishes(name) {
		return err
	}
	if !file.IsDir() && file.Nlink > 1 && file.UID != s.owner {
		return iofs.ErrPermission
	}
	return d.restrict(name, &file, s, true)
}

// keepOrRemove reports whether the result can be written into the file at name. Otherwise nothing
// has that name afterwards.
func (d *Deriver) keepOrRemove(name string, s *sources) (kept bool, err error) {
	a, err := d.Files.Stat(name, false)
	switch {
	case errors.Is(err, iofs.ErrNotExist):
		return false, nil
	case err != nil:
		return false, err
	case a.Mode.IsDir():
		return false, wake.ErrIsDir
	case !a.Mode.IsRegular() || a.Nlink > 1: // never write through a link
		return false, d.Files.Remove(name)
	}
	old, err := d.Files.Inode(name)
	if err != nil {
		return false, err
	}
	// A published result is made anew unless everybody can read it: its sources may have closed it.
	isFit := !s.wouldLeakThrough(&old)
	if d.publishes(name) {
		isFit = old.AdmitsAll()
	}
	if isFit {
		return true, nil
	}
	err = d.Files.Remove(name)
	if !errors.Is(err, iofs.ErrPermission) {
		return false, err
	}
	// A function that may write the file but not its directory can only tighten the permissions.
	if old.UID == s.owner || d.publishes(name) {
		return true, nil
	}
	if trusted, lookupErr := s.areReadableBy(old.UID); trusted || lookupErr != nil {
		return true, lookupErr
	}
	return false, err
}

// WithParents calls create, and once more after making the parent of name if that was missing.
func (d *Deriver) WithParents(name string, create func() error) error {
	err := create()
	parent := path.Dir(name)
	if !errors.Is(err, iofs.ErrNotExist) || parent == "/" {
		return err
	}

	// If the parent exists after all, another call has just made it, or it is a dangling symbolic
	// link. create tells which.
	err = d.WithParents(parent, func() error { return d.Files.MakeResultDir(parent) })
	if err != nil && !errors.Is(err, iofs.ErrExist) {
		return err
	}
	return create()
}

// restrict sets the owner, group and ACL of a result. mayBeNew says that the call may have created
// it.
func (d *Deriver) restrict(name string, file *Inode, s *sources, mayBeNew bool) error {
	if err := d.chown(name, file, s); err != nil {
		return err
	}
	if err := d.admitTeam(name, s); err != nil {
		return err
	}
	list := s.audience.List(file.UID, file.GID, file.IsDir())
	if file.IsDir() {
		var err error
		if list, err = d.withoutGuests(name, file, list, s); err != nil {
			return err
		}
	}
	if !file.IsDir() && file.Mode&(fs.ModeSetUID|fs.ModeSetGID|fs.ModeSticky) != 0 {
		if err := d.Files.SetAttr(name, wake.Change{Mode: new(iofs.FileMode(list.Mode()))}); err != nil {
			return err
		}
	}
	// A new file inherits the default ACL that its directory has at the commit, which may name
	// further readers by then. A precondition on the directory would make all calls that write there
	// conflict, so the transaction sets the ACL even if it looks right.
	couldGainReaders := mayBeNew && !s.audience.IsPublic()
	if slices.Equal(list, file.List()) && !couldGainReaders {
		return nil
	}
	return d.Files.SetACL(name, list)
}

// admitTeam lets those readers of a result change it who could change any new file beside it.
func (d *Deriver) admitTeam(name string, s *sources) error {
	if d.DefaultACL == nil {
		return nil
	}
	dir, err := d.DefaultACL(name)
	if err != nil || dir.ACL == nil {
		return err
	}

	var newGroup *uint32
	if dir.Mode&fs.ModeSetGID != 0 {
		newGroup = &dir.GID
	}
	s.audience.AdmitWriters(dir.ACL, newGroup)
	return nil
}

// chown gives a result its owner and group as far as the function may, and updates file.
func (d *Deriver) chown(name string, file *Inode, s *sources) error {
	var change wake.Change
	if d.UID == 0 && file.UID != s.owner {
		change.UID = &s.owner
	}
	if file.GID != s.group {
		change.GID = &s.group
	}
	if change == (wake.Change{}) {
		return nil
	}
	err := d.Files.SetAttr(name, change)
	if d.UID != 0 && errors.Is(err, iofs.ErrPermission) { // the ACL names the group instead
		return nil
	}
	if change.UID != nil {
		file.UID = s.owner
	}
	file.GID = s.group
	return err
}

// AdmitsAll reports whether every user may read a file, or enter a directory.
func (n *Inode) AdmitsAll() bool {
	switch {
	case n.ACL != nil:
		audience := n.ACL.Audience(&n.Attr)
		if n.IsDir() {
			audience = n.ACL.Visitors(&n.Attr)
		}
		return audience.IsPublic()
	case n.IsDir():
		return n.Mode&0o111 == 0o111
	}
	return n.Mode&0o444 == 0o444
}

// SetList replaces the ACL, and with it the permission bits.
func (n *Inode) SetList(list acl.List) { n.ACL, n.Mode = list, n.Mode&^0o777|list.Mode() }

// ListFor returns the ACL for a copy of another owner and group, which admits no further user.
func (n *Inode) ListFor(uid, gid uint32) acl.List {
	open := fs.Attr{UID: uid, GID: gid, Mode: n.Mode&0o700 | 0o077}
	noAccount := func(uint32) (fs.Cred, bool) { return fs.Cred{}, false }
	return acl.FromMode(open.Mode).Limit(&open, n.ACL, &n.Attr, noAccount)
}

// List returns the ACL, or the one that the permission bits stand for.
func (n *Inode) List() acl.List {
	if n.ACL == nil {
		return acl.FromMode(n.Mode)
	}
	return n.ACL
}

// DirUmask returns the umask for a directory of results that is created with mode 0777 in above,
// where a default ACL takes the place of the umask. Whoever may remove the new directory from above
// may empty it too, since she could replace it anyway. sameGroup says that it has the group of
// above.
func DirUmask(above *Inode, sameGroup bool) uint32 {
	const usual = 0o022
	if above.Mode&fs.ModeSticky != 0 {
		return usual
	}
	writers := above.Mode &^ above.ACL.Denied()
	if !sameGroup && writers&usual != usual {
		return usual
	}
	return usual &^ writers
}
