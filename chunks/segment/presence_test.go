package segment

import (
	"path/filepath"
	"syscall"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/testkit"
)

// storeOnRealDisk returns a store whose shard 0 is in a sealed segment that it has open.
func storeOnRealDisk(t *testing.T) (*Store, *disk.Real) {
	d, err := disk.MakeReal(t.TempDir())
	check(t, err)
	t.Cleanup(func() { d.Close() })
	s := openStore(t, d, small)
	put(t, s, 0, 300_000)
	put(t, s, 1, 300_000)
	return s, d
}

// TestEmptiedDirectory removes all files, and leaves the directory.
func TestEmptiedDirectory(t *testing.T) {
	for name, call := range map[string]func(*Store) error{
		"Probe": func(s *Store) error { return s.Probe(ctx) },
		"Put":   func(s *Store) error { return s.Put(ctx, at(2), fs.Owner{}, make([]byte, 300_000)) },
	} {
		t.Run(name, func(t *testing.T) {
			s, d := storeOnRealDisk(t)
			list, err := d.ReadDir(".")
			check(t, err)
			for _, e := range list {
				testkit.RemoveInUse(t, filepath.Join(d.Dir(), e.Name))
			}
			wantKind(t, call(s), fs.KindUnavailable)
			if s.Failed() == nil {
				t.Error("the store has not failed")
			}
			check(t, s.Close())
		})
	}
}

func TestRemovedIndex(t *testing.T) {
	s, d := storeOnRealDisk(t)
	testkit.RemoveInUse(t, filepath.Join(d.Dir(), indexDir))
	wantKind(t, s.flush(), fs.KindUnavailable)
	check(t, s.Close())
	s = openStore(t, d, small)
	wantShard(t, s, 0, 300_000)
	check(t, s.Close())
}

func TestVerifyFindsARemovedSegment(t *testing.T) {
	s, d := storeOnRealDisk(t)
	check(t, d.Remove(segmentName(1)))
	_, err := s.Verify(ctx, at(0))
	wantKind(t, err, fs.KindCorrupt)
	check(t, s.Close())
}

func TestCloseEndsWhileTheIndexFails(t *testing.T) {
	d := disk.NewFaulty(disk.NewMem())
	s := openStore(t, d, small)
	put(t, s, 0, 100)
	d.Add(disk.Fault{Op: disk.OpWrite, Path: indexDir + "/*.sst", Err: syscall.EIO})
	check(t, s.Close())
	d.Heal()
	s = openStore(t, d, small)
	wantShard(t, s, 0, 100)
	check(t, s.Close())
}
