package activity

import (
	"testing"

	"github.com/wakefs/wakefs/fs/funcapi"
)

func TestIdleCallsAreShownOnce(t *testing.T) {
	match := WithoutIdleRepeats(func(e *funcapi.Entry) bool { return e.Trigger != "private" })
	for i, c := range []struct {
		entry funcapi.Entry
		shown bool
	}{
		{funcapi.Entry{Trigger: "alert", Event: "every", Result: "done"}, true},
		{funcapi.Entry{Trigger: "alert", Event: "every", Result: "done"}, false},
		{funcapi.Entry{Trigger: "alert", Event: "every", Result: "failed"}, true},
		{funcapi.Entry{Trigger: "alert", Event: "every", Result: "done", Effects: []string{"write /a"}}, true},
		{funcapi.Entry{Trigger: "alert", Event: "arrive", Result: "done"}, true},
		{funcapi.Entry{Trigger: "expire", Event: "every", Result: "done"}, true},
		{funcapi.Entry{Trigger: "private", Event: "arrive", Result: "done"}, false},
	} {
		if got := match(&c.entry); got != c.shown {
			t.Errorf("entry %d: shown is %v", i, got)
		}
	}
}
