package meta

import (
	"bytes"
	"testing"

	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/testkit"
)

// TestStableStoresAgree holds both stores of raft's term and vote to one contract: bbolt, which the
// product uses, and the JSON file that stands in for it on a simulated disk. What Set has returned
// from is there after a crash, without Close.
func TestStableStoresAgree(t *testing.T) {
	for name, c := range map[string]struct {
		dir   *dataDir
		crash func(*dataDir) *dataDir
	}{
		"bbolt": {&dataDir{path: t.TempDir()}, func(d *dataDir) *dataDir {
			to := t.TempDir() + "/copy"
			copyTree(t, d.path, to)
			return &dataDir{path: to}
		}},
		"file": {&dataDir{FS: disk.NewMem()}, func(d *dataDir) *dataDir {
			return &dataDir{FS: d.FS.(*disk.Mem).Crashed(testkit.Rand(t))}
		}},
	} {
		open := func() stableStore {
			s, err := c.dir.openStable()
			if err != nil {
				t.Fatal(name, err)
			}
			t.Cleanup(func() { _ = s.Close() })
			return s
		}
		termKey, voteKey := []byte("CurrentTerm"), []byte("LastVoteCand")
		s := open()
		// Raft tells a new store from a broken one by the text of the error.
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
