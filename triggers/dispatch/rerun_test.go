package dispatch

import (
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/dispatch/passes"
	"github.com/wakefs/wakefs/triggers/wake"
)

// A handled folder that is moved back arrives again, and that arrival is skipped. It must not take
// the place of a person's run, whichever of the two comes first.
func TestSkippedArrivalStandsForNoRun(t *testing.T) {
	books := each(func(c *wake.Context, e wake.Event) error { return collectFolder(c, e.Path) })
	moveBack := func(s *stage) {
		s.move("/runs/a", "/shelf/a")
		s.move("/shelf/a", "/runs/a")
		time.Sleep(time.Second) // the moved folder is expanded
	}

	for name, run := range map[string]func(*stage){
		"by its state": func(s *stage) {
			a, err := s.Files.Resolve(s.T.Context(), "/runs/a", false)
			must(s.T, err)
			arrival := (&passes.Entry{Path: "/runs/a", Attr: &a}).Arrival(s.Clock())
			arrival.Pass, arrival.Selector = fs.PassOfOne, fs.ByRule
			s.Do(&fs.Enqueue{Trigger: "f", Event: arrival})
		},
		"in a pass": func(s *stage) { s.runOver("f", "/runs/**") },
		"as next":   func(s *stage) { s.runNext("/runs/a/1") },
	} {
		for order, steps := range map[string][2]func(*stage){"before": {run, moveBack}, "after": {moveBack, run}} {
			t.Run(name+", "+order+" the move", func(t *testing.T) {
				withRule(t, quietRule, books, func(t *testing.T, s *stage) {
					s.Write("/runs/a/1", "1")
					time.Sleep(time.Minute)
					s.wantCollected("1")

					s.paused(func() {
						steps[0](s)
						time.Sleep(time.Second)
						steps[1](s)
					})
					time.Sleep(time.Minute)
					s.wantCollected("1", "1")
					s.wantReasons()
				})
			})
		}
	}
}
