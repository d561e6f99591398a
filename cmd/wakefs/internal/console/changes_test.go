package console

import (
	"context"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/mount/s3/accesskey"
)

func TestPageRestsWhileNothingChanges(t *testing.T) {
	for _, tt := range []struct {
		name     string
		cost     time.Duration
		problems []admin.Problem
		min, max int64 // renderings in ten minutes
	}{
		{"cheap", time.Millisecond, nil, 590, 600},
		{"costly", 100 * time.Millisecond, nil, 59, 61},
		{"unhealthy", 100 * time.Millisecond, []admin.Problem{{What: "a disk has failed"}}, 540, 600},
	} {
		synctest.Test(t, func(t *testing.T) {
			s, cookie := testServer(t, func(context.Context) (admin.Status, error) {
				return admin.Status{Problems: tt.problems}, nil
			})
			var applied atomic.Uint64
			s.changes.status.fetch = func(context.Context) (fs.MetaStatus, error) {
				return fs.MetaStatus{Applied: applied.Load()}, nil
			}
			var renderings atomic.Int64
			rt := route{"GET /pulse", reader, func(r *request) (reply, error) {
				renderings.Add(1)
				time.Sleep(tt.cost)
				return pulse(r)
			}}
			during := func(d time.Duration) int64 {
				renderings.Store(0)
				time.Sleep(d)
				return renderings.Load()
			}

			ctx, leave := context.WithCancel(t.Context())
			var page sync.WaitGroup
			defer page.Wait()
			defer leave()
			req := httptest.NewRequestWithContext(ctx, "GET", "/pulse", nil)
			req.Header.Set("Accept", eventStream)
			req.AddCookie(cookie)
			page.Go(func() { s.handler(rt)(new(watcher), req) })

			time.Sleep(time.Minute)
			if n := during(10 * time.Minute); n < tt.min || n > tt.max {
				t.Errorf("%s: %d renderings without a change", tt.name, n)
			}
			for i := range 20 {
				if i%2 == 0 {
					applied.Add(1)
				} else {
					s.acted.Store(new(time.Now()))
				}
				if during(refreshEvery+tt.cost+changeAge) == 0 {
					t.Errorf("%s: change %d does not show at once", tt.name, i)
				}
				time.Sleep(time.Minute + 300*time.Millisecond)
			}
		})
	}
}

func TestPagesShareTalliesOfOneReader(t *testing.T) {
	s := &Server{tallies: map[tallyKey]*tally{}}
	var pages []*request
	for _, key := range []string{"ann", "ann", "bob"} {
		r := &request{s: s, user: &user{key: new(accesskey.Key)}}
		r.user.session.Key, r.memory.tallies = key, map[tallyKey]*tally{}
		pages = append(pages, r)
	}

	first := pages[0].tallyOf("/in", true)
	if pages[1].tallyOf("/in", true) != first || pages[2].tallyOf("/in", true) == first {
		t.Error("the pages of one user must share a tally, and those of two must not")
	}
	for _, r := range pages {
		r.releaseTallies()
	}
	if len(s.tallies) > 0 {
		t.Errorf("%d tallies outlast their pages", len(s.tallies))
	}
}

func TestSettledCountIsNotRepeated(t *testing.T) {
	r := requestTo(t, map[string]error{string(admin.ShowFolder): fs.KindCorrupt})
	for age, wantsQuery := range map[time.Duration]bool{-time.Second: true, time.Minute: true, 2 * time.Minute: false} {
		count := &tally{complete: true, begun: time.Now()}
		r.memory.changed = count.begun.Add(-age)
		count.countFurtherLocked(r, &folderData{place: place{Path: "/in"}}, true, false)
		if hasQueried := count.err != nil; hasQueried != wantsQuery {
			t.Errorf("a count that began %v after the last change is repeated: %v", age, hasQueried)
		}
	}
}

func TestNewPageRepeatsASharedCount(t *testing.T) {
	r := requestTo(t, map[string]error{string(admin.ShowFolder): fs.KindCorrupt})
	later := time.Now().Add(time.Hour)
	shared := &tally{streams: 1, complete: true, begun: later, pace: pace{rested: later, due: later}}
	key := tallyKey{dir: "/in", deep: true}
	if !r.user.Viewer() {
		key.reader = r.user.session.Key
	}
	r.s.tallies, r.memory.tallies = map[tallyKey]*tally{key: shared}, map[tallyKey]*tally{}
	r.memory.changed = time.Now()

	r.tallyOf("/in", true).countFurtherLocked(r, &folderData{place: place{Path: "/in"}}, true, false)
	if shared.err == nil {
		t.Error("the page shows the count of an earlier page")
	}
}
