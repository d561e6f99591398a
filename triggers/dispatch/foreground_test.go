package dispatch

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker"
)

func TestIdleFunctionWaitsForUsers(t *testing.T) {
	hereAndElsewhere(t, byName, func(t *testing.T, s *stage, _ string) {
		s.usersActive.Store(true)
		time.Sleep(3 * time.Second)
		s.arrive("f", 1)
		time.Sleep(5 * time.Minute)
		s.wantStats("f", 0, 0, 0, 1)

		s.usersActive.Store(false)
		time.Sleep(2 * time.Minute)
		s.wantStats("f", 1, 0, 0, 0)
	}, "//wake:idle")
}

// slowDisk takes 10 ms for a request, and adds up the time in which it has at least one.
type slowDisk struct {
	fs.ShardStore
	busyUntil, busy atomic.Int64
}

func (d *slowDisk) work() {
	const took = 10 * time.Millisecond
	end := time.Now().Add(took).UnixNano()
	d.busy.Add(min(int64(took), end-d.busyUntil.Swap(end)))
	time.Sleep(took)
}

func (d *slowDisk) Get(ctx context.Context, a fs.ShardAddr, off int, dst []byte) error {
	d.work()
	return d.ShardStore.Get(ctx, a, off, dst)
}

func TestDiskIOYieldsToUsers(t *testing.T) {
	const size = 2 << 20
	var took atomic.Int64
	read := func(s *scene) worker.Outcome {
		s.hostMu.Lock()
		defer s.hostMu.Unlock()
		f, _, err := s.host.Open(s.events[0].Path, wake.OpenRead, 0)
		for off, buf := int64(0), make([]byte, 64<<10); err == nil && off < size; off += int64(len(buf)) {
			_, err = f.ReadAt(buf, off)
		}
		if err != nil {
			return worker.Outcome{Result: worker.Failed, Reason: err.Error()}
		}
		took.Store(int64(time.Since(s.began)))
		return succeeded
	}
	onStage(t, read, func(t *testing.T, s *stage) {
		disk := &slowDisk{ShardStore: s.Disks[1]}
		s.Disks[1] = disk
		s.d.o.Stripes.YieldTo(s.usersActive.Load)
		s.function("f")

		for active, want := range map[bool]float64{false: 1, true: 0.5} {
			s.usersActive.Store(active)
			s.Write("/f/a", strings.Repeat("x", size))
			disk.busy.Store(0)
			time.Sleep(time.Minute)
			if share := float64(disk.busy.Load()) / float64(took.Load()); !(share > want-0.1 && share < want+0.1) {
				t.Errorf("users active: %v; the call has used the disk for %.2f of its time, want %v", active, share, want)
			}
		}
	})
}
