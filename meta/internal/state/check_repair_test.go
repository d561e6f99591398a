package state

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// repairAll runs repair passes on a view and returns the remaining problems.
func repairAll(t rapid.TB, v *kv.Mem) []string {
	t.Helper()
	for range 10 {
		f, err := Inspect(v)
		if err != nil {
			t.Fatal(err)
		}
		o := kv.NewOverlay(v)
		if _, err := NewMachine().Repair(o, f, 1); err != nil {
			t.Fatal(err)
		}
		if o.Len() == 0 {
			return f.Problems
		}
		o.Flush(v)
	}
	t.Fatal("the repair does not terminate")
	return nil
}

func TestRepairPutsNamelessIntoLostAndFound(t *testing.T) {
	w := newWorld(t)
	w.mkdir(fs.RootIno, "lost+found") // accessible to all, so Repair does not use it
	dir := w.mkdir(fs.RootIno, "dir")
	file := w.file(dir, "file")
	w.v.Delete(keyName(nil, tagEntry, fs.RootIno, "dir"))

	if left := repairAll(t, w.v); len(left) > 0 {
		t.Errorf("left after the repair: %q", left)
	}
	want := fmt.Sprintf("/lost+found.1/#%d-dir/file", dir)
	if got, err := Path(w.v, file); got != want {
		t.Errorf("the file is at %q (%v), want %q", got, err, want)
	}
	if a := w.attr(w.attr(dir).Parent); a.Mode&fs.ModePerm != 0o700 || a.UID != 0 {
		t.Errorf("its directory has mode %o and owner %d", a.Mode, a.UID)
	}
}

// randomOp returns a random operation on some of the inodes. Many of them fail.
func randomOp(t *rapid.T, w *world, inos []fs.Ino) fs.Op {
	ino := func() fs.Ino { return rapid.SampledFrom(inos).Draw(t, "ino") }
	name := func() string { return rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "name") }
	switch rapid.IntRange(0, 8).Draw(t, "op") {
	case 0, 1:
		return &fs.Create{Parent: ino(), Name: name(), Ino: w.newIno(), Mode: fs.ModeDir | 0o755}
	case 2:
		return &fs.Create{Parent: ino(), Name: name(), Ino: w.newIno(), Mode: fs.ModeRegular | 0o644}
	case 3:
		return &fs.Link{Parent: ino(), Name: name(), Ino: ino()}
	case 4:
		return &fs.Unlink{Parent: ino(), Name: name(), Dir: rapid.Bool().Draw(t, "dir")}
	case 5:
		return &fs.SetXattr{Ino: ino(), Name: "user." + name(), Value: []byte("v")}
	case 6:
		return &fs.Reap{Ino: ino(), Max: 8}
	}
	return &fs.Rename{Parent: ino(), Name: name(), NewParent: ino(), NewName: name()}
}

// TestRepairAfterMissingEntries drops the changes of some Txs, as a gap in the log would. Repair
// must restore all invariants and give every inode in use a path.
func TestRepairAfterMissingEntries(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		w := newWorld(t)
		damaged := kv.NewMem()
		if err := w.v.Scan(nil, nil, false, func(k, v []byte) bool { damaged.Set(k, v); return true }); err != nil {
			rt.Fatal(err)
		}
		inos := []fs.Ino{fs.RootIno}
		for range 200 {
			op, o := randomOp(rt, w, inos), kv.NewOverlay(w.v)
			if _, _, err := w.m.Run(o, w.tx(op)); err != nil {
				continue
			}
			if c, ok := op.(*fs.Create); ok {
				inos = append(inos, c.Ino)
			}
			if rapid.IntRange(0, 4).Draw(rt, "kept") > 0 {
				o.Flush(damaged)
			}
			o.Flush(w.v)
		}

		whole, err := Inspect(damaged)
		if err != nil {
			rt.Fatal(err)
		}
		inParts, err := inspect(damaged, 2, 1)
		if err != nil || !slices.Equal(slices.Sorted(slices.Values(inParts.Problems)),
			slices.Sorted(slices.Values(whole.Problems))) {
			rt.Fatalf("in small windows: %q, %v\nin one: %q", inParts.Problems, err, whole.Problems)
		}

		inUse := slices.DeleteFunc(inos, func(ino fs.Ino) bool {
			a, err := GetAttr(damaged, ino)
			return err != nil || a.Nlink == 0
		})
		if left := repairAll(rt, damaged); len(left) > 0 {
			rt.Fatalf("left after the repair: %q", left)
		}
		for _, ino := range inUse {
			if p, err := Path(damaged, ino); p == "" || err != nil {
				rt.Fatalf("inode %d has no path: %v", ino, err)
			}
		}
	})
}

func TestRepairLiveBytes(t *testing.T) {
	v := kv.NewMem()
	if err := Format(v, 1); err != nil {
		t.Fatal(err)
	}
	for _, tx := range history() {
		if _, _, err := Apply(v, tx); err != nil {
			t.Fatal(err)
		}
	}
	want, err := Stripes(v, fs.AllStripes, 0, 100)
	if err != nil || len(want) < 2 {
		t.Fatal(want, err)
	}
	for i, s := range want { // the errors of the first two cancel out in a plain sum
		s.Live += int64(1 - i%2*2)
		v.Set(key1(nil, tagStripe, s.ID), s.Append(nil))
	}
	if f, err := inspect(v, 2, 1); err != nil || f.Count < uint64(len(want)) {
		t.Errorf("%d stripes are wrong; found %q, %v", len(want), f.Problems, err)
	}
	if left := repairAll(t, v); len(left) > 0 {
		t.Errorf("left after the repair: %q", left)
	}
	if got, err := Stripes(v, fs.AllStripes, 0, 100); !slices.Equal(got, want) {
		t.Errorf("stripes %v (%v), want %v", got, err, want)
	}
}
