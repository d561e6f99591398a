//go:build !schedules

package node

import (
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestSchedules runs a few clusters under random faults. The build tag schedules replaces it with
// TestManySchedules.
func TestSchedules(t *testing.T) {
	count := uint64(20)
	if testkit.Race {
		count = 4 // `make test` runs all 20 without the race detector
	}
	runSchedules(t, count)
}
