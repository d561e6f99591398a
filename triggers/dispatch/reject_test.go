package dispatch

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/run/egress"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker"
)

// ackRecorder keeps the Report.Error of each committed Ack, by the path of its event.
type ackRecorder struct {
	fs.Meta

	mu      sync.Mutex
	reasons map[string]string
}

func (r *ackRecorder) Propose(ctx context.Context, tx *fs.Tx, wait fs.Wait) (fs.Result, error) {
	waiting, err := r.Waiting(ctx, "", 0, 100, false)
	if err != nil {
		return fs.Result{}, err
	}
	res, err := r.Meta.Propose(ctx, tx, wait)

	r.mu.Lock()
	defer r.mu.Unlock()
	for _, op := range tx.Ops {
		if ack, ok := op.(*fs.Ack); ok && err == nil {
			i := slices.IndexFunc(waiting, func(inv fs.Invocation) bool { return inv.ID == ack.ID })
			r.reasons[waiting[i].Event.Path] = ack.Report.Error
		}
	}
	return res, err
}

// wantReasons writes the files of want, and checks what the metadata is told of each.
func wantReasons(t *testing.T, source string, play func(*scene) worker.Outcome, want map[string]string) {
	onStage(t, play, func(t *testing.T, s *stage) {
		secrets, err := egress.OpenSecrets(new(memorySecrets))
		must(t, err)
		must(t, secrets.Set("key", "hunter2hunter2", 0, time.Now()))
		acks := &ackRecorder{Meta: s.d.o.Meta, reasons: map[string]string{}}
		s.Stop()
		o := s.d.o
		o.Meta, o.Secrets = acks, secrets
		s.mu.Lock()
		s.d = NewDispatcher(o)
		s.mu.Unlock()
		s.run()

		s.deploy("f", source)
		for name := range want {
			s.Write(name, "x")
		}
		time.Sleep(time.Minute)

		acks.mu.Lock()
		defer acks.mu.Unlock()
		if !maps.Equal(acks.reasons, want) {
			t.Errorf("the reasons are\n%q, want\n%q", acks.reasons, want)
		}
	})
}

func TestEachEventOfABatchHasItsReason(t *testing.T) {
	play := each(func(c *wake.Context, e wake.Event) error {
		key, err := c.Secret("key")
		reason, rejects := map[string]string{
			"long":   strings.Repeat("é", 101),
			"odd":    " two\r\nlines\x1b\xff\n",
			"secret": strings.Repeat("x", 190) + key,
		}[e.Name]
		if err != nil || !rejects {
			return err
		}
		return c.Reject(e, reason)
	})
	source := "//wake:on arrive /in/*\n//wake:batch 10 5s\n//wake:secret key\n" + handle
	wantReasons(t, source, play, map[string]string{
		"/in/good": "", "/in/long": strings.Repeat("é", 98) + "…", "/in/odd": "two lines \uFFFD",
		"/in/secret": strings.Repeat("x", 190) + "***",
	})
}

func TestCallForFailureRejects(t *testing.T) {
	play := each(func(c *wake.Context, e wake.Event) error {
		switch {
		case c.Failure() == "" && e.Name != "good":
			return errors.Join(c.Reject(e, "this call fails"), errors.New("private output"))
		case e.Name == "explained":
			return c.Reject(e, "it has no header")
		}
		return nil
	})
	wantReasons(t, "//wake:on "+failuresRule+"\n"+handle, play, map[string]string{
		"/in/good": "", "/in/explained": "it has no header",
		"/in/plain": "it could not be processed; the owner of the function can see why",
	})
}

func TestRejectionCommitsAndIsLogged(t *testing.T) {
	play := each(func(c *wake.Context, e wake.Event) error {
		return errors.Join(collect(c, e.Path), c.Reject(e, "it is no table"))
	})
	withRule(t, "arrive /in/*", play, func(t *testing.T, s *stage) {
		s.Write("/in/a", "kept")
		s.wantCollected("kept")

		results, last := s.results()
		if results != "done" || last.RejectionText() != "wakefs: rejected \"/in/a\": it is no table\n" {
			t.Errorf("the log has %s, with %+v", results, last.Rejected)
		}
	})
}

// The function ignores the errors, as a careless one would.
func TestMisuseOfRejectFailsForGood(t *testing.T) {
	for want, misuse := range map[string]func(*wake.Context, wake.Event) error{
		"the reason is empty":       func(c *wake.Context, e wake.Event) error { return c.Reject(e, " \n") },
		"the event has no file":     func(c *wake.Context, _ wake.Event) error { return c.Reject(wake.Event{}, "why") },
		"a call cannot use both":    func(c *wake.Context, e wake.Event) error { return errors.Join(c.Reject(e, "why"), c.Again()) },
		"not an event of this call": func(c *wake.Context, e wake.Event) error { return c.Reject(wake.Event{Path: "/in/b"}, "why") },
	} {
		play := each(func(c *wake.Context, e wake.Event) error {
			_ = misuse(c, e)
			return collect(c, e.Path)
		})
		withRule(t, "arrive /in/*", play, func(t *testing.T, s *stage) {
			s.Write("/in/a", "lost")
			s.wantCollected()

			if results, last := s.results(); results != "dead" || !strings.Contains(last.Error, want) || last.Rejected != nil {
				t.Errorf("the log has %s: %s; want %s", results, last.Error, want)
			}
		})
	}
}
