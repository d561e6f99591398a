package session

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// tardy is a session whose service answers after a while.
type tardy struct {
	fs.Meta
	takes time.Duration
}

func (s *tardy) Status(ctx context.Context) (fs.MetaStatus, error) {
	return fs.MetaStatus{}, fs.Sleep(ctx, s.takes)
}

func (s *tardy) KeepAlive(context.Context, []fs.Orphan) ([]fs.Orphan, error) { return nil, nil }

// TestSilenceIsTold: the log says why programs wait, and that they do not any more; a change of the lead is no matter.
func TestSilenceIsTold(t *testing.T) {
	for takes, want := range map[time.Duration]string{3 * time.Second: "", 70 * time.Second: "does not answer,answers again,1m10s"} {
		synctest.Test(t, func(t *testing.T) {
			var log strings.Builder
			l := &lasting{log: slog.New(slog.NewTextHandler(&log, nil))}
			l.mu.session = &tardy{takes: takes}
			if _, err := l.KeepAlive(t.Context(), nil); err != nil {
				t.Fatal(err)
			}
			if want == "" && log.Len() > 0 {
				t.Errorf("after %v: %s", takes, &log)
			}
			for _, words := range strings.Split(want, ",") {
				if !strings.Contains(log.String(), words) {
					t.Errorf("after %v the log does not say %q: %s", takes, words, &log)
				}
			}
		})
	}
}
