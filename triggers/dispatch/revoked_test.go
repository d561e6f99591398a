package dispatch

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/worker"
)

// markWithTime takes a minute, and then makes a folder that is named after the start of its run.
func markWithTime(s *scene) worker.Outcome {
	s.take(time.Minute)

	s.hostMu.Lock()
	defer s.hostMu.Unlock()
	for _, e := range s.events {
		if err := s.host.Mkdir(fmt.Sprintf("/result-%s-%d", e.Name, s.began.UnixNano()), 0o755); err != nil {
			return worker.Outcome{Result: worker.Failed, Reason: err.Error()}
		}
	}
	return succeeded
}

// wantResults checks that there are n results, none of them of a run that began before since.
func (s *stage) wantResults(n int, since time.Time) {
	s.T.Helper()
	found := 0
	for _, run := range s.runs("f") {
		for _, e := range run.events {
			name := fmt.Sprintf("result-%s-%d", e.Name, run.began.UnixNano())
			if _, err := s.Meta.Lookup(s.T.Context(), fs.RootIno, name); err != nil {
				continue
			}
			found++
			if run.began.Before(since) {
				s.T.Errorf("%s is of a run that began %v too early", name, since.Sub(run.began))
			}
		}
	}
	if found != n {
		s.T.Errorf("%d results, want %d", found, n)
	}
}

func TestRevokedCalls(t *testing.T) {
	testkit.Slow(t)
	for _, batch := range []string{"//wake:concurrency 2", "//wake:batch 2 1s"} {
		for _, told := range []bool{true, false} { // a former leader is not told
			t.Run(fmt.Sprint(batch[7:], ", told ", told), func(t *testing.T) {
				directives := []string{batch, "//wake:attempts 1"}
				hereAndElsewhere(t, markWithTime, func(t *testing.T, s *stage, _ string) {
					s.arrive("f", 2)
					time.Sleep(10 * time.Second)
					running := len(s.runs("f"))
					s.function("f", slices.Concat(directives, []string{"//wake:allow run tool", "// corrected"})...)
					s.Do(&fs.Revoke{Trigger: "f"})
					revoked := time.Now()

					if told {
						stopped, err := s.d.StopRevoked(t.Context(), "f")
						if stopped != running || err != nil || time.Since(revoked) > 0 {
							t.Errorf("stopped %d of %d calls in %v: %v", stopped, running, time.Since(revoked), err)
						}
					}
					time.Sleep(5 * time.Minute)
					s.wantStats("f", 2, 0, 0, 0)
					s.wantResults(2, revoked)
					if runs := len(s.runs("f")); runs != 2*running {
						t.Errorf("%d runs of %d calls", runs, running)
					}
				}, directives...)
			})
		}
	}
}

func TestSaveLetsCallsFinish(t *testing.T) {
	hereAndElsewhere(t, markWithTime, func(t *testing.T, s *stage, _ string) {
		s.arrive("f", 1)
		time.Sleep(10 * time.Second)
		s.function("f", "//wake:allow run tool", "// changed")
		if stopped, err := s.d.StopRevoked(t.Context(), "f"); stopped != 0 || err != nil {
			t.Errorf("stopped %d calls: %v", stopped, err)
		}
		time.Sleep(time.Minute)
		s.wantStats("f", 1, 0, 0, 0)
	})
}
