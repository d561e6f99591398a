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
		caching bool
		prompt  func() bool
		awaited bool
	}{
		{what: "no kernel"},
		{what: "sole mount", changed: func(fs.Change) {}, prompt: no, awaited: true},
		{what: "shared mount", changed: func(fs.Change) {}, caching: true, prompt: no},
		{what: "shared mount whose kernel keeps pages", changed: func(fs.Change) {}, caching: true, prompt: yes,
			awaited: true},
	} {
		x := Options{Changed: c.changed, Prompt: c.prompt}
		if got := x.kernelAwaitsChanges(c.caching); got != c.awaited {
			t.Errorf("%s: %v", c.what, got)
		}
	}
}
