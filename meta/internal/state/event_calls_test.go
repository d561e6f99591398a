package state

import (
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

func TestEventsOfACallDescribeItsOutcome(t *testing.T) {
	const file, other, dir, old = 1 << 10, 1<<10 + 1, 1<<10 + 2, 1<<10 + 3
	create := func(parent fs.Ino, name string, ino fs.Ino) fs.Op {
		return &fs.Create{Parent: parent, Name: name, Ino: ino, Mode: fs.ModeRegular | 0o644}
	}
	rename := func(name string, parent fs.Ino, newName string) fs.Op {
		return &fs.Rename{Parent: 1, Name: name, NewParent: parent, NewName: newName}
	}
	closed := &fs.Commit{Ino: file, Close: true}
	mkdir := &fs.Create{Parent: 1, Name: "t", Ino: dir, Mode: fs.ModeDir | 0o755}
	for _, tt := range []struct {
		what string
		ops  []fs.Op
		want []string
	}{
		{
			"a temporary name", []fs.Op{create(1, "t", file), closed, rename("t", 1, "a")},
			[]string{"t create /a", "t close /a", "t arrive /a"},
		},
		{
			"over an old file", []fs.Op{create(1, "t", file), closed, rename("t", 1, "old")},
			[]string{"t remove /old", "t create /old", "t close /old", "t arrive /old"},
		},
		{"a temporary file", []fs.Op{create(1, "t", file), closed, &fs.Unlink{Parent: 1, Name: "t"}}, nil},
		{
			"a temporary directory", []fs.Op{mkdir, create(dir, "f", file), closed, rename("t", 1, "d")},
			[]string{"t create /d", "t create /d/f", "t close /d/f", "t arrive /d/f"},
		},
		{
			"hard links",
			[]fs.Op{create(1, "t", other), &fs.Link{Ino: other, Parent: 1, Name: "a"}, rename("t", 1, "b")},
			[]string{"t create /b", "t create /a", "t arrive /a", "t arrive /b"},
		},
		{"an old file", []fs.Op{rename("old", 1, "a")}, []string{"t rename /a < /old", "t arrive /a < /old"}},
	} {
		w := newWorld(t)
		w.do(create(1, "old", old))
		w.trigger("t", everything, "/**")
		tx := w.tx(tt.ops...)
		tx.Chain = []string{"writer"}
		if _, err := w.apply(tx); err != nil {
			t.Fatal(err)
		}
		if got := w.queued(new(fs.InvocationID)); !slices.Equal(got, tt.want) {
			t.Errorf("%s: %q, want %q", tt.what, got, tt.want)
		}
	}
}

// A folder event stands for the files below it, so they must not have their own at that path too.
func TestNewFileInRenamedFolderArrivesOnce(t *testing.T) {
	const file, dir, old = 1 << 10, 1<<10 + 1, 1<<10 + 2
	mkdir := &fs.Create{Parent: 1, Name: "t", Ino: dir, Mode: fs.ModeDir | 0o755}
	createOld := &fs.Create{Parent: 1, Name: "old", Ino: old, Mode: fs.ModeRegular | 0o644}
	for name, c := range map[string]struct {
		before fs.Op
		call   []fs.Op
	}{
		"a new folder":                    {createOld, []fs.Op{mkdir}},
		"a new folder, and an older file": {createOld, []fs.Op{mkdir, &fs.Commit{Ino: old, Close: true}}},
		"an older folder":                 {mkdir, nil},
	} {
		w := newWorld(t)
		w.do(c.before)
		w.trigger("t", fs.EventArrive|fs.EventFolder, "/d/**", "/old")
		tx := w.tx(append(c.call,
			&fs.Create{Parent: dir, Name: "f", Ino: file, Mode: fs.ModeRegular | 0o644}, &fs.Commit{Ino: file, Close: true},
			&fs.Rename{Parent: 1, Name: "t", NewParent: 1, NewName: "d"},
		)...)
		tx.Chain = []string{"writer"}
		if _, err := w.apply(tx); err != nil {
			t.Fatal(err)
		}
		got := w.queued(new(fs.InvocationID))
		if slices.Contains(got, "t arrive /d/f") == slices.Contains(got, "t folder /d < /t") {
			t.Errorf("%s: the file arrives twice or never: %q", name, got)
		}
	}
}
