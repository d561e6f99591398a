package node

import (
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestSchedules runs a few clusters under random faults. `make schedules` runs many more.
func TestSchedules(t *testing.T) {
	count := uint64(20)
	if testkit.Race {
		count = 4 // `make test` runs all 20 without the race detector
	}
	runSchedules(t, count)
}
