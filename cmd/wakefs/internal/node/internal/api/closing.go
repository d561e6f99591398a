package api

import (
	"time"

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

// awaited returns a file among held that will probably wake t in a moment, or "".
func (c closingFiles) awaited(t *fs.Trigger, held []meta.HeldFile) (path string) {
	if len(held) == 0 {
		return ""
	}

	mayWake := meta.MayWake(t)
	for _, f := range held {
		p := f.Path
		if !mayWake(p) {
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
