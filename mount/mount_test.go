package mount

import (
	"context"
	"errors"
	"log/slog"
	"syscall"
	"testing"

	gofuse "github.com/hanwen/go-fuse/v2/fuse"

	"github.com/wakefs/wakefs/fs"
)

// TestErrno checks that every error kind has an errno, and that only those a caller cannot act on
// map to EIO.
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

// TestAtLeast checks that kernel releases are compared numerically.
func TestAtLeast(t *testing.T) {
	for release, want := range map[string]bool{"6.1.0-58-amd64": false, "6.6": true, "6.12.121+deb12-amd64": true,
		"5.15.0": false, "7.0-rc1": true, "odd": false} {
		if atLeast(release, 6, 6) != want {
			t.Errorf("%s is at least 6.6: %v", release, !want)
		}
	}
}

func TestLockTable(t *testing.T) {
	var l lockTable
	l.record(1, owner{7, false}, 100)
	l.record(1, owner{8, true}, 100)
	l.record(1, owner{7, false}, 101) // once more, through another handle
	if got := l.ownersOf(1, 100); len(got) != 1 || got[0] != (owner{8, true}) {
		t.Errorf("owners of handle 100: %v", got)
	}
	forget := func(ino fs.Ino, w owner) bool {
		done, ok := l.beginRelease(ino, w)
		over, cancel := context.WithCancel(t.Context())
		cancel()
		if waits := l.awaitRelease(over, ino, w) != nil; waits != ok {
			t.Errorf("locks are being released: %v; their owner's next one waits: %v", ok, waits)
		}
		if ok {
			done()
		}
		return ok
	}
	if !forget(1, owner{7, false}) || forget(1, owner{7, false}) || forget(2, owner{7, false}) {
		t.Error("beginRelease must succeed exactly once per owner")
	}
	if !forget(1, owner{8, true}) || len(l.m) != 0 || len(l.releasing) != 0 {
		t.Errorf("the table keeps %v", l.m)
	}
}
