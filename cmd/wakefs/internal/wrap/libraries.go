package wrap

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// A directory in which an interpreter looks for libraries may have more than those, or only links
// to them. What cannot be listed here, the interpreter cannot load either, so errors are ignored.

// importedFrom returns the paths that Python needs of an entry of sys.path. An editable install can
// put the root of a project there, with its .env and .git. Of that, it needs only the modules.
func importedFrom(dir string) (paths []string) {
	marksProject := func(name string) bool { return exists(filepath.Join(dir, name)) }
	isProject := slices.ContainsFunc([]string{"pyproject.toml", "setup.py", "setup.cfg", ".git"}, marksProject)
	if !filepath.IsAbs(dir) || isInstalled(dir) || !isProject {
		return []string{dir}
	}

	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		p := filepath.Join(dir, e.Name())
		isFunction := exists(filepath.Join(p, e.Name()+".go"))
		if e.Name()[0] != '.' && !isFunction && (isModule(p, 2) || filepath.Ext(p) == ".egg-info") {
			paths = append(paths, p)
		}
	}
	return paths
}

// isModule reports whether a path is a module of Python, or has one at most depth levels below it.
// A namespace package has no __init__.py.
func isModule(p string, depth int) bool {
	if extension := filepath.Ext(p); extension == ".py" || extension == ".so" {
		return true
	}
	if depth == 0 || isEnvironment(p) {
		return false
	}

	entries, _ := os.ReadDir(p)
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool { return isModule(filepath.Join(p, e.Name()), depth-1) })
}

// addLinkedPackages adds the targets of the links in directories of packages. renv links them into
// its cache, and npm to the workspaces of a project. A link to the project itself is left out.
func (e *environment) addLinkedPackages(dirs ...string) {
	here, _ := os.Getwd()
	for _, dir := range dirs {
		entries, _ := os.ReadDir(dir)
		for _, entry := range entries {
			p := filepath.Join(dir, entry.Name())
			if entry.IsDir() && strings.HasPrefix(entry.Name(), "@") { // a scope of npm
				e.addLinkedPackages(p)
			}

			target, err := filepath.Abs(targetOf(p)) // for anything but a link, that is here
			if err == nil && !withinAny(here, []string{target}) && !withinAny(target, dirs) {
				e.addExisting([]string{target})
			}
		}
	}
}
