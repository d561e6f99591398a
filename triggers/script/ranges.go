package script

import (
	"go/ast"
	"go/types"
)

// ranges works around a flaw of package ssa: for i := range *p must not dereference p, which may be
// nil.
func (c *checked) ranges() {
	for _, f := range c.files {
		ast.Inspect(f, func(n ast.Node) bool {
			r, ok := n.(*ast.RangeStmt)
			if !ok || r.Value != nil {
				return true
			}
			star, ok := ast.Unparen(r.X).(*ast.StarExpr)
			if !ok {
				return true
			}
			if _, isArray := c.info.TypeOf(star).Underlying().(*types.Array); isArray && !c.calls(star.X) {
				r.X = star.X
			}
			return true
		})
	}
}

// calls reports whether an expression contains a call or a receive.
func (c *checked) calls(e ast.Expr) bool {
	found := false
	ast.Inspect(e, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.CallExpr:
			found = found || !c.info.Types[n.Fun].IsType()
		case *ast.UnaryExpr:
			found = found || n.Op.String() == "<-"
		}
		return !found
	})
	return found
}
