package command

import (
	"path"
	"slices"
	"strings"
)

// Programs look for many paths of the machine that do not exist. So a command line fails only for
// one that its terminal had, as the record says. The node never looks at its own machine for this:
// the outcome would tell any user which files that has.

// libraryDirs are the folders that libraries look into or list for their own ends.
var libraryDirs = []string{"/", "/home", "/opt", "/root", "/var", "/var/cache", "/var/lib"}

// lacks reports whether the terminal had a path of the machine that the function has not.
func (t *typed) lacks(p string) bool { return slices.Contains(t.Machine, p) }

// lacksBelow is like lacks, for any path below a directory.
func (t *typed) lacksBelow(dir string) bool {
	return slices.ContainsFunc(t.Machine, func(p string) bool { return strings.HasPrefix(p, dir+"/") })
}

// checkMachine returns an error if a command line that has ended has missed a path of the machine.
func (v *view) checkMachine(d *differences) error {
	if v.typed == nil {
		return nil
	}

	for _, p := range v.typed.Machine {
		if dir := path.Dir(p); slices.Contains(d.listed, dir) && !slices.Contains(libraryDirs, dir) {
			return errLacksMachine(dir)
		}
	}
	return nil
}
