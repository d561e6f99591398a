//go:build !race

package janitor_test

import (
	"bytes"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta"
)

// These tests copy gigabytes. TestWhatDfPromises runs the cleaner under the race detector.

func (s *smallSite) propose(ops ...fs.Op) {
	_, err := s.Meta.Propose(s.T.Context(), &fs.Tx{Time: time.Now().UnixNano(), Ops: ops}, fs.Committed)
	s.Must(err)
}

// clone shares a file's data with a new file.
func (s *smallSite) clone(name string) {
	s.Must(s.Write(name+".clone", nil))
	s.propose(&fs.Clone{Src: s.ino(name), Dst: s.ino(name + ".clone"), Len: imageSize})
	s.files[name+".clone"] = bytes.Clone(s.files[name])
}

// TestOverwriting overwrites a file system that is 80 % full, and counts what the disks store.
func TestOverwriting(t *testing.T) {
	testkit.Slow(t)
	for name, c := range map[string]struct {
		meta.Options
		hosts []int
	}{
		"one host":    {meta.Options{History: true, SnapshotEvery: 10 * time.Second}, []int{3}},
		"three hosts": {meta.Options{}, []int{1, 1, 1}},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				s := newSmallSite(t, c.Options, c.hosts...)
				s.fill(80)
				df := s.df()
				s.overwrite(df.Capacity, 64<<10) // until the garbage is as it will stay
				written, stored := s.written, s.Stored.Load()
				s.overwrite(2*df.Capacity, 64<<10)
				perByte := float64(s.Stored.Load()-stored) * 2 / 3 / float64(s.written-written)
				t.Logf("%.2f bytes stored for each; the longest wait was %v", perByte, s.stall)
				if perByte > 3.5 {
					t.Errorf("%.2f bytes are stored for each that is written, before parity", perByte)
				}
				if now := s.df(); now.Free < df.Free*9/10 {
					t.Errorf("df had %d MiB free, and has %d with the same files", df.Free>>20, now.Free>>20)
				}
				s.verify()
			})
		})
	}
}

// TestCleaningKeepsSharing overwrites files whose stripes a snapshot and clones share. Those hide
// the garbage in them, and there is no room for a second copy.
func TestCleaningKeepsSharing(t *testing.T) {
	testkit.Slow(t)
	testkit.Simulate(t, func(t *testing.T) {
		s := newSmallSite(t, meta.Options{History: true}, 3)
		s.fill(60)
		capacity := s.df().Capacity
		s.overwrite(capacity, 4<<10, 256<<10)
		s.propose(&fs.Snapshot{Name: "kept"})
		for _, name := range s.names {
			s.files["/"+fs.PastName+"/kept"+name] = bytes.Clone(s.files[name])
			s.clone(name)
		}
		s.names = s.names[:capacity/5/imageSize] // which makes 80 %
		s.overwrite(2*capacity, 4<<10, 64<<10, 1<<20, 4<<20)
		s.verify()
	})
}
