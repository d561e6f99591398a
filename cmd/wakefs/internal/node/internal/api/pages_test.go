package api

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/fs/wire"
)

// longText is so long that 20 do not fit into a frame. An event's JSON has its error twice.
var longText = strings.Repeat("x", wire.MaxFrame/19)

// longQueue has the events 1 to 10, each with a long error.
type longQueue struct{ fs.Meta }

func (longQueue) DeadLetters(_ context.Context, _ string, after fs.InvocationID, n int) (list []fs.Invocation, _ error) {
	for id := after + 1; id <= 10 && len(list) < n; id++ {
		list = append(list, fs.Invocation{ID: id, Error: longText})
	}
	return list, nil
}

func mustFit(t *testing.T, response any) {
	t.Helper()
	if b, err := json.Marshal(response); err != nil || len(b) > wire.MaxFrame {
		t.Fatalf("a response has %d bytes, %v", len(b), err)
	}
}

func TestDeadLettersComeInPages(t *testing.T) {
	testkit.Slow(t)
	h := triggerHandlers{session: longQueue{}}
	list, more, err := admin.ReadDeadLetters("f", 5, func(q admin.FunctionRequest) (admin.List[admin.Invocation], error) {
		page, err := h.triggerDead(t.Context(), q)
		mustFit(t, page)
		return page, err
	})
	if err != nil || len(list) != 5 || list[4].ID != 5 || !more {
		t.Errorf("%d of 5 dead letters, more %v, %v", len(list), more, err)
	}
}

func TestWaitingEventsComeInPages(t *testing.T) {
	testkit.Slow(t)
	read := func(after fs.InvocationID, n int) ([]fs.Invocation, error) {
		return longQueue{}.DeadLetters(t.Context(), "", after, n)
	}
	all, err := admin.ReadWaiting(admin.WaitingRequest{Limit: 8}, func(q admin.WaitingRequest) (w admin.Waiting, err error) {
		w.Invocations, w.Next, err = pageOfEvents(q.After, q.Limit, read, func(*admin.Invocation) bool { return true })
		mustFit(t, w)
		return w, err
	})
	if err != nil || len(all.Invocations) != 8 || all.Invocations[7].ID != 8 {
		t.Errorf("%d events, %v", len(all.Invocations), err)
	}
}

func TestRecentEntriesSayWhereTheyAreCut(t *testing.T) {
	list := make([]funcapi.Entry, 20)
	for i := range list {
		list[i].Output = longText
	}
	page := pageOfEntries(list)
	mustFit(t, page)
	if !page[len(page)-1].Gap {
		t.Errorf("%d of 20 entries, and no gap", len(page))
	}
}
