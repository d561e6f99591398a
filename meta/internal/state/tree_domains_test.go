package state

import (
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

const adaUser, bobUser = 11, 12

// A colleagues has ada's share /ada, which bob may change, and bob's home /bob.
type colleagues struct {
	*world
	share, home fs.Ino
}

func newColleagues(t *testing.T) colleagues {
	w := newUpgradedWorld(t)
	c := colleagues{w, w.mkdir(fs.RootIno, "ada"), w.mkdir(fs.RootIno, "bob")}
	shared := acl.FromMode(0o700).
		With(acl.Entry{Tag: acl.NamedUser, ID: adaUser, Perm: 7}).
		With(acl.Entry{Tag: acl.NamedUser, ID: bobUser, Perm: 7})
	w.do(&fs.SetAttr{Ino: c.share, Set: fs.SetUID, UID: adaUser},
		&fs.SetXattr{Ino: c.share, Name: acl.Access, Value: shared.Bytes()},
		&fs.SetXattr{Ino: c.share, Name: acl.Default, Value: shared.Bytes()},
		&fs.SetAttr{Ino: c.home, Set: fs.SetUID | fs.SetMode, UID: bobUser, Mode: 0o700})
	return c
}

func (c colleagues) as(uid uint32) colleagues {
	c.cred = fs.Cred{UID: uid, GID: uid}
	return c
}

func (c colleagues) moves(from fs.Ino, name string, to fs.Ino) {
	c.t.Helper()
	c.do(&fs.Rename{Parent: from, Name: name, NewParent: to, NewName: name})
}

func TestOnlyItsOwnerGivesAFile(t *testing.T) {
	c := newColleagues(t)
	want := func(step string, given bool, inodes ...fs.Ino) {
		t.Helper()
		for _, ino := range inodes {
			value, err := GetXattr(c.v, ino, fs.GivenToXattr)
			if d := (fs.Decoder{B: value}); (err == nil && d.Uint32() == adaUser) != given {
				t.Errorf("%s: inode %d is given to %v (%v)", step, ino, value, err)
			}
		}
	}

	dir := c.as(bobUser).mkdir(c.home, "dir")
	inner, secret := c.file(dir, "inner"), c.file(c.home, "secret")
	want("in his home", false, dir, inner, secret)
	c.moves(c.home, "dir", c.share)
	later, created := c.file(dir, "later"), c.file(c.share, "created")
	want("he has put them there", true, dir, inner, later, created)

	c.as(adaUser).moves(c.home, "secret", dir)
	c.moves(c.share, "created", dir)
	want("she has moved it in", false, secret)
	want("she has tidied up", true, created)

	c.as(0).do(&fs.SetAttr{Ino: later, Set: fs.SetUID, UID: memberUser})
	want("it has another owner", false, later)
	c.as(bobUser).moves(c.share, "dir", c.home)
	c.as(adaUser).moves(c.home, "dir", c.share)
	want("he has taken them back", false, dir, inner, created)
	c.check()
}

func TestTrashKeepsWhatIsTakenOut(t *testing.T) {
	c := newColleagues(t)
	dir := c.as(adaUser).mkdir(c.share, "dir")
	hers := c.file(dir, "hers")
	c.file(c.share, "single")
	c.as(bobUser).file(c.share, "his")

	c.moves(c.share, "single", dir)
	c.moves(dir, "single", c.share)
	c.moves(c.share, "his", c.home)
	c.as(0).moves(c.share, "dir", c.home)
	c.moves(c.home, "dir", c.share)
	if records := c.history().Records; records != 0 {
		t.Fatalf("moves that take nothing from ada have made %d undo records", records)
	}

	c.as(bobUser).moves(c.share, "single", c.home)
	c.moves(c.share, "dir", c.home)
	taking := c.history().TxNum
	c.do(&fs.SetAttr{Ino: hers, Set: fs.SetSize, Size: 5})
	if c.resolve("/bob/dir/hers") != hers || c.attr(c.resolve("/.past/deleted/ada/dir/hers")).Size != 0 {
		t.Error("bob lacks the file itself, or the trash lacks its former state")
	}
	if !c.mayRead(adaUser, fs.TrashName, "ada", "dir", "hers") || !c.mayRead(adaUser, fs.TrashName, "ada", "single") {
		t.Error("ada cannot read her files in the trash")
	}
	if c.mayRead(memberUser, fs.TrashName, "ada", "single") {
		t.Error("a stranger reads her file in the trash")
	}
	if h, err := GetHold(c.v, taking); err != nil || !h.IsDeletion() {
		t.Errorf("the record is %+v: %v", h, err)
	}
	c.check()

	c.as(0).moves(c.home, "dir", c.share)
	c.do(&fs.SetAttr{Ino: hers, Set: fs.SetMode, Mode: 0o600})
	if c.mayRead(bobUser, fs.TrashName, "ada", "dir", "hers") {
		t.Error("the file is back, but its past does not close with it")
	}
	c.as(bobUser).moves(c.share, "dir", c.home)
	c.as(0).undoLast()
	if c.resolve("/ada/dir/hers") != hers {
		t.Error("the undo has not moved the file back")
	}

	c.as(bobUser).do(&fs.Unlink{Parent: c.home, Name: "single"})
	c.reapAll()
	if !c.mayRead(adaUser, fs.TrashName, "ada", "single") {
		t.Error("bob's deletion has closed ada's file in the trash")
	}
	c.check()
	c.as(0).releaseRecords()
	c.check()
}

func TestLargeTreeIsNotTakenOutUnseen(t *testing.T) {
	c := newColleagues(t)
	dir := c.as(bobUser).mkdir(c.home, "dir")
	var ops []fs.Op
	for i := range fs.MaxCarried + 1 {
		ops = append(ops, &fs.Create{Parent: dir, Name: fs.TrashSuffix(uint64(i + 1)), Ino: c.newIno(), Mode: fs.ModeRegular})
	}
	c.do(ops...)

	c.moves(c.home, "dir", c.share)
	c.fails(fs.KindTooBig, &fs.Rename{Parent: c.share, Name: "dir", NewParent: c.home, NewName: "dir"})
}
