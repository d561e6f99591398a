package chunks_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/testkit"
)

// cachedDisk has everything in its page cache. Only direct reads reach the drive.
type cachedDisk struct {
	disk.FS
	drive disk.FS
}

func (d cachedDisk) OpenFile(name string, flag disk.Flag) (disk.File, error) {
	if flag&disk.Direct != 0 {
		return d.drive.OpenFile(name, flag)
	}
	return d.FS.OpenFile(name, flag)
}

// TestReadPaceIsThatOfTheDrive serves each Get from the cache, while the drive is slow.
func TestReadPaceIsThatOfTheDrive(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		mem := disk.NewMem()
		drive := disk.NewFaulty(mem)
		var reads, fastEvery atomic.Int64
		drive.Add(disk.Fault{Op: disk.OpRead, Hook: func() {
			if n, every := reads.Add(1), fastEvery.Load(); every == 0 || n%every != 0 {
				time.Sleep(100 * time.Millisecond)
			}
		}})
		s, err := chunks.Open(chunks.Options{ID: 7, Disk: cachedDisk{mem, drive}, ScrubRate: -1})
		check(t, err)
		defer func() { check(t, s.Close()) }()

		expectPace := func(when string, want time.Duration) {
			t.Helper()
			st, err := s.Status(t.Context())
			check(t, err)
			if st.ReadPace != want.Seconds() {
				t.Errorf("%s: the pace is %v s, want %v", when, st.ReadPace, want)
			}
		}
		readAndWait := func() {
			check(t, s.Get(t.Context(), shard(1), 0, make([]byte, 1)))
			time.Sleep(1500 * time.Millisecond)
		}

		check(t, s.Put(t.Context(), shard(1), fs.Owner{}, content(1, 5000)))
		readAndWait()
		expectPace("on a slow drive", 100*time.Millisecond)

		before := reads.Load()
		time.Sleep(time.Minute)
		if n := reads.Load() - before; n > 0 {
			t.Errorf("an idle drive is read %d times", n)
		}

		fastEvery.Store(3)
		readAndWait()
		expectPace("on a busy drive, where two reads of three wait", time.Nanosecond)

		// A slow disk that has lost its shards would otherwise never be used again.
		time.Sleep(2 * time.Second)
		check(t, s.Delete(t.Context(), []fs.ShardAddr{shard(1)}))
		s.SetSlow(true)
		time.Sleep(fs.UntilTick(5*time.Second) + 1500*time.Millisecond)
		expectPace("without shards", time.Nanosecond)
	})
}
