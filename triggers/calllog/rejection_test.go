package calllog

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/funcapi"
)

func TestRejectionsInText(t *testing.T) {
	single := funcapi.Entry{Invocation: 7, Path: "/in/a\n", Rejected: []funcapi.Rejection{{Invocation: 7, Path: "/in/a\n", Reason: `it is "odd": very`}}}
	batch := funcapi.Entry{
		Invocation: 7, Path: "/in/a", Batch: []uint64{7, 8, 9}, Paths: []string{"/in/a", "/in/b", "/in/c"},
		Rejected: []funcapi.Rejection{{Invocation: 8, Path: "/in/b", Reason: "empty"}, {Invocation: 9, Path: "/in/c", Reason: "too long"}},
	}
	for summary, e := range map[string]funcapi.Entry{"  f  rejected  #7": single, "  f  done  #7": batch} {
		e.Time, e.Trigger, e.Event, e.Result, e.Output = time.Now(), "f", "arrive", funcapi.ResultDone, "a line"
		text := string(e.AppendFiles(e.AppendText(nil)))

		parsed := funcapi.ParseJournal(text, "f", 0)
		if !strings.Contains(text, summary) || len(parsed) != 1 {
			t.Fatalf("the text is\n%s", text)
		}
		if got := parsed[0]; got.Result != funcapi.ResultDone || got.Output != e.Output || !slices.Equal(got.Rejected, e.Rejected) {
			t.Errorf("%s\nis parsed as %+v", text, got)
		}
	}
}
