package layout

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/wakefs/wakefs/triggers/script"
)

// An outline is what a search needs to know about a Go file in a module. A file that has vanished
// during the search has the zero value, which neither drops it from its package nor hides it.
type outline struct {
	imports   []string // of packages that are not built in
	excluded  bool     // see script.InPackage
	directive bool     // it has one
	plain     bool     // it is valid Go, and declares no handler
}

func (s *search) outline(p string) (outline, error) {
	name := path.Base(p) // build constraints depend on it
	return scan(s, "outline of "+name, p, func(text []byte) outline {
		// After an error, f has what precedes it.
		f, err := parser.ParseFile(token.NewFileSet(), name, string(text), parser.ParseComments|parser.SkipObjectResolution)
		o := outline{
			excluded: !script.InPackage(name, string(text)), directive: script.FirstDirective(f) != nil,
			plain: err == nil && !slices.ContainsFunc(f.Decls, isHandler),
		}
		for _, spec := range f.Imports {
			imported, err := strconv.Unquote(spec.Path.Value)
			if err == nil && !script.IsBuiltIn(imported) {
				o.imports = append(o.imports, imported)
			}
		}
		return o
	})
}

func isHandler(d ast.Decl) bool {
	fn, ok := d.(*ast.FuncDecl)
	return ok && fn.Recv == nil && (fn.Name.Name == "Handle" || fn.Name.Name == "HandleBatch")
}

// hasFile reports whether there is a regular file of that name in dir.
func (s *search) hasFile(dir, name string) (bool, error) {
	e, err := s.entry(path.Join(dir, name))
	return e != nil && e.Type().IsRegular(), err
}

// addPackages adds the packages that the Go files in f.Paths import, and go.mod. A function that
// imports only built-in packages gets neither, so a go.mod for its tests is no part of its version.
// The compiler reports the imports that lead nowhere.
func (s *search) addPackages(f *Function) error {
	root := path.Dir(f.Paths[0])
	if ok, err := s.hasFile(root, script.ModuleFile); !ok {
		return err
	}
	s.modules[root] = true
	var imports []string
	for _, p := range f.Paths {
		o, err := s.outline(p)
		if err != nil {
			return err
		}
		imports = append(imports, o.imports...)
	}
	if len(imports) == 0 {
		return nil
	}
	goMod := path.Join(root, script.ModuleFile)
	f.Paths = append(f.Paths, goMod)
	module, err := scan(s, "module", goMod, func(text []byte) script.Module { return script.ParseModule(string(text)) })
	if err != nil || module == "" {
		return err
	}
	seen := map[string]bool{}
	for i := 0; i < len(imports) && len(f.Paths) <= MaxFiles; i++ {
		dir, err := module.Folder(imports[i])
		if err != nil || seen[dir] {
			continue
		}
		seen[dir] = true
		more, err := s.addPackage(f, path.Join(root, dir))
		if err != nil {
			return err
		}
		imports = append(imports, more...)
	}
	return nil
}

// addPackage adds the files of the package in dir, and returns what they import.
func (s *search) addPackage(f *Function, dir string) (imports []string, err error) {
	e, err := s.entry(dir)
	if e == nil || !e.IsDir() {
		return nil, err
	}
	entries, err := s.list(dir)
	if err != nil {
		return nil, err
	}
	var paths []string
	for _, p := range scriptsIn(dir, entries) {
		o, err := s.outline(p)
		if err != nil {
			return nil, err
		}
		if o.directive { // it is another function, which the removal of f must spare
			f.Err = fmt.Errorf("%q is in an imported package, which cannot have directives; move the function or the package",
				f.Key(p))
			return nil, nil
		}
		if !o.excluded {
			paths, imports = append(paths, p), append(imports, o.imports...)
		}
	}
	s.packages[dir] = true
	f.Paths = append(f.Paths, paths...)
	return imports, nil
}

// isPackage reports whether the Go files of dir are a package of a function above it, and so no
// functions themselves.
//
// Imports alone cannot decide that. They come and go while a script is edited, and a function that
// is no longer found loses its events. So a folder with a directive is never a package, and one
// that is not imported is a package if nothing in it resembles a function.
func (s *search) isPackage(dir string, scripts []string) (bool, error) {
	if s.packages[dir] || !s.belowModule(dir) {
		return s.packages[dir], nil
	}
	for _, p := range scripts {
		o, err := s.outline(p)
		if err != nil || o.directive || !o.plain {
			return false, err
		}
	}
	return true, nil
}

func (s *search) belowModule(dir string) bool {
	for dir != "." {
		dir = path.Dir(dir)
		if s.modules[dir] {
			return true
		}
	}
	return false
}

// isVendored reports whether dir holds libraries. That is a folder vendor with the list that go mod
// vendor writes, even after its function has been removed. The list comes last, so it is also a
// folder such as vendor/example.org beside a go.mod. Otherwise vendor is a mere namespace.
func (s *search) isVendored(dir string) (bool, error) {
	above := path.Dir(dir)
	switch {
	case path.Base(dir) == script.VendorDir:
		return s.hasFile(dir, "modules.txt")
	case path.Base(above) == script.VendorDir && strings.Contains(path.Base(dir), "."):
		return s.hasFile(path.Dir(above), script.ModuleFile)
	}
	return false, nil
}
