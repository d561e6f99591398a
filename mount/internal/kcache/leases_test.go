package kcache

import (
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// TestLent: the kernel believes a name only as long as whoever changes it waits, and few where others change some.
func TestLent(t *testing.T) {
	var l lent
	file, folder, other := Dentry{1, "a"}, Dentry{1, "b"}, Dentry{2, "c"}
	lend := func(k Dentry, at uint64) time.Duration { return l.lend(k, k == folder, at, time.Now().Add(fs.KeepFor)) }
	change := func(k Dentry) int {
		back, until := l.changed([]fs.Change{{Ino: 7}, {Parent: k.Dir, Name: k.Name}})
		if wait := time.Until(until); len(back) > 0 && (wait <= 0 || wait > fs.KeepFor) {
			t.Errorf("a change waits for %v at most", wait)
		}
		return len(back)
	}

	began := l.position()
	for _, k := range []Dentry{file, folder, other} {
		if told := lend(k, began); told <= 0 || told >= fs.KeepFor {
			t.Errorf("%v is believed for %v", k, told)
		}
	}
	if back, _ := l.changed([]fs.Change{{Ino: 7}}); len(back) > 0 || l.position() != began {
		t.Errorf("a change of attributes takes %v back", back)
	}
	if n := change(Dentry{1, "x"}); n != 0 {
		t.Errorf("a change of a name that was not lent takes %d back", n)
	}
	if told := lend(other, began); told != 0 {
		t.Errorf("an answer from before a change is believed for %v", told)
	}
	if told := lend(file, l.position()); told != 0 {
		t.Errorf("where others change names a file's is believed for %v", told)
	}
	if lend(folder, l.position()) <= 0 || lend(other, l.position()) <= 0 {
		t.Error("folders there, and files elsewhere, are not believed any more")
	}
	if n := change(folder); n != 1 {
		t.Errorf("a change of a name that was lent takes %d back", n)
	}
	if n := change(folder); n != 0 {
		t.Errorf("it is taken back %d times more", n)
	}
	l.late([]Dentry{folder})
	if told := lend(folder, l.position()); told != 0 {
		t.Errorf("a name is believed for %v though somebody had to wait", told)
	}
	l.moving(other, Dentry{3, "d"})
	if change(other) != 1 || change(Dentry{3, "d"}) != 1 {
		t.Error("a name that was moved here is not taken back")
	}
}

// TestLentBounded: more places than can be remembered are all quiet.
func TestLentBounded(t *testing.T) {
	var l lent
	for i := range maxQuiet + 1 {
		l.changed([]fs.Change{{Parent: fs.Ino(i + 1), Name: "a"}})
	}
	if told := l.lend(Dentry{1, "b"}, false, l.position(), time.Now().Add(fs.KeepFor)); told != 0 || len(l.quiet) > maxQuiet {
		t.Errorf("a name is believed for %v, %d places are remembered", told, len(l.quiet))
	}
	for i := range 2 * maxLent {
		l.again = time.Time{}
		l.lend(Dentry{maxQuiet + 9, string(rune(i))}, false, l.position(), time.Now().Add(fs.KeepFor))
	}
	if len(l.young) > maxLent {
		t.Errorf("%d names are lent", len(l.young))
	}
}
