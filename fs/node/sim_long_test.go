//go:build schedules

package node

import (
	"testing"
)

// TestManySchedules is the long variant of TestSchedules, for `make schedules`.
func TestManySchedules(t *testing.T) { runSchedules(t, 500) }
