package activity

import (
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
)

// WithoutIdleRepeats narrows a filter for one pass over entries. Of a function's scheduled calls
// that have changed nothing, it passes only the first, so that they displace no other events.
func WithoutIdleRepeats(match func(*funcapi.Entry) bool) func(*funcapi.Entry) bool {
	seen := map[string]bool{}
	return func(e *funcapi.Entry) bool {
		if !match(e) {
			return false
		}
		isIdle := e.Event == fs.EventEvery.String() && e.Result == funcapi.ResultDone && len(e.Effects) == 0
		if !isIdle {
			return true
		}

		isFirst := !seen[e.Trigger]
		seen[e.Trigger] = true
		return isFirst
	}
}
