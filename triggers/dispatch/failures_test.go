package dispatch

import (
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/triggers/internal/testcluster"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker"
)

const failuresRule = "ready /in/*\n//wake:attempts 2\n//wake:failures"

// failsThen plays a function whose attempts fail after a half result. Its call for the failure
// collects the reason, and then ends as last says.
func failsThen(permanent bool, last func() worker.Outcome) func(*scene) worker.Outcome {
	play := each(func(c *wake.Context, e wake.Event) error {
		if reason := c.Failure(); reason != "" {
			return errors.Join(c.WriteFile("/reason", []byte(reason)), collect(c, "/reason"))
		}
		return errors.Join(collect(c, e.Path), errors.New("malformed"))
	})
	return func(s *scene) worker.Outcome {
		out := play(s)
		if !out.Failed() {
			return last()
		}
		out.Permanent = permanent
		return out
	}
}

func TestCallForFailure(t *testing.T) {
	for want, permanent := range map[string]bool{"failed failed done": false, "failed done": true} {
		withRule(t, failuresRule, failsThen(permanent, func() worker.Outcome { return succeeded }), func(t *testing.T, s *stage) {
			s.Write("/in/a", "half")
			s.wantCollected("malformed")
			if results, last := s.results(); results != want || last.Error != "it has failed for good: malformed" {
				t.Errorf("the log has %s: %s", results, last.Error)
			}
			s.wantStats("f", 1, uint64(strings.Count(want, "failed")), 0, 0)
		})
	}
}

func TestCallForFailureFails(t *testing.T) {
	play := failsThen(true, func() worker.Outcome { return worker.Outcome{Result: worker.Failed, Reason: "no room"} })
	withRule(t, failuresRule, play, func(t *testing.T, s *stage) {
		s.Write("/in/a", "half")
		s.wantCollected()

		letters := s.letters()
		want := "malformed\nthe call for that failure has failed too: no room\nnodes on which it has failed: " + s.runs("f")[0].node
		if len(letters) != 1 || letters[0].Error != want {
			t.Errorf("the dead letters are %+v", letters)
		}
	})
}

func TestCallForFailureOutlastsTheLeader(t *testing.T) {
	var mayEnd atomic.Bool
	play := failsThen(true, func() worker.Outcome {
		if mayEnd.Load() {
			return succeeded
		}
		return worker.Outcome{Result: worker.Failed, Reason: "busy", RetryAfter: time.Hour}
	})
	onStage(t, play, func(t *testing.T, s *stage) {
		s.deploy("f", "//wake:on "+failuresRule+"\n"+handle)
		s.Write("/in/a", "half")
		s.wantCollected()

		mayEnd.Store(true)
		s.newLeader()
		s.wantCollected("malformed")
		if results, _ := s.results(); results != "failed postponed done" {
			t.Errorf("the log has %s", results)
		}
	})
}

// A function may have no right to restrict what it moves out of a team's folder.
func TestMoveKeepsStrangersOut(t *testing.T) {
	for name, mover := range map[string]int{"the owner": 0, "another member": 2} {
		for match, unit := range map[string]string{"*": "/in/d/f", "*/": "/in/d"} {
			c := newCluster(t)
			c.AsRoot(func(w testcluster.World, _ *host.Host) {
				w.MakeFolder("/in", 0, ada, 0o770)
				w.MakeFolder("/in/d", ada, ada, 0o775)
				w.MakeFile("/in/d/f", ada, ada, 0o644)
				w.MakeFolder("/done", 0, 0, 0o777)
			})

			w, h := c.WorldOf(people[mover].cred)
			job := wake.Job{Command: []string{"p"}, In: "/in", Out: "/out", Done: "/done", Match: match}
			must(t, w.RunJob(wake.Event{Path: unit}, job))
			c.commitCall(h)

			if got := c.readersOf("/done/d/f"); got != "ada friend" || c.readersOf("/in/d/f") != "" {
				t.Errorf("%s has moved %s, and its readers are %q", name, unit, got)
			}
		}
	}
}
