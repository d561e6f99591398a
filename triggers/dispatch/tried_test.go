package dispatch

import (
	"strings"
	"sync/atomic"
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
		if got := s.Stats("f"); got.Done != 24 || got.Failed == 0 {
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
		letters, err := s.Meta.DeadLetters(t.Context(), "f", 0, 10)
		must(t, err)
		if len(s.runs("f")) != 3 || len(letters) != 1 || !strings.HasSuffix(letters[0].Error, "has failed: a, b") {
			t.Errorf("after %d runs, the dead letters are %+v", len(s.runs("f")), letters)
		}
	})
}

// lacking is a function whose script starts a program that only one node has, or none.
func lacking(installedOn *atomic.Value) func(*scene) worker.Outcome {
	return func(s *scene) worker.Outcome {
		if s.node != installedOn.Load() {
			return worker.Outcome{Result: worker.Failed, Reason: "no such program", Unfit: true, RetryAfter: time.Minute}
		}
		return s.take(time.Second)
	}
}

func TestCallsGoToTheNodeWithTheirProgram(t *testing.T) {
	var installedOn atomic.Value
	installedOn.Store("c")
	onStage(t, lacking(&installedOn), func(t *testing.T, s *stage) {
		s.install("a", "bash")
		s.join("b", "bash")
		s.join("c", "bash")
		s.function("f", "//wake:allow run bash", "//wake:attempts 1", "//wake:concurrency 1")

		s.arrive("f", 20)
		time.Sleep(40 * time.Second)
		if got := s.Stats("f"); got.Done != 20 || len(s.runs("f")) > 22 {
			t.Errorf("%+v after %d runs, want 20 done, and one run on each other node", got, len(s.runs("f")))
		}
	})
}

func TestCallWaitsUntilItsProgramIsInstalled(t *testing.T) {
	t.Run("one node", func(t *testing.T) { waitsForInstallation(t, "a") })
	t.Run("three nodes", func(t *testing.T) { waitsForInstallation(t, "b", "b", "c") })
}

func waitsForInstallation(t *testing.T, installer string, others ...string) {
	var installedOn atomic.Value
	onStage(t, lacking(&installedOn), func(t *testing.T, s *stage) {
		s.install("a", "bash")
		for _, node := range others {
			s.join(node, "bash")
		}
		s.function("f", "//wake:allow run bash", "//wake:attempts 1")

		s.arrive("f", 1)
		time.Sleep(time.Hour)
		if got := s.Stats("f"); got.Done+got.Failed != 0 || len(s.runs("f")) > 65 {
			t.Errorf("%+v after %d runs, want a wait with one run in a minute", got, len(s.runs("f")))
		}

		installedOn.Store(installer)
		time.Sleep(4 * time.Minute)
		if got := s.Stats("f"); got.Done != 1 {
			t.Errorf("%+v after the installation", got)
		}
	})
}
