package script

import (
	"go/ast"
	"go/constant"
	"go/token"
	"go/types"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/script/internal/reach"
)

// A vendored library is judged by the code that the script reaches. It may import a package that
// scripts cannot have, and gets a stand-in for it, which has only constants.

// magicNumbers lists the constants of type uint32 that libraries use to recognize files.
var magicNumbers = map[string]map[string]uint64{
	"debug/macho": {"Magic32": 0xfeedface, "Magic64": 0xfeedfacf, "MagicFat": 0xcafebabe},
}

func (im *importer) isVendored(p *types.Package) bool {
	c := im.packages[p.Path()]
	return c != nil && c.vendored
}

// getsStandIn reports whether a library gets a stand-in for a package that is not built in. It does
// not if it imports the package for its side effects, or uses its names without a qualifier.
func (im *importer) getsStandIn(spec *ast.ImportSpec, path string) bool {
	_, err := im.module.Folder(path)
	switch name := spec.Name.String(); {
	case name == "_":
		return path == "embed" || path == "unsafe" // these only permit directives
	case name == ".", path == "C":
		return false
	}
	return err == errStandard || err == errBuiltInModule
}

func (im *importer) addStandIn(path string) {
	pkg := types.NewPackage(path, packageName(path))
	for name, value := range magicNumbers[path] {
		pkg.Scope().Insert(types.NewConst(token.NoPos, pkg, name, types.Typ[types.Uint32], constant.MakeUint64(value)))
	}
	pkg.MarkComplete()
	im.standIns[path] = pkg
}

// prune removes the code of libraries that scripts cannot have. If the script reaches some of it,
// prune appends errors to im.errs instead.
func (im *importer) prune(all []*checked) {
	if !slices.ContainsFunc(all, func(c *checked) bool { return c.vendored }) {
		return
	}
	if err := im.loadCallbacks(); err != nil {
		im.errs = append(im.errs, funcapi.ScriptError{File: im.name, Msg: err.Error()})
		return
	}
	var packages []*reach.Package
	for _, c := range all {
		c.checkTypes(im, func(types.Error) {}) // check reports those that remain
		packages = append(packages, &reach.Package{Types: c.pkg, Files: c.files, Info: c.info, Library: c.vendored})
	}
	reported := map[[2]string]bool{}
	for _, use := range reach.Prune(packages, reach.Rules{Unavailable: im.unavailableUse, Callbacks: im.callbacks}) {
		needed, _, _ := strings.Cut(use.What, ".")
		if key := [2]string{use.Package, needed}; !reported[key] {
			reported[key] = true
			im.errorf(use.Pos, "library %s uses %s, which is not available to scripts (reached through %s); "+
				"avoid that part of it, or "+UseCompiled,
				use.Package, use.What, strings.Join(use.Chain, ", "))
		}
	}
}

// unavailableUse implements reach.Rules.Unavailable.
func (im *importer) unavailableUse(info *types.Info, n ast.Node) string {
	switch n := n.(type) {
	case *ast.SelectorExpr:
		qualifier, _ := n.X.(*ast.Ident)
		if name, ok := info.Uses[qualifier].(*types.PkgName); ok {
			if p := im.standIns[name.Imported().Path()]; p != nil && p.Scope().Lookup(n.Sel.Name) == nil {
				return p.Path() + "." + n.Sel.Name
			}
		}
	case *ast.Ident:
		if obj := info.Uses[n]; obj != nil {
			if name, hidden := hiddenName(obj); hidden {
				return name
			}
		}
	case *ast.Comment:
		return hiddenDirective(n)
	case *ast.FuncDecl:
		if n.Body == nil {
			return "assembly"
		}
	}
	return ""
}

// isUnusedImport reports whether that is what an error is about. Pruning leaves such imports.
func (c *checked) isUnusedImport(e types.Error) bool {
	at := func(spec *ast.ImportSpec) bool { return spec.Pos() <= e.Pos && e.Pos < spec.End() }
	return e.Soft && slices.ContainsFunc(c.files, func(f *ast.File) bool { return slices.ContainsFunc(f.Imports, at) })
}
