package command

import (
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/command/internal/sandboxinit"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// scope is the part of the file system that one program sees.
type scope struct {
	all      bool
	program  string // the path of the program itself, if it is kept in the file system
	results  string // a directory that the program may take for granted
	givens   givens
	named    map[string]bool            // paths that are visible, with everything below them
	selected map[string][]string        // by path: the named paths that add options or a page to it
	patterns map[string][]string        // by directory: names that contain a counter, such as %03d
	parents  map[string]bool            // directories of named paths; new names can be made in them
	routes   map[string]map[string]bool // by directory: its entries on the way to a named path
}

// maxPath is PATH_MAX. No program can open a longer path.
const maxPath = 4096

// namedPaths returns the clean paths that a command names. An argument cannot name the root.
func namedPaths(spec *Spec) (list []string) {
	for _, arg := range spec.Args[1:] {
		if !path.IsAbs(arg) {
			_, arg, _ = strings.Cut(arg, "=")
		}
		arg = path.Clean(arg)
		if arg != "/" {
			list = append(list, arg)
		}
	}
	for _, p := range append([]string{spec.Dir, spec.Results}, spec.Paths...) {
		list = append(list, path.Clean(p))
	}
	if slices.ContainsFunc(list, func(p string) bool { return script.Within(p, wake.FilesDir) }) {
		list = append(list, wake.FilesDir) // one of a function's files may import another
	}
	return slices.DeleteFunc(list, func(p string) bool {
		return !path.IsAbs(p) || len(p) >= maxPath || strings.IndexByte(p, 0) >= 0
	})
}

func newScope(paths []string) *scope {
	s := &scope{
		named: map[string]bool{wake.WorkDir: true}, patterns: map[string][]string{}, parents: map[string]bool{},
		selected: map[string][]string{}, routes: map[string]map[string]bool{},
	}
	for _, p := range paths {
		s.add(p)
	}
	return s
}

// scopeOf returns the scope of a command. It fails if the command names a file that the sandbox
// covers with one of its own directories: the program would get another file, or none.
func scopeOf(spec *Spec, t *typed, binds []sandboxinit.Bind, call Call) (*scope, error) {
	covering := t.ownDirs()
	for _, b := range binds {
		covering = append(covering, b.Path)
	}
	call.Lock.Lock()
	defer call.Lock.Unlock()
	named := namedPaths(spec)
	if t.isInImage() { // its arguments are paths of the container
		named = append([]string{spec.Results}, t.mounted...)
	}

	var paths []string
	for _, p := range named {
		if inside, ok := t.inWakefs(p); ok && !withinAny(p, spec.Paths) {
			p = inside
		}
		i := slices.IndexFunc(covering, func(dir string) bool { return script.Within(p, dir) })
		if i < 0 {
			paths = append(paths, p)
			continue
		}
		if !call.Host.MayLook(p) { // so it means the machine's file
			continue
		}
		if _, err := call.Host.Stat(p, false); err == nil && p != covering[i] {
			return nil, errorf(fs.ErrInvalid, "%q is hidden from programs, because their sandbox has its own %s; "+
				"keep the file elsewhere, such as in c.TempDir(), or pass it through Stdin", p, covering[i])
		}
	}
	s := newScope(paths)
	s.results = spec.Results
	if program := spec.Args[0]; script.IsProgramFile(program) {
		s.program = program
		s.addRoute(program)
	}
	var err error
	s.givens, err = statGivens(call.Host, append(paths, spec.From...))
	return s, err
}

// ownDirs returns the directories of the view that the sandbox covers with its own. t may be nil.
func (t *typed) ownDirs() []string {
	if t.isInImage() {
		return nil
	}
	return slices.Clone(sandboxinit.OwnDirs)
}

func (s *scope) add(p string) {
	if p == "/" {
		s.all = true
		return
	}
	dir, name := path.Dir(p), path.Base(p)
	s.named[p], s.parents[dir] = true, true
	if i := strings.LastIndexByte(name, '['); i > 0 && strings.HasSuffix(name, "]") {
		whole := path.Join(dir, name[:i]) // as in x.jpg[Q=80] and x.pdf[0]
		s.selected[whole] = append(s.selected[whole], p)
	}
	if _, _, ok := cutCounter(name); ok && !slices.Contains(s.patterns[dir], name) {
		s.patterns[dir] = append(s.patterns[dir], name)
	}
	s.addRoute(p)
}

// addRoute shows the directories on the way to a path.
func (s *scope) addRoute(p string) {
	for ; p != "/"; p = path.Dir(p) {
		dir := path.Dir(p)
		if s.routes[dir] == nil {
			s.routes[dir] = map[string]bool{}
		}
		s.routes[dir][path.Base(p)] = true
	}
}

// sees reports whether a name in dir is named or implied.
func (s *scope) sees(dir, name string) bool { return len(s.namers(dir, name)) > 0 }

// namers returns the named paths that stand for a name in dir, or for its beginning up to a "-",
// "." or "_".
func (s *scope) namers(dir, name string) (list []string) {
	for end := 1; s.parents[dir] && end <= len(name); end++ {
		stem := name[:end]
		if end < len(name) && !strings.Contains("-._", name[end:end+1]) || stem == "." || stem == ".." {
			continue
		}
		p := path.Join(dir, stem)
		if s.named[p] {
			list = append(list, p)
		}
		list = append(list, s.selected[p]...)
		for _, pattern := range s.patterns[dir] {
			if matches(pattern, stem) {
				list = append(list, path.Join(dir, pattern))
			}
		}
	}
	return list
}

// leadsOn reports whether p is a directory on the way to a named path, or to the results.
func (s *scope) leadsOn(p string) bool { return len(s.routes[p]) > 0 || p == s.results }

const digits = "0123456789"

// cutCounter splits a name around its first %d or %03d.
func cutCounter(name string) (before, after string, found bool) {
	for i := range len(name) {
		if name[i] != '%' {
			continue
		}
		if after, ok := strings.CutPrefix(strings.TrimLeft(name[i+1:], digits), "d"); ok {
			return name[:i], after, true
		}
	}
	return name, "", false
}

// matches reports whether name is pattern with a number in place of each counter.
func matches(pattern, name string) bool {
	for {
		before, after, found := cutCounter(pattern)
		rest, ok := strings.CutPrefix(name, before)
		if !found || !ok {
			return ok && rest == ""
		}
		name = strings.TrimLeft(rest, digits)
		if name == rest {
			return false
		}
		pattern = strings.TrimLeft(after, digits) // the number has swallowed these too
	}
}
