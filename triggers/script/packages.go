package script

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/types"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/internal/optimization"
	"github.com/wakefs/wakefs/triggers/script/internal/reach"
)

// mainPath is the path that the type checker knows the script's top-level files by.
const mainPath = "main"

// importer finds the packages of one compilation. The library never refers to them, so nothing of
// one script is visible to the next, or outlives its compilation.
type importer struct {
	*source
	lib      *library
	module   Module
	folders  map[string][]string // the names of the files in subfolders, sorted
	packages map[string]*checked // by import path, without the main package
	chain    []string            // the import paths that lead to the package being loaded

	ownText bool // the script has its own copy of x/text; see isReplaceable

	builtIns  map[string]bool           // the built-in packages that are imported
	standIns  map[string]*types.Package // by import path; see vendored.go
	callbacks map[reach.Shape]bool      // see loadCallbacks
}

func newImporter(s *source, lib *library) *importer {
	im := &importer{
		source: s, lib: lib, module: ParseModule(s.text[ModuleFile]),
		folders: map[string][]string{}, packages: map[string]*checked{}, standIns: map[string]*types.Package{},
		builtIns: map[string]bool{},
	}
	for _, name := range slices.Sorted(maps.Keys(s.text)) {
		im.folders[path.Dir(name)] = append(im.folders[path.Dir(name)], name)
	}

	text, err := im.module.Folder(textRoot + "/any")
	for dir := range im.folders {
		im.ownText = im.ownText || err == nil && (Within(dir, path.Dir(text)) || Within(string(im.module), textRoot))
	}
	return im
}

// isBuiltIn reports whether this script gets a package from the library.
func (im *importer) isBuiltIn(path string) bool {
	_, ok := allowed[path]
	return ok && !(im.ownText && isReplaceable(path))
}

// close removes the files that the importer has parsed from the library's file set.
func (im *importer) close() {
	for _, c := range im.packages {
		im.lib.removeFiles(c.files)
	}
}

// Import implements types.Importer.
func (im *importer) Import(path string) (*types.Package, error) {
	if c := im.packages[path]; c != nil {
		return c.pkg, nil
	}
	if p := im.standIns[path]; p != nil {
		return p, nil
	}
	return im.lib.Import(path)
}

// check parses and checks the script and all that it imports. It returns the packages in the order
// of their initialization, which ends with the main package, and appends errors to im.errs.
func (im *importer) check(spec *Spec, without []optimization.Pass) []*checked {
	main := &checked{source: im.source, path: mainPath, files: im.files, spec: spec}
	im.imports(main, string(im.module))
	if len(im.errs) > 0 {
		return nil
	}
	all := append(im.initOrder(), main)
	im.prune(all)
	if len(im.errs) > 0 {
		return nil
	}
	for _, c := range all {
		c.check(im)
		if len(im.errs) == 0 && !c.vendored && !im.stored {
			im.refuseGob(c)
		}
		if len(im.errs) > 0 {
			return nil
		}
		if !c.vendored {
			c.rewrite(im, without)
		}
	}
	return all
}

// imports loads the packages that c imports, and rejects those that it may not use, with a better
// message than the type checker's. from is the import path of c.
func (im *importer) imports(c *checked, from string) {
	for _, f := range c.files {
		for _, spec := range f.Imports {
			path, err := strconv.Unquote(spec.Path.Value)
			if err != nil {
				im.errorf(spec.Pos(), "malformed import path %s", spec.Path.Value)
				continue
			}
			if im.isBuiltIn(path) {
				im.builtIns[path] = true
				continue
			}
			if slices.Contains(c.imports, path) || len(im.errs) >= maxErrors {
				continue
			}
			if c.vendored && im.getsStandIn(spec, path) {
				im.addStandIn(path)
			} else {
				c.imports = append(c.imports, path)
				err = im.load(from, path)
			}
			if err != nil {
				im.errorf(spec.Path.Pos(), "%v%s", err, im.trail(path))
				im.adviseUses(f, spec, path)
			}
		}
	}
}

// adviseUses reports those uses in f of an unavailable package that have a replacement.
func (im *importer) adviseUses(f *ast.File, spec *ast.ImportSpec, path string) {
	qualifier := packageName(path)
	if spec.Name != nil {
		qualifier = spec.Name.Name
	}

	for n := range ast.Preorder(f) {
		use, ok := n.(*ast.SelectorExpr)
		if !ok {
			continue
		}
		x, _ := use.X.(*ast.Ident)
		if instead := replacement(path, use.Sel.Name); instead != "" && x.String() == qualifier {
			im.errorf(use.Sel.Pos(), "%s.%s is not available to scripts: %s", packageName(path), use.Sel.Name, instead)
		}
	}
}

// trail describes the chain of imports that leads to path, unless the script imports it itself.
func (im *importer) trail(path string) string {
	if len(im.chain) == 0 {
		return ""
	}
	return fmt.Sprintf(" (%s imports %s, which imports %s)", im.name, strings.Join(im.chain, ", which imports "), path)
}

// load parses a package and those that it imports. The error says why from cannot import it.
func (im *importer) load(from, path string) error {
	dir, err := im.module.Folder(path)
	switch {
	case err != nil || im.module == "":
		return im.unavailable(path, err)
	case !mayImport(from, path):
		return fmt.Errorf("use of internal package %q is not allowed", path)
	case slices.Contains(im.chain, path):
		return errors.New("import cycle not allowed")
	case im.packages[path] != nil:
		return nil
	}
	c := &checked{source: im.source, path: path, vendored: Within(dir, VendorDir)}
	im.packages[path] = c
	before := len(im.errs)
	for _, name := range im.folders[dir] {
		im.parse(c, name)
	}
	switch {
	case len(im.errs) > before:
		return nil
	case len(c.files) == 0:
		return im.missing(path, dir)
	case c.files[0].Name.Name == "main":
		return fmt.Errorf("package %q is a program, and cannot be imported", path)
	}
	im.chain = append(im.chain, path)
	im.imports(c, path)
	im.chain = im.chain[:len(im.chain)-1]
	return nil
}

// parse adds a file to c, if it is part of the package.
func (im *importer) parse(c *checked, name string) {
	selected, err := selects(name, im.text[name])
	if err != nil {
		im.errs = append(im.errs, funcapi.ScriptError{File: name, Msg: strings.TrimPrefix(err.Error(), path.Base(name)+": ")})
	}
	if !selected {
		return
	}
	f, err := parser.ParseFile(im.fset, name, im.text[name], parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		im.addSyntax(name, err)
	}
	c.files = append(c.files, f)
	if at := FirstDirective(f); at != nil {
		im.errorf(at.Pos(), "an imported package cannot have directives or parameters; they belong in %s.go", im.name)
	}
}

// FirstDirective returns the first directive in a file, or nil.
func FirstDirective(f *ast.File) *ast.Comment {
	for _, group := range f.Comments {
		for _, c := range group.List {
			if strings.HasPrefix(c.Text, prefix) {
				return c
			}
		}
	}
	return nil
}

// unavailable returns the error for a package that no folder can hold. why is Module.Folder's.
func (im *importer) unavailable(path string, why error) error {
	_, hasFile := im.text[ModuleFile]
	what := alternatives[path]
	switch {
	case what != "":
	case strings.HasSuffix("/"+path, "/wake"):
		what = "its path is " + strconv.Quote(WakePath)
	case why == errStandard && Within(path, string(im.module)):
		what = fmt.Sprintf("%v; give the module a path such as example.com/%s", why, im.module)
	case why == errStandard:
		what = "if it is in the standard library, " + UseCompiled
	case why != nil:
		what = why.Error()
	case hasFile:
		what = ModuleFile + " needs a line such as: module example.com/" + im.name
	default:
		what = "only the standard library, YAML, zstd and parts of x/text are built in; for another library, " + UseCompiled
	}
	return fmt.Errorf("package %q is not available to scripts%s", path, advice(what))
}

// missing returns the error for a package of which the folder dir has no file.
func (im *importer) missing(path, dir string) error {
	what := alternatives[path]
	if what == "" && Within(dir, VendorDir) {
		what = "run go mod vendor"
	}
	return fmt.Errorf("package %q has no Go file in %s that build constraints select%s", path, dir, advice(what))
}

// initOrder returns the imported packages in the order that the language prescribes: at each step,
// the first by path whose imports are initialized.
func (im *importer) initOrder() (order []*checked) {
	waiting := slices.Sorted(maps.Keys(im.packages))
	done := map[string]bool{}
	isReady := func(path string) bool {
		return !slices.ContainsFunc(im.packages[path].imports, func(p string) bool { return !done[p] })
	}
	for len(waiting) > 0 {
		i := slices.IndexFunc(waiting, isReady)
		done[waiting[i]] = true
		order = append(order, im.packages[waiting[i]])
		waiting = slices.Delete(waiting, i, i+1)
	}
	return order
}
