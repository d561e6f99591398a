package wrap

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/wakefs/wakefs/triggers/command/terminal"
)

// A script may lie in a home folder, among private and large files. So a function gets only the
// neighbors that the script mentions, or that a neighbor which it got mentions.

// neighbors lists a directory, without the function's own folder.
func (b *builder) neighbors(dir string) ([]fs.DirEntry, error) {
	entries, err := os.ReadDir(dir)
	return slices.DeleteFunc(entries, func(e fs.DirEntry) bool {
		at := filepath.Join(dir, e.Name())
		isFunction := e.Name() == b.o.Name+".go" || exists(filepath.Join(at, e.Name()+".go"))
		isRecord := e.Name() == recordFile(b.o.Name) || e.Name() == namesFile(b.o.Name)
		return isFunction || isRecord || e.Name() == "__pycache__"
	}), err
}

// addMentioned adds the names in a directory that a text mentions, and the settings of the script
// main, if that is not empty.
func (b *builder) addMentioned(root, dir, text, main string) error {
	entries, err := b.neighbors(filepath.Join(root, dir))
	if err != nil {
		return err
	}

	m := newMentions(text)
	for _, e := range entries {
		name := path.Join(dir, e.Name())
		wanted := m.has(e.Name(), e.IsDir()) || main != "" && isSettings(e.Name(), main)
		if !wanted && !e.IsDir() && m.computes(e.Name()) {
			wanted = !b.leavesOutKeys(filepath.Join(root, name))
		}

		isOwnFolder := e.IsDir() && sameFile(filepath.Join(root, name), b.o.Name)
		switch {
		case isOwnFolder && slices.Contains(m.modules, e.Name()):
			return fmt.Errorf("the command imports %s, and the function needs a folder of that name: choose another name", name)
		case isOwnFolder && wanted:
			return fmt.Errorf("the command uses your folder %s, and the function needs a folder of that name: choose another name", name)
		case wanted && !terminal.IsCache(e.Name()) && !b.record.Owns(terminal.Current+name):
			if err := b.add(root, name); err != nil {
				return err
			}
		}
	}
	return b.addFromHome(m)
}

// scriptDirs returns the local directories of the scripts among the copies.
func (b *builder) scriptDirs() (dirs []string) {
	texts := b.texts()
	for _, name := range slices.Concat(b.declared, slices.Sorted(maps.Keys(b.recorded))) {
		if isCode(name, texts[name]) {
			addOnce(&dirs, filepath.Dir(b.origins[name]))
		}
	}
	return dirs
}

// addImplied adds what Node.js looks for beside and above a script.
func (b *builder) addImplied() error {
	if !b.env.hasNode {
		return nil
	}

	dirs := b.scriptDirs()
	if len(dirs) == 0 {
		dirs = b.roots[:1]
	}
	for _, dir := range dirs {
		for ; dir != "/"; dir = filepath.Dir(dir) {
			if modules := dir + "/node_modules"; exists(modules) {
				addOnce(&b.linked, modules)
				b.env.addLinkedPackages(modules)
			}
			if manifest := dir + "/package.json"; exists(manifest) && withinAny(dir, b.roots) {
				if _, err := b.addNamed(manifest, false); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

// warnOfVenvs names those that lie beside a script in Python and are not active. Python would not
// look into them.
func (b *builder) warnOfVenvs() {
	if !is(pythons, b.Command[0]) {
		return
	}
	for _, dir := range append(b.scriptDirs(), b.roots[0]) {
		entries, _ := b.neighbors(dir) // the survey reports the error
		for _, e := range entries {
			if local := filepath.Join(dir, e.Name()); exists(local+"/pyvenv.cfg") && !withinAny(local, b.NodePaths) {
				b.warn("the venv %s is not used; if the script needs it, activate it and repeat this", ShellWord(local))
			}
		}
	}
}

var settingsExtensions = strings.Fields(".toml .yaml .yml .json .ini .cfg .conf .env")

// isSettings reports whether a file is named like the script's settings, whose name it may compute.
func isSettings(name, main string) bool {
	extension, ok := strings.CutPrefix(name, strings.TrimSuffix(main, path.Ext(main)))
	return ok && slices.Contains(settingsExtensions, extension)
}

var fileName = regexp.MustCompile(`["'/]([\w-]+\.[A-Za-z]\w*)`)

// fixedNames returns the first few words in a script's files that may be whole names of other
// files.
func fixedNames(files map[string]string) (names []string) {
	const most = 20
	for _, p := range slices.Sorted(maps.Keys(files)) {
		for _, name := range captured(fileName, commentLine.ReplaceAllString(files[p], "")) {
			if _, isOwn := files[name]; !isOwn && len(names) < most {
				addOnce(&names, name)
			}
		}
	}
	return names
}

// mentions are the names that a text may refer to.
type mentions struct {
	text     string   // without comments, which often show a call with sample files
	modules  []string // that it imports
	globs    []string // such as *.tmpl
	computed []string // globs for the names that it computes
}

var (
	commentLine = regexp.MustCompile(`(?m)^\s*#.*$`)
	importLine  = regexp.MustCompile(`(?m)^\s*(?:from|import|use|require\w*)\b.*$|\brequire\w*\(.*$`)
	moduleName  = regexp.MustCompile(`[\w-]+`)
	// A glob counts only if it is not below a variable, as in "$2"/*.png.
	relativeGlob = regexp.MustCompile(`(?:[\s"'(]|\./)([\w-]*\*[\w-]*\.\w+)`)
)

func newMentions(text string) *mentions {
	text = commentLine.ReplaceAllString(text, "")
	imports := strings.Join(importLine.FindAllString(text, -1), "\n")
	return &mentions{
		text: text, modules: moduleName.FindAllString(imports, -1), globs: captured(relativeGlob, text), computed: computedGlobs(text),
	}
}

var moduleExtensions = []string{".py", ".pm", ".rb", ".js", ".mjs", ".cjs", ".json", ".lua"}

// has reports whether the text may refer to a name beside it.
func (m *mentions) has(name string, isDir bool) bool {
	if name == ".env" && strings.Contains(m.text, "dotenv") {
		return true
	}

	extension := path.Ext(name)
	if _, err := strconv.Atoi(strings.TrimPrefix(extension, ".")); err == nil && !isDir && strings.Count(name, ".") > 1 {
		if m.has(strings.TrimSuffix(name, extension), false) { // a rotated log, such as job.log.1
			return true
		}
	}

	isModule := isDir || slices.Contains(moduleExtensions, extension)
	if isModule && slices.Contains(m.modules, strings.TrimSuffix(name, extension)) {
		return true
	}
	if matchesAny(m.globs, name) {
		return true
	}
	if !strings.Contains(m.text, name) {
		return false
	}

	// A name without an extension may be any word, so it must look like a part of a relative path.
	word := regexp.QuoteMeta(name)
	pattern := `(^|[^\w.-])` + word + `($|[^\w-])`
	if extension == "" {
		pattern = `["']` + word + `["'/]|(^|[\s=(])` + word + `/|([.)}"]|\$\w+)/` + word + `($|[^\w.-])`
	}
	return regexp.MustCompile(pattern).MatchString(m.text)
}
