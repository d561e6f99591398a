package activity

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
)

var noon = time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)

func call(owner uint32, ago time.Duration, result string, wrote ...string) *funcapi.Entry {
	return &funcapi.Entry{Trigger: "f", Invocation: 1, Owner: &owner, Time: noon.Add(-ago), Result: result, Wrote: wrote}
}

func TestOutputs(t *testing.T) {
	for calls, want := range map[string]string{
		"/p/thumbs/a, /p/thumbs/b":   "[{/p/thumbs 2 /p/thumbs/b}]",
		"/p/x/thumbs/a, /p/xy/b":     "[{/p 2 /p/xy/b}]",
		"/a/1 /a/2 /b/1":             "[{/a 1 /a/1} {/b 1 /b/1}]",
		"/a/1, /b/1, /c/1, /d/1, /e": "[{/a 1 /a/1} {/b 1 /b/1} {/ 3 /e}]",
	} {
		var r Record
		for files := range strings.SplitSeq(calls, ", ") {
			r.Add(call(0, 0, "done", strings.Fields(files)...))
		}
		a := admin.Activity{Name: "f"}
		r.Fill(&a, noon)
		if fmt.Sprint(a.Outputs) != want {
			t.Errorf("%s: %v, want %s", calls, a.Outputs, want)
		}
	}
}

func TestHourAndOwners(t *testing.T) {
	var r Record
	for _, e := range []*funcapi.Entry{
		call(7, 2*time.Hour, "done"), call(7, 61*time.Minute, "done"), call(7, 59*time.Minute, "failed"),
		call(7, 0, "dead"), call(7, 0, "done", "/private/x"), call(7, 0, "dropped"),
	} {
		r.Add(e)
	}
	a := admin.Activity{Name: "f", Owner: 7}
	r.Fill(&a, noon)
	calls, failed := r.Hour(&admin.RecentRequest{}, noon)
	if a.Calls != 3 || a.Failed != 2 || calls[0] != 1 || calls[admin.Minutes-1] != 2 || failed[admin.Minutes-1] != 1 {
		t.Errorf("%+v; by minute %v, failed %v", a, calls, failed)
	}
	if calls, _ := r.Hour(&admin.RecentRequest{Owner: new(uint32(8))}, noon); calls != [admin.Minutes]uint64{} {
		t.Errorf("another user sees %v", calls)
	}
	r.Add(call(8, 0, "done"))
	a = admin.Activity{Name: "f", Owner: 8}
	r.Fill(&a, noon)
	if a.Calls != 1 || len(a.Outputs) > 0 {
		t.Errorf("the new owner sees %+v", a)
	}
}
