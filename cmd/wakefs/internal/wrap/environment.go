package wrap

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// An environment is what programs use of this machine, beyond what every sandbox has. Interpreters
// are asked where their libraries are, so that the function gets the same ones as the terminal.
type environment struct {
	paths    []string
	settings []string          // NAME=VALUE
	bins     map[string]string // for each used entry of PATH, the real directories, joined as in PATH
	files    map[string]string // the programs that were seen, and their real files
	hasNode  bool
}

// defaultPath is where a node looks for programs.
var defaultPath = []string{"/usr/local/bin", "/usr/bin", "/bin", "/usr/local/sbin", "/usr/sbin", "/sbin"}

// isShown reports whether every sandbox has a path of the machine.
func isShown(p string) bool { return withinAny(p, []string{"/usr", "/bin", "/sbin", "/lib", "/lib64"}) }

// isDefault reports whether a node finds a program's file by its name.
func isDefault(name, file string) bool {
	return slices.Contains(defaultPath, filepath.Dir(file)) && sameFile(file, search(name, defaultPath))
}

// terminalPath returns the entries of PATH, with those of the active environments.
func terminalPath() []string {
	dirs := slices.DeleteFunc(filepath.SplitList(os.Getenv("PATH")), func(dir string) bool { return !filepath.IsAbs(dir) })
	for i := range dirs {
		dirs[i] = filepath.Clean(dirs[i])
	}

	for _, name := range []string{"CONDA_PREFIX", "VIRTUAL_ENV"} {
		if bin := filepath.Join(os.Getenv(name), "bin"); filepath.IsAbs(bin) && !slices.Contains(dirs, bin) {
			dirs = slices.Insert(dirs, 0, bin)
		}
	}
	return dirs
}

// useActive adds the environments that are in PATH. Any command may start one of their programs,
// and would otherwise get the system's program of that name.
func (e *environment) useActive() error {
	for _, dir := range terminalPath() {
		root := filepath.Dir(dir)
		// conda's condabin is always in PATH.
		isBin := slices.Contains([]string{"bin", ".bin"}, filepath.Base(dir))
		if !isBin || !isEnvironment(root) || !exists(dir) {
			continue
		}

		e.addBin(dir, dir)
		e.addPath(root)
		if _, err := e.use(filepath.Join(dir, "python")); err != nil {
			return err
		}
	}
	return nil
}

// search returns the executable file of a name in the first directory that has one, or "".
func search(name string, dirs []string) string {
	for _, dir := range dirs {
		if file, err := exec.LookPath(filepath.Join(dir, name)); err == nil {
			return file
		}
	}
	return ""
}

func (e *environment) addPath(p string) {
	if !isShown(p) && !withinAny(p, e.paths) {
		e.paths = slices.DeleteFunc(e.paths, func(old string) bool { return withinAny(old, []string{p}) })
		e.paths = append(e.paths, p)
	}
}

// addBin records a directory that an entry of PATH stands for. A folder of shims stands for one per
// tool.
func (e *environment) addBin(entry, dir string) {
	dirs := filepath.SplitList(e.bins[entry])
	addOnce(&dirs, dir)
	e.bins[entry] = strings.Join(dirs, ":")
}

// use adds what a program needs, given its name or path. It returns its file, or "" if it has none.
func (e *environment) use(word string) (string, error) {
	if file, seen := e.files[word]; seen {
		return file, nil
	}

	dirs := terminalPath()
	byName := !strings.Contains(word, "/")
	if !byName {
		dir, err := filepath.Abs(filepath.Dir(word))
		if err != nil {
			return "", err
		}
		dirs = []string{dir}
	}
	found := search(filepath.Base(word), dirs)
	if found == "" {
		return "", nil
	}

	file, err := behindShim(found)
	if err != nil {
		return "", err
	}
	e.files[word] = file
	if byName && !isDefault(word, file) {
		e.addBin(filepath.Dir(found), filepath.Dir(file))
	}
	return file, e.addProgram(file)
}

// behindShim returns the program that a version manager such as pyenv would start for a file.
func behindShim(file string) (string, error) {
	home, isShim := strings.CutSuffix(filepath.Dir(file), "/shims")
	manager := search(strings.TrimPrefix(filepath.Base(home), "."), append(terminalPath(), home+"/bin"))
	if !isShim || manager == "" {
		return file, nil
	}

	lines, err := ask(manager, "which", filepath.Base(file))
	if err != nil {
		return "", err
	}
	return lines[0], nil
}

// ask runs a program, and returns the lines that it prints. There is at least one.
func ask(file string, args ...string) ([]string, error) {
	out, err := exec.Command(file, args...).Output()
	if err != nil {
		return nil, fmt.Errorf("cannot ask %s where its files are: %w; check that it runs in this terminal", file, err)
	}
	return strings.Split(strings.TrimSuffix(string(out), "\n"), "\n"), nil
}

// targetOf returns the path to which a symbolic link leads, or "" for anything else.
func targetOf(link string) string {
	target, err := os.Readlink(link)
	if err != nil || filepath.IsAbs(target) {
		return target
	}
	return filepath.Join(filepath.Dir(link), target)
}

// maxLinks is how many symbolic links Linux follows in one path.
const maxLinks = 40

// addProgram adds the installations of an executable file, of its links and of its interpreter.
func (e *environment) addProgram(file string) error {
	at := file
	for range maxLinks {
		if !strings.HasPrefix(at, "/etc/alternatives/") {
			e.addPath(installationOf(at))
		}
		target := targetOf(at)
		if target == "" {
			break
		}
		at = target
	}

	if !isShown(at) {
		e.addLibraries("LD_LIBRARY_PATH", filepath.SplitList(os.Getenv("LD_LIBRARY_PATH")))
		if err := e.useInterpreter(file, headOf(file)); err != nil {
			return err
		}
	}
	return e.addModules(file)
}

// useInterpreter adds the program in a script's first line, if it has such a line.
func (e *environment) useInterpreter(name, text string) error {
	if !strings.HasPrefix(text, "#!") {
		return nil
	}
	words, err := interpreterOf(name, text)
	if err == nil {
		_, err = e.use(words[0])
	}
	return err
}

// isEnvironment reports whether a directory is a venv, a conda environment or node_modules.
func isEnvironment(dir string) bool {
	return exists(dir+"/pyvenv.cfg") || exists(dir+"/conda-meta") || filepath.Base(dir) == "node_modules"
}

// environmentOf returns the environment that holds a path, or "".
func environmentOf(p string) string {
	if before, _, ok := strings.Cut(p, "/node_modules/"); ok {
		return before + "/node_modules"
	}
	for ; p != filepath.Dir(p); p = filepath.Dir(p) {
		if isEnvironment(p) {
			return p
		}
	}
	return ""
}

// isInstalled reports whether a file belongs to the system or to an environment.
func isInstalled(file string) bool { return isShown(file) || environmentOf(file) != "" }

// installationOf returns the path that has a program and its files. That is never a home folder or
// the project's, which have much else.
func installationOf(file string) string {
	bin := filepath.Dir(file)
	if env := environmentOf(file); env != "" || filepath.Base(bin) != "bin" {
		return cmp.Or(env, file)
	}

	prefix := filepath.Dir(bin)
	here, err := os.Getwd()
	isPersonal := err != nil || withinAny(here, []string{prefix}) || sameFile(prefix, os.Getenv("HOME"))
	if isPersonal || filepath.Base(prefix) == ".local" || !exists(prefix+"/lib") && !exists(prefix+"/share") {
		return bin
	}
	return prefix
}

const pythons = `(python|pypy)[\d.]*`

// The first line is the base of `pip install --user`, if that is in use.
const askPython = `import site, sys
user = site.USER_BASE if site.USER_SITE in sys.path else ""
print("\n".join([user, sys.prefix, getattr(sys, "base_prefix", "")] + sys.path))`

var libraryVariables = map[string][]string{
	"node": {"NODE_PATH"}, "nodejs": {"NODE_PATH"}, "perl": {"PERL5LIB"}, "ruby": {"RUBYLIB", "GEM_HOME", "GEM_PATH"},
}

// addModules adds the libraries of a program, if it is an interpreter.
func (e *environment) addModules(file string) error {
	name := filepath.Base(file)
	for _, variable := range libraryVariables[name] {
		e.addLibraries(variable, filepath.SplitList(os.Getenv(variable)))
	}

	switch {
	case is(`node(js)?`, name):
		e.hasNode = true
		e.addLinkedPackages(filepath.SplitList(os.Getenv("NODE_PATH"))...)
	case is(`npm|npx|yarn|pnpm`, name):
		_, err := e.use("node")
		return err
	case is(pythons, name):
		lines, err := ask(file, "-c", askPython)
		if err != nil {
			return err
		}
		if lines[0] != "" {
			addOnce(&e.settings, "PYTHONUSERBASE="+lines[0])
		}
		for _, dir := range lines[1:] {
			e.addExisting(importedFrom(dir))
		}
		e.addLibraries("PYTHONPATH", filepath.SplitList(os.Getenv("PYTHONPATH")))
	case is(`R|Rscript`, name):
		lines, err := ask(filepath.Join(filepath.Dir(file), "Rscript"), "-e", "writeLines(normalizePath(.libPaths()))")
		if err != nil {
			return err
		}
		libraries := slices.DeleteFunc(lines, isShown)
		e.addLibraries("R_LIBS", libraries)
		e.addLinkedPackages(libraries...)
	}
	return nil
}

// addExisting adds those of the paths that exist, and returns them as absolute ones.
func (e *environment) addExisting(paths []string) (added []string) {
	for _, p := range paths {
		if at, err := filepath.Abs(p); err == nil && exists(p) {
			e.addPath(at)
			added = append(added, at)
		}
	}
	return added
}

// addLibraries adds directories, and the variable that lists them.
func (e *environment) addLibraries(variable string, dirs []string) {
	if added := e.addExisting(dirs); len(added) > 0 {
		addOnce(&e.settings, variable+"="+strings.Join(added, ":"))
	}
}

// variables returns the settings by which programs find the environment.
func (e *environment) variables() []string {
	all := slices.Clone(e.settings)

	// Activating an environment sets variables such as CONDA_PREFIX and GDAL_DATA.
	environments := slices.DeleteFunc(slices.Clone(e.paths), func(p string) bool { return !isEnvironment(p) })
	for _, variable := range slices.Sorted(slices.Values(os.Environ())) {
		name, value, _ := strings.Cut(variable, "=")
		if withinAny(value, environments) && exists(value) && !slices.Contains(sandboxVariables, name) {
			addOnce(&all, variable)
		}
	}
	if len(e.bins) == 0 {
		return all
	}

	var dirs []string
	for _, dir := range append(terminalPath(), defaultPath...) {
		for _, bin := range filepath.SplitList(e.bins[dir]) {
			addOnce(&dirs, bin)
		}
		if slices.Contains(defaultPath, dir) {
			addOnce(&dirs, dir)
		}
	}
	return append(all, "PATH="+strings.Join(dirs, ":"))
}
