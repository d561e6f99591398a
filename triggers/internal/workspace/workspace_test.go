package workspace

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/hosttest"
	"github.com/wakefs/wakefs/triggers/internal/memfs"
	"github.com/wakefs/wakefs/triggers/wake"
)

func newFS(t *testing.T, s *Space) *memfs.FS {
	t.Cleanup(func() { must(t, s.Close()) })
	return memfs.New(memfs.Options{UID: 1000, GID: 1000, Now: time.Now, NewContent: s.NewContent, MaxFile: 1 << 40})
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestConformance(t *testing.T) {
	testkit.Slow(t)
	hosttest.Run(t, "../../hosttest/testdata", func(t *testing.T) hosttest.Files { return newFS(t, New("", 1<<30)) })
}

// Files that share slots in turn must read as their twins on a local disk do.
func TestFilesAgreeWithLocalTwins(t *testing.T) {
	testkit.Slow(t)
	random := testkit.Rand(t)
	for _, dir := range []string{"", t.TempDir()} {
		space := New(dir, 1<<30)
		files, local := newFS(t, space), t.TempDir()

		for step := range 200 {
			name := fmt.Sprint("/", random.IntN(3))
			f, _, err := files.Open(name, wake.OpenRead|wake.OpenWrite|wake.OpenCreate, 0o644)
			must(t, err)
			twin, err := os.OpenFile(filepath.Join(local, name), os.O_RDWR|os.O_CREATE, 0o644)
			must(t, err)

			at := max(0, random.Int64N(4)*slotSize+random.Int64N(9000)-4500)
			if random.IntN(3) == 0 {
				must(t, errors.Join(files.SetAttr(name, wake.Change{Size: &at}), twin.Truncate(at)))
			} else {
				data := bytes.Repeat([]byte{byte(step + 1)}, 1+random.IntN(9000))
				_, err := f.WriteAt(data, at)
				_, twinErr := twin.WriteAt(data, at)
				must(t, errors.Join(err, twinErr))
			}

			want, err := os.ReadFile(twin.Name())
			must(t, err)
			got := bytes.Repeat([]byte{0xff}, len(want)+1)
			if n, err := f.ReadAt(got, 0); err != io.EOF || !bytes.Equal(got[:n], want) {
				t.Fatalf("step %d: %s has %d bytes that differ from its twin's %d: %v", step, name, n, len(want), err)
			}
			must(t, errors.Join(f.Close(), twin.Close()))
		}

		must(t, errors.Join(files.Remove("/0"), files.Remove("/1"), files.Remove("/2")))
		const extentTree = 16 << 10 // which a disk may keep
		if space.Used() > extentTree || files.Overhead() != 0 {
			t.Errorf("%d and %d bytes stay in use without files", space.Used(), files.Overhead())
		}
	}
}

func TestLimitCountsOpenFilesWithoutNames(t *testing.T) {
	space := New("", 3*slotSize)
	files := newFS(t, space)
	write := func(name string) (wake.HostFile, error) {
		f, _, err := files.Open(name, wake.OpenWrite|wake.OpenCreate, 0o644)
		must(t, errors.Join(err, files.Remove(name)))
		_, err = f.WriteAt(make([]byte, 2*slotSize), 0)
		return f, err
	}

	first, err := write("/a")
	must(t, errors.Join(err, first.Close()))
	_, err = write("/b")
	must(t, err)
	if _, err := write("/c"); !errors.Is(err, wake.ErrNoSpace) || !space.Exceeded() {
		t.Errorf("a write beyond the limit: %v", err)
	}
}
