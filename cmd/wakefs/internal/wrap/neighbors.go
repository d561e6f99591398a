package wrap

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/wakefs/wakefs/triggers/layout"
	"github.com/wakefs/wakefs/triggers/script"
)

// A script may lie in a home folder, among private and large files. So a function gets only the
// neighbors that the script mentions, or that a neighbor which it got mentions.

// room is how many bytes the script and its neighbors may have. The Go file takes the rest.
const room = script.MaxSource - 32<<10

// neighbors are the files beside a script.
type neighbors struct {
	files       map[string]string // the script and those that it gets, by relative path
	declared    []string          // their first elements; a directory ends in a slash
	unfit       []string          // see Function
	unmentioned []string

	dir  string
	size int // of files, in bytes
}

// findNeighbors searches the directory of the script main. It skips the function's own folder.
func findNeighbors(dir, main, text, function string) (*neighbors, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	entries = slices.DeleteFunc(entries, func(e fs.DirEntry) bool {
		return e.Name() == main || e.Name() == function || e.Name() == "__pycache__"
	})

	n := &neighbors{files: map[string]string{main: text}, declared: []string{main}, dir: dir, size: len(text)}
	for unread := []string{text}; len(unread) > 0; unread = unread[1:] {
		m := newMentions(unread[0])
		var others []fs.DirEntry
		for _, e := range entries {
			if !m.has(e.Name(), e.IsDir()) && !isSettings(e.Name(), main) {
				others = append(others, e)
				continue
			}
			added, err := n.add(e.Name())
			if err != nil {
				return nil, err
			}
			unread = slices.AppendSeq(unread, maps.Values(added))
		}
		entries = others
	}

	for _, e := range entries {
		if e.Name()[0] != '.' {
			n.unmentioned = append(n.unmentioned, e.Name())
		}
	}
	slices.Sort(n.declared[1:])
	slices.Sort(n.unfit)
	return n, nil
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
		for _, match := range fileName.FindAllStringSubmatch(newMentions(files[p]).text, -1) {
			_, isOwn := files[match[1]]
			if !isOwn && !slices.Contains(names, match[1]) && len(names) < most {
				names = append(names, match[1])
			}
		}
	}
	return names
}

var errUnfit = errors.New("a version cannot hold it")

// add adds a file, or a directory as a whole, and returns the files that this has added.
func (n *neighbors) add(name string) (map[string]string, error) {
	added, size := map[string]string{}, 0
	err := fs.WalkDir(os.DirFS(n.dir), name, func(p string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case e.IsDir() && p != name && (e.Name() == "__pycache__" || e.Name()[0] == '.'):
			return fs.SkipDir
		case e.IsDir() || p != name && e.Name()[0] == '.':
			return nil
		}

		local := filepath.Join(n.dir, p)
		info, err := os.Stat(local)
		if err != nil {
			return err
		}
		size += int(info.Size())
		full := n.size+size > room || len(n.files)+len(added) >= layout.MaxFiles-2
		if full || !info.Mode().IsRegular() || !fitsVersion(p) {
			return errUnfit
		}
		text, err := os.ReadFile(local)
		if err == nil && !utf8.Valid(text) {
			return errUnfit
		}
		added[p] = string(text)
		return err
	})
	if errors.Is(err, errUnfit) {
		n.unfit = append(n.unfit, filepath.Join(n.dir, name))
		return nil, nil
	}
	if err != nil || len(added) == 0 {
		return nil, err
	}

	if _, isFile := added[name]; !isFile {
		name += "/"
	}
	n.declared = append(n.declared, name)
	n.size += size
	maps.Copy(n.files, added)
	return added, nil
}

// fitsVersion reports whether //wake:files can select a path.
func fitsVersion(p string) bool {
	printable := utf8.ValidString(p) && !strings.ContainsFunc(p, func(r rune) bool { return !unicode.IsPrint(r) })
	return printable && script.Declares([]string{"**"}, p)
}

// mentions are the names that a text may refer to.
type mentions struct {
	text    string   // without comments, which often show a call with sample files
	modules []string // that it imports
	globs   []string // such as *.tmpl
}

var (
	commentLine = regexp.MustCompile(`(?m)^\s*#.*$`)
	importLine  = regexp.MustCompile(`(?m)^\s*(?:from|import|use|require\w*)\b.*$|\brequire\w*\(.*$`)
	moduleName  = regexp.MustCompile(`[\w-]+`)
	// A glob counts only if it is not below a variable, as in "$2"/*.png.
	relativeGlob = regexp.MustCompile(`(?:[\s"'(]|\./)([\w-]*\*[\w-]*\.\w+)`)
)

func newMentions(text string) *mentions {
	m := &mentions{text: commentLine.ReplaceAllString(text, "")}
	for _, line := range importLine.FindAllString(m.text, -1) {
		m.modules = append(m.modules, moduleName.FindAllString(line, -1)...)
	}
	for _, match := range relativeGlob.FindAllStringSubmatch(m.text, -1) {
		m.globs = append(m.globs, match[1])
	}
	return m
}

var moduleExtensions = []string{".py", ".pm", ".rb", ".js", ".mjs", ".lua"}

// has reports whether the text may refer to a name beside it.
func (m *mentions) has(name string, isDir bool) bool {
	extension := path.Ext(name)
	isModule := isDir || slices.Contains(moduleExtensions, extension)
	if isModule && slices.Contains(m.modules, strings.TrimSuffix(name, extension)) {
		return true
	}
	matches := func(glob string) bool {
		matched, _ := path.Match(glob, name) // relativeGlob admits only valid ones
		return matched
	}
	if slices.ContainsFunc(m.globs, matches) {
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
