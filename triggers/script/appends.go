package script

import (
	"go/token"
	"path"
	"slices"

	"github.com/bmatcuk/doublestar/v4"
)

// appends parses //wake:append GLOB….
func (d *directives) appends(pos token.Pos, globs []word) {
	if len(globs) == 0 {
		d.errorf(pos, "usage: //wake:append GLOB…, as in //wake:append /logs/handled.csv")
	}
	for _, a := range globs {
		if !path.IsAbs(a.text) || !doublestar.ValidatePattern(a.text) {
			d.errorf(a.pos, "%q is not a path or a glob that starts with /", a.text)
			continue
		}
		d.spec.Appends = append(d.spec.Appends, path.Clean(a.text))
	}
}

// OnlyAppends reports whether the function has declared that it only appends to a file.
func (s *Spec) OnlyAppends(file string) bool {
	return slices.ContainsFunc(s.Appends, func(glob string) bool { return doublestar.MatchUnvalidated(glob, file) })
}
