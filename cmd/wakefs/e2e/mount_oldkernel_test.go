package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// mountAsOnOldKernel returns a second mount that takes the kernel for one before 6.6. It uses the
// page cache for all handles, and drops pages itself.
func (n *testNode) mountAsOnOldKernel() *testNode {
	const uname26 = 0x20000 // the personality in which uname reports 2.6

	runtime.LockOSThread() // a child inherits the personality of the thread that starts it
	defer runtime.UnlockOSThread()
	before, _, errno := unix.RawSyscall(unix.SYS_PERSONALITY, uname26, 0, 0)
	if errno != 0 {
		n.t.Fatal(errno)
	}
	defer unix.RawSyscall(unix.SYS_PERSONALITY, before, 0, 0)
	return n.mount()
}

// TestOldKernelSeesChanges uses files right after another mount has changed them, which is when
// their pages are dropped.
func TestOldKernelSeesChanges(t *testing.T) {
	n := startNode(t)
	m := n.mountAsOnOldKernel()

	t.Run("a mapping of a file that has grown", func(t *testing.T) {
		files := openOnBoth(t, "mapped", 1, m, n)
		want := []byte{0}
		for range 100 {
			want = append(want, 0, 'm')
			succeed(t, files[1].Truncate(int64(len(want))))
			info, err := files[0].Stat()
			succeed(t, err)
			page, err := unix.Mmap(int(files[0].Fd()), 0, int(info.Size()), unix.PROT_WRITE, unix.MAP_SHARED)
			succeed(t, err)
			page[len(page)-1] = 'm'
			succeed(t, errors.Join(unix.Msync(page, unix.MS_SYNC), unix.Munmap(page)))
			if got, err := os.ReadFile(n.path("mapped")); !bytes.Equal(got, want) {
				t.Fatalf("the file has %q, want %q: %v", got, want, err)
			}
		}
	})

	// Each file is new here. One that has just been open may still get a drop, which can hide that
	// it has shrunk (docs/reference/RARE-CASES.md).
	t.Run("an append to a closed file that has shrunk", func(t *testing.T) {
		for round := range 100 {
			name := fmt.Sprint("shrunk", round)
			succeed(t, os.WriteFile(n.path(name), []byte("the longer content"), 0o644))
			_, err := os.Stat(m.path(name))
			succeed(t, errors.Join(err, os.WriteFile(n.path(name), []byte("short"), 0o644)))
			f, err := os.OpenFile(m.path(name), os.O_RDWR, 0)
			succeed(t, err)
			_, err = unix.Pwritev2(int(f.Fd()), [][]byte{[]byte("er")}, 0, unix.RWF_APPEND)
			succeed(t, err)
			got, err := io.ReadAll(f)
			succeed(t, errors.Join(err, f.Close()))
			if string(got) != "shorter" {
				t.Fatalf("read %q, want \"shorter\"", got)
			}
		}
	})

	t.Run("an open for writing of a file that was overwritten", func(t *testing.T) {
		n.write("reopened", "x")
		for round := range byte(100) {
			succeed(t, overwrite(n.path("reopened"), []byte{round}))
			f, err := os.OpenFile(m.path("reopened"), os.O_RDWR, 0)
			succeed(t, err)
			got, err := io.ReadAll(f)
			succeed(t, errors.Join(err, f.Close()))
			if !bytes.Equal(got, []byte{round}) {
				t.Fatalf("read %v, want %d", got, round)
			}
		}
	})

	t.Run("a second open of a file that was overwritten", func(t *testing.T) {
		files := openOnBoth(t, "overwritten", 1, m, n)
		for round := range byte(100) {
			_, err := files[1].WriteAt([]byte{round}, 0)
			succeed(t, errors.Join(err, files[1].Sync()))
			if got, err := os.ReadFile(m.path("overwritten")); !bytes.Equal(got, []byte{round}) {
				t.Fatalf("read %v, want %d: %v", got, round, err)
			}
		}
	})

	t.Run("a follower of a log that the other mount writes", func(t *testing.T) { followLog(t, n, m) })
	t.Run("a follower of a log that its own mount writes", func(t *testing.T) { followLog(t, m, m) })
}

// followLog reads a log as tail -f does, while a program appends to it. tail takes a size below its
// position for a truncation, and prints the file again.
func followLog(t *testing.T, writing, reading *testNode) {
	w, err := os.CreateTemp(writing.mnt, "log")
	succeed(t, err)
	name := filepath.Base(w.Name())
	succeed(t, w.Close())
	w, err = os.OpenFile(writing.path(name), os.O_WRONLY|os.O_APPEND, 0)
	succeed(t, err)
	defer w.Close()
	r, err := os.Open(reading.path(name))
	succeed(t, err)
	defer r.Close()

	const line, lines = "a line of the log\n", 300
	written := make(chan error, 1)
	go func() {
		var err error
		for i := 0; i < lines && err == nil; i++ {
			_, err = w.WriteString(line)
			err = errors.Join(err, w.Sync())
		}
		written <- err
	}()
	var got []byte
	for complete := false; !complete; {
		complete = len(written) > 0
		more, err := io.ReadAll(r)
		succeed(t, err)
		got = append(got, more...)
		info, err := r.Stat()
		succeed(t, err)
		if info.Size() < int64(len(got)) {
			t.Fatalf("the size is %d, after %d bytes were read", info.Size(), len(got))
		}
	}
	succeed(t, <-written)
	if string(got) != strings.Repeat(line, lines) {
		t.Errorf("read %d bytes of %d, with %d zeros", len(got), len(line)*lines, bytes.Count(got, []byte{0}))
	}
}
