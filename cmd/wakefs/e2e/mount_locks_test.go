package e2e

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// openOnBoth makes a file of zeros and opens it on each mount, until the test ends.
func openOnBoth(t *testing.T, name string, size int, mounts ...*testNode) (files []*os.File) {
	t.Helper()
	if err := os.WriteFile(mounts[0].path(name), make([]byte, size), 0o644); err != nil {
		t.Fatal(err)
	}
	for _, m := range mounts {
		f, err := os.OpenFile(m.path(name), os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = f.Close() })
		files = append(files, f)
	}
	return files
}

// countUp adds one to the number at off, and returns it.
func countUp(f *os.File, off int64) (uint64, error) {
	var b [8]byte
	if _, err := f.ReadAt(b[:], off); err != nil {
		return 0, err
	}
	n := binary.LittleEndian.Uint64(b[:]) + 1
	_, err := f.WriteAt(binary.LittleEndian.AppendUint64(nil, n), off)
	return n, err
}

// TestMountsShareOpenFiles has programs on two mounts take turns with an open file. Neither may
// miss the other's writes.
func TestMountsShareOpenFiles(t *testing.T) {
	detectRaces(t)
	n := startNode(t)
	m := n.mount()
	const rounds = 50
	fcntl := func(typ int16) func(*os.File) error {
		return func(f *os.File) error { return unix.FcntlFlock(f.Fd(), unix.F_SETLKW, &unix.Flock_t{Type: typ}) }
	}
	flock := func(how int) func(*os.File) error {
		return func(f *os.File) error { return unix.Flock(int(f.Fd()), how) }
	}
	closeDup := func(f *os.File) error { // which ends the locks of the process
		fd, err := unix.FcntlInt(f.Fd(), unix.F_DUPFD_CLOEXEC, 0)
		return errors.Join(err, unix.Close(fd))
	}
	for way, c := range map[string]struct{ lock, unlock func(*os.File) error }{
		"fcntl": {fcntl(unix.F_WRLCK), fcntl(unix.F_UNLCK)},
		"flock": {flock(unix.LOCK_EX), flock(unix.LOCK_UN)},
		"close": {fcntl(unix.F_WRLCK), closeDup},
	} {
		t.Run(way, func(t *testing.T) {
			const off = 1 << 20
			var wg sync.WaitGroup
			var counted sync.Map
			for _, f := range openOnBoth(t, way, 2*off, n, m) {
				wg.Go(func() {
					for range rounds {
						locked := c.lock(f)
						for locked == unix.EINTR {
							locked = c.lock(f)
						}
						count, err := countUp(f, off)
						if _, twice := counted.LoadOrStore(count, true); twice {
							err = fmt.Errorf("%d was counted twice", count)
						}
						if err := errors.Join(locked, err, c.unlock(f)); err != nil {
							t.Error(err)
							return
						}
					}
				})
			}
			wg.Wait()
		})
	}
	t.Run("fsync", func(t *testing.T) {
		files := openOnBoth(t, "fsync", 8, n, m)
		page, err := unix.Mmap(int(files[1].Fd()), 0, 8, unix.PROT_READ, unix.MAP_SHARED)
		if err != nil {
			t.Fatal(err)
		}
		defer unix.Munmap(page)
		for range rounds {
			var b [8]byte
			want, err := countUp(files[0], 0)
			err = errors.Join(err, files[0].Sync(), flock(unix.LOCK_SH|unix.LOCK_NB)(files[1]))
			_, unread := files[1].ReadAt(b[:], 0)
			read, mapped := binary.LittleEndian.Uint64(b[:]), binary.LittleEndian.Uint64(page)
			if err = errors.Join(err, unread, flock(unix.LOCK_UN)(files[1])); err != nil || read != want || mapped != want {
				t.Fatalf("%d is synced; the other mount reads %d, its mapping has %d: %v", want, read, mapped, err)
			}
		}
	})
}

// TestLockHolderEndsInOutage checks that releasing locks at close does not block a program that is
// killed or times out during an outage. The lock must be free when the node returns.
func TestLockHolderEndsInOutage(t *testing.T) {
	n := startNode(t)
	m := n.mount("--patience", "1s")
	files := openOnBoth(t, "locked", 8, n, m)
	lock := func(f *os.File) error {
		return unix.FcntlFlock(f.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_WRLCK})
	}
	m.eventually("the lock is taken", func() error { return lock(files[1]) })
	if err := n.cmd.Process.Signal(unix.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	defer n.cmd.Process.Signal(unix.SIGCONT)
	var closed atomic.Bool
	go func() {
		_ = files[1].Close() // it may report the outage
		closed.Store(true)
	}()
	testkit.Until(t, "the close returns", closed.Load)
	if err := n.cmd.Process.Signal(unix.SIGCONT); err != nil {
		t.Fatal(err)
	}
	n.eventually("the lock is free", func() error { return lock(files[0]) })
}

// TestUnlockOutlastsItsTimeout checks that an unlock that has timed out takes effect when the node
// returns, although the file stays open.
func TestUnlockOutlastsItsTimeout(t *testing.T) {
	n := startNode(t)
	m := n.mount("--patience", "1s")
	files := openOnBoth(t, "locked", 8, n, m)
	flock := func(f *os.File, how int) error { return unix.Flock(int(f.Fd()), how) }
	m.eventually("the lock is taken", func() error { return flock(files[1], unix.LOCK_EX) })
	_, err := files[1].WriteAt([]byte("buffered"), 0)
	succeed(t, err)
	succeed(t, n.cmd.Process.Signal(unix.SIGSTOP))
	defer n.cmd.Process.Signal(unix.SIGCONT)
	time.Sleep(fs.DelegationTTL) // until then, the mount may release the lock by itself
	if err := flock(files[1], unix.LOCK_UN|unix.LOCK_NB); !errors.Is(err, unix.ETIMEDOUT) {
		t.Errorf("an unlock during an outage: %v", err)
	}
	succeed(t, n.cmd.Process.Signal(unix.SIGCONT))
	n.eventually("the lock is free", func() error { return flock(files[0], unix.LOCK_EX|unix.LOCK_NB) })
	n.expect("locked", "buffered")
}

// TestIdleMappingFollowsChanges checks that a program that makes no system call on a mapped file
// sees what another mount writes into it.
func TestIdleMappingFollowsChanges(t *testing.T) {
	n := startNode(t)
	m := n.mount()
	files := openOnBoth(t, "mapped", 3, n, m)
	f, err := os.Open(m.path("mapped"))
	succeed(t, errors.Join(err, files[1].Close()))
	defer f.Close()
	page, err := unix.Mmap(int(f.Fd()), 0, 3, unix.PROT_READ, unix.MAP_SHARED)
	succeed(t, err)
	defer unix.Munmap(page)
	for _, content := range []string{"one", "two"} {
		_, err := files[0].WriteAt([]byte(content), 0)
		succeed(t, errors.Join(err, files[0].Sync()))
		testkit.Until(t, "the mapping has "+content, func() bool { return string(page) == content })
	}
}

// TestLockRenewsMapping checks that a lock refreshes a mapping after a change of leader, although
// the new leader does not know what the mount has cached.
func TestLockRenewsMapping(t *testing.T) {
	n := startNode(t)
	m := n.mount()
	n.write("mapped", "old")
	f, err := os.Open(m.path("mapped"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	page, err := unix.Mmap(int(f.Fd()), 0, len("old"), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Munmap(page)
	expect := func(want string) {
		t.Helper()
		err := unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB)
		got := string(page)
		if err = errors.Join(err, unix.Flock(int(f.Fd()), unix.LOCK_UN)); err != nil || got != want {
			t.Fatalf("under a lock the mapping has %q, not %q: %v", got, want, err)
		}
	}
	expect("old")
	n.kill()
	n.start()
	n.write("mapped", "new")
	expect("new")
}

// TestLockRenewsOnSoleMount checks that a lock refreshes a mapping without other mounts too. The
// descriptor is writable, so only the lock can show the function's change.
func TestLockRenewsOnSoleMount(t *testing.T) {
	n := startNode(t)
	n.deploy("edit", `//wake:on arrive /in/*
package main

import "github.com/wakefs/wakefs/triggers/wake"

func Handle(c *wake.Context, e wake.Event) error {
	return c.WriteFile("/mapped", []byte(e.Name))
}
`)

	f := openOnBoth(t, "mapped", len("one"), n)[0]
	page, err := unix.Mmap(int(f.Fd()), 0, len("one"), unix.PROT_READ, unix.MAP_SHARED)
	succeed(t, err)
	defer unix.Munmap(page)

	for _, want := range []string{"one", "two"} {
		n.write("in/"+want, "")
		n.ok("function", "wait", "edit")

		succeed(t, unix.Flock(int(f.Fd()), unix.LOCK_SH|unix.LOCK_NB))
		if got := string(page); got != want {
			t.Errorf("under a lock the mapping has %q, not %q", got, want)
		}
		succeed(t, unix.Flock(int(f.Fd()), unix.LOCK_UN))
	}
}

// lockedWriter fills a file with ones under a lock, and keeps the file open until its input ends.
// It is a process of its own, because each child of the test closes its copy of the test's
// descriptors, which commits.
const lockedWriter = `
import fcntl, os, sys
f = os.open(sys.argv[1], os.O_RDWR)
fcntl.flock(f, fcntl.LOCK_EX)
os.write(f, b"1" * os.fstat(f).st_size)
fcntl.flock(f, fcntl.LOCK_UN)
print(flush=True)
sys.stdin.read()
`

// TestLockRenewsOnLaterMount checks that a lock's holder reads what was written under the previous
// lock, even if the holder's mount did not exist then. The disk takes longer to store the writes
// than a mount takes to start.
func TestLockRenewsOnLaterMount(t *testing.T) {
	testkit.NeedRoot(t) // to mount a slow disk
	disk, delay := mountSlowDisk(t, t.TempDir())
	n := newNode(t, "--disk", disk)
	n.start()

	const size = 200_000 // too large to be inline
	n.write("locked", strings.Repeat("0", size))
	delay.Store(int64(4 * time.Second))
	defer delay.Store(0)

	writer := exec.Command("python3", "-c", lockedWriter, n.path("locked"))
	writer.Stderr = os.Stderr
	input, err := writer.StdinPipe()
	succeed(t, err)
	output, err := writer.StdoutPipe()
	succeed(t, err)
	succeed(t, writer.Start())
	defer func() { succeed(t, errors.Join(input.Close(), writer.Wait())) }()
	_, err = output.Read(make([]byte, 1))
	succeed(t, err)

	f, err := os.Open(n.mount().path("locked"))
	succeed(t, err)
	defer f.Close()
	succeed(t, unix.Flock(int(f.Fd()), unix.LOCK_EX))
	content, err := io.ReadAll(f)
	if ones := bytes.Count(content, []byte("1")); ones != size || err != nil {
		t.Errorf("the second holder reads %d of the first holder's %d bytes: %v", ones, size, err)
	}
}
