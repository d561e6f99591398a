package console

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/console/internal/sessions"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/admin"
)

func TestInputsOf(t *testing.T) {
	for rule, want := range map[string]string{
		"arrive,folder /photos/** !/photos/**/thumbs/* !temporary": "[/photos]",
		"arrive /in/a*.csv /quota/limits.csv /in/b":                "[/in /quota]",
		`arrive "/a \[1\]/**"`:                                     "[/a [1]]",
		"close /**":                                                "[/]",
		`arrive "/My Scans/{a,b}/*"`:                               "[/My Scans]",
		`arrive "/My Scans/*" !"/My Scans/a b"`:                    "[/My Scans]",
		"every */5 * * * *":                                        "[every */5 * * * *]",
	} {
		if got := fmt.Sprint(inputsOf([]string{rule})); got != want {
			t.Errorf("%s: %s, want %s", rule, got, want)
		}
	}
}

func TestRepairFromBeginningToEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r repairs
		away := []admin.Node{{Unresponsive: true}}
		for _, step := range []struct {
			st   admin.Status
			want string
		}{
			{admin.Status{Leader: "a"}, ""},
			{admin.Status{Leader: "a", Nodes: away, Degraded: 5}, "Repair waits for the node"},
			{admin.Status{Nodes: away}, ""},
			{admin.Status{Leader: "a", Nodes: away, Groups: []admin.Group{{}, {Next: []uint32{1}}}}, "Data is moving to other disks: 1 placement group of 2 left."},
			{admin.Status{Leader: "a", Stripes: 1200, Degraded: 5, RepairLeft: 300}, "Repair: 5 stripes of 1,200 left, about 5\u00a0min to go."},
			{admin.Status{Leader: "a"}, "The last repair or move of data ended"},
			{admin.Status{Leader: "a"}, "The last repair or move of data ended"},
			{admin.Status{Leader: "a"}, ""},
		} {
			r.observe(&step.st)
			if got := r.describe(&step.st).Text; !strings.HasPrefix(got, step.want) || step.want == "" && got != "" {
				t.Errorf("%+v: %q, want %q", step.st, got, step.want)
			}
			time.Sleep(40 * time.Minute)
		}
	})
}

// testServer returns a Server of which only the status and the sessions work, and a login.
func testServer(t *testing.T, status func(context.Context) (admin.Status, error)) (*Server, *http.Cookie) {
	store, err := sessions.Open(disk.NewMem())
	if err != nil {
		t.Fatal(err)
	}
	token, err := store.Begin("")
	if err != nil {
		t.Fatal(err)
	}
	s := &Server{sessions: store, streams: map[string]int{}, stopping: make(chan struct{})}
	s.status.fetch = status
	s.changes.status.fetch = func(context.Context) (st fs.MetaStatus, _ error) { return st, nil }
	s.acted.Store(new(time.Time))
	return s, &http.Cookie{Name: "wakefs", Value: token}
}

// watcher is the browser's end of a stream. It notes when a text first arrives.
type watcher struct {
	httptest.ResponseRecorder
	text  string
	at    time.Time
	bytes int
}

func (w *watcher) Write(p []byte) (int, error) {
	w.bytes += len(p)
	if w.at.IsZero() && strings.Contains(string(p), w.text) {
		w.at = time.Now()
	}
	return len(p), nil
}

// TestOpenPages has ten pages open while a node freezes, so that each status takes two seconds.
func TestOpenPages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const quiet, reportTimeout = time.Minute, 2 * time.Second
		freeze := time.Now().Add(quiet + 50*time.Millisecond)
		var calls atomic.Int64
		s, cookie := testServer(t, func(context.Context) (admin.Status, error) {
			calls.Add(1)
			if time.Now().Before(freeze) {
				return admin.Status{}, nil
			}
			time.Sleep(reportTimeout)
			return admin.Status{Problems: []admin.Problem{{What: "node box2 is unreachable"}}}, nil
		})
		ctx, leave := context.WithCancel(t.Context())
		var pages sync.WaitGroup
		watchers := make([]watcher, 10)
		for i := range watchers {
			req := httptest.NewRequestWithContext(ctx, "GET", "/", nil)
			req.Header.Set("Accept", eventStream)
			req.AddCookie(cookie)
			watchers[i].text = "box2 is unreachable"
			pages.Go(func() { s.handler(route{"GET /{$}", reader, overview})(&watchers[i], req) })
			time.Sleep(97 * time.Millisecond)
		}
		time.Sleep(time.Until(freeze.Add(time.Minute)))
		leave()
		pages.Wait()
		for i := range watchers {
			if w := &watchers[i]; w.at.IsZero() || w.at.Sub(freeze) > 5*time.Second || w.bytes > 5000 {
				t.Errorf("a page has learned it after %v, and got %d bytes", w.at.Sub(freeze), w.bytes)
			}
		}
		time.Sleep(time.Minute)
		open := calls.Load()
		time.Sleep(time.Hour)
		if open > int64((quiet+time.Minute)/maxAge) || calls.Load() != open || len(s.streams) > 0 {
			t.Errorf("%d calls while the pages were open, %d after; %d streams are left", open, calls.Load()-open, len(s.streams))
		}
	})
}
