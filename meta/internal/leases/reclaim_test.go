package leases

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// TestLateSessionAwaitsItsOwnLocks lets a session reach a new leader after the grace period.
func TestLateSessionAwaitsItsOwnLocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const late = 5 * lockGrace
		table, began := New(), time.Now()
		table.Lead([]fs.SessionInfo{{ID: 1, Name: fs.SessionMount.Name("late")}}, began)
		time.AfterFunc(late, func() { table.register(1) })
		err := table.AwaitOwnReclaim(t.Context(), 1)
		if took := time.Since(began).Truncate(time.Second); err != nil || took != late {
			t.Errorf("waited for %v: %v", took, err)
		}
	})
}
