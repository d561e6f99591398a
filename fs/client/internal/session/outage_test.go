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

// slowSession is a session that responds after a delay.
type slowSession struct {
	fs.Meta
	latency time.Duration
}

func (s *slowSession) Status(ctx context.Context) (fs.MetaStatus, error) {
	return fs.MetaStatus{}, fs.Sleep(ctx, s.latency)
}

func (s *slowSession) KeepAlive(context.Context, []fs.Orphan) ([]fs.Orphan, error) { return nil, nil }

// TestOutageIsLogged checks that the start and end of an outage are logged, but a pause as short as
// an election is not.
func TestOutageIsLogged(t *testing.T) {
	for takes, want := range map[time.Duration]string{3 * time.Second: "",
		70 * time.Second: "is not responding,is responding again,1m10s"} {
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
