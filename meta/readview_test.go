package meta

import (
	"cmp"
	"errors"
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// viewFixture is a file system with two directories of 16-byte files, for functions to read and
// write.
type viewFixture struct {
	testing.TB
	n    *Node
	m    fs.Meta
	dirs [2]fs.Ino
}

func newViewFixture(t testing.TB) *viewFixture {
	w := &viewFixture{TB: t, n: memory(t, Options{})}
	w.m = openSession(t, w.n, "functions")
	for i := range w.dirs {
		tx := createTx(t, w.m, fs.RootIno, fmt.Sprint("dir", i))
		tx.Ops[0].(*fs.Create).Mode = fs.ModeDir | 0o755
		res, err := w.m.Propose(t.Context(), tx, fs.Committed)
		if err != nil {
			t.Fatal(err)
		}
		w.dirs[i] = res.Ops[0].Attr.Ino
	}
	return w
}

// call begins an invocation of a function that has had either many conflicts or none.
func (w *viewFixture) call(often bool) fs.Speculation {
	w.n.proposer.Lock()
	defer w.n.proposer.Unlock()
	w.n.proposer.views.conflicts["f"] = 0
	if often {
		w.n.proposer.views.conflicts["f"] = conflictsBeforeView
	}
	return w.m.Speculate(fs.SpeculateOptions{Chain: []string{"f"}, Time: 1})
}

// list returns the names in a directory.
func (w *viewFixture) list(m fs.Meta, dir int) string {
	list, err := m.ReadDir(w.Context(), w.dirs[dir], "", 100)
	if err != nil {
		w.Fatal(err)
	}
	names := ""
	for i := range list {
		names += list[i].Name + " "
	}
	return names
}

// read returns the content of a file, or "" if it does not exist.
func (w *viewFixture) read(m fs.Meta, dir int, name string) string {
	a, err := m.Lookup(w.Context(), w.dirs[dir], name)
	if errors.Is(err, fs.KindNotFound) {
		return ""
	}
	if err != nil {
		w.Fatal(err)
	}
	_, x, err := m.Extents(w.Context(), a.Ino, 0, 16)
	if err != nil || len(x) != 1 {
		w.Fatalf("%s has %v, %v", name, x, err)
	}
	return string(x[0].Inline)
}

// write replaces the content of a file, and creates it if necessary.
func (w *viewFixture) write(m fs.Meta, dir int, name string, what uint64) {
	data := fs.Extent{Len: 16, Inline: fmt.Appendf(nil, "%016x", what)}
	tx := &fs.Tx{Time: 1}
	a, err := m.Lookup(w.Context(), w.dirs[dir], name)
	if errors.Is(err, fs.KindNotFound) {
		a.Ino, _, err = m.Alloc(w.Context())
		tx.Ops = append(tx.Ops, &fs.Create{Parent: w.dirs[dir], Name: name, Ino: a.Ino, Mode: fs.ModeRegular | 0o644})
	}
	tx.Ops = append(tx.Ops, &fs.Commit{Ino: a.Ino, MinSize: 16, Close: true, Extents: []fs.Extent{data}})
	if err == nil {
		_, err = m.Propose(w.Context(), tx, fs.Accepted)
	}
	if err != nil {
		w.Fatal(err)
	}
}

func (w *viewFixture) do(m fs.Meta, op fs.Op) {
	if _, err := m.Propose(w.Context(), &fs.Tx{Time: 1, Ops: []fs.Op{op}}, fs.Accepted); err != nil {
		w.Fatal(err)
	}
}

// TestReadView checks that a function with a read view commits although its reads are stale,
// exactly if that is indistinguishable from its having run earlier.
func TestReadView(t *testing.T) {
	for _, test := range []struct {
		name      string
		call      func(w *viewFixture, s fs.Speculation)
		meanwhile func(w *viewFixture)
		conflict  bool
	}{
		{"an index of a folder that grows", func(w *viewFixture, s fs.Speculation) {
			w.list(s, 0)
			w.write(s, 1, "index", 1)
		}, func(w *viewFixture) { w.write(w.m, 0, "more", 2) }, false},
		{"one that is made there", func(w *viewFixture, s fs.Speculation) {
			w.list(s, 0)
			w.write(s, 0, "index", 1)
		}, func(w *viewFixture) { w.write(w.m, 0, "more", 2) }, false},
		{"a summary of a file that grows", func(w *viewFixture, s fs.Speculation) {
			w.read(s, 0, "a")
			w.write(s, 1, "sum", 1)
		}, func(w *viewFixture) { w.write(w.m, 0, "a", 2) }, false},
		{"a file that was looked at and is gone", func(w *viewFixture, s fs.Speculation) {
			w.read(s, 0, "a")
			w.write(s, 1, "sum", 1)
		}, func(w *viewFixture) { w.do(w.m, &fs.Unlink{Parent: w.dirs[0], Name: "a"}) }, false},
		{"a counter", func(w *viewFixture, s fs.Speculation) {
			w.read(s, 0, "a")
			w.write(s, 0, "a", 1)
		}, func(w *viewFixture) { w.write(w.m, 0, "a", 2) }, true},
		{"a file that is replaced unseen", func(w *viewFixture, s fs.Speculation) {
			w.list(s, 0)
			w.write(s, 1, "new", 1)
			w.do(s, &fs.Rename{Parent: w.dirs[1], Name: "new", NewParent: w.dirs[0], NewName: "a"})
		}, func(w *viewFixture) { w.write(w.m, 0, "a", 2) }, true},
		{"a file that is removed unseen", func(w *viewFixture, s fs.Speculation) {
			w.list(s, 0)
			w.do(s, &fs.Unlink{Parent: w.dirs[0], Name: "a"})
		}, func(w *viewFixture) { w.write(w.m, 0, "a", 2) }, true},
		{"a mode that another session changes", func(w *viewFixture, s fs.Speculation) {
			w.list(s, 0)
			w.do(s, &fs.SetAttr{Ino: w.dirs[0], Set: fs.SetMode, Mode: 0o700})
		}, func(w *viewFixture) { w.do(w.m, &fs.SetAttr{Ino: w.dirs[0], Set: fs.SetMode, Mode: 0o500}) }, true},
		{"write skew", func(w *viewFixture, s fs.Speculation) {
			w.read(s, 0, "a")
			w.write(s, 0, "b", 1)
		}, func(w *viewFixture) {
			other := w.call(false)
			w.read(other, 0, "b")
			w.write(other, 0, "a", 1)
			w.propose(other, false)
		}, true},
		{"write skew by names", func(w *viewFixture, s fs.Speculation) {
			w.list(s, 0)
			w.write(s, 1, "new", 1)
		}, func(w *viewFixture) {
			other := w.call(false)
			w.list(other, 1)
			w.write(other, 0, "new", 1)
			w.propose(other, false)
		}, true},
		{"a function that read the same", func(w *viewFixture, s fs.Speculation) {
			w.list(s, 0)
			w.read(s, 0, "a")
			w.write(s, 1, "index", 1)
		}, func(w *viewFixture) {
			other := w.call(false)
			w.read(other, 0, "a")
			w.write(other, 0, "c", 1)
			w.propose(other, false)
		}, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			w := newViewFixture(t)
			w.write(w.m, 0, "a", 0)
			w.write(w.m, 0, "b", 0)
			s := w.call(true)
			test.call(w, s)
			test.meanwhile(w)
			w.propose(s, test.conflict)
			if s.Close(t.Context()) != nil || len(w.n.proposer.views.open) != 0 {
				t.Errorf("%d read views are still open", len(w.n.proposer.views.open))
			}
		})
	}
}

func (w *viewFixture) propose(s fs.Speculation, conflict bool) {
	w.Helper()
	if _, err := w.m.Propose(w.Context(), s.Tx(), fs.Committed); conflict != errors.Is(err, fs.KindConflict) ||
		!conflict && err != nil {
		w.Errorf("conflict: %v; %v", conflict, err)
	}
}

// A file that was written again after its event counts as handled if the call has read it since.
func TestBackdatedCallRecordsWhatItHasRead(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	on := []fs.Match{{Events: fs.EventEvery, Globs: []string{"/dir0/a"}}}
	for _, changesLater := range []bool{false, true} {
		w := newViewFixture(t)
		w.write(w.m, 0, "a", 0)
		w.write(w.m, 0, "busy", 0)
		a, err := w.m.Lookup(t.Context(), w.dirs[0], "a")
		must(err)
		w.do(w.m, &fs.PutTrigger{Trigger: fs.Trigger{Name: "f", Version: "v", On: on}, Source: []byte("x")})
		w.do(w.m, &fs.Enqueue{Trigger: "f", Event: fs.Event{Type: fs.EventArrive, Path: "/dir0/a", Ino: a.Ino, Version: a.Version}})
		queued, err := w.m.Waiting(t.Context(), "f", 0, 1, false)
		must(err)
		w.write(w.m, 0, "a", 1)

		s := w.call(true)
		w.read(s, 0, "a")
		w.read(s, 0, "busy")
		w.write(w.m, 0, "busy", 1)
		if changesLater {
			w.write(w.m, 0, "a", 2)
		}
		tx := s.Tx()
		tx.Ops = append(tx.Ops, &fs.Ack{ID: queued[0].ID})
		_, err = w.m.Propose(t.Context(), tx, fs.Committed)
		must(err)

		isDone := false
		query := &FolderQuery{Folder: "/dir0", Names: []string{"a"}}
		must(w.n.OutcomesIn(t.Context(), query, func(o *fs.Outcome) error {
			isDone = o.State == fs.FileDone
			return nil
		}))
		if isDone == changesLater {
			t.Errorf("changed after the call has read it: %v; done: %v", changesLater, isDone)
		}
	}
}

// TestTxWithoutReadViewConflicts checks that a Tx is not backdated if it does not name its view, or
// if the view is closed.
func TestTxWithoutReadViewConflicts(t *testing.T) {
	for _, over := range []bool{false, true} {
		w := newViewFixture(t)
		s := w.call(true)
		w.list(s, 0)
		w.write(s, 1, "index", 1)
		w.write(w.m, 0, "more", 2)
		if over {
			w.n.closeReadView(s.(*speculation).view)
		} else {
			s.Tx().Pre = s.Tx().Pre[1:]
		}
		w.propose(s, true)
	}
}

// TestReadViewOnlyAfterRepeatedConflicts checks that a function gets a view after a few conflicts,
// loses it when it commits without one, and gets none for conflicts on items that it writes.
func TestReadViewOnlyAfterRepeatedConflicts(t *testing.T) {
	w := newViewFixture(t)
	w.write(w.m, 0, "a", 0)
	index := func(grow bool) error {
		s := w.m.Speculate(fs.SpeculateOptions{Chain: []string{"index"}, Time: 1})
		w.list(s, 0)
		w.write(s, 1, "index", 1)
		if grow {
			w.write(w.m, 0, fmt.Sprint(rand.Uint64()), 2)
		}
		_, err := w.m.Propose(t.Context(), s.Tx(), fs.Committed)
		return err
	}
	for round := range 2 {
		for i := range conflictsBeforeView {
			if err := index(true); !errors.Is(err, fs.KindConflict) {
				t.Fatalf("round %d, call %d: %v", round, i, err)
			}
		}
		for range 5 {
			if err := index(true); err != nil {
				t.Fatal(err)
			}
		}
		if err := index(false); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 * conflictsBeforeView {
		s := w.m.Speculate(fs.SpeculateOptions{Chain: []string{"count"}, Time: 1})
		w.read(s, 0, "a")
		w.write(s, 0, "a", 1)
		w.write(w.m, 0, "a", 2)
		w.propose(s, true)
	}
	if n := w.n.proposer.views.conflicts["count"]; n != 0 {
		t.Errorf("%d conflicts of a counter were counted as avoidable", n)
	}
}

// script is the behaviour of a function: deterministic, given its seed and what it reads.
type script struct {
	rng  *rand.Rand
	seen uint64
}

func newScript(seed uint64) *script { return &script{rng: rand.New(rand.NewPCG(seed, 1)), seen: seed} }

func (d *script) see(s string) {
	h := fnv.New64a()
	fmt.Fprint(h, d.seen, s)
	d.seen = h.Sum64()
}

func (d *script) step(w *viewFixture, m fs.Meta) {
	dir, name := d.rng.IntN(2), string('a'+rune(d.rng.IntN(5)))
	toDir, toName := d.rng.IntN(2), string('a'+rune(d.rng.IntN(5)))
	switch d.rng.IntN(8) {
	case 0, 1:
		d.see(w.list(m, dir))
	case 2, 3, 4:
		d.see(w.read(m, dir, name))
	case 5, 6:
		w.write(m, dir, name, d.seen)
	default:
		if w.read(m, dir, name) == "" || dir == toDir && name == toName {
			return
		}
		if d.seen%2 == 0 {
			w.do(m, &fs.Unlink{Parent: w.dirs[dir], Name: name})
		} else {
			w.do(m, &fs.Rename{Parent: w.dirs[dir], Name: name, NewParent: w.dirs[toDir], NewName: toName})
		}
	}
}

// TestReadViewsAreSerializable interleaves functions, some with read views, and programs that
// write. Running them one at a time in serialization order must give the same reads and the same
// files.
func TestReadViewsAreSerializable(t *testing.T) {
	testkit.Slow(t)
	rng := testkit.Rand(t)
	type record struct {
		at      float64
		seed    uint64
		steps   int
		program bool
		seen    uint64
	}
	type call struct {
		record
		d    *script
		s    fs.Speculation
		left int
	}
	past, refused := 0, 0
	for range 150 {
		w := newViewFixture(t)
		var done []record
		var calls []*call
		for range 150 {
			switch i := rng.IntN(6); {
			case i == 5: // a program
				r := record{seed: rng.Uint64(), program: true, at: float64(len(done) + 1)}
				w.write(w.m, int(r.seed%2), string('a'+rune(r.seed/2%5)), r.seed)
				done = append(done, r)
			case i >= len(calls):
				c := &call{s: w.call(rng.IntN(3) > 0)}
				c.seed, c.steps = rng.Uint64(), 1+rng.IntN(5)
				c.d, c.left, c.at = newScript(c.seed), c.steps, float64(len(done))+0.5
				w.list(c.s, 0) // the first read opens the view
				calls = append(calls, c)
			case calls[i].left > 0:
				calls[i].left--
				calls[i].d.step(w, calls[i].s)
			default:
				c := calls[i]
				calls = slices.Delete(calls, i, i+1)
				tx := *c.s.Tx()
				now := tx
				if now.Pre[0].Kind == preReadView {
					now.Pre = now.Pre[1:]
				}
				w.n.proposer.Lock()
				_, strict := w.n.proposer.run(&now)
				w.n.proposer.Unlock()
				if _, err := w.m.Propose(t.Context(), &tx, fs.Committed); err != nil {
					refused++
				} else {
					if strict == nil {
						c.at = float64(len(done) + 1)
					} else {
						past++
					}
					c.seen = c.d.seen
					done = append(done, c.record)
				}
				_ = c.s.Close(t.Context())
			}
		}
		again := newViewFixture(t)
		slices.SortStableFunc(done, func(a, b record) int { return cmp.Compare(a.at, b.at) })
		for _, r := range done {
			if r.program {
				again.write(again.m, int(r.seed%2), string('a'+rune(r.seed/2%5)), r.seed)
				continue
			}
			d, s := newScript(r.seed), again.call(false)
			again.list(s, 0)
			for range r.steps {
				d.step(again, s)
			}
			again.propose(s, false)
			if d.seen != r.seen {
				t.Fatalf("the function serialized at %v read something else", r.at)
			}
		}
		for dir := range w.dirs {
			if w.list(w.m, dir) != again.list(again.m, dir) {
				t.Fatalf("folder %d has %s, and not %s", dir, w.list(w.m, dir), again.list(again.m, dir))
			}
			for _, name := range []string{"a", "b", "c", "d", "e"} {
				if got, want := w.read(w.m, dir, name), again.read(again.m, dir, name); got != want {
					t.Fatalf("%s of folder %d has %s, and not %s", name, dir, got, want)
				}
			}
		}
	}
	if past < 100 || refused < 100 {
		t.Errorf("%d Txs were backdated and %d refused: too few cases were exercised", past, refused)
	}
}
