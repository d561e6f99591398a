package state

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

// unfoldAll expands all folder events. It returns the queued invocations, sorted, and the number of
// Txs that it took.
func (w *world) unfoldAll(after *fs.InvocationID, entries uint32) (got []string, txs int) {
	w.t.Helper()
	for {
		list, err := Waiting(w.v, "", *after, 1)
		if err != nil {
			w.t.Fatal(err)
		}
		if len(list) == 0 {
			slices.Sort(got)
			return got, txs
		}
		if list[0].Event.Type == fs.EventFolder {
			*after = list[0].ID
			w.do(&fs.Unfold{ID: list[0].ID, Entries: entries})
			txs++
			continue
		}
		got = append(got, w.queued1(after))
	}
}

func (w *world) queued1(after *fs.InvocationID) string {
	w.t.Helper()
	list, err := Waiting(w.v, "", *after, 1)
	if err != nil {
		w.t.Fatal(err)
	}
	*after = list[0].ID
	e := &list[0].Event
	return strings.TrimSuffix(fmt.Sprintf("%s %v %s < %s", list[0].Trigger, e.Type, e.Path, e.OldPath), " < ")
}

// TestMovedFolder checks that each file in a moved folder gets exactly one event, for the triggers
// that subscribe to folder moves.
func TestMovedFolder(t *testing.T) {
	for _, entries := range []uint32{1, 2, 100} {
		w := newHistoryWorld(t)
		a := w.mkdir(1, "a")
		deep := w.mkdir(a, "deep")
		w.file(a, "1.jpg")
		w.file(a, "2.jpg")
		w.file(deep, "3.jpg")
		w.file(deep, "4.txt")
		in := w.mkdir(1, "in")
		w.trigger("photos", fs.EventArrive|fs.EventFolder, "/in/**/*.jpg")
		w.trigger("index", fs.EventRename|fs.EventFolder, "/a/deep/**")
		w.trigger("plain", fs.EventArrive|fs.EventRename, "/in/**")
		w.trigger("other", fs.EventArrive|fs.EventFolder, "/inner/**")
		var after fs.InvocationID
		w.queued(&after)

		w.do(&fs.Rename{Parent: 1, Name: "a", NewParent: in, NewName: "b"})
		w.do(&fs.Commit{Ino: w.file(a, "late.jpg"), Close: true}) // it gets its own event
		got, txs := w.unfoldAll(&after, entries)
		want := []string{
			"index rename /in/b/deep < /a/deep",
			"index rename /in/b/deep/3.jpg < /a/deep/3.jpg",
			"index rename /in/b/deep/4.txt < /a/deep/4.txt",
			"photos arrive /in/b/1.jpg < /a/1.jpg",
			"photos arrive /in/b/2.jpg < /a/2.jpg",
			"photos arrive /in/b/deep/3.jpg < /a/deep/3.jpg",
			"photos arrive /in/b/late.jpg",
			"plain arrive /in/b/late.jpg",
			"plain rename /in/b < /a",
		}
		if !slices.Equal(got, want) {
			t.Errorf("%d at a time:\n%s\nwant\n%s", entries, strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
		if entries == 1 && txs < 8 {
			t.Errorf("%d Txs for nine entries, one at a time", txs)
		}
		w.check()

		w.do(&fs.Rename{Parent: in, Name: "b", NewParent: 1, NewName: "a"})
		list, err := Waiting(w.v, "index", after, 10)
		if err != nil || len(list) != 1 || list[0].Event.Type != fs.EventFolder {
			t.Fatalf("moved back: %+v, %v", list, err)
		}
		w.do(&fs.DropTrigger{Name: "index"})
		w.fails(fs.KindConflict, &fs.Unfold{ID: list[0].ID, Entries: 1})
		w.check()
	}
}

// TestUncoveredFolder checks that files arrive when their folder moves out of an excluded path, as
// when a program fills a folder under a temporary name. Other folder moves wake nothing.
func TestUncoveredFolder(t *testing.T) {
	w := newWorld(t)
	in := w.mkdir(1, "in")
	tmp := w.mkdir(in, "a.tmp")
	w.file(tmp, "1.jpg")
	w.file(tmp, "2.txt")
	w.file(w.mkdir(tmp, "deep"), "3.jpg")
	w.file(w.mkdir(in, "b"), "4.jpg")
	w.trigger("new", fs.EventArrive|fs.EventUncovered, "/in/**/*.jpg", "!/**/{*.tmp,x}/**")
	w.trigger("both", fs.EventArrive|fs.EventUncovered|fs.EventFolder, "/in/**/3.jpg", "!/**/*.tmp/**")
	w.trigger("old", fs.EventArrive, "/in/**", "!/**/*.tmp/**")
	w.trigger("other", fs.EventArrive|fs.EventUncovered, "/out/**", "!/**/*.tmp/**")
	var after fs.InvocationID
	w.queued(&after)
	for _, c := range []struct{ name, to, want string }{
		{"a.tmp", "x", "both arrive /in/x/deep/3.jpg < /in/a.tmp/deep/3.jpg"},
		{
			"x", "a", "both arrive /in/a/deep/3.jpg < /in/x/deep/3.jpg, new arrive /in/a/1.jpg < /in/x/1.jpg, new arrive /in/a/deep/3.jpg < /in/x/deep/3.jpg",
		},
		{"b", "c", ""},
		{"c", "c.tmp", ""},
	} {
		w.do(&fs.Rename{Parent: in, Name: c.name, NewParent: in, NewName: c.to})
		if got, _ := w.unfoldAll(&after, 1); strings.Join(got, ", ") != c.want {
			t.Errorf("%s to %s: %q, want %q", c.name, c.to, got, c.want)
		}
	}
	w.check()
}
