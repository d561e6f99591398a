package hosttest

import (
	"errors"
	"io/fs"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/triggers/wake"
)

// Reject checks a [wake.Rejecter]. e is an event of its call, and reason returns why the file of e
// is rejected so far.
func Reject(t *testing.T, h wake.Rejecter, e wake.Event, reason func() string) {
	for _, text := range []string{"it is no table", "it has no header"} {
		if err := h.Reject(e, text); err != nil || reason() != text {
			t.Errorf("rejecting with %q gives the reason %q, and %v", text, reason(), err)
		}
	}

	for _, misuse := range []struct {
		e            wake.Event
		reason, want string
	}{
		{e, "", "the reason is empty"},
		{e, " \n", "the reason is empty"},
		{wake.Event{Type: wake.Every}, "why", "the event has no file"},
	} {
		err := h.Reject(misuse.e, misuse.reason)
		if !errors.Is(err, fs.ErrInvalid) || !strings.Contains(err.Error(), misuse.want) || reason() != "it has no header" {
			t.Errorf("rejecting %q with %q gives the reason %q, and %v", misuse.e.Path, misuse.reason, reason(), err)
		}
	}
}
