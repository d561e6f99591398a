package state

import (
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/acl"
)

// shelf is a spy with history, whose trigger has had /open/d/old and /open/d/sub/old.
type shelf struct {
	*spy
	d, sub, old fs.Ino
}

func newShelf(t *testing.T) *shelf {
	s := &shelf{spy: newSpy(t, fs.EventArrive|fs.EventRemove, "/open/**")}
	s.do(&fs.SetHistory{Mode: fs.HistoryOn, MinAge: minAge})
	s.d = s.mkdir(s.open, "d")
	s.sub = s.mkdir(s.d, "sub")
	s.old = s.write(s.d, "old")
	s.write(s.sub, "old")
	s.drain()
	return s
}

func (s *spy) write(dir fs.Ino, name string) fs.Ino {
	return s.do(s.newFile(dir, name)...).Ops[0].Attr.Ino
}

func TestReopenedFolderAnnouncesWhatCameMeanwhile(t *testing.T) {
	for what, c := range map[string]struct {
		meanwhile func(s *shelf)
		want      []string
	}{
		"nothing":             {func(*shelf) {}, nil},
		"a new file":          {func(s *shelf) { s.write(s.sub, "new") }, []string{"arrive /open/d/sub/new"}},
		"a new content":       {func(s *shelf) { s.do(inlineCommit(s.old, 0, "y")) }, []string{"arrive /open/d/old"}},
		"another closed mode": {func(s *shelf) { s.write(s.d, "new"); s.chmod(s.d, 0o710) }, []string{"arrive /open/d/new"}},
		"a file from a slow clock": {func(s *shelf) {
			tx := s.tx(s.newFile(s.d, "new")...)
			tx.Time = 1
			_, err := s.apply(tx)
			s.must(err)
		}, []string{"arrive /open/d/new"}},
		"a file that was reported as removed": {func(s *shelf) {
			s.write(s.open, "f")
			s.drain()
			s.move(s.open, "f", s.d)
			s.learns("it is hidden", "remove /open/f")
		}, []string{"arrive /open/d/f"}},
		"a folder of old files": {func(s *shelf) { s.move(s.d, "sub", s.mkdir(s.d, "new")) }, []string{"arrive /open/d/new/sub/old"}},
		"cp -a": {func(s *shelf) {
			copied := s.folder(s.d, "copy", 0o700)
			s.write(copied, "f")
			s.chmod(copied, 0o755)
		}, []string{"arrive /open/d/copy/f"}},
		"a subfolder closes and opens": {func(s *shelf) { s.chmod(s.sub, 0o700); s.chmod(s.sub, 0o755) }, nil},
	} {
		t.Run(what, func(t *testing.T) {
			s := newShelf(t)
			s.chmod(s.d, 0o700)
			c.meanwhile(s)
			s.learns("it is closed")
			s.chmod(s.d, 0o755)
			s.learns("it opens", c.want...)
			s.chmod(s.d, 0o700)
			s.chmod(s.d, 0o755)
			s.learns("it opens once more")
		})
	}
}

// A leader of release 0.5.0 does not expand the events of a disabled function.
func TestFolderClosesBeforeItsExpansion(t *testing.T) {
	s := newShelf(t)
	s.chmod(s.d, 0o700)
	s.write(s.sub, "new")
	s.chmod(s.d, 0o755)
	s.chmod(s.d, 0o700)
	s.learns("it is closed again")
	s.chmod(s.d, 0o755)
	s.learns("it opens", "arrive /open/d/sub/new")
}

// The rule has no folder, so the move itself brings the trigger nothing.
func TestSubfolderIsRenamedBeforeItsExpansion(t *testing.T) {
	s := newShelf(t)
	s.chmod(s.d, 0o700)
	s.write(s.sub, "new")
	s.chmod(s.d, 0o755)
	s.do(&fs.Rename{Parent: s.d, Name: "sub", NewParent: s.d, NewName: "renamed"})
	if got := s.drain(); !slices.Contains(got, "arrive /open/d/renamed/new") {
		t.Errorf("the trigger gets %q", got)
	}
}

func TestInnerFolderOpensFirst(t *testing.T) {
	s := newShelf(t)
	s.chmod(s.sub, 0o700)
	s.write(s.sub, "new")
	s.chmod(s.d, 0o700)
	s.chmod(s.sub, 0o755)
	s.chmod(s.d, 0o755)
	s.learns("both are open", "arrive /open/d/sub/new")
}

func TestFolderOpensByChangeOfItsACL(t *testing.T) {
	s := newShelf(t)
	shareWith := func(uid uint32) {
		list := acl.List{
			{Tag: acl.Owner, Perm: 7}, {Tag: acl.NamedUser, Perm: 5, ID: uid}, {Tag: acl.OwningGroup},
			{Tag: acl.Mask, Perm: 5}, {Tag: acl.Other},
		}
		s.do(&fs.SetXattr{Ino: s.d, Name: acl.Access, Value: list.Bytes()})
	}
	shareWith(8)
	s.write(s.d, "new")
	s.learns("it is for another user")
	shareWith(7)
	s.learns("it is for the trigger's owner", "arrive /open/d/new")
}

func TestClosedFolderLeavesNothing(t *testing.T) {
	for what, end := range map[string]func(s *shelf){
		"opened": func(s *shelf) { s.chmod(s.sub, 0o755) },
		"removed": func(s *shelf) {
			s.do(&fs.Unlink{Parent: s.sub, Name: "old"}, &fs.Unlink{Parent: s.d, Name: "sub", Dir: true})
		},
		"dropped": func(s *shelf) { s.do(&fs.DropTrigger{Name: "spy"}) },
	} {
		s := newShelf(t)
		s.chmod(s.sub, 0o700)
		end(s)
		if notes, err := Notes(s.v); err != nil || len(notes) > 0 {
			t.Errorf("%s: the notes are %q, %v", what, notes, err)
		}
	}
}
