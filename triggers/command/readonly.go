package command

import (
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/command/terminal"
	"github.com/wakefs/wakefs/triggers/script"
)

// The paths of the machine are read-only. A command line that tries to write one with the user's
// files fails, since it may go on to remove what it believes to have saved. Installations do not
// count: programs try to keep all sorts of things in theirs, and do without.

// searchVariable matches the variables that list where programs and libraries are installed.
var searchVariable = regexp.MustCompile(`^(?:PATH|LD_LIBRARY_PATH|PYTHONPATH|NODE_PATH|PERL5LIB|RUBYLIB|GEM_HOME|GEM_PATH|R_LIBS)=`)

// watchedPaths returns the declared paths of a command line that are no installations, and the
// folders of the system that it names. None lies below another.
func watchedPaths(spec *Spec, t *typed) []string {
	if t == nil {
		return nil
	}

	searched := []string{path.Dir(spec.File)}
	for _, variable := range spec.Env {
		if name := searchVariable.FindString(variable); name != "" {
			searched = append(searched, filepath.SplitList(variable[len(name):])...)
		}
	}

	paths := slices.DeleteFunc(slices.Clone(spec.NodePaths), func(at string) bool {
		// A folder whose bin is declared by itself has more than that program's files.
		isPrefix := slices.Contains(searched, at+"/bin") && !slices.Contains(spec.NodePaths, at+"/bin")
		isPackages := path.Base(at) == "node_modules" || strings.HasSuffix(at, "-packages")
		return isPrefix || isPackages || slices.Contains(searched, at)
	})

	paths = append(paths, slices.DeleteFunc(slices.Clone(t.Machine), func(at string) bool { return !script.Within(at, "/usr") })...)
	slices.Sort(paths)
	return slices.DeleteFunc(slices.Compact(slices.Clone(paths)), func(at string) bool { return withinAny(path.Dir(at), paths) })
}

// sidecars are the endings of the files that libraries try to put beside those that they read.
var sidecars = []string{".lock", ".locks", "-wal", "-shm", ".aux.xml"}

// isDispensable reports whether a path is that of a cache or a lock, which libraries do without.
func isDispensable(p string) bool {
	return slices.ContainsFunc(strings.Split(p, "/"), func(name string) bool {
		isSidecar := slices.ContainsFunc(sidecars, func(ending string) bool { return strings.HasSuffix(name, ending) })
		return isSidecar || terminal.IsCache(name) || strings.HasSuffix(strings.ToLower(name), "cache")
	})
}

// checkRefused is given the writes that the machine's paths have refused.
func (v *view) checkRefused(refused []refusedWrite) error {
	for _, r := range refused {
		switch {
		case withinAny(r.path, v.typed.Without):
		case r.isNeeded:
			return errWritesMachine(r.path)
		case r.isLog && v.typed.InPlace: // a function of release 0.9.0 may rely on a library's fallback
			return errIdleDatabase(r.path)
		}
		v.noteRefused(r.path)
	}
	return nil
}
