package dispatch

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/dispatch/passes"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker"
)

// A function's error may begin with the words by which earlier releases have told the stages.
func TestErrorTextDecidesNothing(t *testing.T) {
	for _, mimicked := range []fs.Stage{fs.StageHeld, fs.StageInterrupted, fs.StageGivenUp} {
		text := mimicked.ErrorPrefix() + "no total"

		t.Run(string(mimicked)+" in a step", func(t *testing.T) {
			play := each(func(c *wake.Context, _ wake.Event) error {
				if _, err := c.ReadFile("/cursor"); err == nil {
					return errors.New(text)
				}
				return errors.Join(c.WriteFile("/cursor", nil), c.Again())
			})
			onStage(t, play, func(t *testing.T, s *stage) {
				s.deploy("f", "//wake:on ready /in/*\n//wake:attempts 1\n"+handle)
				s.Write("/in/a", "1")
				time.Sleep(time.Minute)
				must(t, s.d.ReviewUnfinished(t.Context()))
				time.Sleep(time.Minute)

				letters := s.letters()
				if len(letters) != 1 || letters[0].Error != text || letters[0].Stage() != fs.StageFailed {
					t.Fatalf("the dead letters are %+v", letters)
				}
				s.Do(&fs.Requeue{IDs: []fs.InvocationID{letters[0].ID}})
				time.Sleep(time.Minute)
				if again := s.letters(); len(again) != 1 || again[0].ID != letters[0].ID || again[0].Event.Step != 1 {
					t.Errorf("the retry has not repeated the step: %+v", again)
				}
				s.wantStats("f", 0, 2, 1, 0)
			})
		})

		t.Run(string(mimicked)+" under failures", func(t *testing.T) {
			play := each(func(c *wake.Context, _ wake.Event) error {
				if c.Failure() == text {
					return nil
				}
				return errors.New(text)
			})
			withRule(t, failuresRule, play, func(t *testing.T, s *stage) {
				s.Write("/in/a", "1")
				time.Sleep(time.Minute)
				if results, _ := s.results(); results != "failed failed done" {
					t.Errorf("the log has %s", results)
				}
			})
		})
	}
}

func TestCallForFailureWithoutText(t *testing.T) {
	play := each(func(c *wake.Context, _ wake.Event) error {
		if c.Failure() != "" {
			return nil
		}
		return errors.New("")
	})
	withRule(t, failuresRule, play, func(t *testing.T, s *stage) {
		s.Write("/in/a", "1")
		time.Sleep(time.Minute)
		s.wantStats("f", 1, 2, 0, 0)
	})
}

func (s *stage) runNext(name string) {
	a, err := s.Files.Resolve(s.T.Context(), name, false)
	must(s.T, err)
	_, err = s.d.RunNext(s.T.Context(), s.trigger("f"), (&passes.Entry{Path: name, Attr: &a}).Arrival(s.Clock()))
	must(s.T, err)
}

func TestPersonEndsPostponement(t *testing.T) {
	const rule = "//wake:on ready /in/*\n"
	retryFirst := func(s *stage) { s.d.EndPostponements("f", []fs.InvocationID{s.waiting()[0].ID}) }
	afterReload := func(s *stage) {
		s.d.Forget("f")
		s.runNext("/in/b")
	}

	for name, tt := range map[string]struct {
		directive string
		act       func(*stage)
		done      uint64
	}{
		"nobody":          {"", func(*stage) {}, 0},
		"run --now":       {"", func(s *stage) { s.runNext("/in/b") }, 1},
		"after a reload":  {"", afterReload, 1},
		"one of a batch":  {"//wake:batch 10 1s\n", func(s *stage) { s.runNext("/in/b") }, 2},
		"retry":           {"", func(s *stage) { s.d.EndPostponements("f", nil) }, 2},
		"retry of one":    {"", retryFirst, 1},
		"enable":          {"", func(s *stage) { s.paused(func() {}) }, 2},
		"another version": {"", func(s *stage) { s.deploy("f", rule+"// corrected\n"+handle) }, 2},
	} {
		t.Run(name, func(t *testing.T) {
			var hasKey atomic.Bool
			play := func(*scene) worker.Outcome {
				if hasKey.Load() {
					return succeeded
				}
				return worker.Outcome{Result: worker.Failed, Reason: "no key", RetryAfter: time.Hour}
			}
			onStage(t, play, func(t *testing.T, s *stage) {
				s.deploy("f", rule+tt.directive+handle)
				s.Write("/in/a", "1")
				s.Write("/in/b", "2")
				time.Sleep(time.Minute)

				hasKey.Store(true)
				tt.act(s)
				time.Sleep(5 * time.Second)
				s.wantStats("f", tt.done, 0, 0, 2-tt.done)
			})
		})
	}
}

func TestRunNextEndsBackoffButNotSettling(t *testing.T) {
	onStage(t, func(*scene) worker.Outcome { return noLuck }, func(t *testing.T, s *stage) {
		s.deploy("f", "//wake:on ready /in/*\n//wake:settle 30s\n//wake:attempts 20\n"+handle)
		s.Write("/in/a", "1")
		s.runNext("/in/a")
		time.Sleep(29 * time.Second)
		s.wantStats("f", 0, 0, 0, 1)

		time.Sleep(time.Minute) // the sixth attempt has failed, and the next is a minute after that
		s.wantStats("f", 0, 6, 0, 1)
		s.runNext("/in/a")
		time.Sleep(time.Second)
		s.wantStats("f", 0, 7, 0, 1)
	})
}

func TestPersonActsDuringTheCall(t *testing.T) {
	for name, act := range map[string]func(*stage){
		"retry":           func(s *stage) { s.d.EndPostponements("f", nil) },
		"another version": func(s *stage) { s.deploy("f", "//wake:on ready /in/*\n// corrected\n"+handle) },
	} {
		t.Run(name, func(t *testing.T) {
			play := func(s *scene) worker.Outcome {
				s.take(10 * time.Second)
				return worker.Outcome{Result: worker.Failed, Reason: "no key", RetryAfter: time.Hour}
			}
			onStage(t, play, func(t *testing.T, s *stage) {
				s.deploy("f", "//wake:on ready /in/*\n"+handle)
				s.Write("/in/a", "1")
				time.Sleep(5 * time.Second)

				act(s)
				time.Sleep(10 * time.Minute)
				if runs := s.runs("f"); len(runs) != 2 {
					t.Errorf("it has run %d times", len(runs))
				}
			})
		})
	}
}

func TestPersonEndsPauseOfServer(t *testing.T) {
	for name, act := range map[string]func(*stage){
		"retry":     func(s *stage) { s.d.EndPostponements("f", nil) },
		"run --now": func(s *stage) { s.runNext("/in/a") },
		"enable":    func(s *stage) { s.paused(func() {}) },
	} {
		t.Run(name, func(t *testing.T) {
			onStage(t, takesASecond, func(t *testing.T, s *stage) {
				s.deploy("f", "//wake:on ready /in/*\n"+handle)
				s.d.pauseFunction(s.trigger("f"), "x is busy", time.Hour)
				s.Write("/in/a", "1")
				time.Sleep(time.Minute)
				s.wantStats("f", 0, 0, 0, 1)

				act(s)
				time.Sleep(5 * time.Second)
				s.wantStats("f", 1, 0, 0, 0)
			})
		})
	}
}
