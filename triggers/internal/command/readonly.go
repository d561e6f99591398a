package command

import (
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// The paths of the machine are read-only. A command line that tries to write one with the user's
// files fails, since it may go on to remove what it believes to have saved. Installations do not
// count: programs try to keep all sorts of things in theirs, and do without.

// searchVariable matches the variables that list where programs and libraries are installed.
var searchVariable = regexp.MustCompile(`^(?:PATH|LD_LIBRARY_PATH|PYTHONPATH|NODE_PATH|PERL5LIB|RUBYLIB|GEM_HOME|GEM_PATH|R_LIBS)=`)

// watchedPaths returns the declared paths of a command line that are no installations.
func watchedPaths(spec *Spec) []string {
	if spec.Terminal == nil {
		return nil
	}

	searched := []string{path.Dir(spec.File)}
	for _, variable := range spec.Env {
		if name := searchVariable.FindString(variable); name != "" {
			searched = append(searched, filepath.SplitList(variable[len(name):])...)
		}
	}

	return slices.DeleteFunc(slices.Clone(spec.NodePaths), func(at string) bool {
		// A folder whose bin is declared by itself has more than that program's files.
		isPrefix := slices.Contains(searched, at+"/bin") && !slices.Contains(spec.NodePaths, at+"/bin")
		isPackages := path.Base(at) == "node_modules" || strings.HasSuffix(at, "-packages")
		return isPrefix || isPackages || slices.Contains(searched, at)
	})
}
