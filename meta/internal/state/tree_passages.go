package state

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// A passage lets a guest through a closed directory; see acl.Seal. It must lead only to what is
// shared with her now: neither to what moves into the directory, nor to what was deleted there.

// hasGuests reports whether the access ACL of a directory, which may be nil, closes it and has a
// passage.
func hasGuests(gate acl.List) bool {
	return slices.ContainsFunc(gate, acl.Entry.IsPassage) && gate.Mode()&MayExec == 0
}

// seal closes an inode that moves into a sealed directory to the guests, if the Tx's user could do
// that herself. A file with several names would also close elsewhere. An undo has its own rules.
func (t *txn) seal(n, dir *inode) error {
	hasOneName := n.IsDir() || n.IsRegular() && n.Nlink == 1
	controls := t.tx.Cred.UID == 0 || t.tx.Cred.UID == n.UID
	admitsEverybody := n.Mode&0o007 != 0
	if !dir.HasXattr || !hasOneName || !controls || !admitsEverybody || t.journal.undoes != nil {
		return nil
	}

	// A passage alone, as people give one to a web server, leaves new entries open, and so these too.
	gate, err := barrierOf(t.v, dir)
	closesNewEntries := gate.Default != nil && gate.Default.Mode()&0o007 == 0
	if err != nil || !closesNewEntries || !hasGuests(gate.List) || !t.revised() {
		return err
	}

	self, err := barrierOf(t.v, n)
	if err != nil {
		return err
	}
	noAccounts := func(uint32) (fs.Cred, bool) { return fs.Cred{}, false }
	sealed := acl.NewSeal(&dir.Attr, gate.List, noAccounts).Entry(&n.Attr, self.List)
	stored, err := exists(t.v, keyName(nil, tagXattr, n.Ino, acl.Access))
	if err != nil {
		return err
	}
	n.edited = true
	return t.setACL(n, acl.Access, sealed.Bytes(), stored)
}

// gate returns the barrier of the directory from which a shared inode was deleted, if the directory
// has guests. Otherwise it returns nil.
func (s *since) gate(r kv.Reader) (*acl.Barrier, error) {
	if !s.deleted || s.last.acl == "" {
		return nil, nil
	}
	dir, _, err := lastRights(r, s.last.parent)
	if err != nil {
		return nil, unlessNotFound(err)
	}

	b, err := dir.barrier()
	if err != nil || !hasGuests(b.List) {
		return nil, err
	}
	return &b, nil
}

// refuseGuest ends a guest's share of an inode with its deletion, since nobody can change its ACL
// afterwards.
func (s *since) refuseGuest(r kv.Reader, cred *fs.Cred) error {
	gate, err := s.gate(r)
	if err != nil || gate == nil || gate.Permits(cred, MayRead) || gate.Permits(cred, MayWrite) {
		return err
	}
	return onlyOwner(s.last.uid, cred)
}
