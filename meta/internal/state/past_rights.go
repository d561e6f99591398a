package state

import (
	"bytes"
	"math"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// An inode in the past needs the permissions of then, and the last ones since:
//
//   - those that it has now, or had when it was deleted
//   - if it has moved to another directory, search permission on the way there
//   - if it was replaced by another file of its owner, as editors save, those of the newest file of
//     that series; see history_replace.go
//   - if it was shared and has been deleted, more than a passage through its directory
//
// The last permissions of a reaped inode are those of its newest before-image. If they are not, the
// reaper stores them under tagRights, where they stay for as long as the inode has before-images.

// rights is what controls access to an inode.
type rights struct {
	mode, uid, gid uint32
	parent         fs.Ino
	acl            string // the encoded access ACL, if any
	replaced       replacement
}

func (x *rights) append(b []byte) []byte {
	b = fs.AppendUint(fs.AppendUint(fs.AppendUint(b, x.mode), x.uid), x.gid)
	b = fs.AppendBytes(fs.AppendUint(b, x.parent), x.acl)
	if x.replaced.name == "" {
		return b
	}
	return fs.AppendUint(fs.AppendBytes(b, x.replaced.name), x.replaced.series)
}

func (x *rights) decode(d *fs.Decoder) {
	*x = rights{d.Uint32(), d.Uint32(), d.Uint32(), fs.Ino(d.Uint()), d.String(), replacement{}}
	if len(d.B) > 0 {
		x.replaced = replacement{d.String(), fs.Ino(d.Uint())}
	}
}

func rightsOf(r kv.Reader, n *inode) (rights, error) {
	list, err := rawACL(r, n)
	return rights{n.Mode, n.UID, n.GID, n.Parent, string(list), n.replacement()}, err
}

// rawACL returns a copy of an inode's encoded access ACL, or nil.
func rawACL(r kv.Reader, n *inode) ([]byte, error) {
	if !n.HasXattr {
		return nil, nil
	}
	v, _, err := r.Get(keyName(nil, tagXattr, n.Ino, acl.Access))
	if err != nil {
		return nil, storage(err)
	}
	return bytes.Clone(v), nil
}

// check returns KindAccess unless the rights grant a user other than root what mask asks for.
func (x *rights) check(cred *fs.Cred, mask uint32) error {
	b, err := x.barrier()
	if err == nil && !b.Permits(cred, mask) {
		err = fs.KindAccess
	}
	return err
}

// eachImageOf calls fn for the before-images of an inode's own record, newest first, each with the
// view that has it.
func eachImageOf(r kv.Reader, ino fs.Ino, fn func(kv.Reader, *inode) (more bool, err error)) error {
	key := key1(nil, tagInode, ino)
	return scan(r, keyImage(key, 0), keyImage(key, math.MaxUint64), true, func(ik, v []byte) (bool, error) {
		n := new(inode)
		m, err := parseImage(ik, v)
		err = orElse(err, parse(ik, m.val, n.decode))
		if err != nil {
			return false, err
		}
		return fn(view{r, m.died}, n)
	})
}

// lastRights returns the rights that an inode has or had last, and the inode if it still has a
// name. KindNotFound if history has nothing of it.
func lastRights(r kv.Reader, ino fs.Ino) (last rights, named *inode, err error) {
	n, err := getInode(r, ino)
	if err == nil {
		last, err = rightsOf(r, n)
		if n.Nlink == 0 {
			n = nil
		}
		return last, n, err
	}
	if err != fs.KindNotFound {
		return last, nil, err
	}
	known, err := load(r, key1(nil, tagRights, ino), last.decode)
	if known || err != nil {
		return last, nil, err
	}
	err = eachImageOf(r, ino, func(then kv.Reader, n *inode) (_ bool, err error) {
		known = true
		last, err = rightsOf(then, n)
		return false, err
	})
	if err == nil && !known {
		err = fs.KindNotFound
	}
	return last, nil, err
}

// keepRights stores the rights of an orphan that is about to be deleted, unless all of its
// before-images have them. Any of those may come to be the newest.
func (t *txn) keepRights(n *inode) error {
	if !t.upgraded() || t.c.History.Images == 0 {
		return nil
	}
	last, err := rightsOf(t.v, n)
	if err != nil {
		return err
	}
	key := key1(nil, tagRights, n.Ino)
	needed, err := exists(t.v, key) // an undo has brought it back since
	if !needed && err == nil {
		err = eachImageOf(t.v.Base(), n.Ino, func(then kv.Reader, old *inode) (bool, error) {
			was, err := rightsOf(then, old)
			needed = was != last
			return !needed, err
		})
	}
	if needed {
		t.v.Set(key, last.append(nil))
	}
	return err
}

// dropRights deletes what keepRights has stored, once the inode has no before-image left.
func (t *txn) dropRights(ino fs.Ino) error {
	key := key1(nil, tagRights, ino)
	stored, err := exists(t.v, key)
	if !stored || err != nil {
		return err
	}
	needed, err := hasImages(t.v, ino)
	if !needed {
		t.v.Delete(key)
	}
	return err
}

func hasImages(r kv.Reader, ino fs.Ino) (bool, error) {
	key := key1(nil, tagInode, ino)
	keys, err := firstKeys(r, keyImage(key, 0), keyImage(key, math.MaxUint64), 1)
	return len(keys) > 0, err
}

// since is what has become of the rights of an inode in the past.
type since struct {
	then, last rights
	named      *inode  // the present inode, if it has a name
	successor  *rights // of the file that has replaced it, if any
	deleted    bool    // neither it nor a successor has a name
	takenOut   bool    // it only counts as deleted; see past_takenout.go
	// unknown is set for a folder of the trash if history has lost the end of its directory, and
	// for a replaced file if the series has left its name.
	unknown bool
}

func (p *pastInode) since(r kv.Reader) (s since, err error) {
	s.then, err = rightsOf(p.view, p.n)
	if err != nil {
		return s, err
	}
	if s.takenOut, err = isOutside(r, p.n.Ino, p.takenFrom); s.takenOut || err != nil {
		s.last, s.deleted = s.then, true
		return s, err
	}
	s.last, s.named, err = lastRights(r, p.n.Ino)
	if err == fs.KindNotFound {
		s.unknown = true
		return s, nil
	}
	s.deleted = s.named == nil
	if err != nil || s.named != nil || !p.n.IsRegular() {
		return s, err
	}
	replaced := s.last.replaced
	s.last.replaced = replacement{} // the rest is compared with other rights
	if replaced.name == "" {
		// It was deleted. It may have been made again, as git does, or have been an editor's backup.
		name := strings.TrimSuffix(p.n.Name, "~")
		s.successor, err = rightsAt(r, p.n.Parent, name, func(n *inode) bool { return n.UID == p.n.UID })
		s.deleted = s.successor == nil
		return s, err
	}
	taken, err := exists(r, keyName(nil, tagEntry, s.last.parent, replaced.name))
	if err != nil {
		return s, err
	}
	s.deleted = !taken
	s.successor, err = rightsOfSeries(r, s.last.parent, replaced)
	s.unknown = s.successor == nil
	return s, err
}

// rightsAt returns the rights of the regular file that has a name, or nil if no matching one has.
func rightsAt(r kv.Reader, dir fs.Ino, name string, matches func(*inode) bool) (*rights, error) {
	var e entry
	taken, err := load(r, keyName(nil, tagEntry, dir, name), e.decode)
	if !taken || err != nil || e.Type != fs.ModeRegular {
		return nil, err
	}
	n, err := getInode(r, e.Ino)
	if err != nil || !matches(n) {
		return nil, dangling(err, e.Ino)
	}
	x, err := rightsOf(r, n)
	return &x, err
}

// compareWithNow sets attr.Now if the permissions of then are not all that counts.
func (p *pastInode) compareWithNow(r kv.Reader) error {
	s, err := p.since(r)
	if err != nil {
		return err
	}
	gate, err := s.gate(r)
	successorDiffers := s.successor != nil && *s.successor != s.then
	if s.unknown || s.last != s.then || successorDiffers || gate != nil {
		p.attr.Now = p.n.Ino
	}
	return err
}

// accessPast implements Access for an inode in the past.
func accessPast(r kv.Reader, ino fs.Ino, cred *fs.Cred, mask uint32) error {
	p, err := findPast(r, ino)
	if err != nil {
		return err
	}
	return p.access(r, cred, mask, false)
}

// access is accessPast. A Tx that is replayed admits guests, as the release that has logged it did.
func (p *pastInode) access(r kv.Reader, cred *fs.Cred, mask uint32, admitsGuests bool) error {
	if mask&MayWrite != 0 {
		return fs.KindReadOnly
	}
	err := Access(p.view, &p.n.Attr, cred, mask)
	if err != nil || p.attr.Now == 0 || cred.UID == 0 {
		return err
	}
	s, err := p.since(r)
	switch {
	case err != nil:
		return err
	case s.unknown && p.n.IsDir():
		return onlyOwner(s.then.uid, cred)
	case s.unknown:
		err = onlyOwner(s.last.uid, cred)
	case s.successor != nil:
		err = s.successor.check(cred, mask)
	}
	err = orElse(err, s.last.check(cred, mask))
	if err != nil {
		return err
	}
	if err := s.mayReach(r, cred); err != nil || admitsGuests {
		return err
	}
	return s.refuseGuest(r, cred)
}

// accessAsInFormat4 is Access as release 0.3.0 decided it for an inode in the past. The Txs in a
// log of format 4 follow this rule.
func (p *pastInode) accessAsInFormat4(r kv.Reader, cred *fs.Cred, mask uint32) error {
	err := Access(p.view, &p.n.Attr, cred, mask)
	if err != nil {
		return err
	}
	_, named, err := lastRights(r, p.n.Ino)
	if err != nil || named == nil {
		return err
	}
	return Access(r, &named.Attr, cred, mask)
}

func onlyOwner(owner uint32, cred *fs.Cred) error {
	if cred.UID != owner {
		return fs.KindAccess
	}
	return nil
}

// folders returns the directories that have the inode, or had it last.
func (s *since) folders(r kv.Reader) ([]fs.Ino, error) {
	if s.named == nil {
		return []fs.Ino{s.last.parent}, nil
	}
	return foldersOfInode(r, s.named)
}

// mayReach checks that the inode is still in its directory of then, or in one that the user can
// get to.
func (s *since) mayReach(r kv.Reader, cred *fs.Cred) error {
	dirs, err := s.folders(r)
	if err != nil {
		return err
	}
	for _, dir := range dirs {
		if dir == s.then.parent {
			return nil
		}
		err = maySearchTo(r, dir, cred)
		if err == fs.KindNotFound {
			err = onlyOwner(s.last.uid, cred)
		}
		if err != fs.KindAccess {
			break
		}
	}
	return err
}

// maySearchTo checks for search permission on a directory and all above it, by their last rights.
func maySearchTo(r kv.Reader, dir fs.Ino, cred *fs.Cred) error {
	for range maxDepth {
		last, _, err := lastRights(r, dir)
		if err == nil {
			err = last.check(cred, MayExec)
		}
		if err != nil || dir == fs.RootIno {
			return err
		}
		dir = last.parent
	}
	return fs.KindAccess
}

// foldersOfInode returns the directories in which an inode has a name, each once.
func foldersOfInode(r kv.Reader, n *inode) (dirs []fs.Ino, err error) {
	if n.Nlink == 0 {
		return nil, nil
	}
	dirs = []fs.Ino{n.Parent}
	if n.IsDir() || n.Nlink == 1 {
		return dirs, nil
	}
	err = scan(r, key1(nil, tagBack, n.Ino), key1(nil, tagBack, n.Ino+1), false, func(k, _ []byte) (bool, error) {
		dir := fs.Ino(number(k[8:]))
		if dir != n.Parent && dir != dirs[len(dirs)-1] {
			dirs = append(dirs, dir)
		}
		return true, nil
	})
	return dirs, err
}

// namesOfInode returns the names of an inode that has some.
func namesOfInode(r kv.Reader, n *inode) (names []nameIn, err error) {
	if n.IsDir() || n.Nlink == 1 {
		return []nameIn{{n.Parent, n.Name}}, nil
	}
	err = scan(r, key1(nil, tagBack, n.Ino), key1(nil, tagBack, n.Ino+1), false, func(k, _ []byte) (bool, error) {
		names = append(names, nameOfBack(k))
		return true, nil
	})
	return names, err
}
