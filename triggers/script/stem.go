package script

import (
	"path"
	"slices"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/wakefs/wakefs/triggers/wake"
)

// stemOf returns the value of {stem} for a file: its name without the ending of the rule's glob, or
// else without its extension.
func (s *Spec) stemOf(file string) string {
	return wake.Stem(path.Base(file), s.readyGlobs(file)...)
}

// readyGlobs returns the first glob of a rule with ready that matches file. If none does, as in a
// run over another folder, it returns them all.
func (s *Spec) readyGlobs(file string) (globs []string) {
	// Temporary is slow to match, and the same in all of these rules.
	matches := func(glob string) bool { return glob != Temporary && doublestar.MatchUnvalidated(glob, file) }
	for _, r := range s.Rules {
		if !r.Ready {
			continue
		}
		i := slices.IndexFunc(r.Globs, matches)
		if i >= 0 && !slices.ContainsFunc(r.Exclude, matches) {
			return r.Globs[i : i+1]
		}
		globs = append(globs, r.Globs...)
	}
	return globs
}
