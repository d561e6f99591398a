package dispatch

import (
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/retry"
	"github.com/wakefs/wakefs/triggers/wake"
)

// resize sets the capacity of the only disk, and tells the leader.
func (s *stage) resize(capacity int64) {
	disk := s.Disks[1].(*chunks.Mem)
	disk.SetCapacity(capacity)
	status, err := disk.Status(s.T.Context())
	must(s.T, err)
	_, err = s.Meta.ReportStatus(s.T.Context(), []fs.ServerStatus{status})
	must(s.T, err)
}

// A small result is refused after the function has returned, and a large one while it writes.
func TestCallsWaitForSpace(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for name, size := range map[string]int{"small": 100_000, "large": 2 << 20} {
		writes := each(func(c *wake.Context, _ wake.Event) error { return c.WriteFile("/result", make([]byte, size)) })
		t.Run(name, func(t *testing.T) {
			hereAndElsewhere(t, writes, func(t *testing.T, s *stage, _ string) {
				s.resize(50_000)
				s.arrive("f", 1)
				time.Sleep(spaceRetry / 4)

				s.wantStats("f", 0, 0, 0, 1)
				s.wantReasons("it waits for space: the disks are full; delete files, or add a disk")
				if results, last := s.results(); len(s.runs("f")) != 1 || results != funcapi.ResultPostponed {
					t.Errorf("it ran %d times, and logged %q: %s", len(s.runs("f")), results, last.Error)
				}

				time.Sleep(spaceRetry)
				if results, _ := s.results(); len(s.runs("f")) != 2 || strings.Contains(results, funcapi.ResultFailed) {
					t.Errorf("much later, it has run %d times, and logged %q", len(s.runs("f")), results)
				}

				s.resize(1 << 30)
				time.Sleep(5 * retry.SpacePoll)
				s.wantStats("f", 1, 0, 0, 0)
			}, "//wake:attempts 1")
		})
	}
}
