package layout

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/script"
)

// A Finder is Find for a caller that searches the same folder again and again. It is not safe for
// concurrent use.
type Finder struct {
	// Version, if set, returns a comparable value that identifies a file's content. The Finder then
	// reads only the files that have changed since its last search.
	Version func(fs.FileInfo) any

	known map[scanKey]any // what the last search has learned from files
}

// scanKey identifies what one kind of scan makes of one version of a file.
type scanKey struct {
	kind    string
	version any
}

// Find is like the function Find.
func (f *Finder) Find(fsys fs.FS) ([]Function, error) {
	s := newSearch(fsys, f)
	if err := s.folder(".", ""); err != nil {
		return nil, err
	}
	f.known = s.learned
	return s.found, nil
}

// search is the state of one Find or Open.
type search struct {
	*Finder
	fsys     fs.FS
	folders  map[string][]fs.DirEntry // those listed so far
	learned  map[scanKey]any
	modules  map[string]bool // the folders of functions that have a go.mod
	packages map[string]bool // the folders that those import
	found    []Function
}

func newSearch(fsys fs.FS, f *Finder) *search {
	return &search{
		Finder: f, fsys: fsys, folders: map[string][]fs.DirEntry{}, learned: map[scanKey]any{},
		modules: map[string]bool{}, packages: map[string]bool{},
	}
}

// folder adds the functions in dir and below it. Their names begin with prefix.
func (s *search) folder(dir, prefix string) error {
	if vendored, err := s.isVendored(dir); vendored || err != nil {
		return err
	}
	entries, err := s.list(dir)
	if err != nil {
		return err
	}
	scripts := scriptsIn(dir, entries)
	isPackage, err := s.isPackage(dir, scripts)
	if err != nil {
		return err
	}
	if isPackage {
		scripts = nil
	}
	if i := slices.IndexFunc(scripts, ownsFolder); i >= 0 {
		scripts = scripts[i : i+1]
	}
	for _, main := range scripts {
		f, err := s.open(main, ownsFolder(main))
		if err != nil {
			return err
		}
		f.Name = prefix + f.Name
		if ownsFolder(main) {
			f.Name = strings.TrimSuffix(prefix, ".")
		}
		s.found = append(s.found, f)
	}
	for _, e := range entries {
		sub := path.Join(dir, e.Name())
		if e.IsDir() && IsNamespace(e.Name()) && strings.Count(sub, "/") < MaxDepth {
			if err := s.folder(sub, prefix+e.Name()+"."); err != nil {
				return err
			}
		}
	}
	return nil
}

// scriptsIn returns the paths of the Go files among the entries of dir, without tests.
func scriptsIn(dir string, entries []fs.DirEntry) []string {
	var paths []string
	for _, e := range entries {
		if e.Type().IsRegular() && IsScript(e.Name()) {
			paths = append(paths, path.Join(dir, e.Name()))
		}
	}
	return paths
}

// open collects the files of the script at main. If whole is set, they include the Go files beside
// it and the packages that those import.
func (s *search) open(main string, whole bool) (Function, error) {
	dir, base := path.Dir(main), strings.TrimSuffix(main, ".go")
	f := Function{Name: path.Base(base), Paths: []string{main}, Several: whole}
	companions, err := scan(s, "companions", main, script.CompanionsOf)
	if err != nil {
		return f, err
	}
	f.Compiled = companions.Compiled

	if whole {
		entries, err := s.list(dir)
		if err != nil {
			return f, err
		}
		others := slices.DeleteFunc(scriptsIn(dir, entries), func(p string) bool { return p == main })
		f.Paths = append(f.Paths, others...)
		add := s.addPackages
		if f.Compiled {
			add = s.addModule
		}
		if err := add(&f); err != nil {
			return f, err
		}
	}

	if f.Compiled {
		if err := s.addValues(&f, f.BuildPath()); err != nil {
			return f, err
		}
	}
	f.Several = f.Several || f.Compiled || companions.Params || len(companions.Globs) > 0
	if companions.Params {
		if err := s.addValues(&f, script.ParamsFile(base)); err != nil {
			return f, err
		}
	}
	if err := s.addDeclared(&f, companions.Globs); err != nil {
		return f, err
	}
	if len(f.Paths) > MaxFiles {
		f.Paths, f.Err = f.Paths[:MaxFiles], f.tooMany(s.fsys)
	}
	return f, nil
}

// addValues adds the file at p if it exists. Anything else under that name is an error, since the
// function would silently run with its defaults.
func (s *search) addValues(f *Function, p string) error {
	e, err := s.entry(p)
	switch {
	case e == nil:
	case e.Type().IsRegular():
		f.Paths = append(f.Paths, p)
	default:
		f.Err = fmt.Errorf("%q is a link or a folder; it must be a regular file", path.Base(p))
	}
	return err
}

// list returns the entries of a folder, by name. It has none if it has just been removed.
func (s *search) list(dir string) ([]fs.DirEntry, error) {
	if entries, ok := s.folders[dir]; ok {
		return entries, nil
	}
	entries, err := fs.ReadDir(s.fsys, dir)
	if err != nil && (dir == "." || !errors.Is(err, fs.ErrNotExist)) {
		return nil, err
	}
	s.folders[dir] = entries
	return entries, nil
}

// entry returns the entry at a path, or nil if there is none or if a link leads to it.
func (s *search) entry(p string) (fs.DirEntry, error) {
	dir := path.Dir(p)
	if dir != "." {
		parent, err := s.entry(dir)
		if parent == nil || !parent.IsDir() {
			return nil, err
		}
	}
	entries, err := s.list(dir)
	byName := func(e fs.DirEntry, name string) int { return strings.Compare(e.Name(), name) }
	if i, ok := slices.BinarySearchFunc(entries, path.Base(p), byName); ok {
		return entries[i], nil
	}
	return nil, err
}

// scan returns what parse makes of the file at p; kind names parse in the Finder's memory. A file
// that is too large, unreadable or just removed counts as empty: Function.Read reports it.
func scan[T any](s *search, kind, p string, parse func([]byte) T) (result T, err error) {
	var key scanKey
	if s.Version != nil {
		e, err := s.entry(p)
		if e == nil {
			return result, err
		}
		info, err := e.Info()
		if err != nil {
			return result, err
		}
		key = scanKey{kind, s.Version(info)}
		if known, ok := s.known[key]; ok {
			s.learned[key] = known
			return known.(T), nil
		}
	}
	text, err := readFile(s.fsys, p, script.MaxSource)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, fs.ErrPermission):
		return result, nil
	case err != nil && !errors.Is(err, ErrTooLarge):
		return result, err
	}
	result = parse(text)
	s.learned[key] = result
	return result, nil
}
