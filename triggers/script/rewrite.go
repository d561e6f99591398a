package script

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strconv"

	"golang.org/x/tools/go/ast/astutil"
	"golang.org/x/tools/go/types/typeutil"

	"github.com/wakefs/wakefs/triggers/internal/optimization"
)

// A call from compiled code into the interpreter is slow, and hides a loop from the bytecode.
// iterators.go and heap.go therefore replace the library's most common callers in the syntax tree.
// The names that they add begin with $, so that none can clash with a name of the script.

// rewrite applies those passes to a package that has no errors, and then checks its types again.
func (c *checked) rewrite(im types.Importer, without []optimization.Pass) {
	changed := false
	for _, f := range c.files {
		if !slices.Contains(without, optimization.Iterators) && apply(f, c.replaceIterator) {
			addImport(f, plainName, plainPath)
			changed = true
		}
		if !slices.Contains(without, optimization.Heap) && apply(f, c.replaceHeapCall) {
			addImport(f, heapName, heapPath)
			changed = true
		}
	}
	if !changed {
		return
	}

	c.checkTypes(im, func(e types.Error) {
		if !e.Soft { // an import or a variable may have become unused
			panic(e)
		}
	})
}

// apply calls replace for each node of a file, and reports whether replace has changed any.
func apply(f *ast.File, replace func(*astutil.Cursor) bool) (changed bool) {
	astutil.Apply(f, nil, func(at *astutil.Cursor) bool {
		changed = replace(at) || changed
		return true
	})
	return changed
}

func addImport(f *ast.File, name, path string) {
	spec := &ast.ImportSpec{
		Name: &ast.Ident{NamePos: f.Package, Name: name},
		Path: &ast.BasicLit{ValuePos: f.Package, Kind: token.STRING, Value: strconv.Quote(path)},
	}
	f.Decls = slices.Insert(f.Decls, 0, ast.Decl(&ast.GenDecl{TokPos: f.Package, Tok: token.IMPORT, Specs: []ast.Spec{spec}}))
}

// callee returns the function that e calls by its name, without explicit type arguments, or nil.
func (c *checked) callee(e ast.Node) (*ast.CallExpr, *types.Func) {
	call, ok := e.(*ast.CallExpr)
	if !ok {
		return nil, nil
	}

	switch call.Fun.(type) {
	case *ast.Ident, *ast.SelectorExpr:
		if fn := typeutil.StaticCallee(c.info, call); fn != nil && fn.Signature().Recv() == nil {
			return call, fn
		}
	}
	return nil, nil
}

// qualified returns the name of a function in a package that addImport has imported.
func qualified(pkg, name string, pos token.Pos) ast.Expr {
	return &ast.SelectorExpr{X: &ast.Ident{NamePos: pos, Name: pkg}, Sel: &ast.Ident{NamePos: pos, Name: name}}
}
