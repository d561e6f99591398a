package script

import (
	"go/token"
	"slices"

	"github.com/wakefs/wakefs/triggers/wake"
)

const ignoreHandled = "ignore handled"

// ignore parses //wake:ignore.
func (d *directives) ignore(pos token.Pos, args []word) {
	isKnown := func(a word) bool { return a.text == "own" || a.text == "handled" }
	if len(args) == 0 || slices.ContainsFunc(args, func(a word) bool { return !isKnown(a) }) {
		d.errorf(pos, "usage: //wake:ignore own, or //wake:ignore handled")
		return
	}

	for _, a := range args {
		if a.text == "own" {
			d.spec.IgnoreOwn = d.once(pos, "ignore")
		} else {
			d.spec.IgnoreHandled = d.once(pos, ignoreHandled)
		}
	}
}

// checkIgnoreHandled refuses the directive where no record covers all that a call handles.
func (d *directives) checkIgnoreHandled() {
	hasArrivals := func(r Rule) bool { return slices.Contains(r.Events, wake.Arrive) }
	hasFolders := func(r Rule) bool { return slices.ContainsFunc(r.Globs, isFolderGlob) }

	switch pos := d.seen[ignoreHandled]; {
	case !d.spec.IgnoreHandled:
	case !slices.ContainsFunc(d.spec.Rules, hasArrivals):
		d.errorf(pos, "%s%s needs a rule with ready or arrive", prefix, ignoreHandled)
	case len(d.spec.Needs) > 0 || slices.ContainsFunc(d.spec.Rules, hasFolders):
		d.errorf(pos, "%s%s is for single files, and not for folders or %[1]sneeds; "+
			"let the function move what it has handled out of its folder", prefix, ignoreHandled)
	}
}
