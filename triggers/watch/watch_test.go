package watch

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/meta"
)

// The tests with files, elections and timeouts are in package dispatch, which has a cluster.

const now = 100

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newWatches returns watches on metadata in memory, with a clock that stands.
func newWatches(t *testing.T) *Watches {
	clock := func() int64 { return now }
	node, err := meta.Memory(meta.Options{Clock: clock})
	must(t, err)
	t.Cleanup(func() { _ = node.Close() })

	session, err := node.OpenSession(t.Context(), "test")
	must(t, err)
	w, err := NewWatches(t.Context(), session, nil, clock)
	must(t, err)
	return w
}

func request(client string) funcapi.WatchHoldRequest {
	return funcapi.WatchHoldRequest{
		WatchRequest: funcapi.WatchRequest{Name: "w", Events: "ready", Globs: []string{"/*"}, NoWait: true},
		Client:       funcapi.WatchHolder{ID: client},
	}
}

func TestInvalidRequests(t *testing.T) {
	w := newWatches(t)
	for name, spoil := range map[string]func(*funcapi.WatchHoldRequest){
		"no name":             func(q *funcapi.WatchHoldRequest) { q.Name = "" },
		"a slash in the name": func(q *funcapi.WatchHoldRequest) { q.Name = "a/b" },
		"an unknown event":    func(q *funcapi.WatchHoldRequest) { q.Events = "appear" },
		"a glob for folders":  func(q *funcapi.WatchHoldRequest) { q.Globs = []string{"/in/*/"} },
		"no client":           func(q *funcapi.WatchHoldRequest) { q.Client.ID = "" },
	} {
		q := request("a")
		spoil(&q)
		if _, err := w.Hold(t.Context(), q); fs.KindOf(err) != fs.KindInvalid {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestHolderAfterARequest(t *testing.T) {
	for _, tt := range []struct {
		before   string
		take     bool
		replaces string
		want     string
	}{
		{before: "", take: false, want: ""},
		{before: "", take: true, want: "b"},
		{before: "a", take: true, want: "a"},
		{before: "a", take: true, replaces: "a", want: "b"},
		{before: "a", take: true, replaces: "c", want: "a"},
		{before: "a", take: false, replaces: "a", want: "a"},
	} {
		w := newWatches(t)
		if tt.before != "" {
			first := request(tt.before)
			first.Take = true
			_, err := w.Hold(t.Context(), first)
			must(t, err)
		}

		q := request("b")
		q.Take, q.Replaces = tt.take, tt.replaces
		if h, err := w.Hold(t.Context(), q); err != nil || h.Holder.ID != tt.want {
			t.Errorf("%+v: the holder is %q; %v", tt, h.Holder.ID, err)
		}
	}
}

func TestSort(t *testing.T) {
	arrival := fs.Event{Type: fs.EventArrive, Path: "/gone", Ino: 99}
	removal := fs.Event{Type: fs.EventRemove, Path: "/gone", Ino: 99}
	w := newWatches(t)
	for name, tt := range map[string]struct {
		inv    fs.Invocation
		behind []fs.Invocation
		ready  bool
		want   string
	}{
		"a removal":            {inv: fs.Invocation{Event: removal}, ready: true, want: "delivered"},
		"it is due":            {inv: fs.Invocation{Event: removal, RetryAt: now}, want: "delivered"},
		"it is not due":        {inv: fs.Invocation{Event: removal, RetryAt: now + 1}, want: "delayed"},
		"a moved folder":       {inv: fs.Invocation{Event: fs.Event{Type: fs.EventFolder}}, want: "expanding"},
		"gone, under arrive":   {inv: fs.Invocation{Event: arrival}, want: "delivered"},
		"gone, under ready":    {inv: fs.Invocation{Event: arrival}, ready: true, want: "obsolete"},
		"it has arrived again": {inv: fs.Invocation{Event: arrival}, behind: []fs.Invocation{{ID: 2, Event: arrival}}, want: "obsolete"},
	} {
		var d delivery
		must(t, w.sort(t.Context(), &d, tt.inv, tt.behind, tt.ready))
		for state, has := range map[string]bool{
			"delivered": d.events != nil, "obsolete": d.obsolete != nil, "held": d.held, "delayed": d.delayed,
			"expanding": d.expanding,
		} {
			if has != (state == tt.want) {
				t.Errorf("%s: %s is %t", name, state, has)
			}
		}
	}
}

func TestLettersAboutEarlierContents(t *testing.T) {
	event := func(id fs.InvocationID, kind fs.EventType, path string) *fs.Invocation {
		return &fs.Invocation{ID: id, Trigger: "w", Event: fs.Event{Type: kind, Path: path}}
	}
	index := &newWatches(t).letters
	index.open("w")
	for _, letter := range []*fs.Invocation{
		event(1, fs.EventArrive, "/a"), event(1, fs.EventArrive, "/a"), event(2, fs.EventRemove, "/a"),
		event(3, fs.EventArrive, "/b"), event(5, fs.EventClose, "/a"),
	} {
		index.add(letter)
	}

	for _, tt := range []struct {
		handled *fs.Invocation
		want    []fs.InvocationID
	}{
		{event(4, fs.EventArrive, "/a"), []fs.InvocationID{1}},
		{event(5, fs.EventClose, "/a"), []fs.InvocationID{1}},
		{event(6, fs.EventArrive, "/a"), []fs.InvocationID{1, 5}},
		{event(6, fs.EventRemove, "/a"), nil},
		{event(6, fs.EventArrive, "/c"), nil},
	} {
		if got := index.before(tt.handled); !slices.Equal(got, tt.want) {
			t.Errorf("%v of %s as event %d ends %v", tt.handled.Event.Type, tt.handled.Event.Path, tt.handled.ID, got)
		}
	}
}

func TestPathsSurviveJSON(t *testing.T) {
	for _, paths := range [][2]string{{"/ä", ""}, {"/\xff", "/a"}, {"/a", "/\xff"}} {
		text, err := json.Marshal(funcapi.EventOf(&fs.Invocation{Event: fs.Event{Path: paths[0], OldPath: paths[1]}}))
		must(t, err)

		var e funcapi.WatchEvent
		must(t, json.Unmarshal(text, &e))
		if path, oldPath := e.Paths(); [2]string{path, oldPath} != paths {
			t.Errorf("%q became %q and %q", paths, path, oldPath)
		}
	}
}
