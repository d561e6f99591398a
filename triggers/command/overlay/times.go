package overlay

import (
	"path"
	"time"

	"github.com/wakefs/wakefs/triggers/command/terminal"
)

// Scripts look for their newest file, so the lower layer has the times of the terminal. A directory
// has that of the newest file below it.

func (t *Terminal) indexTimes() {
	t.times, t.digests = map[string]time.Time{}, map[string]string{}
	for _, s := range t.Stamps {
		t.digests[t.Locate(s.Path)] = s.Digest
		t.advance(t.Locate(s.Path), time.Unix(0, s.ModTime))
	}
	for _, e := range t.Entries {
		if e.ModTime != 0 {
			t.advance(t.Locate(e.Path), time.Unix(e.ModTime, 0))
		}
	}
}

// advance makes a path, and the directories above it, at least as new as a time.
func (t *Terminal) advance(p string, to time.Time) {
	for ; path.Dir(p) != "/" && to.After(t.times[p]); p = path.Dir(p) {
		t.times[p] = to
	}
}

// ModTime returns the time of a name that the program gets from the lower layer. It is unknown for
// an own file that has no stamp, or was edited since.
func (l *Layers) ModTime(dir, name string) (modified time.Time, isKnown bool) {
	t := l.o.Terminal
	if t == nil || l.Lower(dir, name) == nil {
		return time.Time{}, false
	}

	p := path.Join(dir, name)
	if digest := t.digests[p]; digest != "" {
		if text, err := l.lowerContent(dir, name); err != nil || terminal.Digest(text) != digest {
			return time.Time{}, false
		}
	}
	modified, isKnown = t.times[p]
	return modified, isKnown
}
