package dispatch

import (
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/triggers/worker"
)

// worksOnC is a function whose library only node c has.
func worksOnC(s *scene) worker.Outcome {
	if s.node != "c" {
		return worker.Outcome{Result: worker.Failed, Reason: "no such module"}
	}
	return s.take(10 * time.Second)
}

func TestRetryWaitsForAnotherNode(t *testing.T) {
	onStage(t, worksOnC, func(t *testing.T, s *stage) {
		s.install("a", "python3")
		s.join("b", "python3")
		s.join("c", "python3")
		s.function("f", "//wake:allow run python3", "//wake:attempts 3", "//wake:concurrency 12")

		s.arrive("f", 24)
		time.Sleep(5 * time.Minute)
		if got := s.stats("f"); got.Done != 24 || got.Failed == 0 {
			t.Errorf("%+v, want 24 done after failures", got)
		}
	})
}

func TestDeadLetterNamesItsNodes(t *testing.T) {
	onStage(t, worksOnC, func(t *testing.T, s *stage) {
		s.install("a", "python3")
		s.join("b", "python3")
		s.join("c")
		s.function("f", "//wake:allow run python3", "//wake:attempts 3")

		s.arrive("f", 1)
		time.Sleep(time.Minute)
		letters, err := s.meta.DeadLetters(t.Context(), "f", 0, 10)
		must(t, err)
		if len(s.runs("f")) != 3 || len(letters) != 1 || !strings.HasSuffix(letters[0].Error, "has failed: a, b") {
			t.Errorf("after %d runs, the dead letters are %+v", len(s.runs("f")), letters)
		}
	})
}
