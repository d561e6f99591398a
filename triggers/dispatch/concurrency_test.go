package dispatch

import (
	"errors"
	iofs "io/fs"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/waketest"
	"github.com/wakefs/wakefs/triggers/worker"
)

func TestConcurrencyOnThreeNodes(t *testing.T) {
	for _, tt := range []struct {
		name, directive string
		running         int
		throttled       string
	}{
		{"undeclared", "", 12, ""},
		{"declared", "//wake:concurrency 4", 4, "its concurrency is 4"},
		{"network", "//wake:allow http https://one.example/", 4, "its concurrency is 4"},
		{"ordered", "//wake:order directory", 1, "//wake:order directory"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			onStage(t, byName, func(t *testing.T, s *stage) {
				s.join("b")
				s.join("c")
				s.function("slow", tt.directive)
				s.arrive("slow", 20)
				time.Sleep(30 * time.Second)

				if n := len(s.runs("slow")); n != tt.running {
					t.Errorf("%d calls run, want %d", n, tt.running)
				}
				if got := s.throttleText("slow"); !strings.HasPrefix(got, tt.throttled) || (got == "") != (tt.throttled == "") {
					t.Errorf("the reason is %q, want %q", got, tt.throttled)
				}

				time.Sleep(21 * time.Minute)
				s.wantStats("slow", 20, 0, 0, 0)
			})
		})
	}
}

// countCall adds one byte to a file that all calls share, and takes a minute.
func countCall(s *scene) worker.Outcome {
	s.hostMu.Lock()
	c := wake.NewContext(s.host, wake.Invocation{Budget: waketest.Budget})
	before, err := c.ReadFile("/count")
	if err == nil || errors.Is(err, iofs.ErrNotExist) {
		err = c.WriteFile("/count", append(before, 'x'))
	}
	s.hostMu.Unlock()

	if err != nil {
		return worker.Outcome{Result: worker.Failed, Reason: err.Error()}
	}
	return s.take(time.Minute)
}

func TestLongCallsThatShareFileUseNoAttempt(t *testing.T) {
	const files = 24
	onStage(t, countCall, func(t *testing.T, s *stage) {
		s.join("b")
		s.join("c")
		s.function("f", "//wake:attempts 1")
		s.arrive("f", files)
		saysWhy := false
		for range 3600 {
			time.Sleep(time.Second)
			saysWhy = saysWhy || strings.Contains(s.throttleText("f"), "one at a time")
		}
		if !saysWhy {
			t.Error("nothing has said why the files wait")
		}

		s.wantStats("f", files, 0, 0, 0)
		if a, err := s.Files.Resolve(t.Context(), "/count", true); a.Size != files || err != nil {
			t.Errorf("the count is %d: %v", a.Size, err)
		}
	})
}
