package script

import (
	"go/token"
	"path"
	"slices"
	"strings"
)

// resultPaths parses //wake:publish PATH… and //wake:overwrite PATH…, whose whole line is text. A
// star in the value of a parameter is part of a name.
func (d *directives) resultPaths(pos token.Pos, verb, text string, paths []word, list *[]string) {
	if len(paths) == 0 {
		d.errorf(pos, "usage: //wake:%s PATH…, as in //wake:%[1]s /outbox", verb)
	}
	for _, a := range paths {
		if !path.IsAbs(a.text) || (strings.Contains(a.text, "*") && strings.Contains(text, "*")) {
			d.errorf(a.pos, "%q is not a path that starts with /; a folder stands for all below it", a.text)
			continue
		}
		*list = append(*list, path.Clean(a.text))
	}
}

// Publishes reports whether the function has declared that a result is for all who may read there.
func (s *Spec) Publishes(file string) bool { return withinAny(file, s.Publish) }

// Overwrites reports whether the function has declared that the newest file gets a result's name.
func (s *Spec) Overwrites(file string) bool { return withinAny(file, s.Overwrite) }

func withinAny(file string, folders []string) bool {
	return slices.ContainsFunc(folders, func(folder string) bool { return Within(file, folder) })
}
