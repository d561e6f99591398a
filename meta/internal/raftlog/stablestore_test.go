package raftlog

import (
	"bytes"
	"os"
	"testing"

	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta/internal/datadir"
)

// TestStableStoresAgree holds both stores of raft's term and vote to one contract: bbolt, which the
// product uses, and the JSON file that stands in for it on a simulated disk. A value survives a
// crash once Set has returned, without Close.
func TestStableStoresAgree(t *testing.T) {
	for name, c := range map[string]struct {
		dir   *datadir.Dir
		crash func(*datadir.Dir) *datadir.Dir
	}{
		"bbolt": {openDir(t, t.TempDir(), nil), func(d *datadir.Dir) *datadir.Dir {
			to := t.TempDir() + "/copy"
			if err := os.CopyFS(to, os.DirFS(d.Path(""))); err != nil {
				t.Fatal(err)
			}
			return openDir(t, to, nil)
		}},
		"file": {openDir(t, "", disk.NewMem()), func(d *datadir.Dir) *datadir.Dir {
			return openDir(t, "", d.FS.(*disk.Mem).Crashed(testkit.Rand(t)))
		}},
	} {
		open := func() stableStore {
			s, err := openStable(c.dir)
			if err != nil {
				t.Fatal(name, err)
			}
			t.Cleanup(func() { _ = s.Close() })
			return s
		}
		termKey, voteKey := []byte("CurrentTerm"), []byte("LastVoteCand")
		s := open()
		// Raft distinguishes a new store from a broken one by the text of the error.
		if _, err := s.GetUint64(termKey); err == nil || err.Error() != "not found" {
			t.Errorf("%s: the term of a new store: %v", name, err)
		}
		for _, term := range []uint64{1, 2, 1<<63 + 1} {
			vote := []byte{0xff, byte(term)}
			if err := s.SetUint64(termKey, term); err != nil {
				t.Fatal(name, err)
			}
			if err := s.Set(voteKey, vote); err != nil {
				t.Fatal(name, err)
			}
			c.dir = c.crash(c.dir)
			s = open()
			if got, err := s.GetUint64(termKey); err != nil || got != term {
				t.Errorf("%s: term %d, %v; want %d", name, got, err, term)
			}
			if got, err := s.Get(voteKey); err != nil || !bytes.Equal(got, vote) {
				t.Errorf("%s: vote %x, %v; want %x", name, got, err, vote)
			}
		}
	}
}

// openDir opens a data directory until the test ends.
func openDir(t *testing.T, path string, other disk.FS) *datadir.Dir {
	t.Helper()
	d, err := datadir.Open(path, other)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = d.Close() })
	return d
}
