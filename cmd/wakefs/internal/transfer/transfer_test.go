package transfer

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/meta"
)

// overtakenMeta calls rival after each read of extents, and after each Tx.
type overtakenMeta struct {
	fs.Meta
	rival func()
}

func (m *overtakenMeta) Extents(ctx context.Context, ino fs.Ino, off, n int64) (fs.Attr, []fs.Extent, error) {
	defer m.rival()
	return m.Meta.Extents(ctx, ino, off, n)
}

func (m *overtakenMeta) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	defer m.rival()
	return m.Meta.Propose(ctx, tx, wait)
}

// world is a file system with the file /f, and a local path.
type world struct {
	Copy
	t     *testing.T
	meta  overtakenMeta
	file  fs.Attr
	local string

	failures int
}

func newWorld(t *testing.T) *world {
	w := &world{t: t, local: filepath.Join(t.TempDir(), "f")}
	clock := func() int64 { return 1e18 }
	node, err := meta.Memory(meta.Options{Clock: clock})
	w.must(err)
	t.Cleanup(func() { w.must(node.Close()) })
	session, err := node.OpenSession(t.Context(), "test")
	w.must(err)
	w.meta = overtakenMeta{session, func() {}}
	w.Client = client.New(client.Options{Meta: &w.meta, Stripes: client.NewStripes(session, nil, 1), Clock: clock})
	w.Cred = fs.Cred{UID: uint32(os.Getuid()), GID: uint32(os.Getgid())}
	w.Failed = func(string, error) { w.failures++ }
	w.file, err = w.Client.Make(t.Context(), &w.Cred, &fs.Create{Parent: fs.RootIno, Name: "f", Mode: fs.ModeRegular | 0o644})
	w.must(err)
	return w
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// write puts a text at the start of /f, and at an offset.
func (w *world) write(text string, off int64) fs.Attr {
	n, b := int64(len(text)), []byte(text)
	op := &fs.Commit{Ino: w.file.Ino, Extents: []fs.Extent{{Len: n, Inline: b}, {Off: off, Len: n, Inline: b}}}
	res, err := w.meta.Meta.Propose(w.t.Context(), &fs.Tx{Ops: []fs.Op{op}}, fs.Committed)
	w.must(err)
	return res.Ops[0].Attr
}

func (w *world) readLocal(off int64) string {
	f, err := os.Open(w.local)
	w.must(err)
	defer f.Close()
	b := make([]byte, 3)
	_, err = f.ReadAt(b, off)
	w.must(err)
	return string(b)
}

func TestGetCopiesOneVersionOrSaysSo(t *testing.T) {
	for off, mayFail := range map[int64]bool{100 << 20: false, 1 << 40: true} {
		w := newWorld(t)
		versions := 0
		w.meta.rival = func() {
			if versions < 20 {
				versions++
				w.write(fmt.Sprintf("%03d", versions), off)
			}
		}
		w.must(w.Get(t.Context(), w.write("old", off), w.local, true))
		mixed, failed := w.readLocal(0) != w.readLocal(off), w.failures > 0
		if mixed && !failed || failed && !mayFail {
			t.Errorf("%d bytes: mixed is %v, and failed is %v", off, mixed, failed)
		}
	}
}

func TestGetOfFileThatHasGrownSinceTheListing(t *testing.T) {
	w := newWorld(t)
	listed := w.write("a", 1)
	w.write("new", 3)
	w.must(w.Get(t.Context(), listed, w.local, true))
	if got := w.readLocal(3); got != "new" {
		t.Errorf("the copy ends with %q", got)
	}
}

func TestPutReportsChangedSource(t *testing.T) {
	w := newWorld(t)
	w.must(os.WriteFile(w.local, []byte("old"), 0o644))
	w.meta.rival = sync.OnceFunc(func() { w.must(os.WriteFile(w.local, []byte("longer"), 0o644)) })
	w.must(w.Put(t.Context(), w.local, fs.RootIno, "f"))
	if w.failures != 1 {
		t.Error("the change is not reported")
	}
}

// getAll copies the whole file system to the local path.
func (w *world) getAll() {
	w.t.Helper()
	root, err := w.Client.GetAttr(w.t.Context(), fs.RootIno)
	w.must(err)
	w.must(w.Get(w.t.Context(), root, w.local, false))
	if w.failures > 0 {
		w.t.Fatalf("%d files were not copied", w.failures)
	}
}

func TestGetAfterFileAndDirectoryHaveSwapped(t *testing.T) {
	w := newWorld(t)
	long := strings.Repeat("d", unix.NAME_MAX)
	w.write("a", 1)
	_, err := w.Client.MkdirAll(t.Context(), &w.Cred, "/"+long, 0o755)
	w.must(err)
	w.must(w.Client.WriteFile(t.Context(), &w.Cred, "/"+long+"/inner", []byte("b"), 0o644))
	w.getAll()

	swap := &fs.Rename{Parent: fs.RootIno, Name: "f", NewParent: fs.RootIno, NewName: long, Exchange: true}
	_, err = w.Client.Rename(t.Context(), &w.Cred, swap)
	w.must(err)
	w.getAll()
	w.getAll()

	for glob, want := range map[string]string{long: "aa", "f/inner": "b", "f.replaced-*": "aa", "d*.replaced-*/inner": "b"} {
		found, err := filepath.Glob(filepath.Join(w.local, glob))
		if err != nil || len(found) != 1 {
			t.Fatalf("%s: found %q, %v", glob, found, err)
		}
		if got, err := os.ReadFile(found[0]); string(got) != want {
			t.Errorf("%s has %q, want %q: %v", glob, got, want, err)
		}
	}
}

func TestGetRemovesAttributeThatSourceHasLost(t *testing.T) {
	w := newWorld(t)
	for _, step := range []struct {
		op   fs.SetXattr
		want error
	}{
		{fs.SetXattr{Ino: w.file.Ino, Name: "user.note", Value: []byte("x")}, nil},
		{fs.SetXattr{Ino: w.file.Ino, Name: "user.note", Flags: fs.XattrRemove}, unix.ENODATA},
	} {
		w.must(w.Client.SetXattr(t.Context(), &w.Cred, &step.op))
		w.getAll()
		if _, err := unix.Getxattr(w.local+"/f", "user.note", nil); err != step.want {
			t.Errorf("after %+v, reading the attribute of the copy gives %v", step.op, err)
		}
	}
}
