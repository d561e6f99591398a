package result

import (
	"errors"
	"fmt"
	iofs "io/fs"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// The permissions that lead to a file's content, as in an ACL.
const (
	mayRead   = 4
	maySearch = 1
)

// noGroup is an ID that no group can have.
const noGroup = ^uint32(0)

// sources is what the sources of one result say about it.
type sources struct {
	barriers []barrier
	account  func(uid uint32) (*fs.Cred, error)

	audience     acl.Audience
	owner, group uint32
}

// A barrier is a source, or a directory on the way to it.
type barrier struct {
	Inode
	need        uint32 // mayRead for a source, maySearch for a directory above it
	sourceOwner uint32
}

func (b *barrier) audience() acl.Audience {
	if b.need == maySearch {
		return b.ACL.Visitors(&b.Attr)
	}
	return b.ACL.Audience(&b.Attr)
}

// sourcesOf looks at the sources of the result at name.
func (d *Deriver) sourcesOf(name string, from []string) (*sources, error) {
	s := &sources{account: remembering(d.Account)}
	seen := map[string]bool{} // many sources have few different permissions
	for _, source := range from {
		chains, err := d.Files.Barriers(source, name)
		if source == name && d.isUnwritten(name, err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		for _, inodes := range chains {
			s.add(inodes, seen)
		}
	}
	if len(s.barriers) == 0 {
		return nil, iofs.ErrInvalid
	}
	if err := s.intersect(); err != nil {
		return nil, err
	}
	return s, s.chooseOwner(d.UID)
}

// add adds a source and the directories above it, unless equal barriers have been seen.
func (s *sources) add(inodes []Inode, seen map[string]bool) {
	for i, n := range inodes {
		b := barrier{Inode: n, need: maySearch, sourceOwner: inodes[0].UID}
		if i == 0 {
			b.need = mayRead
		}
		if key := fmt.Sprint(b.need, b.sourceOwner, b.UID, b.GID, b.Mode, b.ACL); !seen[key] {
			seen[key] = true
			s.barriers = append(s.barriers, b)
		}
	}
}

// isUnwritten reports whether err, from a lookup of name, means that there is no earlier result:
// name does not exist, or is a symbolic link that must not be followed.
func (d *Deriver) isUnwritten(name string, err error) bool {
	if !errors.Is(err, iofs.ErrPermission) {
		return errors.Is(err, iofs.ErrNotExist)
	}
	a, err := d.Files.Stat(name, false)
	return err == nil && a.Mode.Type() == iofs.ModeSymlink
}

// remembering returns a function that calls account, which may be nil, once for each user.
func remembering(account func(uid uint32) (*fs.Cred, error)) func(uid uint32) (*fs.Cred, error) {
	known := map[uint32]*fs.Cred{}
	return func(uid uint32) (*fs.Cred, error) {
		if cred, ok := known[uid]; ok || account == nil {
			return cred, nil
		}
		cred, err := account(uid)
		if err == nil {
			known[uid] = cred
		}
		return cred, err
	}
}

// intersect sets s.audience to the users who pass all barriers.
func (s *sources) intersect() (err error) {
	all := make([]acl.Audience, len(s.barriers))
	for i := range s.barriers {
		all[i] = s.barriers[i].audience()
	}
	s.audience = acl.Intersect(all, func(uid uint32) (gid uint32, known bool) {
		var cred *fs.Cred
		if err == nil {
			cred, err = s.account(uid)
		}
		if cred == nil {
			return 0, false
		}
		return cred.GID, true
	})
	return err
}

// chooseOwner sets the owner and group for a result of a function that runs as uid.
func (s *sources) chooseOwner(uid uint32) error {
	first := &s.barriers[0]
	s.group = first.GID
	s.owner = uid
	if uid != 0 {
		return nil
	}
	readable, err := s.areReadableBy(first.UID)
	if readable {
		s.owner = first.UID
	}
	return err
}

// areReadableBy reports whether a user can read all sources.
func (s *sources) areReadableBy(uid uint32) (bool, error) {
	for i := range s.barriers {
		b := &s.barriers[i]
		audience := b.audience()
		if uid == 0 || uid == b.UID || audience.IsPublic() { // an owner could change the mode
			continue
		}
		cred, err := s.account(uid)
		if err != nil {
			return false, err
		}
		if !b.admits(uid, cred) {
			return false, nil
		}
	}
	return true, nil
}

// admits reports whether a user passes the barrier. cred is nil if her groups are unknown.
func (b *barrier) admits(uid uint32, cred *fs.Cred) bool {
	if cred != nil {
		return b.ACL.Permits(&b.Attr, cred, b.need)
	}
	if uid == b.sourceOwner { // above her own file, she is in the directory's group if she needs to be
		inGroup := b.ACL.Permits(&b.Attr, &fs.Cred{UID: uid, GID: b.GID}, b.need)
		return inGroup || b.ACL.Permits(&b.Attr, &fs.Cred{UID: uid, GID: noGroup}, b.need)
	}
	audience := b.audience()
	return audience.SurelyAdmits(uid)
}

// wouldLeakThrough reports whether a user who must not read the result could have opened the old
// file. Her descriptor would survive a change of owner and ACL.
func (s *sources) wouldLeakThrough(old *Inode) bool {
	if s.audience.IsPublic() {
		return false
	}
	if old.UID != s.owner {
		return true
	}
	sameReader := func(a, b acl.Entry) bool { return a.Same(b) && a.Perm&mayRead == b.Perm&mayRead }
	wanted := s.audience.List(old.UID, old.GID, false)
	isPrivate := old.Mode&0o044 == 0
	return !isPrivate && !slices.EqualFunc(old.List().Effective(), wanted.Effective(), sameReader)
}
