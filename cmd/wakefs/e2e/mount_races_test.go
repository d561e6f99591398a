package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestMountsSeeEachChangeAtOnce: right after a change on one mount, the other's kernel uses the new
// size, mode and content, although a third program keeps invalidations in flight.
func TestMountsSeeEachChangeAtOnce(t *testing.T) {
	testkit.NeedRoot(t) // acts as another user
	n := startNode(t)
	m := n.mount()
	openToAll(t, m.mnt)
	n.write("f", "")
	w, err := os.OpenFile(n.path("f"), os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	r, err := os.Open(m.path("f"))
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	var wg sync.WaitGroup
	done := make(chan struct{})
	wg.Go(func() {
		for i := int64(0); ; i++ {
			select {
			case <-done:
				return
			default:
			}
			if err := unix.UtimesNano(n.path("f"), []unix.Timespec{{Sec: i}, {Nsec: unix.UTIME_OMIT}}); err != nil {
				t.Error(err)
				return
			}
		}
	})
	round := func(i int) error {
		// each size twice
		content, mode := bytes.Repeat([]byte{byte(i)}, i/2+1), os.FileMode(0o600|i%2*0o44)
		_, err := w.WriteAt(content, 0)
		err = errors.Join(err, w.Sync(), w.Chmod(mode), unix.UtimesNano(n.path("f"), []unix.Timespec{{}, {Sec: 1}}))
		if err != nil {
			return err
		}
		var denied error
		var user sync.WaitGroup
		user.Go(func() {
			asUser(t, 1000, func() { denied = unix.Faccessat2(unix.AT_FDCWD, m.path("f"), unix.R_OK, unix.AT_EACCESS) })
		})
		if i%4 < 2 { // else the read is the first to ask
			user.Wait()
			if (denied == nil) != (mode == 0o644) {
				return fmt.Errorf("access with mode %o: %v", mode, denied)
			}
		}
		defer user.Wait()
		got := make([]byte, len(content)+1)
		if k, err := r.ReadAt(got, 0); err != io.EOF || !bytes.Equal(got[:k], content) {
			return fmt.Errorf("read %d bytes of %d, want %d of %d: %v", k, got[0], len(content), content[0], err)
		}
		return nil
	}
	for i := range 40 {
		if err := round(i); err != nil {
			t.Errorf("round %d: %v", i, err)
			break
		}
	}
	close(done)
	wg.Wait()
}

// TestCreateThatLosesRace: an open(O_CREAT) gets no file that the user may not open, and never
// ENOENT, while another mount creates and removes that name.
func TestCreateThatLosesRace(t *testing.T) {
	testkit.NeedRoot(t) // acts as another user
	n := startNode(t)
	m := n.mount()
	openToAll(t, m.mnt)
	if err := errors.Join(os.Mkdir(n.path("d"), 0o777), os.Chmod(n.path("d"), 0o777)); err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	done := make(chan struct{})
	wg.Go(func() {
		defer close(done)
		for range 500 {
			err := unix.Mknod(n.path("d/f"), unix.S_IFREG|0o600, 0)
			if err == nil || err == unix.EEXIST {
				err = unix.Unlink(n.path("d/f"))
			}
			if err != nil {
				t.Error(err)
				return
			}
		}
	})
	try := func() error {
		f, err := os.OpenFile(m.path("d/f"), os.O_CREATE|os.O_RDWR, 0o600)
		if errors.Is(err, unix.EACCES) {
			return nil
		}
		if err != nil {
			return err
		}
		var st unix.Stat_t
		if err = unix.Fstat(int(f.Fd()), &st); err == nil && st.Uid != 1000 {
			err = fmt.Errorf("opened a file of user %d with mode %o", st.Uid, st.Mode)
		}
		return errors.Join(err, f.Close())
	}
	wg.Go(func() {
		asUser(t, 1000, func() {
			for {
				if err := try(); err != nil {
					t.Error(err)
					return
				}
				select {
				case <-done:
					return
				default:
				}
			}
		})
	})
	wg.Wait()
}

// TestFormerOwnerCannotChmod: a chown on one mount ends the former owner's rights on the others.
func TestFormerOwnerCannotChmod(t *testing.T) {
	testkit.NeedRoot(t) // acts as another user
	n := startNode(t)
	m := n.mount()
	n.write("f", "")
	if err := os.Chown(n.path("f"), 1000, 1000); err != nil {
		t.Fatal(err)
	}
	f, err := os.Open(m.path("f"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for _, step := range []struct {
		owner int
		want  error
	}{{1000, nil}, {0, unix.EPERM}} {
		if err := os.Chown(n.path("f"), step.owner, -1); err != nil {
			t.Fatal(err)
		}
		var user sync.WaitGroup
		user.Go(func() { asUser(t, 1000, func() { err = unix.Fchmod(int(f.Fd()), 0o666) }) })
		user.Wait()
		if err != step.want {
			t.Errorf("fchmod by user 1000 of a file of user %d: %v, want %v", step.owner, err, step.want)
		}
	}
}

// TestWALOnOneMountAtATime: the lock by which SQLite attaches to a WAL database is shared on one
// mount, and refused on others until the last holder has closed the file.
func TestWALOnOneMountAtATime(t *testing.T) {
	n := startNode(t)
	m := n.mount()
	attach := func(path string, want error) *os.File {
		t.Helper()
		f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o644)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { f.Close() })
		if err := unix.FcntlFlock(f.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_RDLCK, Start: 128, Len: 1}); err != want {
			t.Fatalf("%s: %v, want %v", path, err, want)
		}
		return f
	}
	first := attach(n.path("db-shm"), nil)
	if err := unix.FcntlFlock(first.Fd(), unix.F_OFD_SETLK,
		&unix.Flock_t{Type: unix.F_RDLCK, Start: 128, Len: 1}); err != nil {
		t.Errorf("a second owner on the same mount: %v", err)
	}
	attach(m.path("db-shm"), unix.EAGAIN)
	m.eventually("the log explains the refusal", func() error {
		if !strings.Contains(m.log.String(), "WAL mode") {
			return errors.New("it does not")
		}
		return nil
	})
	if err := errors.Join(unix.FcntlFlock(first.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_UNLCK}),
		first.Close()); err != nil {
		t.Fatal(err)
	}
	attach(m.path("db-shm"), nil)
	attach(n.path("db-shm"), unix.EAGAIN)
	attach(n.path("other"), nil)
	attach(m.path("other"), nil)
}

// TestCopyOfLargestFile: wakefs cp skips holes of any size, in both directions.
func TestCopyOfLargestFile(t *testing.T) {
	n := startNode(t)
	const data = "island"
	islands := []int64{0, 1 << 50, math.MaxInt64 - int64(len(data))}
	f, err := os.Create(n.path("large"))
	if err != nil {
		t.Fatal(err)
	}
	for _, at := range islands {
		_, failed := f.WriteAt([]byte(data), at)
		err = errors.Join(err, failed)
	}
	if err = errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
	// The first mount is the local side, since few other file systems take such a file.
	other := startNode(t)
	other.ok("cp", n.path("large"), "wakefs:/put")
	other.ok("cp", "wakefs:/put", n.path("got"))
	if f, err = os.Open(n.path("got")); err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for _, at := range islands {
		got := make([]byte, len(data))
		if _, err := f.ReadAt(got, at); err != nil || string(got) != data {
			t.Errorf("at %d: %q, %v", at, got, err)
		}
	}
}
