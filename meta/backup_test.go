package meta

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/meta/internal/state"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the golden files")

// keepCopies is how many copies stay on a data disk.
const keepCopies = 3

// copyFiles returns the paths of the non-empty store files of a copy.
func copyFiles(t testing.TB, d disk.FS, c Copy) (paths []string) {
	t.Helper()
	dir := fmt.Sprintf("metadata/%020d", c.Applied)
	list, err := d.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range list {
		if e.Size > 0 && e.Name != "copy.json" {
			paths = append(paths, path.Join(dir, e.Name))
		}
	}
	return paths
}

// makeFiles creates files in the root directory, each with its name as content.
func makeFiles(t testing.TB, n *Node, names ...string) {
	t.Helper()
	m := openSession(t, n, "files")
	for _, name := range names {
		ino, _, err := m.Alloc(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		_, err = m.Propose(t.Context(), &fs.Tx{Ops: []fs.Op{
			&fs.Create{Parent: fs.RootIno, Name: name, Ino: ino, Mode: fs.ModeRegular | 0o644},
			&fs.Commit{Ino: ino, Extents: []fs.Extent{{Len: int64(len(name)), Inline: []byte(name)}}, Close: true},
		}}, fs.Committed)
		if err != nil {
			t.Fatal(err)
		}
	}
}

func rootNames(t testing.TB, n *Node) string {
	t.Helper()
	list, err := openSession(t, n, "list").ReadDir(t.Context(), fs.RootIno, "", 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, d := range list {
		names = append(names, d.Name)
	}
	return strings.Join(names, " ")
}

func saveCopies(t testing.TB, n *Node, disks ...disk.FS) {
	t.Helper()
	if err := errors.Join(n.SaveCopies(t.Context(), disks, 0)...); err != nil {
		t.Fatal(err)
	}
}

func closeNode(t testing.TB, n *Node) {
	t.Helper()
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
}

// TestCopies checks that copies share unchanged files, are pruned, and can be restored even if
// every disk has a corrupt file.
func TestCopies(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	var clock atomic.Int64
	clock.Store(time.Date(2026, 5, 1, 0, 0, 0, 0, time.UTC).UnixNano())
	open := func(name string) *Node {
		return openTest(t, filepath.Join(dir, name), func(o *Options) { o.Clock = func() int64 { return clock.Add(1) } })
	}
	n := open("a")
	disks := []disk.FS{disk.NewMem(), disk.NewMem()}
	var want string
	shared := false
	for i := range 6 {
		makeFiles(t, n, fmt.Sprint("f", i))
		clock.Add(int64(time.Hour))
		saveCopies(t, n, disks...)
		want = rootNames(t, n)
		shared = shared || sharesFiles(t, disks[0])
	}
	system, err := n.System(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	found, err := FindCopies(disks)
	if err != nil || len(found) != keepCopies || !slices.Equal(found[0].Where, []int{0, 1}) ||
		found[0].System != system || found[0].Inodes != 7 {
		t.Fatalf("copies: %+v, %v", found, err)
	}
	if !shared {
		t.Error("no copy shares a file with the previous one")
	}
	makeFiles(t, n, "later")
	closeNode(t, n)

	// Each disk has a different corrupt file, so together they have an intact copy.
	full := copyFiles(t, disks[0], found[0].Copy)
	for i, d := range disks {
		name := full[i]
		b, err := disk.ReadFile(d, name, 1<<20)
		if err != nil {
			t.Fatal(err)
		}
		b[len(b)/2] ^= 4
		if err := disk.WriteFile(d, name, b); err != nil {
			t.Fatal(err)
		}
	}
	if err := found[0].Restore(filepath.Join(dir, "a")); fs.KindOf(err) != fs.KindExists {
		t.Errorf("restoring over existing metadata: %v", err)
	}
	if err := found[0].Restore(filepath.Join(dir, "b")); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		n = open("b")
		if got := rootNames(t, n); got != want {
			t.Errorf("restored: %s, want %s", got, want)
		}
		if now, err := n.System(t.Context()); err != nil || now != system {
			t.Errorf("the file system became %s, %v", now, err)
		}
		name := fmt.Sprint("new", n.applied.Load())
		makeFiles(t, n, name)
		want = rootNames(t, n)
		closeNode(t, n)
	}
	// A file that is corrupt on every disk fails the restore, which leaves nothing behind.
	for _, d := range disks {
		if err := disk.WriteFile(d, full[0], nil); err != nil {
			t.Fatal(err)
		}
	}
	if err := found[0].Restore(filepath.Join(dir, "c")); fs.KindOf(err) != fs.KindCorrupt ||
		Exists(filepath.Join(dir, "c")) {
		t.Errorf("restoring a copy that is corrupt on every disk: %v", err)
	}
	if err := found[1].Restore(filepath.Join(dir, "c")); err != nil {
		t.Errorf("restoring the previous copy: %v", err)
	}
}

// sharesFiles reports whether the newest copy shares a file with an older one by a hard link.
func sharesFiles(t testing.TB, d disk.FS) bool {
	t.Helper()
	found, err := FindCopies([]disk.FS{d})
	if err != nil {
		t.Fatal(err)
	}
	return slices.ContainsFunc(copyFiles(t, d, found[0].Copy), func(name string) bool {
		info, err := d.Stat(name)
		if err != nil {
			t.Fatal(err)
		}
		return info.Links > 1
	})
}

// TestBehindDetectsOldMetadata also checks that the copies of the newer metadata are kept.
func TestBehindDetectsOldMetadata(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	n := openTest(t, dir+"/a", nil)
	makeFiles(t, n, "one")
	d := disk.NewMem()
	saveCopies(t, n, d)
	closeNode(t, n)
	copyTree(t, dir+"/a", dir+"/old")

	n = openTest(t, dir+"/a", nil)
	if seen, err := n.Behind(d); err != nil || !seen.IsZero() {
		t.Errorf("the newest metadata counts as old: %v, %v", seen, err)
	}
	before := n.applied.Load()
	makeFiles(t, n, "two", "three", "four", "five", "six", "seven")
	// They are durable before they are applied.
	until(t, "the six entries to be applied", func() bool { return n.applied.Load() >= before+6 })
	if err := n.NotePosition(d); err != nil {
		t.Fatal(err)
	}
	closeNode(t, n)

	copyTree(t, dir+"/old", dir+"/old2")
	n = openTest(t, dir+"/old", nil)
	if seen, err := n.Behind(d); err != nil || seen.IsZero() {
		t.Errorf("old metadata is not noticed by the position: %v, %v", seen, err)
	}
	closeNode(t, n)
	n = openTest(t, dir+"/a", nil)
	saveCopies(t, n, d)
	closeNode(t, n)
	if err := d.Remove("metadata/position.json"); err != nil {
		t.Fatal(err)
	}
	n = openTest(t, dir+"/old2", nil)
	if seen, err := n.Behind(d); err != nil || seen.IsZero() {
		t.Errorf("old metadata is not noticed by the copies: %v, %v", seen, err)
	}
	for i := range 5 { // more than are kept
		makeFiles(t, n, fmt.Sprint("x", i))
		saveCopies(t, n, d)
	}
	closeNode(t, n)
	found, err := FindCopies([]disk.FS{d})
	if err != nil || len(found) != keepCopies+1 {
		t.Fatalf("%d copies, %v", len(found), err)
	}
	last := found[len(found)-1]
	if err := last.Restore(dir + "/back"); err != nil {
		t.Fatal(err)
	}
	n = openTest(t, dir+"/back", nil)
	if got := rootNames(t, n); !strings.Contains(got, "seven") {
		t.Errorf("the newer copy was not kept: %s", got)
	}
	closeNode(t, n)
}

// TestCopiesAreOrderedByTheLog lets the clock run backwards. It goes back to an older copy twice,
// and the second disk is absent at those times.
func TestCopiesAreOrderedByTheLog(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	var clock atomic.Int64
	clock.Store(time.Date(2026, 5, 1, 0, 0, 0, 0, time.UTC).UnixNano())
	disks := []disk.FS{disk.NewMem(), disk.NewMem()}
	var taken time.Time // a moment before the last copy
	copies := func() []Found {
		found, err := FindCopies(disks)
		if err != nil || found[0].Taken.Sub(taken).Abs() > time.Hour {
			t.Fatalf("after a copy at %v, the newest is the first of %+v, %v", taken, found, err)
		}
		return found
	}

	for round, files := range []int{20, 5, 1} {
		name := filepath.Join(dir, fmt.Sprint(round))
		if round > 0 {
			if err := copies()[keepCopies-1].Restore(name); err != nil {
				t.Fatal(err)
			}
		}
		n := openTest(t, name, func(o *Options) { o.Clock = func() int64 { return clock.Add(1) } })
		if _, err := n.Behind(disks[0]); err != nil {
			t.Fatal(err)
		}
		if round > 0 {
			copies() // the one that was set aside is still the last that was made
		}

		for i := range keepCopies + 1 {
			for k := range files {
				makeFiles(t, n, fmt.Sprint(round, i, k))
			}
			taken = time.Unix(0, clock.Add(-int64(48*time.Hour)))
			saveCopies(t, n, disks...)
			copies()
		}
		closeNode(t, n)
	}
}

// TestCopiesRespectFreeSpace checks that a full disk gets no copy, not even a partial one.
func TestCopiesRespectFreeSpace(t *testing.T) {
	n := openTest(t, t.TempDir(), nil)
	makeFiles(t, n, "one")
	d := disk.NewMem()
	f := disk.NewFaulty(d)
	f.FullAfter(3000)
	if err := n.SaveCopies(t.Context(), []disk.FS{f}, 0)[0]; fs.KindOf(err) != fs.KindNoSpace {
		t.Errorf("on a full disk: %v", err)
	}
	if list, err := d.ReadDir("metadata"); err != nil || len(list) != 0 {
		t.Errorf("left behind: %v, %v", list, err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := n.SaveCopies(ctx, []disk.FS{d}, 1)[0]; !errors.Is(err, context.Canceled) {
		t.Errorf("canceled: %v", err)
	}
	saveCopies(t, n, d)
	closeNode(t, n)
}

// TestBackup checks that a backup can be restored, that corruption is detected, and that backups of
// format 1 stay readable.
func TestBackup(t *testing.T) {
	dir := t.TempDir()
	n := openTest(t, dir+"/a", nil)
	makeFiles(t, n, "one", "two")
	var b bytes.Buffer
	if err := n.Backup(t.Context(), &b); err != nil {
		t.Fatal(err)
	}
	closeNode(t, n)
	const golden = "testdata/backup-v1"
	if *rewrite {
		if err := errors.Join(os.MkdirAll("testdata", 0o755), os.WriteFile(golden, b.Bytes(), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	old, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	for i, backup := range [][]byte{b.Bytes(), old} {
		to := fmt.Sprint(dir, "/b", i)
		for _, damaged := range [][]byte{
			nil, backup[:len(backup)/2], backup[:len(backup)-1],
			slices.Concat(backup[:len(backup)/2], []byte("x"), backup[len(backup)/2:]),
		} {
			if _, err := RestoreBackup(to, bytes.NewReader(damaged)); fs.KindOf(err) != fs.KindCorrupt || Exists(to) {
				t.Errorf("backup %d, %d of %d bytes: %v", i, len(damaged), len(backup), err)
			}
		}
		newer := bytes.Replace(backup, []byte(`"version":`), []byte(`"version":9`), 1)
		if _, err := RestoreBackup(to, bytes.NewReader(newer)); fs.KindOf(err) != fs.KindUnsupported {
			t.Errorf("a newer backup: %v", err)
		}
		c, err := RestoreBackup(to, bytes.NewReader(backup))
		if err != nil || c.Inodes != 3 || !c.System.Valid() {
			t.Fatalf("backup %d: %+v, %v", i, c, err)
		}
		n := openTest(t, to, nil)
		if got := rootNames(t, n); got != "one two" {
			t.Errorf("backup %d has %s", i, got)
		}
		if c, err := readApplied(n, state.GetCounters); err != nil || !c.Indexed() {
			t.Errorf("backup %d is served in format %d: %v", i, c.Format, err)
		}
		closeNode(t, n)
	}
}
