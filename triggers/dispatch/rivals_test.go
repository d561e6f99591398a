package dispatch

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/internal/testcluster"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/worker"
)

// steppedMeta calls step before each lookup and each change in its transactions. missed says that
// an earlier lookup has found nothing.
type steppedMeta struct {
	fs.Meta
	step func(missed bool)
}

func (m steppedMeta) Speculate(o fs.SpeculateOptions) fs.Speculation {
	return &steppedView{Speculation: m.Meta.Speculate(o), step: m.step}
}

type steppedView struct {
	fs.Speculation
	step   func(missed bool)
	missed bool
}

func (v *steppedView) Lookup(ctx context.Context, dir fs.Ino, name string) (fs.Attr, error) {
	v.step(v.missed)
	a, err := v.Speculation.Lookup(ctx, dir, name)
	v.missed = v.missed || fs.KindOf(err) == fs.KindNotFound
	return a, err
}

func (v *steppedView) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	v.step(v.missed)
	return v.Speculation.Propose(ctx, tx, wait)
}

// A rival creates the folders of a call's file, or the file itself, at each step of the call in
// turn. That may be a conflict, but is no error for the function.
func TestRivalCreatesNameFirst(t *testing.T) {
	writers := map[string]func(w testcluster.World, name, text string) error{
		"WriteFile":     func(w testcluster.World, name, text string) error { return w.WriteFile(name, []byte(text)) },
		"WriteFileFrom": func(w testcluster.World, name, text string) error { return w.WriteFileFrom(name, []byte(text), "/in") },
	}
	for method, write := range writers {
		for _, tt := range []struct{ name, own, rivals string }{
			{"folders", "/out/new/a", "/out/new/b"},
			{"folders and file", "/out/new/a", "/out/new/a"},
			{"file", "/a", "/a"},
		} {
			t.Run(method+"/"+tt.name, func(t *testing.T) {
				step := 1
				for writeBesideRival(t, write, tt.own, tt.rivals, step) {
					step++
				}
				if step < 3 {
					t.Error("the rival has never come between two steps")
				}
			})
		}
	}
}

// writeBesideRival writes own in a call, and commits rivals before the given step of that call. It
// reports whether the call has so many steps.
func writeBesideRival(t *testing.T, write func(w testcluster.World, name, text string) error, own, rivals string, step int) bool {
	c := newCluster(t)
	c.AsRoot(func(w testcluster.World, _ *host.Host) { w.MakeFile("/in", ada, ada, 0o600) })

	steps := 0
	missedFirst := false
	meta := steppedMeta{c.Meta, func(missed bool) {
		steps++
		if steps == step {
			missedFirst = missed
			c.AsRoot(func(w testcluster.World, _ *host.Host) { must(t, write(w, rivals, "the rival's")) })
		}
	}}
	h := host.New(t.Context(), meta, c.d.o.Stripes, c.Clock, &fs.Trigger{Name: "test"}, nil, 0)
	call := testcluster.WorldOn(t, h)
	if err := write(call, own, "own"); err != nil {
		t.Fatalf("step %d: %v", step, err)
	}
	if steps < step {
		return false
	}

	tx := h.Tx()
	if rebased := h.Rebase(t.Context(), c.Meta, tx); rebased != nil {
		tx = rebased
	}
	want := map[string]string{rivals: "the rival's"}
	if _, err := c.Meta.Propose(t.Context(), tx, fs.Committed); err == nil {
		want[own] = "own"
		if own == rivals && missedFirst {
			t.Errorf("step %d: the call has found a name missing that exists, and commits", step)
		}
	} else if own != rivals || fs.KindOf(err) != fs.KindConflict {
		t.Fatalf("step %d: the commit: %v", step, err)
	}

	after, _ := c.WorldOf(fs.Cred{})
	for name, text := range want {
		if got, err := after.ReadFile(name); string(got) != text || err != nil {
			t.Errorf("step %d: %s holds %q, want %q: %v", step, name, got, text, err)
		}
	}
	return true
}

// A function with one attempt connects to a server, looks at a file, and fails in its first runs.
func TestFailureAfterNetworkAndConflict(t *testing.T) {
	t.Parallel()
	const always = 1000
	permanent := worker.Outcome{Result: worker.Failed, Reason: "no luck", Permanent: true}
	later := worker.Outcome{Result: worker.Failed, Reason: "no luck", RetryAfter: time.Hour}

	for name, tt := range map[string]struct {
		failure    worker.Outcome
		failures   int
		noRival    bool // otherwise the file changes during each run that fails
		serverDown bool
		wantRuns   int
		want       string
	}{
		"once":            {failure: noLuck, failures: 1, wantRuns: 2, want: funcapi.ResultDone},
		"once, permanent": {failure: permanent, failures: 1, wantRuns: 2, want: funcapi.ResultDone},
		"three times":     {failure: noLuck, failures: 3, wantRuns: 4, want: funcapi.ResultDone},
		"always":          {failure: noLuck, failures: always, wantRuns: 4, want: funcapi.ResultDead},
		"no conflict":     {failure: noLuck, failures: 1, noRival: true, wantRuns: 1, want: funcapi.ResultDead},
		"server down":     {failure: noLuck, failures: 1, serverDown: true, wantRuns: 1, want: funcapi.ResultDead},
		"asks to wait":    {failure: later, failures: 1, wantRuns: 1, want: funcapi.ResultPostponed},
	} {
		for _, node := range []string{"a", "b"} {
			t.Run(name+"/on "+node, func(t *testing.T) {
				server := closedPort(t)
				if !tt.serverDown {
					server.open(t)
				}

				var on *stage
				play := func(s *scene) worker.Outcome {
					if conn, err := s.host.Dial(s.ctx, server.address); err == nil {
						conn.Close()
					}
					run := len(on.runs("f"))
					if run > tt.failures {
						return succeeded
					}

					s.hostMu.Lock()
					_, err := s.host.Stat("/shared", true)
					s.hostMu.Unlock()
					if err != nil {
						t.Error(err)
					}
					if !tt.noRival {
						on.Write("/shared", fmt.Sprint("run ", run))
					}
					return tt.failure
				}

				onStage(t, play, func(t *testing.T, s *stage) {
					on = s
					s.Write("/shared", "first")
					s.connectingFunction(t, node, server, "//wake:attempts 1")
					s.arrive("f", 1)
					time.Sleep(time.Minute)

					results, last := s.results()
					if runs := s.runs("f"); len(runs) != tt.wantRuns || runs[0].node != node {
						t.Errorf("it has run %d times, want %d times on %s", len(runs), tt.wantRuns, node)
					}
					own := strings.TrimPrefix(last.Error, "again in 1h0m0s: ")
					if results != tt.want || tt.want != funcapi.ResultDone && !strings.HasPrefix(own, "no luck") {
						t.Errorf("the log has %q with the error %q, want %q", results, last.Error, tt.want)
					}
				})
			})
		}
	}
}
