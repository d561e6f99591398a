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

// commandScript is a function as `wakefs function new` writes it, without its rule.
const commandScript = `package f

import "github.com/wakefs/wakefs/triggers/wake"

//wake:param folder
var State = "/state/${function}"

func Handle(c *wake.Context, e wake.Event) error { return c.RunJob(e, wake.Job{State: State}) }

// As written by wakefs: 0 0
`

func TestThrottleNamesFileAndRemedy(t *testing.T) {
	const profile, takeTurns = "/state/f/.home/profile", `", so they run one at a time`
	const ifAppending = "; if they only append to it, "
	for name, tt := range map[string]struct{ script, file, want string }{
		"home":  {commandScript, profile, profile + takeTurns + "; repeat `wakefs function new` with --home temporary, if that file need not last"},
		"state": {commandScript, "/state/f/count", "/state/f/count" + takeTurns + ifAppending + "repeat `wakefs function new` with --append FILE"},
		"Go":    {handle, profile, profile + takeTurns + ifAppending + "add //wake:append FILE"},
		"concurrency": {
			"//wake:concurrency 1\n" + commandScript, profile, "repeat `wakefs function new` with --concurrency to change that",
		},
	} {
		rewrite := func(s *scene) worker.Outcome {
			s.hostMu.Lock()
			c := wake.NewContext(s.host, wake.Invocation{Budget: waketest.Budget})
			before, err := c.ReadFile(tt.file)
			if err == nil || errors.Is(err, iofs.ErrNotExist) {
				err = c.WriteFile(tt.file, append(before, 'x'))
			}
			s.hostMu.Unlock()

			if err != nil {
				return worker.Outcome{Result: worker.Failed, Reason: err.Error()}
			}
			return s.take(time.Minute)
		}

		t.Run(name, func(t *testing.T) {
			onStage(t, rewrite, func(t *testing.T, s *stage) {
				s.join("b")
				s.deploy("f", "//wake:on arrive /f/*\n"+tt.script)
				s.arrive("f", 24)

				last := ""
				for range 3600 {
					time.Sleep(time.Second)
					if text := s.throttleText("f"); text != "" {
						last = text
					}
				}
				if !strings.HasSuffix(last, tt.want) {
					t.Errorf("the reason is %q, want …%q", last, tt.want)
				}
			})
		})
	}
}
