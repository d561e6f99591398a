package activity

import (
	"testing"

	"github.com/wakefs/wakefs/triggers/calllog"
)

func TestIdleCallsAreShownOnce(t *testing.T) {
	match := WithoutIdleRepeats(func(e *calllog.Entry) bool { return e.Trigger != "private" })
	for i, c := range []struct {
		entry calllog.Entry
		shown bool
	}{
		{calllog.Entry{Trigger: "alert", Event: "every", Result: "done"}, true},
		{calllog.Entry{Trigger: "alert", Event: "every", Result: "done"}, false},
		{calllog.Entry{Trigger: "alert", Event: "every", Result: "failed"}, true},
		{calllog.Entry{Trigger: "alert", Event: "every", Result: "done", Effects: []string{"write /a"}}, true},
		{calllog.Entry{Trigger: "alert", Event: "arrive", Result: "done"}, true},
		{calllog.Entry{Trigger: "expire", Event: "every", Result: "done"}, true},
		{calllog.Entry{Trigger: "private", Event: "arrive", Result: "done"}, false},
	} {
		if got := match(&c.entry); got != c.shown {
			t.Errorf("entry %d: shown is %v", i, got)
		}
	}
}
