package undo

import (
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/state"
)

func (w *world) attr(path string) fs.Attr {
	w.t.Helper()
	a, err := state.Resolve(w.v, path)
	w.must(err)
	return a
}

// Only the name that the rename has given is an editor's backup.
func TestSaveClaimsNoOtherLink(t *testing.T) {
	for _, commands := range []string{
		"ln /f /f.kept; mv /f /f~; write /f new; rm /f~; rm /f.kept",
		"ln /f /f.kept; mv /f /f~; write /f new; rm /f.kept; rm /f~",
		"mv /f /f~; ln /f~ /f.kept; write /f new; rm /f.kept; rm /f~",
		"ln /f /f.kept; mv /f /f~; rm /f~; write /f new; rm /f.kept",
	} {
		w := newWorld(t)
		w.program("write /f old; " + commands)
		w.undo(Request{Path: "/"})
		if _, err := state.Resolve(w.v, "/f.kept"); err != nil {
			t.Errorf("after %q and an undo: %v", commands, err)
		}
	}
}

// S3 deletes the object of a folder by making the folder implied.
func TestUndoBringsBackObjectOfFolder(t *testing.T) {
	deleteObject := func(w *world) {
		dir := w.attr("/a").Ino
		w.do(&fs.Imply{Dir: dir, Implied: true}, &fs.Prune{Dir: dir})
	}
	deleteFile := func(w *world) {
		w.program("rm /a/x")
		w.do(&fs.Prune{Dir: w.attr("/a").Ino})
	}
	makeAnew := func(w *world) {
		w.do(append(w.ops(w.v, "mkdir /a"), &fs.Imply{Dir: w.ino, Implied: true})...)
	}
	for name, steps := range map[string][]func(*world){
		"alone":                {deleteObject},
		"first":                {deleteObject, deleteFile},
		"last":                 {deleteFile, deleteObject},
		"first, and made anew": {deleteObject, deleteFile, makeAnew},
		"last, and made anew":  {deleteFile, deleteObject, makeAnew},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.program("mkdir /a; write /a/x data; mkdir /other")
			for _, step := range steps {
				step(w)
			}
			w.undo(Request{Path: "/other"})
			p, _ := w.undo(Request{Path: "/"})
			w.has("/a/ /a/x=data /other/")
			if p.Left > 0 || w.attr("/a").Implied {
				t.Fatalf("the object is missing after %+v", p)
			}
			p, _ = w.undo(Request{Path: "/", Redo: true})
			if a, err := state.Resolve(w.v, "/a"); p.Left > 0 || err == nil && !a.Implied {
				t.Errorf("the object is there after the redo %+v", p)
			}
		})
	}
}

func TestFolderInTrashHasItsAttributes(t *testing.T) {
	w := newWorld(t)
	check := func(want ...string) {
		t.Helper()
		a, err := state.ResolveFrom(w.v, fs.TrashIno, "/a")
		w.must(err)
		names, err := state.ListXattr(w.v, a.Ino)
		w.must(err)
		if !slices.Equal(names, want) || a.HasXattr != (len(want) > 0) {
			t.Errorf("it has %q, want %q", names, want)
		}
	}
	w.program("mkdir /a; write /a/x data")
	dir := w.attr("/a").Ino
	w.do(&fs.SetXattr{Ino: dir, Name: "user.open"})
	w.program("rm /a/x")
	check("user.open")
	w.do(&fs.SetAttr{Ino: dir, Set: fs.SetMode, Mode: 0o700}, &fs.SetXattr{Ino: dir, Name: "user.secret"})
	check() // the folder in the trash is still open to all
	w.program("rm /a")
	w.do(&fs.Reap{Ino: dir, Max: 100})
	check("user.open", "user.secret")
}

// S3 removes the folder of a multipart upload an hour after its completion.
func TestUndoNeedsNoFolderOfAnUpload(t *testing.T) {
	const up = fs.UploadDir
	w := newWorld(t)
	w.program("write /f old; write /g new; mkdir " + up + "; mkdir " + up + "/open")
	w.do(&fs.SetAttr{Ino: w.attr(up).Ino, Set: fs.SetFlags, Flags: fs.NoDump})
	w.process++
	w.do(append(w.ops(w.v, "mv "+up+"/open "+up+"/ended"), w.ops(w.v, "mv /g /f")...)...)
	w.program("rm " + up + "/ended")
	w.undo(Request{Path: "/f", Overwritten: true})
	w.has(up + "/ /f=old /g=new")
}

func TestUndoOfSaveLeavesNoTemporaryFile(t *testing.T) {
	w := newWorld(t)
	w.program("write /f old; write /sed1 new; mv /sed1 /f; write /sed2 newer; mv /sed2 /f")
	w.undo(Request{Path: "/f", Overwritten: true})
	w.has("/f=old")
	w.undo(Request{Path: "/f", Redo: true})
	w.has("/f=newer")

	// The file that mv has moved is the user's.
	w = newWorld(t)
	w.program("write /f old; write /g new")
	w.process++
	w.program("mv /g /f")
	w.undo(Request{Path: "/f", Overwritten: true})
	w.has("/f=old /g=new")
}

func TestUndoSaysThatResultWasReplaced(t *testing.T) {
	for commands, want := range map[string]string{
		"write /sed new; mv /sed /out": "has replaced it",
		"rm /out":                      "moved or removed",
	} {
		w := newWorld(t)
		w.call("v1", "/in", "write /out old")
		w.program(commands)

		_, outcomes := w.undo(Request{Trigger: "f", Version: "v1"})
		if got := outcomes[0].Conflicts[0].Detail; !strings.Contains(got, want) {
			t.Errorf("after %q, the undo says %q", commands, got)
		}
	}
}
