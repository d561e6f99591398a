package script

import (
	"go/ast"
	"go/constant"
	"go/token"
	"go/types"
)

// conversions works around a flaw of package ssa, which turns the conversion of a constant into a
// constant with the same exact value. That is right for Go's constants, which the type checker has
// converted already. But ssa also makes constants of some other expressions, such as T(0.1) for a
// type parameter T, and converting those must round, truncate or wrap around.
//
// So an operand x that may be such an expression becomes *new(x). Package ssa removes the variable
// again, after it has emitted the conversion.
func (c *checked) conversions() {
	for _, f := range c.files {
		ast.Inspect(f, func(n ast.Node) bool {
			call, ok := n.(*ast.CallExpr)
			if !ok || !c.info.Types[call.Fun].IsType() {
				return true
			}

			if c.mayBeFolded(call.Args[0]) {
				call.Args[0] = c.throughVariable(call.Args[0])
			} else if c.info.Types[call].Value == nil {
				c.roundToOwnType(ast.Unparen(call.Args[0]))
			}
			return true
		})
	}
}

// roundToOwnType rounds e if it is a constant of type float64 or complex128. In T(0.1), the Go
// compiler gives 0.1 its default type, and only then converts the number to T.
func (c *checked) roundToOwnType(e ast.Expr) {
	recorded := c.info.Types[e]
	if recorded.Value == nil {
		return
	}

	round := func(v constant.Value) constant.Value {
		f, _ := constant.Float64Val(constant.ToFloat(v))
		return constant.MakeFloat64(f)
	}
	switch v := recorded.Value; recorded.Type {
	case types.Typ[types.Float64]:
		recorded.Value = round(v)
	case types.Typ[types.Complex128]:
		recorded.Value = constant.BinaryOp(round(constant.Real(v)), token.ADD, constant.MakeImag(round(constant.Imag(v))))
	}
	c.info.Types[e] = recorded
}

// mayBeFolded reports whether e is not a constant in Go, but may be a constant in SSA form. That
// applies to conversions, and to the length and capacity of arrays.
func (c *checked) mayBeFolded(e ast.Expr) bool {
	if c.info.Types[e].Value != nil {
		return false
	}

	switch e := e.(type) {
	case *ast.ParenExpr:
		return c.mayBeFolded(e.X)
	case *ast.UnaryExpr:
		return e.Op == token.ADD && c.mayBeFolded(e.X)
	case *ast.CallExpr:
		fun := c.info.Types[e.Fun]
		return fun.IsType() || fun.IsBuiltin()
	}
	return false
}

// throughVariable returns *new(e), with its types recorded.
func (c *checked) throughVariable(e ast.Expr) ast.Expr {
	name := &ast.Ident{NamePos: e.Pos(), Name: "new"}
	call := &ast.CallExpr{Fun: name, Lparen: e.Pos(), Args: []ast.Expr{e}, Rparen: e.End()}
	star := &ast.StarExpr{Star: e.Pos(), X: call}

	value := c.info.Types[e]
	pointer := value
	pointer.Type = types.NewPointer(value.Type)
	c.info.Uses[name] = types.Universe.Lookup("new")
	c.info.Types[call] = pointer
	c.info.Types[star] = value
	return star
}
