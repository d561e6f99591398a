package e2e

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestOpenFileLikeADisk keeps one file open for writing on two mounts, and a twin on a local disk.
// The mounts take turns at a lock, and make random changes and reads, as fsx does.
func TestOpenFileLikeADisk(t *testing.T) {
	r := testkit.Rand(t)
	n := startNode(t)
	m := n.mount("--cache", filepath.Join(n.dir, "cache"))
	open := func(path string) *os.File {
		f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o644)
		mustSucceed(t, err)
		t.Cleanup(func() { _ = f.Close() }) // for a test that fails
		return f
	}
	twin := open(filepath.Join(t.TempDir(), "f"))
	files := []*os.File{open(n.path("f")), open(m.path("f"))}

	for turn := range 100 {
		f := files[r.IntN(2)]
		mustSucceed(t, unix.Flock(int(f.Fd()), unix.LOCK_EX))
		for range 1 + r.IntN(6) {
			name, do := randomFileStep(r)
			want, err := do(twin)
			mustSucceed(t, err)
			if got, err := do(f); err != nil || !bytes.Equal(got, want) {
				t.Fatalf("turn %d, %s on %s: %d bytes, on the disk %d, or other ones: %v", turn, name, f.Name(), len(got), len(want), err)
			}
		}
		mustSucceed(t, unix.Flock(int(f.Fd()), unix.LOCK_UN))
	}

	for _, f := range files {
		mustSucceed(t, f.Close())
	}
	m.stop()
	n.stop()
}

// randomFileStep returns something to do to an open file, which returns what it has read.
func randomFileStep(r *rand.Rand) (name string, do func(*os.File) ([]byte, error)) {
	const size = 1 << 20
	off, length := r.Int64N(size), 1+r.Int64N(size>>r.IntN(6))
	where := fmt.Sprintf(" of %d bytes at %d", length, off)

	switch r.IntN(12) {
	case 0:
		return fmt.Sprint("truncation to ", off), func(f *os.File) ([]byte, error) { return nil, f.Truncate(off) }
	case 1:
		return "hole" + where, func(f *os.File) ([]byte, error) {
			return nil, unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, off, length)
		}
	case 2:
		return "fsync", func(f *os.File) ([]byte, error) { return nil, f.Sync() }
	case 3, 4, 5:
		data := make([]byte, length)
		seed := [32]byte{byte(off), byte(off >> 8), byte(length)}
		_, _ = rand.NewChaCha8(seed).Read(data) // it cannot fail
		return "write" + where, func(f *os.File) ([]byte, error) {
			_, err := f.WriteAt(data, off)
			return nil, err
		}
	}

	piece := make([]byte, []int{4096, 5000, 300_000}[r.IntN(3)])
	return fmt.Sprint("read", where, " in pieces of ", len(piece)), func(f *os.File) ([]byte, error) {
		var got bytes.Buffer
		_, err := io.CopyBuffer(struct{ io.Writer }{&got}, io.NewSectionReader(f, off, length), piece)
		return got.Bytes(), err
	}
}

// TestFileOpenForWritingIsCached counts what a mount receives for a file that it reads twice.
func TestFileOpenForWritingIsCached(t *testing.T) {
	const size = 2 << 20
	n := startNode(t)
	content := n.writeNoise("f", 1, size)
	r := startRelay(t, n)
	m := n.mountAt(r.dir)
	received := func(flags int) int64 {
		before := r.delivered.Load()
		f, err := os.OpenFile(m.path("f"), flags, 0)
		mustSucceed(t, err)
		defer f.Close()
		page := make([]byte, 4096)
		for off := 0; off < size; off += len(page) {
			if _, err := f.ReadAt(page, int64(off)); err != nil || !bytes.Equal(page, content[off:][:len(page)]) {
				t.Fatalf("the page at %d is wrong: %v", off, err)
			}
		}
		return r.delivered.Load() - before
	}

	if got := received(os.O_RDWR) + received(os.O_RDWR); got > size+size/4 {
		t.Errorf("two passes over %d bytes took %d", size, got)
	}
	if got := received(os.O_RDWR | unix.O_DIRECT); got < size-size/4 {
		t.Errorf("a pass with O_DIRECT took only %d bytes", got)
	}
	m.stop()
	n.stop()
}

func mustSucceed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
