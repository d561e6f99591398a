package activity

import (
	"reflect"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
)

func TestCallsOfFormerLeaders(t *testing.T) {
	now := time.Date(2026, 1, 2, 3, 4, 5, 6e6, time.Local)
	calls := []funcapi.Entry{
		{Result: "done", Attempt: 1, Event: "every", Output: "one\ntwo", Node: "box 2"},
		{
			Result: "dead", Attempt: 3, Event: "arrive", Path: "/a \"b\"  \n\xff",
			Error: "no", Output: "out",
		},
		{
			Result: "done", Attempt: 1, Event: "arrive", Path: "/c",
			Paths: []string{"/c", "/d"}, Batch: []uint64{3, 9},
		},
	}
	text := []byte("the end of a line\n    and of its output\n")
	for i := range calls {
		e := &calls[i]
		e.Trigger, e.Owner, e.Invocation = "f", new(uint32(7)), uint64(i+1)
		e.Time, e.Wall = now.Add(time.Duration(i-3)*time.Minute), 20*time.Microsecond
		text = e.AppendFiles(e.AppendText(text))
		text = (&funcapi.Entry{Time: now, Trigger: "f", Result: "deployed"}).AppendText(text)
	}
	parsed := funcapi.ParseJournal(string(text), "f", 7)
	if !reflect.DeepEqual(parsed, calls) {
		t.Fatalf("got  %+v\nwant %+v", parsed, calls)
	}
	for i := range text { // no cut may make it panic
		funcapi.ParseJournal(string(text[:i]), "f", 7)
	}

	var r Record
	r.Add(&calls[2])
	for range 2 { // the node leads a second time
		r.Inherit(parsed, calls[2:], now.Add(-3*time.Minute))
	}
	a := admin.Activity{Name: "f", Owner: 7}
	r.Fill(&a, now)
	inherited := r.Inherited(9, func(*funcapi.Entry) bool { return true })
	if a.Calls != 3 || a.Failed != 1 || a.Last != "/c" ||
		len(inherited) != 2 || inherited[0].Invocation != 2 {
		t.Errorf("each call must count once: %+v, %+v", a, inherited)
	}
	if !r.Partial(now) || r.Partial(now.Add(time.Hour)) {
		t.Error("the counts must be partial for an hour after the start of a journal that was cut")
	}
}
