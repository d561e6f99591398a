package fold

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta"
)

// editor changes a file system by path. Operations that fail change nothing, and are ignored.
type editor struct {
	t *testing.T
	m fs.Meta
}

func newEditor(t *testing.T) editor {
	n, err := meta.Memory(meta.Options{Clock: func() int64 { return 1 }})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.Close() })
	m, err := n.OpenSession(t.Context(), "test")
	if err != nil {
		t.Fatal(err)
	}
	return editor{t, m}
}

// at returns the directory and the name for a path whose names are single letters, as in "ab".
func (e editor) at(path string) (dir fs.Ino, name string) {
	dir = fs.RootIno
	for _, c := range path[:len(path)-1] {
		a, _ := e.m.Lookup(e.t.Context(), dir, string(c))
		dir = a.Ino
	}
	return dir, path[len(path)-1:]
}

func (e editor) do(verb, path, other string) {
	dir, name := e.at(path)
	otherDir, otherName := e.at(other)
	a, _ := e.m.Lookup(e.t.Context(), dir, name)
	b, _ := e.m.Lookup(e.t.Context(), otherDir, otherName)
	ino, _, err := e.m.Alloc(e.t.Context())
	if err != nil {
		e.t.Fatal(err)
	}
	op := map[string]fs.Op{
		"create": &fs.Create{Parent: dir, Name: name, Ino: ino, Mode: fs.ModeRegular | 0o644},
		"mkdir":  &fs.Create{Parent: dir, Name: name, Ino: ino, Mode: fs.ModeDir | 0o755},
		"write":  &fs.Commit{Ino: a.Ino, Extents: []fs.Extent{{Off: a.Size, Len: 1, Inline: []byte("x")}}},
		"remove": &fs.Unlink{Parent: dir, Name: name, Dir: a.IsDir()},
		"rename": &fs.Rename{Parent: dir, Name: name, NewParent: otherDir, NewName: otherName},
		"link":   &fs.Link{Ino: a.Ino, Parent: otherDir, Name: otherName},
		"clone":  &fs.Clone{Src: a.Ino, Dst: b.Ino, Len: a.Size},
	}[verb]
	_, _ = e.m.Propose(e.t.Context(), &fs.Tx{Time: 1, Ops: []fs.Op{op}}, fs.Accepted)
}

func (e editor) tree(dir fs.Ino, prefix string, into map[string]string) map[string]string {
	list, err := e.m.ReadDir(e.t.Context(), dir, "", 100)
	if err != nil {
		e.t.Fatal(err)
	}
	for _, d := range list {
		into[prefix+d.Name] = fmt.Sprint(d.Attr.Ino, d.Attr.Size, d.Attr.Nlink)
		if d.Attr.IsDir() {
			e.tree(d.Attr.Ino, prefix+d.Name, into)
		}
	}
	return into
}

// call commits the folded Tx of edit, checks its outcome, and returns how many operations the Tx
// had before and after.
func (e editor) call(edit func(editor)) (before, after int) {
	e.t.Helper()
	spec := e.m.Speculate(fs.SpeculateOptions{Time: 1})
	defer spec.Close(e.t.Context())
	edit(editor{e.t, spec})
	tx := *spec.Tx()
	before = len(tx.Ops)
	tx.Ops, _ = Ops(&tx)
	want := editor{e.t, spec}.tree(fs.RootIno, "", map[string]string{})
	if _, err := e.m.Propose(e.t.Context(), &tx, fs.Accepted); err != nil {
		e.t.Fatal(err)
	}
	if got := e.tree(fs.RootIno, "", map[string]string{}); !maps.Equal(got, want) {
		e.t.Fatalf("the folded Tx gives\n%v, not\n%v", got, want)
	}
	return before, len(tx.Ops)
}

func TestTemporariesAreLeftOut(t *testing.T) {
	for _, tt := range []struct {
		steps [][3]string
		left  int
	}{
		{[][3]string{{"create", "j"}, {"write", "j"}, {"write", "o"}, {"remove", "j"}}, 1},
		{[][3]string{{"mkdir", "d"}, {"create", "da"}, {"rename", "da", "db"}, {"remove", "db"}, {"remove", "d"}}, 0},
		{[][3]string{{"create", "a"}, {"link", "a", "b"}, {"remove", "a"}, {"remove", "b"}}, 0},
		{[][3]string{{"create", "a"}, {"write", "a"}, {"create", "b"}, {"rename", "b", "a"}}, 2},
		{[][3]string{{"create", "a"}, {"rename", "a", "o"}, {"remove", "o"}}, 3}, // removes the old file
	} {
		e := newEditor(t)
		e.do("create", "o", "-")
		before, after := e.call(func(e editor) {
			for _, s := range tt.steps {
				e.do(s[0], s[1], cmp.Or(s[2], "-"))
			}
		})
		if before != len(tt.steps) || after != tt.left {
			t.Errorf("%v: %d of %d operations are left, want %d", tt.steps, after, before, tt.left)
		}
	}
}

func TestFoldingKeepsTheOutcome(t *testing.T) {
	r, e := testkit.Rand(t), newEditor(t)
	verbs := []string{"create", "create", "mkdir", "write", "remove", "remove", "remove", "rename", "link", "clone"}
	path := func(r *rand.Rand) string { return []string{"a", "b", "c", "aa", "ab", "ba", "aab"}[r.IntN(7)] }
	saved := 0
	for range 300 {
		before, after := e.call(func(e editor) {
			for range r.IntN(40) {
				e.do(verbs[r.IntN(len(verbs))], path(r), path(r))
			}
		})
		saved += before - after
	}
	if saved == 0 {
		t.Error("nothing was ever left out")
	}
}

func TestStripesOfTemporaries(t *testing.T) {
	tx := &fs.Tx{Ops: []fs.Op{
		&fs.Create{Parent: 1, Name: "a", Ino: 2}, &fs.Commit{Ino: 2, Stripes: []fs.Stripe{{ID: 7}}},
		&fs.Commit{Ino: 3, Stripes: []fs.Stripe{{ID: 8}}}, &fs.Unlink{Parent: 1, Name: "a"},
	}}
	if kept, unused := Ops(tx); len(kept) != 1 || len(unused) != 1 || unused[0].ID != 7 {
		t.Errorf("kept %v, unused %v", kept, unused)
	}
}
