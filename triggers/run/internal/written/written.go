// Package written follows which files a call writes, for its log entry and for wake.Job.Expect.
package written

import (
	"iter"
	"maps"
	"slices"
	"strings"
)

// A call's list follows up to maxFollowed files, of which some may be temporary, and reports up to
// maxReported.
const maxFollowed, maxReported = 64, 8

// A List has the paths of the first files that a call has written, under their last names. The zero
// value is empty.
type List struct {
	paths []string
	ever  map[string]bool
}

// Ever returns all paths that were written, or to which something was moved. They may be gone.
func (l *List) Ever() iter.Seq[string] { return maps.Keys(l.ever) }

func (l *List) remember(path string) {
	if l.ever == nil {
		l.ever = map[string]bool{}
	}
	l.ever[path] = true
}

// Add records that a file was created or written.
func (l *List) Add(path string) {
	l.remember(path)
	if len(l.paths) < maxFollowed && !slices.Contains(l.paths, path) {
		l.paths = append(l.paths, path)
	}
}

// Has reports whether the list has a file at or below a path.
func (l *List) Has(path string) bool {
	return slices.ContainsFunc(l.paths, func(p string) bool { return p == path || strings.HasPrefix(p, path+"/") })
}

// Remove records that a name was removed.
func (l *List) Remove(path string) {
	l.paths = slices.DeleteFunc(l.paths, func(p string) bool { return p == path })
}

// Rename records that a file or folder was moved. A file that is moved counts as written.
func (l *List) Rename(from, to string) {
	l.remember(to)

	carried := false
	for i, p := range l.paths {
		if rest, below := strings.CutPrefix(p, from+"/"); below {
			l.paths[i], carried = to+"/"+rest, true
		}
	}
	l.Remove(from)
	if !carried {
		l.Add(to)
	}
}

// Paths returns the first few paths, each passed through redact.
func (l *List) Paths(redact func(string) string) (paths []string) {
	for _, p := range l.paths[:min(len(l.paths), maxReported)] {
		paths = append(paths, redact(p))
	}
	return paths
}
