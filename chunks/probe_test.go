package chunks_test

import (
	"syscall"
	"testing"
	"time"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/testkit"
)

// TestFailureIsFoundWithoutCalls breaks a disk that gets no further calls.
func TestFailureIsFoundWithoutCalls(t *testing.T) {
	for _, c := range []struct {
		op     disk.Op
		used   bool
		within time.Duration
	}{
		{disk.OpRead, false, 6 * time.Second},
		{disk.OpSync, true, 66 * time.Second},
		{disk.OpSync, false, 25 * time.Hour},
	} {
		t.Run(c.within.String(), func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				d := disk.NewFaulty(disk.NewMem())
				s, err := chunks.Open(chunks.Options{ID: 7, Disk: d, ScrubRate: -1})
				check(t, err)
				time.Sleep(time.Second)
				if c.used {
					_, err := s.List(t.Context(), fs.ShardAddr{}, 1)
					check(t, err)
				}
				d.Add(disk.Fault{Op: c.op, Err: syscall.EIO})
				time.Sleep(c.within)
				if s.Failed() == nil {
					t.Error("the server has not failed")
				}
				d.Heal()
				check(t, s.Close())
			})
		})
	}
}
