package e2e

import (
	"bytes"
	"encoding/binary"
	"errors"
	"os"
	"os/exec"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"
)

// TestSmallFilesAreFresh covers small files, which are pushed to the kernel on open. A reader on
// any mount must get a whole version, no older than the last acknowledged one.
func TestSmallFilesAreFresh(t *testing.T) {
	n := startNode(t)
	mounts := []*testNode{n, n.mount()}
	rounds := 300
	if s := os.Getenv("WAKEFS_MOUNT_ROUNDS"); s != "" {
		rounds, _ = strconv.Atoi(s)
	}
	content := func(version int) []byte {
		return bytes.Repeat(binary.BigEndian.AppendUint64(nil, uint64(version)), 500)
	}
	n.write("f", string(content(0)))
	var acknowledged atomic.Int64
	var readers sync.WaitGroup
	for i, m := range []*testNode{mounts[0], mounts[0], mounts[1]} {
		readers.Go(func() {
			for at := 0; at < rounds; {
				before := int(acknowledged.Load())
				b, err := os.ReadFile(m.path("f"))
				if err != nil || len(b) < 8 {
					t.Errorf("reader %d: %d bytes, %v", i, len(b), err)
					return
				}
				at = int(binary.BigEndian.Uint64(b))
				if at < before || !bytes.Equal(b, content(at)) {
					t.Errorf("reader %d: %d bytes of version %d, after %d was acknowledged", i, len(b), at, before)
					return
				}
			}
		})
	}
	for v := 1; v <= rounds; v++ {
		m, b := mounts[v/2%2], content(v)
		var err error
		if v%5 == 0 {
			if err = os.WriteFile(m.path("new"), b, 0o644); err == nil {
				err = os.Rename(m.path("new"), m.path("f"))
			}
		} else {
			err = overwrite(m.path("f"), b)
		}
		if err != nil {
			t.Fatal(err)
		}
		acknowledged.Store(int64(v))
	}
	readers.Wait()
	mounts[1].stop()
	n.stop()
}

// overwrite writes a file in place.
func overwrite(path string, content []byte) (err error) {
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	_, err = f.Write(content)
	return err
}

// TestReadersLocksEnd checks that a reader's close releases its lock, even if a child process still
// has the descriptor.
func TestReadersLocksEnd(t *testing.T) {
	n := startNode(t)
	m := n.mount()
	n.write("f", "x")
	r, err := os.Open(n.path("f"))
	if err != nil {
		t.Fatal(err)
	}
	child := exec.Command("cat")
	child.ExtraFiles = []*os.File{r}
	wait, err := child.StdinPipe() // it lives until this is closed
	if err := errors.Join(err, child.Start()); err != nil {
		t.Fatal(err)
	}
	if err := unix.FcntlFlock(r.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_RDLCK}); err != nil {
		t.Error(err)
	}
	w, err := os.OpenFile(m.path("f"), os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	lock := func() error { return unix.FcntlFlock(w.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}) }
	if err := lock(); err == nil {
		t.Error("a writer gets the lock beside the reader")
	}
	if err := errors.Join(r.Close(), lock()); err != nil {
		t.Errorf("the reader has closed the file, and a writer gets no lock: %v", err)
	}
	if err := errors.Join(w.Close(), wait.Close(), child.Wait()); err != nil {
		t.Error(err)
	}
	m.stop()
	n.stop()
}
