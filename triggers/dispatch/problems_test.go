package dispatch

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/hosttest"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker"
)

// saysItsFile plays a function whose file has the name and the text of a problem.
func saysItsFile(end worker.Outcome) func(*scene) worker.Outcome {
	play := each(func(c *wake.Context, e wake.Event) error {
		text, err := c.ReadFile(e.Path)
		return errors.Join(err, c.SetProblem(e.Name, string(text)))
	})
	return func(s *scene) worker.Outcome {
		if out := play(s); out.Failed() {
			return out
		}
		return end
	}
}

func (s *stage) registration() *fs.Trigger {
	all, err := s.Meta.Triggers(s.T.Context())
	must(s.T, err)
	return &all[0]
}

// wantProblems lets the calls run, and checks the problems of the only function, as NAME=TEXT.
func (s *stage) wantProblems(want ...string) []funcapi.Problem {
	s.T.Helper()
	time.Sleep(20 * time.Second)

	list, err := registry.Problems(s.T.Context(), s.Meta, s.registration())
	must(s.T, err)
	var got []string
	for _, p := range list {
		got = append(got, p.Name+"="+p.Text)
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		s.T.Errorf("the problems are %q, want %q", got, want)
	}
	return list
}

func TestProblemCountsHoweverItsCallEnds(t *testing.T) {
	for _, end := range []worker.Outcome{
		succeeded,
		{Result: worker.Failed, Reason: "no", Permanent: true},
		{Result: worker.Failed, Reason: "later", RetryAfter: 5 * time.Second},
	} {
		withRule(t, "arrive /in/*", saysItsFile(end), func(t *testing.T, s *stage) {
			s.Write("/in/login", "wrong")
			first := s.wantProblems("login=wrong")

			s.newLeader()
			s.Write("/in/login", "expired")
			if later := s.wantProblems("login=expired"); !t.Failed() && !later[0].Since.Equal(first[0].Since) {
				t.Errorf("it began at %v, and now at %v", first[0].Since, later[0].Since)
			}

			s.Write("/in/login", " \n")
			s.wantProblems()
			if note, err := s.Meta.Note(t.Context(), registry.ProblemsNote("f")); note != nil || err != nil {
				t.Errorf("the note is %q, %v", note, err)
			}
		})
	}
}

func TestProblemsAreBounded(t *testing.T) {
	withRule(t, "arrive /in/*\n//wake:concurrency 4", saysItsFile(succeeded), func(t *testing.T, s *stage) {
		for i := range 2 * wake.MaxOwnProblems {
			s.Write(fmt.Sprint("/in/p", i), strings.Repeat("é", wake.MaxProblemText))
		}
		time.Sleep(time.Minute)

		list, err := registry.Problems(t.Context(), s.Meta, s.registration())
		if err != nil || len(list) != wake.MaxOwnProblems || list[0].Text != strings.Repeat("é", wake.MaxProblemText/2-2)+"…" {
			t.Errorf("there are %d problems, and %v", len(list), err)
		}
	})
}

func TestProblemsEndWithTheirVersion(t *testing.T) {
	play := func(s *scene) worker.Outcome {
		if err := s.host.SetProblem(s.events[0].Name, "text"); err != nil {
			return worker.Outcome{Result: worker.Failed, Reason: err.Error()}
		}
		return s.take(time.Duration(s.events[0].Size) * time.Second)
	}
	onStage(t, play, func(t *testing.T, s *stage) {
		s.function("f", "//wake:concurrency 2")
		s.Write("/f/early", "1")
		s.Write("/f/late", strings.Repeat("x", 30))
		s.wantProblems("early=text")

		s.function("f", "//wake:concurrency 3")
		s.Write("/f/new", "1")
		s.wantProblems("new=text") // the call of the old version has ended last
	})
}

func TestPreviewOnlyLogsProblems(t *testing.T) {
	var setter *testing.T
	play := func(s *scene) worker.Outcome {
		hosttest.SetProblem(setter, s.host)
		return succeeded
	}
	onStage(t, play, func(t *testing.T, s *stage) {
		setter = t
		s.function("f")
		e, err := s.d.Preview(t.Context(), s.registration(), fs.Event{Type: fs.EventEvery})
		if err != nil || e.Output != "wakefs: the problem login needs a person: the key is wrong\n" {
			t.Errorf("the preview has printed %q, and %v", e.Output, err)
		}
		s.wantProblems()
	})
}
