package activity

import (
	"testing"

	"github.com/wakefs/wakefs/triggers"
)

func TestIdleCallsAreShownOnce(t *testing.T) {
	match := WithoutIdleRepeats(func(e *triggers.Entry) bool { return e.Trigger != "private" })
	for i, c := range []struct {
		entry triggers.Entry
		shown bool
	}{
		{triggers.Entry{Trigger: "alert", Event: "every", Result: "done"}, true},
		{triggers.Entry{Trigger: "alert", Event: "every", Result: "done"}, false},
		{triggers.Entry{Trigger: "alert", Event: "every", Result: "failed"}, true},
		{triggers.Entry{Trigger: "alert", Event: "every", Result: "done", Effects: []string{"write /a"}}, true},
		{triggers.Entry{Trigger: "alert", Event: "arrive", Result: "done"}, true},
		{triggers.Entry{Trigger: "expire", Event: "every", Result: "done"}, true},
		{triggers.Entry{Trigger: "private", Event: "arrive", Result: "done"}, false},
	} {
		if got := match(&c.entry); got != c.shown {
			t.Errorf("entry %d: shown is %v", i, got)
		}
	}
}
