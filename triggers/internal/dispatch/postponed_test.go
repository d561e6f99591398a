package dispatch

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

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
		for _, name := range []string{"done", "deleted", "moved", "rewritten", "archived"} {
			s.write("/in/"+name, "1")
		}
		time.Sleep(time.Minute)

		s.remove("/in/deleted")
		s.move("/in/moved", "/moved")
		s.write("/in/rewritten", "2")
		s.write("/newer", "2")
		s.move("/newer", "/in/archived")
		time.Sleep(time.Minute)
		s.move("/in/archived", "/archived")
		if paths, _ := s.waitingFor("f"); len(paths) != 6 || s.stats("f").Done != 1 {
			t.Errorf("%q wait, with the counts %+v", paths, s.stats("f"))
		}

		time.Sleep(time.Hour)
		mu.Lock()
		defer mu.Unlock()
		slices.Sort(resumed)
		want := []string{
			"arrive /in/archived", "arrive /in/archived", "arrive /in/moved", "arrive /in/rewritten", "arrive /in/rewritten",
			"remove /in/deleted",
		}
		if stats := s.stats("f"); !slices.Equal(resumed, want) || stats.Done != 7 || stats.Failed != 0 {
			t.Errorf("it has resumed %q, with the counts %+v", resumed, stats)
		}
	})
}

func TestPostponeNeedsABatch(t *testing.T) {
	play := func(s *scene) worker.Outcome {
		_ = s.host.Postpone(s.events[0], time.Hour, "not yet") // the call must fail all the same
		return succeeded
	}

	onStage(t, play, func(t *testing.T, s *stage) {
		s.deploy("f", "//wake:on ready /in/*\n"+handle)
		s.write("/in/a", "1")
		time.Sleep(time.Minute)

		dead, err := s.meta.DeadLetters(t.Context(), "f", 0, 10)
		if err != nil || len(dead) != 1 || !strings.Contains(dead[0].Error, "it needs //wake:batch") {
			t.Errorf("the dead letters are %+v: %v", dead, err)
		}
	})
}
