package leases

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// TestDelaysAreReported checks that the longest delay expires after two minutes, and the total
// never does.
func TestDelaysAreReported(t *testing.T) { synctest.Test(t, simulateDelaysAreReported) }

func simulateDelaysAreReported(t *testing.T) {
	const slow, other = fs.SessionID(1), fs.SessionID(2)
	k := New()
	k.register(slow)
	k.trackIfUnchanged(slow, k.position(), []uint64{k.InodeKey(7)})
	r := k.Invalidate(other, []fs.Change{{Ino: 7}})
	go func() {
		time.Sleep(300 * time.Millisecond)
		// Confirms, then blocks until the test ends.
		_, _, _ = k.Poll(t.Context(), slow, r.acks[0].upTo)
	}()
	r.Wait(t.Context())
	if worst, all := k.Delays(slow); worst != 300*time.Millisecond || all != worst {
		t.Errorf("longest delay %v, total %v", worst, all)
	}
	if worst, all := k.Delays(other); worst != 0 || all != 0 {
		t.Errorf("a change waited for its own session: %v, %v", worst, all)
	}
	time.Sleep(2 * time.Minute)
	if worst, all := k.Delays(slow); worst != 0 || all != 300*time.Millisecond {
		t.Errorf("two minutes later: longest delay %v, total %v", worst, all)
	}
}
