package client

import (
	"testing"

	"github.com/wakefs/wakefs/fs"
)

// TestKernelAwaitsChanges checks that changes are batched only if no kernel would serve stale pages
// in the meantime.
func TestKernelAwaitsChanges(t *testing.T) {
	yes, no := func() bool { return true }, func() bool { return false }
	for _, c := range []struct {
		what    string
		changed func(fs.Change)
		keeps   bool
		prompt  func() bool
		awaited bool
	}{
		{what: "no kernel"},
		{what: "a mount that is alone", changed: func(fs.Change) {}, prompt: no, awaited: true},
		{what: "one of several", changed: func(fs.Change) {}, keeps: true, prompt: no},
		{what: "one of several, whose kernel keeps pages", changed: func(fs.Change) {}, keeps: true, prompt: yes, awaited: true},
	} {
		x := Options{Changed: c.changed, Prompt: c.prompt}
		if got := x.kernelAwaitsChanges(c.keeps); got != c.awaited {
			t.Errorf("%s: %v", c.what, got)
		}
	}
}
