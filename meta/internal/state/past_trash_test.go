package state

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

// TestOnlyScratchFilesSkipTheTrash destroys a young file on behalf of various callers.
func TestOnlyScratchFilesSkipTheTrash(t *testing.T) {
	for _, c := range []struct {
		what              string
		creator, remover  uint32
		checked, upgraded bool
		kept              bool
	}{
		{"its creator", 7, 7, false, true, false},
		{"another process", 7, 8, false, true, true},
		{"unknown processes", fs.UnknownProcess, fs.UnknownProcess, false, true, true},
		{"a server", 0, 0, true, true, true},
		{"another process in format 4", 7, 8, false, false, false},
	} {
		for how := range 3 {
			w := newHistoryWorld(t)
			if c.upgraded {
				w.do(&fs.Upgrade{})
			}
			w.cred.Process = c.creator
			f := w.file(fs.RootIno, "f")
			w.do(inlineCommit(f, 0, "abc"))
			w.file(fs.RootIno, "g")
			w.cred.Process = c.remover
			tx := w.tx([]fs.Op{
				&fs.Unlink{Parent: fs.RootIno, Name: "f"}, &fs.SetAttr{Ino: f, Set: fs.SetSize},
				&fs.Rename{Parent: fs.RootIno, Name: "g", NewParent: fs.RootIno, NewName: "f"},
			}[how])
			tx.Check = c.checked
			_, err := w.apply(tx)
			w.must(err)
			if kept := w.history().Records > 0; kept != c.kept {
				t.Errorf("%T by %s: kept is %v", tx.Ops[0], c.what, kept)
			}
		}
	}
}

// TestRewritesAreKeptOncePerProcess empties a file again and again.
func TestRewritesAreKeptOncePerProcess(t *testing.T) {
	w := newUpgradedWorld(t)
	f := w.file(fs.RootIno, "f")
	for _, process := range []uint32{7, 7, 7, 8, 9} {
		w.cred.Process = process
		w.do(inlineCommit(f, 0, "abc"))
		w.do(&fs.SetAttr{Ino: f, Set: fs.SetSize})
	}
	if n := w.history().Records; n != 3 {
		t.Errorf("%d versions are kept", n)
	}
}

// TestTrashListsEveryVersion deletes and empties files whose names collide with numbered ones. In
// pages of any size, the trash must list each version once, in order, with its time of deletion.
func TestTrashListsEveryVersion(t *testing.T) {
	long := strings.Repeat("a", fs.MaxName-1)
	for seed := range uint64(8) {
		w, rnd := newUpgradedWorld(t), rand.New(rand.NewPCG(seed, 0))
		want := map[string]int64{} // content → when it was lost
		for i := range 60 {
			last := w.history().TxNum
			name := []string{"a", "a~", "ab", "a\xff", fmt.Sprint("a~", last-3), fmt.Sprint("a~", last), long + "x", long + "y"}[rnd.IntN(8)]
			f, content := w.file(fs.RootIno, name), fmt.Sprint(i)
			w.do(inlineCommit(f, 0, content))
			w.now += minAge
			if rnd.IntN(3) == 0 {
				w.do(&fs.SetAttr{Ino: f, Set: fs.SetSize})
				want[content], content = w.now, content+" again"
				w.do(inlineCommit(f, 0, content))
			}
			w.do(&fs.Unlink{Parent: fs.RootIno, Name: name})
			want[content] = w.now
		}
		got, listed := map[string]int64{}, 0
		for after := ""; ; {
			page, err := ReadDir(w.v, fs.TrashIno, after, 1+int(seed*seed))
			w.must(err)
			if len(page) == 0 {
				break
			}
			for _, e := range page {
				path, err := Path(w.v, e.Attr.Ino)
				w.must(err)
				if e.Name <= after || w.resolve("/.past/deleted/"+e.Name) != e.Attr.Ino || w.resolve(path) != e.Attr.Ino {
					t.Fatalf("seed %d: %q follows %q, or it or %q is another file", seed, e.Name, after, path)
				}
				_, extents, err := Extents(w.v, e.Attr.Ino, 0, 99)
				w.must(err)
				after, got[string(extents[0].Inline)] = e.Name, e.Attr.Ctime
				listed++
			}
		}
		if !maps.Equal(got, want) || listed != len(want) {
			t.Errorf("seed %d: %d entries:\n%v, want\n%v", seed, listed, got, want)
		}
	}
}

// TestTrashNeedsTheName looks for a deleted file by the number of its record alone.
func TestTrashNeedsTheName(t *testing.T) {
	w := newUpgradedWorld(t)
	w.file(fs.RootIno, "secret")
	w.now += minAge
	w.do(&fs.Unlink{Parent: fs.RootIno, Name: "secret"})
	record := w.history().TxNum
	w.resolve(fmt.Sprint("/.past/deleted/secret~", record))
	for _, name := range []string{
		fmt.Sprintf("~%0254d", record), fmt.Sprintf("s~%0253d", record), fmt.Sprint("~", record),
		fmt.Sprintf("~%d.%s", record, strings.Repeat("0", fs.MaxName-3)),
	} {
		if _, err := Lookup(w.v, fs.TrashIno, name); fs.KindOf(err) != fs.KindNotFound {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestGapsStayFewAndComplete loses far more records than the note holds. Each must stay within a
// gap, and a folder that has lost nothing must not come to lie in one.
func TestGapsStayFewAndComplete(t *testing.T) {
	w := newUpgradedWorld(t)
	const folders, files = 20, 100
	for folder := range folders {
		list, err := Gaps(w.v)
		w.must(err)
		for file := range files {
			list = append(list, Gap{Path: fmt.Sprint("/home/", folder, "/", file), Until: int64(folder), Records: 1})
		}
		op, err := PutGaps(w.v, list)
		w.must(err)
		w.do(op)
	}
	list, err := Gaps(w.v)
	w.must(err)
	lost := map[string]uint64{}
	for _, g := range list {
		lost[strings.Split(g.Path+"/", "/")[2]] += g.Records
	}
	for folder := range folders {
		if n := lost[fmt.Sprint(folder)]; n != files || len(list) > maxGaps {
			t.Fatalf("%d gaps have %d records of folder %d", len(list), n, folder)
		}
	}
}
