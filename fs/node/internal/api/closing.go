package api

import (
	"slices"
	"time"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/wakefs/wakefs/fs"
)

// In a cluster a file arrives when the kernel releases it, which close(2) does not wait for. Until
// then the metadata knows only that some descriptor of it has been closed. Whether that was the
// last shows when the release comes, so `function wait` allows it releaseGrace. After that the file
// counts as still open.
const releaseGrace = 2 * time.Second

// closingFiles holds when one `function wait` first saw each file that awaits its release.
type closingFiles map[string]time.Time

// awaited returns a file among held that t will probably get in a moment, or "".
func (c closingFiles) awaited(t *fs.Trigger, held []string) (path string) {
	for _, p := range held {
		match := func(glob string) bool { return doublestar.MatchUnvalidated(glob, p) }
		wakes := func(on fs.Match) bool {
			return on.Events&(fs.EventArrive|fs.EventClose) != 0 &&
				slices.ContainsFunc(on.Globs, match) && !slices.ContainsFunc(on.Not, match)
		}
		if !slices.ContainsFunc(t.On, wakes) {
			continue
		}
		if c[p].IsZero() {
			c[p] = time.Now()
		}
		if time.Since(c[p]) < releaseGrace {
			path = p
		}
	}
	return path
}
