package script

import (
	"archive/zip"
	"bytes"
	_ "embed"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"path"
	"slices"
	"sync"

	"golang.org/x/tools/go/gcexportdata"
	"golang.org/x/tools/go/ssa"
)

//go:generate go run ./internal/genexport export.zip

//go:embed export.zip
var exportZip []byte

// library holds the packages that scripts import. They are loaded once and shared by all
// compilations, which run one at a time.
type library struct {
	mu       sync.Mutex // held while a script is compiled
	fset     *token.FileSet
	files    map[string]*zip.File
	packages map[string]*types.Package
	sources  map[string]*sourcePackage // packages whose functions are compiled with the script
}

type sourcePackage struct {
	pkg   *types.Package
	files []*ast.File
	info  *types.Info
}

var shared library

// open locks the library for one compilation. If it succeeds, the caller must unlock l.mu.
func (l *library) open() error {
	l.mu.Lock()
	if l.files != nil {
		return nil
	}
	z, err := zip.NewReader(bytes.NewReader(exportZip), int64(len(exportZip)))
	if err != nil {
		l.mu.Unlock()
		return err
	}
	l.fset, l.files = token.NewFileSet(), map[string]*zip.File{}
	l.packages, l.sources = map[string]*types.Package{"unsafe": types.Unsafe}, map[string]*sourcePackage{}
	for _, f := range z.File {
		l.files[f.Name] = f
	}
	return nil
}

// Import implements types.Importer.
func (l *library) Import(path string) (*types.Package, error) {
	if p := l.packages[path]; p != nil && p.Complete() {
		return p, nil
	}
	if _, ok := generic[path]; ok || path == heapPath || path == plainPath {
		return l.importSource(path)
	}
	data, err := l.read(path)
	if err != nil {
		return nil, err
	}
	return gcexportdata.Read(bytes.NewReader(data), l.fset, l.packages, path)
}

func (l *library) read(name string) ([]byte, error) {
	f := l.files[name]
	if f == nil {
		return nil, fmt.Errorf("package %q is not available", name)
	}
	r, err := f.Open()
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

// readSource returns the files of a package that is compiled with the script, by name.
func (l *library) readSource(importPath string) (texts map[string][]byte, err error) {
	if importPath == plainPath {
		return map[string][]byte{"plain.go": plainSource}, nil
	}

	texts = map[string][]byte{}
	for name := range l.files {
		if path.Dir(name) != "src/"+importPath {
			continue
		}
		if texts[name], err = l.read(name); err != nil {
			return nil, err
		}
	}
	return texts, nil
}

func (l *library) importSource(importPath string) (*types.Package, error) {
	texts, err := l.readSource(importPath)
	if err != nil {
		return nil, err
	}

	s := &sourcePackage{info: newInfo()}
	for _, name := range slices.Sorted(maps.Keys(texts)) {
		f, err := parser.ParseFile(l.fset, name, texts[name], parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		s.files = append(s.files, f)
	}
	// Ignore errors: genexport removes some function bodies, which leaves unused imports.
	conf := types.Config{Importer: l, GoVersion: goVersion, Sizes: sizes, Error: func(error) {}}
	s.pkg, _ = conf.Check(importPath, l.fset, s.files, s.info)
	l.packages[importPath], l.sources[importPath] = s.pkg, s
	return s.pkg, nil
}

// program returns the SSA form of a script's packages and of those that they import. tables is the
// package of literalTables. The packages' initializers do not call each other.
func (l *library) program(packages []*checked, tables *types.Package) (*ssa.Program, []*ssa.Package) {
	prog := ssa.NewProgram(l.fset, ssa.InstantiateGenerics|ssa.BuildSerially|ssa.BareInits)
	created := map[*types.Package]bool{}
	var create func(list []*types.Package)
	create = func(list []*types.Package) {
		for _, p := range list {
			if created[p] {
				continue
			}
			created[p] = true
			create(p.Imports())
			if s := l.sources[p.Path()]; s != nil {
				prog.CreatePackage(p, s.files, s.info, true)
			} else {
				prog.CreatePackage(p, nil, nil, true)
			}
		}
	}
	create([]*types.Package{tables})
	var own []*ssa.Package
	for _, c := range packages { // each follows those that it imports
		create(c.pkg.Imports())
		created[c.pkg] = true
		own = append(own, prog.CreatePackage(c.pkg, c.files, c.info, false))
	}
	prog.Build()
	return prog, own
}

// interpreted reports whether the functions of a package are compiled with the script.
func (l *library) interpreted(p *types.Package) bool { return l.sources[p.Path()] != nil }

// removeFiles removes the files of a script from the file set, which would otherwise keep growing.
func (l *library) removeFiles(files []*ast.File) {
	for _, f := range files {
		if at := l.fset.File(f.FileStart); at != nil {
			l.fset.RemoveFile(at)
		}
	}
}

func newInfo() *types.Info {
	return &types.Info{
		Types: map[ast.Expr]types.TypeAndValue{}, Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{},
		Selections: map[*ast.SelectorExpr]*types.Selection{}, Implicits: map[ast.Node]types.Object{},
		Instances: map[*ast.Ident]types.Instance{}, Scopes: map[ast.Node]*types.Scope{},
		FileVersions: map[*ast.File]string{},
	}
}
