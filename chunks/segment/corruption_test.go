package segment

import (
	"path"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/testkit"
)

// cloneDisk copies a disk's files.
func cloneDisk(t testing.TB, d disk.FS) disk.FS {
	t.Helper()
	c := disk.NewMem()
	check(t, c.MkdirAll(indexDir))
	for _, dir := range []string{".", indexDir} {
		list, err := d.ReadDir(dir)
		check(t, err)
		for _, e := range list {
			if name := path.Join(dir, e.Name); !e.Dir {
				b, err := disk.ReadFile(d, name, 1<<24)
				check(t, err)
				check(t, disk.WriteFile(c, name, b))
			}
		}
	}
	return c
}

// flipBit flips one bit of a file.
func flipBit(t testing.TB, d disk.FS, name string, at int) {
	t.Helper()
	b, err := disk.ReadFile(d, name, 1<<24)
	check(t, err)
	b[at] ^= 4
	check(t, disk.WriteFile(d, name, b))
}

// TestIndexCorruption flips bits throughout the index. The store must either open with every shard,
// or fail without hanging when it hits the corruption and have every shard after it is reopened.
func TestIndexCorruption(t *testing.T) {
	testkit.Slow(t)
	d := disk.NewMem()
	s := openStore(t, d, small)
	const shards = 300
	for i := range shards {
		put(t, s, i, 100+i)
	}
	check(t, s.Close())
	list, err := d.ReadDir(indexDir)
	check(t, err)
	r := testkit.Rand(t)
	failed, tried := 0, 0
	for _, e := range list {
		for range 12 {
			if e.Size == 0 {
				continue
			}
			c := cloneDisk(t, d)
			at := r.IntN(int(e.Size))
			flipBit(t, c, indexDir+"/"+e.Name, at)
			tried++
			s, err := Open(c, small)
			if err != nil {
				t.Fatalf("%s, bit at %d: %v", e.Name, at, err)
			}
			err = readAll(s, shards)
			if err != nil && s.IndexDamaged() {
				failed++
				wantKind(t, err, fs.KindUnavailable)
				check(t, s.Close())
				if !s.Released() {
					t.Fatalf("%s, bit at %d: the index cannot be closed", e.Name, at)
				}
				o := small
				o.NewIndex = true
				s = openStore(t, c, o)
				err = readAll(s, shards)
			}
			if err != nil {
				t.Fatalf("%s, bit at %d: %v", e.Name, at, err)
			}
			check(t, s.Close())
		}
	}
	if tried == 0 || failed == 0 {
		t.Fatalf("of %d flipped bits, readers hit %d; the index has %v", tried, failed, list)
	}
	t.Logf("%d flipped bits, hit by readers: %d", tried, failed)
}

func readAll(s *Store, n int) error {
	for i := range n {
		if err := s.Get(ctx, at(i), 0, make([]byte, 100+i)); err != nil {
			return err
		}
	}
	_, err := s.List(ctx, fs.ShardAddr{}, n)
	return err
}
