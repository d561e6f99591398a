package dispatch

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/triggers/worker"
)

// unpacking returns a function that makes as many new names in /f as members says.
func unpacking(members func(name string) int) func(*scene) worker.Outcome {
	return func(s *scene) worker.Outcome {
		s.take(time.Millisecond)

		s.hostMu.Lock()
		defer s.hostMu.Unlock()
		for i := range members(s.events[0].Name) {
			if err := s.host.Mkdir(fmt.Sprintf("/f/%s-%d", s.events[0].Name, i), 0o755); err != nil {
				return worker.Outcome{Result: worker.Failed, Reason: err.Error()}
			}
		}
		return succeeded
	}
}

func TestLoopIsStoppedAsAWhole(t *testing.T) {
	for _, results := range []int{2, 10} {
		members := func(name string) int {
			depth := strings.Count(name, "-")
			switch {
			case strings.HasPrefix(name, "loop"):
				return results
			case depth == 0:
				return 50
			case depth < 7 && strings.HasSuffix(name, "-0"):
				return 1
			}
			return 0
		}
		onStage(t, unpacking(members), func(t *testing.T, s *stage) {
			s.Write("/f/other", "")
			s.deploy("f", "//wake:on create /f/*\n//wake:concurrency 3\n"+handle)
			s.Write("/f/archive", "") // wide, and one member is as deep as allowed
			s.Write("/f/loop", "")
			time.Sleep(time.Minute)

			calls := map[string]int{}
			for _, run := range s.runs("f") {
				root, _, _ := strings.Cut(run.events[0].Name, "-")
				calls[root]++
			}
			// Three slots descend eight levels. In the order of the events it would be 255 or more.
			if calls["loop"] > 3*8+results || calls["archive"] != 1+50+6 {
				t.Errorf("calls with %d results each: %v", results, calls)
			}

			dead, err := s.Meta.DeadLetters(t.Context(), "f", 0, 1000)
			must(t, err)
			for _, inv := range dead {
				if !strings.HasPrefix(inv.Event.Path, "/f/loop") || !strings.HasPrefix(inv.Error, "trigger cycle f → f") {
					t.Errorf("%+v", inv)
				}
			}
			if st := s.Stats("f"); len(dead) == 0 || st.Backlog != 0 || st.Done+st.Dead != st.Queued {
				t.Errorf("%d dead letters; %+v", len(dead), st)
			}
		})
	}
}
