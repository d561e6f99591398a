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

// slowSession is a session whose service answers after a while.
type slowSession struct {
	fs.Meta
	latency time.Duration
}

func (s *slowSession) Status(ctx context.Context) (fs.MetaStatus, error) {
	return fs.MetaStatus{}, fs.Sleep(ctx, s.latency)
}

func (s *slowSession) KeepAlive(context.Context, []fs.Orphan) ([]fs.Orphan, error) { return nil, nil }

// TestOutageIsLogged: the log says why programs wait, and that they do not any more; a change of the lead is no matter.
func TestOutageIsLogged(t *testing.T) {
	for takes, want := range map[time.Duration]string{3 * time.Second: "", 70 * time.Second: "does not answer,answers again,1m10s"} {
		synctest.Test(t, func(t *testing.T) {
			var log strings.Builder
			l := &reconnecting{log: slog.New(slog.NewTextHandler(&log, nil))}
			l.mu.session = &slowSession{latency: takes}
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
