package kcache

import (
	"testing"

	"github.com/wakefs/wakefs/fs"
)

// TestKeepPagesAcrossOpens checks that pages are kept while the content is unchanged, and that
// stale attributes are detected.
func TestKeepPagesAcrossOpens(t *testing.T) {
	m := &pageState{}
	a := fs.Attr{Ino: 5, Version: 10, DataVersion: 8}
	const known = false
	m.attr(&a, known)
	if stale, keep := m.open(&a); stale || keep {
		t.Errorf("first open: stale %v, keep %v", stale, keep)
	}
	if stale, keep := m.open(&a); stale || keep {
		t.Errorf("an open while the kernel may have older pages: stale %v, keep %v", stale, keep)
	}
	m.primed(&a)
	if stale, keep := m.open(&a); stale || !keep {
		t.Errorf("second open of the same: stale %v, keep %v", stale, keep)
	}
	a.Version, a.DataVersion = 12, 12 // another session has written
	if stale, keep := m.open(&a); !stale || keep {
		t.Errorf("open after a change: stale %v, keep %v", stale, keep)
	}
	m.primed(&a)
	a.Version = 13 // a chmod
	if stale, keep := m.open(&a); !stale || !keep {
		t.Errorf("open after a chmod: stale %v, keep %v", stale, keep)
	}
	other := fs.Attr{Ino: 5 + fs.Ino(len(m.slots)), Version: 1, DataVersion: 1} // evicts inode 5
	m.attr(&other, known)
	if stale, keep := m.open(&a); !stale || keep {
		t.Errorf("open of a forgotten one: stale %v, keep %v", stale, keep)
	}
}

// TestAppends checks that a write at any size the kernel may know is an append, and that one with
// RWF_NOAPPEND is not.
func TestAppends(t *testing.T) {
	m := &pageState{}
	known := false
	size := func(n int64) { m.attr(&fs.Attr{Ino: 5, Size: n}, known) }
	check := func(when string, want bool, offsets ...int64) {
		t.Helper()
		for _, off := range offsets {
			if m.appends(5, off) != want {
				t.Errorf("%s: a write at %d appends: %v", when, off, !want)
			}
		}
	}
	check("unknown", true, 0, 5)
	size(10)
	check("looked up", true, 10, 12)
	check("looked up", false, 0, 9)
	size(30) // another session has appended; the kernel may still use the old size
	check("grown", true, 10, 30)
	check("grown", false, 0, 20)
	m.wrote(5, 14, true) // at offset 10, in the kernel's view
	check("after an append to an old size", true, 14, 30)
	m.wrote(5, 4, false)
	check("after a write in the middle", false, 0, 14)
	m.truncated(5)
	check("emptied", true, 0, 1)
	m.attr(&fs.Attr{Ino: 5 + fs.Ino(len(m.slots)), Size: 1}, false) // evicts inode 5
	known = true
	size(50)
	check("forgotten, though the kernel knows it", true, 0, 14, 50)
}
