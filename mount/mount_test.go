package mount

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"github.com/wakefs/wakefs/fs"
)

// TestErrno: every kind of error has an errno; those that a caller can do nothing about are EIO.
func TestErrno(t *testing.T) {
	m := &Mount{log: slog.New(slog.DiscardHandler)}
	eio := map[fs.Kind]bool{fs.KindOther: true, fs.KindCorrupt: true, fs.KindUnavailable: true, fs.KindNotLeader: true}
	for k := fs.KindOther; k < fs.KindLast; k++ {
		st := m.status("test", 1, fs.E("op", k, "", nil))
		if st == gofuse.OK || (st == gofuse.EIO) != eio[k] {
			t.Errorf("%v is %v", k, st)
		}
	}
	if st := m.status("test", 1, errors.New("unknown")); st != gofuse.EIO {
		t.Errorf("an unknown error is %v", st)
	}
	if st := m.status("test", 1, fs.E("outer", fs.KindNoSpace, "", errors.New("x"))); st != gofuse.Status(syscall.ENOSPC) {
		t.Errorf("a full disk is %v", st)
	}
}

func TestTimes(t *testing.T) {
	for _, ns := range []int64{0, 1, 999_999_999, 1_000_000_000, -1, -1_000_000_000, -1_500_000_000, 1 << 62} {
		sec, nsec := split(ns)
		if nsec >= 1e9 || join(sec, nsec) != ns {
			t.Errorf("%d ns is %d s %d ns, and back %d", ns, int64(sec), nsec, join(sec, nsec))
		}
	}
}

// TestAtLeast: releases are compared by number.
func TestAtLeast(t *testing.T) {
	for release, want := range map[string]bool{"6.1.0-58-amd64": false, "6.6": true, "6.12.121+deb12-amd64": true, "5.15.0": false, "7.0-rc1": true, "odd": false} {
		if atLeast(release, 6, 6) != want {
			t.Errorf("%s is at least 6.6: %v", release, !want)
		}
	}
}

// TestTold: the kernel's pages are kept while the content is what it last opened, and attributes that it
// may have from before a change are found.
func TestTold(t *testing.T) {
	m := &told{}
	a := fs.Attr{Ino: 5, Version: 10, DataVersion: 8}
	const stranger = false
	m.attr(&a, stranger)
	if stale, keep := m.open(&a); stale || keep {
		t.Errorf("first open: stale %v, keep %v", stale, keep)
	}
	if stale, keep := m.open(&a); stale || keep {
		t.Errorf("an open while the kernel may have older pages: stale %v, keep %v", stale, keep)
	}
	m.has(&a)
	if stale, keep := m.open(&a); stale || !keep {
		t.Errorf("second open of the same: stale %v, keep %v", stale, keep)
	}
	a.Version, a.DataVersion = 12, 12 // another session has written
	if stale, keep := m.open(&a); !stale || keep {
		t.Errorf("open after a change: stale %v, keep %v", stale, keep)
	}
	m.has(&a)
	a.Version = 13 // a chmod
	if stale, keep := m.open(&a); !stale || !keep {
		t.Errorf("open after a chmod: stale %v, keep %v", stale, keep)
	}
	other := fs.Attr{Ino: 5 + fs.Ino(len(m.places)), Version: 1, DataVersion: 1} // takes the place
	m.attr(&other, stranger)
	if stale, keep := m.open(&a); !stale || keep {
		t.Errorf("open of a forgotten one: stale %v, keep %v", stale, keep)
	}
}

// TestAppends: an O_APPEND write goes to the end wherever the kernel took that to be, and one with RWF_NOAPPEND to its offset.
func TestAppends(t *testing.T) {
	m := &told{}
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
	size(30) // another session has appended; the kernel may not have heard yet
	check("grown", true, 10, 30)
	check("grown", false, 0, 20)
	m.wrote(5, 14, true) // at 10, as the kernel believes
	check("after an append to an old size", true, 14, 30)
	m.wrote(5, 4, false)
	check("after a write in the middle", false, 0, 14)
	m.emptied(5)
	check("emptied", true, 0, 1)
	m.attr(&fs.Attr{Ino: 5 + fs.Ino(len(m.places)), Size: 1}, false) // takes the place
	known = true
	size(50)
	check("forgotten, though the kernel knows it", true, 0, 14, 50)
}

func TestLockTable(t *testing.T) {
	var l lockTable
	l.note(1, owner{7, false}, 100)
	l.note(1, owner{8, true}, 100)
	l.note(1, owner{7, false}, 101) // once more, through another handle
	if got := l.through(1, 100); len(got) != 1 || got[0] != (owner{8, true}) {
		t.Errorf("through 100: %v", got)
	}
	forget := func(ino fs.Ino, w owner) bool {
		done, ok := l.forget(ino, w)
		over, cancel := context.WithCancel(t.Context())
		cancel()
		if waits := l.left(over, ino, w) != nil; waits != ok {
			t.Errorf("locks are being released: %v; their owner's next one waits: %v", ok, waits)
		}
		if ok {
			done()
		}
		return ok
	}
	if !forget(1, owner{7, false}) || forget(1, owner{7, false}) || forget(2, owner{7, false}) {
		t.Error("an owner is forgotten once")
	}
	if !forget(1, owner{8, true}) || len(l.m) != 0 || len(l.leaving) != 0 {
		t.Errorf("the table keeps %v", l.m)
	}
}

// TestChangeQueue: each change is told once, and nothing after the end.
func TestChangeQueue(t *testing.T) {
	var q changeQueue
	q.init()
	q.add(true, fs.Change{Ino: 1})
	q.add(true, fs.Change{Ino: 1})
	q.add(true, fs.Change{Parent: 1, Name: "x"})
	<-q.wake
	if got := q.take(); len(got) != 2 {
		t.Errorf("%v", got)
	}
	q.close()
	q.add(true, fs.Change{Ino: 2})
	if _, open := <-q.wake; open || len(q.take()) != 0 {
		t.Error("a closed queue takes changes")
	}
}

// TestCheck: what is wrong with a mount point is said with what to do.
func TestCheck(t *testing.T) {
	if _, err := os.Stat("/dev/fuse"); err != nil {
		t.Skip("there is no /dev/fuse here")
	}
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	empty := filepath.Join(dir, "empty")
	if err := os.Mkdir(empty, 0o755); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{
		filepath.Join(dir, "none"): "mkdir -p", file: "not a directory", dir: "not empty", "/proc": "umount", empty: "",
	} {
		err := (&Options{Dir: path}).Check()
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: %v, want %q", path, err, want)
		}
	}
}

// TestBeliefs: what the kernel believes for long is known, and bounded.
func TestBeliefs(t *testing.T) {
	var b beliefs
	now := time.Now()
	if first := b.add(1, "a", now); !first || !b.add(1, "a", now) || !b.add(2, "a", now) {
		t.Error("there is room for a few")
	}
	if first := b.drop(1, "a"); !first || b.drop(1, "a") {
		t.Error("a name is dropped once")
	}
	for i := 0; i < maxBeliefs; i++ {
		b.add(3, fmt.Sprint(i), now)
	}
	if b.add(4, "more", now) || len(b.young) > maxBeliefs/2 {
		t.Errorf("%d names are believed", len(b.young))
	}
	if now = now.Add(believeLong + 1); !b.add(4, "more", now) {
		t.Error("there is no room after a while")
	}
	if !b.drop(3, "0") { // told a moment before the end of the first minute it is believed for one more
		t.Error("an old name was forgotten too early")
	}
	if all := b.take(); len(all) != maxBeliefs/2 || len(b.take()) != 0 {
		t.Errorf("%d names are taken back", len(all))
	}
}
