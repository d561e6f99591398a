//go:build soak

package e2e

import (
	"fmt"
	"os"
	"testing"
)

// TestSoakLong is TestSoak with more rounds. Before most faults it also damages a folder, and an
// undo must then give that back.
func TestSoakLong(t *testing.T) {
	var count undoCount
	var undone *wreck // in the previous round
	discard := func(s *soak) {
		if undone == nil {
			return
		}
		undone.check(s.testNode)
		if err := os.RemoveAll(s.path(undone.dir)); err != nil {
			t.Fatal(err)
		}
		undone = nil
	}
	runSoak(t, envInt(t, "WAKEFS_SOAK", 300), func(s *soak, round int, fault soakFault) {
		if fault.losesData {
			discard(s)
			fault.do()
			return
		}
		w := newWreck(s.testNode, s.rng, fmt.Sprint("wreck", round))
		// Without a kill, the undo begins after the fault, so it needs data that only history had.
		s.beforeKill = func() { w.begin(s.testNode, s.rng) }
		fault.do()
		s.beforeKill = nil
		w.finish(s.testNode, &count)
		discard(s)
		undone = w
	})
	t.Log(count)
}
