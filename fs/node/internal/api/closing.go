package api

import (
	"slices"
	"time"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta"
)

// In a cluster a file arrives when the kernel releases it, which close(2) does not wait for. Until
// then the metadata knows only that some descriptor of it has been closed. Whether that was the
// last shows when the release comes, so `function wait` allows it releaseGrace. After that the file
// counts as still open, but only if its mount has said so, or has written more. A mount that has
// stalled or lost power is awaited until it responds or the leader announces its files.
const releaseGrace = 2 * time.Second

// closingFiles holds how one `function wait` first saw each file that awaits its release.
type closingFiles map[string]sighting

type sighting struct {
	at   time.Time
	data fs.Version
}

// awaited returns a file among held that t will probably get in a moment, or "".
func (c closingFiles) awaited(t *fs.Trigger, held []meta.HeldFile) (path string) {
	for _, f := range held {
		p := f.Path
		match := func(glob string) bool { return doublestar.MatchUnvalidated(glob, p) }
		wakes := func(on fs.Match) bool {
			return on.Events&(fs.EventArrive|fs.EventClose) != 0 &&
				slices.ContainsFunc(on.Globs, match) && !slices.ContainsFunc(on.Not, match)
		}
		if !slices.ContainsFunc(t.On, wakes) {
			continue
		}
		if c[p].at.IsZero() {
			c[p] = sighting{time.Now(), f.Data}
		}
		silent := f.Closing && f.Data == c[p].data
		if silent || time.Since(c[p].at) < releaseGrace {
			path = p
		}
	}
	return path
}
