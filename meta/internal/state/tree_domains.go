package state

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// Only the Tx knows who takes an inode across the border of an fs.Domain, so two facts are recorded
// here:
//
//   - A user who puts his own inode into another user's share gives it to her. The console then
//     lets her decide about the inode even if she may not read it. She gets nothing by moving his
//     inode there herself, and the call of a function gives nothing.
//   - A user who moves another user's inode out of a domain that is not his own takes it out. As
//     if he had deleted the tree, its anchors end and the trash keeps it; see past_takenout.go.
//
// Neither applies to what an administrator or an undo does.

// A gift says that the user by has put an inode into a share of the user to.
type gift struct{ by, to uint32 }

// isAdministrator reports whether a user is root, or has the file system's root directory.
func isAdministrator(uid uint32, get getter) (bool, error) {
	if uid == 0 {
		return true, nil
	}
	root, err := get(fs.RootIno)
	return err == nil && root.UID == uid, err
}

// ignoresDomains reports whether the Tx neither gives nor takes out.
func (t *txn) ignoresDomains() (bool, error) {
	if t.journal.undoes != nil || !t.upgraded() || !t.revised() {
		return true, nil
	}
	return isAdministrator(t.tx.Cred.UID, t.inode)
}

// isSharedToChange reports whether a directory lets a named user or group change its new entries.
// The entry of the user except does not count.
func isSharedToChange(r kv.Reader, dir *inode, except uint32) (bool, error) {
	if !dir.HasXattr {
		return false, nil
	}
	inherited, err := loadACL(r, dir.Ino, acl.Default)
	return slices.ContainsFunc(inherited, func(e acl.Entry) bool {
		return e.Named() && e.Perm&MayWrite != 0 && !e.Same(acl.Entry{Tag: acl.NamedUser, ID: except})
	}), err
}

// An ownership is what the way to a directory says about its owners.
type ownership struct {
	fs.Domain
	// holder has the highest directory on the way that a user has, also within a team's. It is 0 if
	// there is none.
	holder uint32
}

func ownershipOf(r kv.Reader, get getter, dir fs.Ino) (p ownership, err error) {
	err = ascend(dir, get, func(n *inode) (bool, error) {
		isPublic, err := isAdministrator(n.UID, get)
		if err != nil || n.Ino == fs.RootIno {
			return false, err
		}
		if !isPublic {
			p = ownership{fs.Domain{Dir: n.Ino, Owner: n.UID}, n.UID}
			return true, nil
		}

		isTeams, err := isSharedToChange(r, n, n.UID)
		if isTeams {
			p.Domain = fs.Domain{Dir: n.Ino}
		}
		return true, err
	})
	return p, err
}

// giftIn returns what the Tx's user makes of his inodes by putting them into a directory.
func (t *txn) giftIn(dir *inode) (gift, error) {
	_, isCall := t.tx.Ops[len(t.tx.Ops)-1].(*fs.Ack)
	if isCall || !dir.HasXattr && dir.Gift.to == 0 {
		return gift{}, nil
	}
	if ignores, err := t.ignoresDomains(); ignores || err != nil {
		return gift{}, err
	}

	p, err := ownershipOf(t.v, t.inode, dir.Ino)
	if err != nil || p.holder == 0 || p.holder == t.tx.Cred.UID {
		return gift{}, err
	}
	isShare, err := isSharedToChange(t.v, dir, p.holder)
	if !isShare && dir.Gift.to != p.holder {
		return gift{}, err
	}
	return gift{t.tx.Cred.UID, p.holder}, err
}

// crossDomains records what a rename gives and takes out.
func (t *txn) crossDomains(m *move, exchange bool) error {
	if m.from == m.to {
		return nil
	}
	if ignores, err := t.ignoresDomains(); ignores || err != nil {
		return err
	}
	if err := t.cross(m.n, m.from, m.to); err != nil || !exchange {
		return err
	}
	return t.cross(m.old, m.to, m.from)
}

func (t *txn) cross(top, from, to *inode) error {
	mover := t.tx.Cred.UID
	left, err := t.domainLeft(from, to)
	if err != nil {
		return err
	}
	before, err := t.giftIn(from)
	after, other := t.giftIn(to)
	keepsGifts := before == after && (top.UID != mover || top.Gift == after)
	if err = orElse(err, other); err != nil || left == 0 && keepsGifts {
		return err
	}

	// Of a tree that is too large, the upper levels are given. The console names the rest.
	tree, err := t.treeOf(top)
	if err != nil && (err != errLargeTree || left != 0) {
		return t.refuseWhole(top, err)
	}
	takesOut := left != 0 && slices.ContainsFunc(tree, func(n *inode) bool { return n.UID != mover })
	for _, n := range tree {
		if n.UID == mover && n.Gift != after {
			n.Gift = after
			n.touch()
		}
		if !takesOut {
			continue
		}

		if err := t.takeAnchor(n); err != nil {
			return err
		}
		if n.takenFrom == 0 && n.Flags&fs.NoDump == 0 && t.c.History.Mode == fs.HistoryOn {
			n.takenFrom = left
			n.touch()
		}
	}
	return nil
}

// domainLeft returns the directory of the domain that the Tx's user takes something from, or 0.
func (t *txn) domainLeft(from, to *inode) (fs.Ino, error) {
	source, err := ownershipOf(t.v, t.inode, from.Ino)
	if err != nil || source.Dir == 0 {
		return 0, err
	}
	target, err := ownershipOf(t.v, t.inode, to.Ino)
	if err != nil || !source.IsLeft(t.tx.Cred.UID, target.Domain) {
		return 0, err
	}
	return source.Dir, nil
}

// treeOf returns an inode and all below it, level by level. With errLargeTree, it returns the
// levels that fit into fs.MaxCarried.
func (t *txn) treeOf(top *inode) (tree []*inode, err error) {
	entries := uint64(0)
	for level := []*inode{top}; len(level) > 0; {
		tree = append(tree, level...)
		for _, n := range level {
			entries += n.Entries
		}
		if entries > fs.MaxCarried {
			return tree, errLargeTree
		}
		if level, err = t.nextLevel(level); err != nil {
			return tree, err
		}
	}
	return tree, nil
}

// domainXattr returns the value of fs.DomainXattr.
func domainXattr(r kv.Reader, dir fs.Ino) ([]byte, error) {
	p, err := ownershipOf(r, func(ino fs.Ino) (*inode, error) { return getInode(r, ino) }, dir)
	return p.Append(nil), err
}

// givenToXattr returns the value of fs.GivenToXattr.
func givenToXattr(r kv.Reader, ino fs.Ino) ([]byte, error) {
	n, err := getInode(r, ino)
	if err != nil {
		return nil, err
	}
	isResult := n.Origin.Trigger != "" // it may be closed because of what the call has read
	if n.Gift.to == 0 || n.Gift.by != n.UID || isResult {
		return nil, fs.KindNoAttr
	}
	return fs.AppendUint(nil, n.Gift.to), nil
}
