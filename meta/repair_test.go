package meta

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/testkit"
)

// flipBit corrupts one bit of a file.
func flipBit(t testing.TB, name string, at int64) {
	t.Helper()
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close() // the write is checked
	var b [1]byte
	if _, err := f.ReadAt(b[:], at); err != nil {
		t.Fatal(err)
	}
	b[0] ^= 4
	if _, err := f.WriteAt(b[:], at); err != nil {
		t.Fatal(err)
	}
}

// TestCorruptLogIsRepaired corrupts the log after a clean shutdown. The store has every entry then,
// so nothing is lost, and later changes survive too.
func TestCorruptLogIsRepaired(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	dir := t.TempDir()
	n := openTest(t, dir+"/a", nil)
	var names []string
	for i := range 60 {
		names = append(names, fmt.Sprintf("f%02d", i))
	}
	makeFiles(t, n, names...)
	want := strings.Join(names, " ")
	closeNode(t, n)
	logs, err := filepath.Glob(dir + "/a/wal/*.wal")
	if err != nil || len(logs) != 1 {
		t.Fatal(logs, err)
	}
	r := testkit.Rand(t)
	for i := range 12 {
		c := fmt.Sprint(dir, "/", i)
		copyTree(t, dir+"/a", c)
		name := filepath.Join(c, "wal", filepath.Base(logs[0]))
		if i == 0 {
			if err := os.Remove(name); err != nil {
				t.Fatal(err)
			}
		} else {
			flipBit(t, name, r.Int64N(12_000))
		}
		for run := range 2 {
			n := openTest(t, c, nil)
			if got := rootNames(t, n); got != want+strings.Repeat(" new", run) {
				t.Errorf("corruption %d, run %d: %s", i, run, got)
			}
			if run == 0 {
				makeFiles(t, n, "new")
			}
			closeNode(t, n)
		}
	}
}

// TestCorruptLogWithUnappliedEntriesIsRefused checks that the loss of entries that only the log had
// is an error that names the remedy.
func TestCorruptLogWithUnappliedEntriesIsRefused(t *testing.T) {
	dir := t.TempDir()
	n := openTest(t, dir+"/a", nil)
	makeFiles(t, n, "one", "two", "three", "four")
	copyTree(t, dir+"/a", dir+"/killed") // the store has flushed nothing yet
	closeNode(t, n)
	logs, err := filepath.Glob(dir + "/killed/wal/*.wal")
	if err != nil || len(logs) != 1 {
		t.Fatal(logs, err)
	}
	flipBit(t, logs[0], 600)
	_, err = Open(Options{Dir: dir + "/killed"})
	if fs.KindOf(err) != fs.KindCorrupt || !strings.Contains(err.Error(), "wakefs restore") {
		t.Errorf("opened: %v", err)
	}
}

// TestDamagedTermFileIsReplaced damages raft.db in ways on which bbolt panics or faults.
func TestDamagedTermFileIsReplaced(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	dir := t.TempDir()
	n := openTest(t, dir+"/a", nil)
	makeFiles(t, n, "old")
	closeNode(t, n)
	before, err := ReadLogEnd(Options{Dir: dir + "/a"})
	if err != nil {
		t.Fatal(err)
	}
	page := os.Getpagesize()
	for name, damage := range map[string]func([]byte) []byte{
		"zeroed pages": func(b []byte) []byte { return append(b[:2*page], make([]byte, len(b)-2*page)...) },
		"all zeros":    func(b []byte) []byte { return make([]byte, len(b)) },
		"truncated":    func(b []byte) []byte { return b[:2*page] },
		"half a page":  func(b []byte) []byte { return b[:page/2] },
		"empty":        func([]byte) []byte { return nil },
	} {
		damaged := filepath.Join(dir, name)
		copyTree(t, dir+"/a", damaged)
		b, err := os.ReadFile(damaged + "/raft.db")
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(damaged+"/raft.db", damage(b), 0o600); err != nil {
			t.Fatal(err)
		}
		n := openTest(t, damaged, nil)
		makeFiles(t, n, "new")
		if got := rootNames(t, n); got != "new old" {
			t.Errorf("%s: the root has %s", name, got)
		}
		closeNode(t, n)
		if after, err := ReadLogEnd(Options{Dir: damaged}); err != nil || after.Term <= before.Term {
			t.Errorf("%s: the term went from %d to %d: %v", name, before.Term, after.Term, err)
		}
	}
}

// tables returns the table files of a node's store.
func tables(t testing.TB, dir string) []string {
	t.Helper()
	list, err := filepath.Glob(dir + "/state/*.sst")
	if err != nil || len(list) == 0 {
		t.Fatal(list, err)
	}
	return list
}

// TestCorruptStoreIsRepaired checks that a corrupt store is repaired from a copy while it is read,
// or else rebuilt from the raft snapshot and the log.
func TestCorruptStoreIsRepaired(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	dir := t.TempDir()
	n := openTest(t, dir+"/a", nil)
	var names []string
	for i := range 80 {
		names = append(names, fmt.Sprintf("f%02d", i))
	}
	makeFiles(t, n, names...)
	d := disk.NewMem()
	saveCopies(t, n, d)
	want := rootNames(t, n)
	copyTree(t, dir+"/a", dir+"/killed") // closing the node would write other tables
	closeNode(t, n)
	manifests, err := filepath.Glob(dir + "/killed/state/MANIFEST-*")
	if err != nil || len(manifests) == 0 {
		t.Fatal(manifests, err)
	}
	r := testkit.Rand(t)
	for i := range 16 {
		c := fmt.Sprint(dir, "/", i)
		copyTree(t, dir+"/killed", c)
		name := tables(t, c)[0]
		if i%4 == 3 {
			name = filepath.Join(c, "state", filepath.Base(manifests[len(manifests)-1]))
		}
		info, err := os.Stat(name)
		if err != nil {
			t.Fatal(err)
		}
		at := r.Int64N(info.Size())
		flipBit(t, name, at)
		withCopies := i%2 == 0
		open := func() (*Node, error) {
			o := Options{Dir: c, Logger: testLogger()}
			if withCopies {
				o.Copies = []disk.FS{d}
			}
			n, err := Open(o)
			if err == nil {
				err = n.WaitLeader(t.Context())
			}
			return n, err
		}
		ok := false
		var last error
		// Corruption that cannot be repaired in place takes a restart.
		for run := 0; run < 3 && !ok; run++ {
			n, err := open()
			if err == nil {
				var list []fs.Dirent
				var m fs.Meta
				if m, err = n.OpenSession(t.Context(), "list"); err == nil {
					list, err = m.ReadDir(t.Context(), fs.RootIno, "", 1000)
				}
				ok = err == nil && len(list) == len(strings.Fields(want))
			}
			if n != nil {
				_ = n.Close() // it may have failed
			}
			last = err
			if !ok && withCopies {
				t.Errorf("%s, bit at %d, with copies, run %d: %v", filepath.Base(name), at, run, err)
			}
		}
		if !ok {
			t.Errorf("%s, bit at %d: the files are not back: %v", filepath.Base(name), at, last)
		}
	}
}
