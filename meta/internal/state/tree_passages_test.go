package state

import (
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

const guestUser, memberUser = 7, 8

// office returns the closed directory /office, which has a member and a guest.
func (w *world) office(inheritedMode uint32) fs.Ino {
	dir := w.mkdir(fs.RootIno, "office")
	gate := acl.FromMode(0o700).
		With(acl.Entry{Tag: acl.NamedGroup, ID: guestUser, Perm: MayExec}).
		With(acl.Entry{Tag: acl.NamedGroup, ID: memberUser, Perm: MayRead | MayExec})
	w.do(&fs.SetXattr{Ino: dir, Name: acl.Access, Value: gate.Bytes()},
		&fs.SetXattr{Ino: dir, Name: acl.Default, Value: acl.FromMode(inheritedMode).Bytes()})
	return dir
}

func TestRenameSeals(t *testing.T) {
	for name, c := range map[string]struct {
		inherited, mover uint32
		replay, seals    bool
	}{
		"by the owner":      {inherited: 0o700, seals: true},
		"by another user":   {inherited: 0o700, mover: memberUser},
		"only a passage":    {inherited: 0o755},
		"from an older log": {inherited: 0o700, replay: true},
	} {
		w := newUpgradedWorld(t)
		dir := w.office(c.inherited)
		f := w.file(fs.RootIno, "f")
		w.m.Replay = c.replay
		w.cred.UID = c.mover
		w.do(&fs.Rename{Parent: fs.RootIno, Name: "f", NewParent: dir, NewName: "f"})

		a := w.attr(f)
		reads := func(id uint32) bool { return Access(w.v, &a, &fs.Cred{UID: id, GID: id}, MayRead) == nil }
		if reads(guestUser) == c.seals || !reads(memberUser) {
			t.Errorf("%s: the guest reads: %v; the member reads: %v", name, reads(guestUser), reads(memberUser))
		}
		w.check()
	}
}

func TestDeletionEndsShareOfGuest(t *testing.T) {
	w := newUpgradedWorld(t)
	dir := w.office(0o700)
	shared := acl.FromMode(0o600).
		With(acl.Entry{Tag: acl.NamedUser, ID: guestUser, Perm: MayRead}).
		With(acl.Entry{Tag: acl.NamedUser, ID: memberUser, Perm: MayRead})
	for _, snapshot := range []string{"first", "second"} {
		w.do(&fs.SetXattr{Ino: w.file(dir, "tmp"), Name: acl.Access, Value: shared.Bytes()})
		w.do(&fs.Rename{Parent: dir, Name: "tmp", NewParent: dir, NewName: "f"})
		w.do(&fs.Snapshot{Name: snapshot})
		w.cred.Process++
	}
	if !w.mayRead(guestUser, "first", "office", "f") {
		t.Error("a save has ended the share")
	}

	w.do(&fs.Unlink{Parent: dir, Name: "f"})
	w.reapAll()
	for _, place := range []string{"first", "second", fs.TrashName} {
		if w.mayRead(guestUser, place, "office", "f") || !w.mayRead(memberUser, place, "office", "f") {
			t.Errorf("in %s, the guest reads the deleted file, or the member does not", place)
		}
	}
}
