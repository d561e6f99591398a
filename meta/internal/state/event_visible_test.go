package state

import (
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

// spy is a world with a user's trigger and four folders of root. The user can list and enter /open,
// cannot enter /closed, can only enter /unlisted, and can only list /listed.
type spy struct {
	*world
	open, closed, unlisted, listed fs.Ino
}

func newSpy(t *testing.T, types fs.EventType, globs ...string) *spy {
	s := &spy{world: newWorld(t)}
	s.open, s.closed = s.folder(1, "open", 0o755), s.folder(1, "closed", 0o700)
	s.unlisted, s.listed = s.folder(1, "unlisted", 0o711), s.folder(1, "listed", 0o744)
	s.do(&fs.PutTrigger{Source: []byte("package main"), Trigger: fs.Trigger{
		Name: "spy", Version: "v1", Owner: fs.Cred{UID: 7, GID: 7},
		On: []fs.Match{{Events: types | fs.EventRestricted, Globs: globs}},
	}})
	return s
}

func (s *spy) folder(dir fs.Ino, name string, mode uint32) fs.Ino {
	return s.create(dir, name, fs.ModeDir|mode).Ino
}

// drain unfolds and acknowledges all pending invocations, and returns them as "type path[ < old
// path]".
func (s *spy) drain() (got []string) {
	s.t.Helper()
	for {
		list, err := Waiting(s.v, "spy", 0, 1)
		if err != nil {
			s.t.Fatal(err)
		}
		if len(list) == 0 {
			return got
		}
		e := list[0].Event
		if e.Type == fs.EventFolder {
			s.do(&fs.Unfold{ID: list[0].ID, Entries: 1})
			continue
		}
		if e.OldPath != "" {
			e.Path += " < " + e.OldPath
		}
		got = append(got, e.Type.String()+" "+e.Path)
		s.do(&fs.Ack{ID: list[0].ID})
	}
}

func (s *spy) learns(what string, want ...string) {
	s.t.Helper()
	got := s.drain()
	slices.Sort(got)
	if !slices.Equal(got, want) {
		s.t.Errorf("%s: the trigger gets %q, want %q", what, got, want)
	}
	s.check()
}

func (s *spy) move(from fs.Ino, name string, to fs.Ino) {
	s.do(&fs.Rename{Parent: from, Name: name, NewParent: to, NewName: name})
}

func (s *spy) chmod(ino fs.Ino, mode uint32) {
	s.do(&fs.SetAttr{Ino: ino, Set: fs.SetMode, Mode: mode})
}

func TestNoEventsFromHiddenFolders(t *testing.T) {
	s := newSpy(t, everything, "/**", "/unlisted/known/*")
	life := func(dir fs.Ino) {
		f := s.file(dir, "f")
		s.do(&fs.Commit{Ino: f, Close: true})
		s.chmod(f, 0o600)
		s.do(&fs.Rename{Parent: dir, Name: "f", NewParent: dir, NewName: "g"})
		s.do(&fs.Unlink{Parent: dir, Name: "g"})
	}
	for _, dir := range []fs.Ino{s.closed, s.unlisted, s.listed} {
		life(dir)
		life(s.mkdir(dir, "sub"))
	}
	s.learns("hidden folders")
	life(s.open)
	s.learns("an open folder", "arrive /open/f", "arrive /open/g < /open/f", "attrib /open/f",
		"close /open/f", "create /open/f", "remove /open/g", "rename /open/g < /open/f")
	s.file(s.mkdir(s.unlisted, "known"), "f")
	s.learns("a name that a glob spells", "create /unlisted/known", "create /unlisted/known/f")

	f := s.file(s.closed, "f")
	s.do(&fs.Link{Ino: f, Parent: s.open, Name: "link"})
	s.drain()
	s.chmod(f, 0o600)
	s.learns("a file with two names", "attrib /open/link")

	gone := s.folder(1, "gone", 0o700)
	s.file(gone, "f")
	s.drain()
	s.do(&fs.Unlink{Parent: gone, Name: "f"}, &fs.Unlink{Parent: 1, Name: "gone", Dir: true})
	s.learns("a folder that the same Tx removes", "remove /gone")

	for _, path := range []string{"/closed/f", "/open/link", "/nowhere/f"} {
		s.do(&fs.Enqueue{Trigger: "spy", Event: fs.Event{Type: fs.EventArrive, Path: path, Ino: f}})
	}
	s.learns("events of existing files", "arrive /open/link")
}

func TestMovesIntoAndOutOfView(t *testing.T) {
	s := newSpy(t, everything|fs.EventFolder, "/**")
	s.file(s.closed, "f")
	d := s.mkdir(s.closed, "d")
	s.file(d, "a")
	s.file(s.folder(d, "inner", 0o700), "hidden")
	s.move(s.closed, "f", s.open)
	s.learns("a file moves in", "arrive /open/f", "create /open/f")
	s.move(s.open, "f", s.closed)
	s.learns("a file moves out", "remove /open/f")
	s.move(s.closed, "d", s.open)
	s.learns("a folder moves in", "arrive /open/d/a", "create /open/d")
	s.move(s.open, "d", 1)
	s.learns("a folder moves in sight",
		"arrive /d/a < /open/d/a", "rename /d < /open/d", "rename /d/a < /open/d/a", "rename /d/inner < /open/d/inner")
	s.move(1, "d", s.closed)
	s.learns("a folder moves out", "remove /d")

	s = newSpy(t, fs.EventRemove, "/open/*")
	s.file(s.open, "f")
	s.move(s.open, "f", s.closed)
	s.learns("no trigger waits for renames", "remove /open/f")
}

// TestFilesArriveWhenFolderOpens sets a folder's mode last, as cp -a and tar do.
func TestFilesArriveWhenFolderOpens(t *testing.T) {
	s := newSpy(t, fs.EventArrive, "/open/**/*.csv")
	outer := s.folder(s.open, "outer", 0o700)
	inner, private := s.folder(outer, "inner", 0o700), s.folder(outer, "private", 0o700)
	for _, dir := range []fs.Ino{outer, inner, private} {
		s.do(&fs.Commit{Ino: s.file(dir, "a.csv"), Close: true})
		s.file(dir, "b.txt")
	}
	s.chmod(inner, 0o755)
	s.learns("the outer folder is closed")
	s.chmod(outer, 0o755)
	s.learns("it opens", "arrive /open/outer/a.csv", "arrive /open/outer/inner/a.csv")
	s.chmod(outer, 0o775)
	s.learns("it stays open")
	s.do(&fs.SetAttr{Ino: private, Set: fs.SetUID, UID: 7})
	s.learns("a folder is given to the user", "arrive /open/outer/private/a.csv")
}

// TestEarlierRegistrationIsNotRestricted checks compatibility: the log of an earlier release
// acknowledges invocations by ID, so replaying it must queue the same ones.
func TestEarlierRegistrationIsNotRestricted(t *testing.T) {
	s := newSpy(t, fs.EventCreate, "/**")
	s.do(&fs.PutTrigger{Trigger: fs.Trigger{
		Name: "spy", Version: "v1", Owner: fs.Cred{UID: 7, GID: 7},
		On: []fs.Match{{Events: fs.EventCreate | fs.EventArrive, Globs: []string{"/**"}}},
	}})
	s.file(s.closed, "f")
	s.chmod(s.closed, 0o755)
	s.learns("a folder that was closed", "create /closed/f")
}
