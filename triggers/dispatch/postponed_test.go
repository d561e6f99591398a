package dispatch

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/worker"
)

func TestPostponedEvents(t *testing.T) {
	var mu sync.Mutex
	var resumed []string
	play := func(s *scene) worker.Outcome {
		mu.Lock()
		defer mu.Unlock()
		for _, e := range s.events {
			if s.host.Resumed() {
				resumed = append(resumed, fmt.Sprint(e.Type, " ", e.Path))
			} else if e.Name != "done" {
				_ = s.host.Postpone(e, time.Hour, "not yet") // an error fails the call
			}
		}
		return succeeded
	}

	onStage(t, play, func(t *testing.T, s *stage) {
		s.deploy("f", "//wake:on ready /in/*\n//wake:batch 10 1s\n"+handle)
		for _, name := range []string{"done", "deleted", "moved", "rewritten", "archived", "purged", "displaced", "saved"} {
			s.Write("/in/"+name, "1")
		}
		time.Sleep(time.Minute)

		s.remove("/in/deleted")
		s.move("/in/moved", "/moved")
		s.Write("/in/rewritten", "2")
		s.Write("/newer", "2")
		s.move("/newer", "/in/archived")
		s.move("/in/purged", "/purged")
		s.remove("/purged")
		s.move("/in/displaced", "/displaced")
		s.Write("/other", "2")
		s.move("/other", "/displaced")
		s.Write("/newer", "2")
		s.move("/newer", "/in/saved")
		time.Sleep(time.Minute)
		s.remove("/in/saved")
		s.move("/in/archived", "/archived")
		if paths, _ := s.waitingFor("f"); len(paths) != 10 || s.Stats("f").Done != 1 {
			t.Errorf("%q wait, with the counts %+v", paths, s.Stats("f"))
		}

		time.Sleep(time.Hour)
		mu.Lock()
		defer mu.Unlock()
		slices.Sort(resumed)
		want := []string{
			"arrive /in/archived", "arrive /in/archived", "arrive /in/displaced", "arrive /in/moved", "arrive /in/purged",
			"arrive /in/rewritten", "arrive /in/rewritten", "remove /in/deleted", "remove /in/saved", "remove /in/saved",
		}
		if stats := s.Stats("f"); !slices.Equal(resumed, want) || stats.Done != 11 || stats.Failed != 0 {
			t.Errorf("it has resumed %q, with the counts %+v", resumed, stats)
		}
	})
}

func TestOverwrittenVersionIsListedAsSkipped(t *testing.T) {
	play := func(s *scene) worker.Outcome {
		if s.events[0].Size == 1 {
			return worker.Outcome{Result: worker.Failed, Reason: "not yet", RetryAfter: 2 * time.Minute}
		}
		return succeeded
	}

	for name, overwrite := range map[string]func(*stage){
		"at once": func(s *stage) { s.Write("/in/a", "22") },
		"by a slow writer": func(s *stage) {
			w := s.Open("/in/a").Add("2")
			time.Sleep(time.Minute)
			w.Close()
		},
		"and overtaken by the later arrival": func(s *stage) {
			time.Sleep(time.Minute)
			s.Write("/in/a", "22")
		},
	} {
		t.Run(name, func(t *testing.T) {
			onStage(t, play, func(t *testing.T, s *stage) {
				s.deploy("f", "//wake:on ready /in/*\n//wake:batch 10 1s\n//wake:order none\n"+handle)
				s.Write("/in/a", "1")
				overwrite(s)
				time.Sleep(2 * time.Minute)

				s.wantStats("f", 1, 0, 0, 0)
				skipped, _ := s.Out.Since(0, func(e *funcapi.Entry) bool { return e.Result == funcapi.ResultDropped })
				if len(skipped) != 1 || !strings.Contains(skipped[0].Error, "this version is skipped") {
					t.Errorf("the log lists %+v", skipped)
				}
			})
		})
	}
}

func TestPostponeNeedsABatch(t *testing.T) {
	play := func(s *scene) worker.Outcome {
		_ = s.host.Postpone(s.events[0], time.Hour, "not yet") // the call must fail all the same
		return succeeded
	}

	onStage(t, play, func(t *testing.T, s *stage) {
		s.deploy("f", "//wake:on ready /in/*\n"+handle)
		s.Write("/in/a", "1")
		time.Sleep(time.Minute)

		dead, err := s.Meta.DeadLetters(t.Context(), "f", 0, 10)
		if err != nil || len(dead) != 1 || !strings.Contains(dead[0].Error, "it needs //wake:batch") {
			t.Errorf("the dead letters are %+v: %v", dead, err)
		}
	})
}
