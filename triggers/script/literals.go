package script

import (
	"encoding/binary"
	"fmt"
	"go/ast"
	"go/constant"
	"go/token"
	"go/types"
	"math"
	"reflect"

	"golang.org/x/tools/go/ast/astutil"

	"github.com/wakefs/wakefs/triggers/script/lower"
	"github.com/wakefs/wakefs/triggers/script/object"
)

// minLiteral is the number of values from which a literal becomes data. A smaller one stays code,
// which the optimizer can see into.
const minLiteral = 32

// literalTables holds the functions without a body that stand for large literals, and their values.
type literalTables struct {
	pkg    *types.Package
	values map[types.Object]object.Literal
}

func newLiteralTables() literalTables {
	pkg := types.NewPackage("$literals", "literals")
	pkg.MarkComplete()
	return literalTables{pkg, map[types.Object]object.Literal{}}
}

// literals replaces each large composite literal of constants with a call of a function that it
// adds to tables.
func (c *checked) literals(tables literalTables) {
	pkg, values := tables.pkg, tables.values
	replaced := map[ast.Expr]ast.Expr{}
	visit := func(at *astutil.Cursor) bool {
		if fn, ok := at.Node().(*ast.FuncDecl); ok { // a literal's type may depend on type parameters
			s := c.info.Defs[fn.Name].Type().(*types.Signature)
			return s.TypeParams().Len() == 0 && s.RecvTypeParams().Len() == 0
		}
		e, ok := at.Node().(ast.Expr)
		if !ok || literalIn(e) == nil || isAddressed(at.Parent()) {
			return true
		}
		t, w := c.info.TypeOf(e), literalWriter{info: c.info}
		if t == nil || !w.value(e, t) {
			return true // its parts may be constant
		}
		if w.values < minLiteral {
			return false
		}
		result := types.NewTuple(types.NewParam(e.Pos(), pkg, "", t))
		fn := types.NewFunc(e.Pos(), pkg, fmt.Sprint("L", len(values)), types.NewSignatureType(nil, nil, nil, nil, result, false))
		pkg.Scope().Insert(fn)
		values[fn] = w.data
		name := &ast.Ident{NamePos: e.Pos(), Name: fn.Name()}
		call := &ast.CallExpr{Fun: name, Lparen: e.Pos(), Rparen: e.End() - 1}
		c.info.Uses[name], c.info.Types[call] = fn, types.TypeAndValue{Type: t}
		replaced[e] = call
		at.Replace(call)
		return false
	}
	for _, f := range c.files {
		astutil.Apply(f, visit, nil)
	}
	for _, init := range c.info.InitOrder {
		if call := replaced[init.Rhs]; call != nil {
			init.Rhs = call
		}
	}
}

// literalIn returns the literal if e is T{…} or &T{…}, with or without parentheses.
func literalIn(e ast.Expr) *ast.CompositeLit {
	e = ast.Unparen(e)
	if isAddress(e) {
		e = ast.Unparen(e.(*ast.UnaryExpr).X)
	}
	lit, _ := e.(*ast.CompositeLit)
	return lit
}

func isAddress(n ast.Node) bool {
	u, ok := n.(*ast.UnaryExpr)
	return ok && u.Op == token.AND
}

// isAddressed reports whether a literal with this parent was considered as a part of it. It cannot
// be replaced by itself, because a call has no address.
func isAddressed(parent ast.Node) bool {
	_, parens := parent.(*ast.ParenExpr)
	return parens || isAddress(parent)
}

// literalWriter encodes an expression as an object.Literal. Its methods report whether the
// expression consists of constants.
type literalWriter struct {
	info   *types.Info
	data   object.Literal
	values int
}

func (w *literalWriter) number(n uint64) { w.data = binary.AppendUvarint(w.data, n) }

func (w *literalWriter) float(v constant.Value) {
	f, _ := constant.Float64Val(v)
	w.number(math.Float64bits(f + 0)) // no constant is -0
}

var (
	anyType = types.NewInterfaceType(nil, nil)
	anyList = types.NewSlice(anyType)
	anyMap  = types.NewMap(types.Typ[types.String], anyType)
)

// value writes e, which is assigned to a variable of type to.
func (w *literalWriter) value(e ast.Expr, to types.Type) bool {
	w.values++
	tv := w.info.Types[e]
	if tv.IsNil() {
		w.number(uint64(reflect.Invalid))
		return true
	}
	if tv.Type == nil { // a temporary of checked.order
		return false
	}
	if types.IsInterface(to) {
		to = types.Unalias(types.Default(tv.Type))
		if _, basic := to.(*types.Basic); !basic && !types.Identical(to, anyList) && !types.Identical(to, anyMap) {
			return false
		}
	}
	if tv.Value != nil {
		w.constant(tv.Value, lower.Kind(to))
		return true
	}
	lit := literalIn(e)
	if lit == nil {
		return false
	}
	if p, ok := to.Underlying().(*types.Pointer); ok {
		w.number(uint64(reflect.Pointer))
		to = p.Elem()
	}
	w.number(uint64(lower.Kind(to)))
	switch t := to.Underlying().(type) {
	case *types.Struct:
		return w.fields(lit, t)
	case *types.Map:
		return w.entries(lit, t)
	case *types.Array:
		return w.elements(lit, t.Elem(), false)
	case *types.Slice:
		return w.elements(lit, t.Elem(), true)
	}
	return false
}

func (w *literalWriter) constant(v constant.Value, kind reflect.Kind) {
	w.number(uint64(kind))
	switch {
	case kind == reflect.String:
		s := constant.StringVal(v)
		w.number(uint64(len(s)))
		w.data = append(w.data, s...)
	case kind == reflect.Bool && constant.BoolVal(v):
		w.number(1)
	case kind == reflect.Bool:
		w.number(0)
	case kind <= reflect.Int64:
		n, _ := constant.Int64Val(constant.ToInt(v))
		w.number(uint64(n))
	case kind <= reflect.Uintptr:
		n, _ := constant.Uint64Val(constant.ToInt(v))
		w.number(n)
	case kind <= reflect.Float64:
		w.float(constant.ToFloat(v))
	default:
		w.float(constant.Real(v))
		w.float(constant.Imag(v))
	}
}

func (w *literalWriter) fields(lit *ast.CompositeLit, t *types.Struct) bool {
	w.number(uint64(len(lit.Elts)))
	for i, e := range lit.Elts {
		if kv, ok := e.(*ast.KeyValueExpr); ok {
			field := w.info.Uses[kv.Key.(*ast.Ident)]
			_, path, _ := types.LookupFieldOrMethod(t, false, field.Pkg(), field.Name())
			if len(path) != 1 {
				return false // the field of an embedded struct
			}
			i, e = path[0], kv.Value
		}
		w.number(uint64(i))
		if t.Field(i).Name() == "_" || !w.value(e, t.Field(i).Type()) {
			return false
		}
	}
	return true
}

func (w *literalWriter) entries(lit *ast.CompositeLit, t *types.Map) bool {
	w.number(uint64(len(lit.Elts)))
	for _, e := range lit.Elts {
		if kv := e.(*ast.KeyValueExpr); !w.value(kv.Key, t.Key()) || !w.value(kv.Value, t.Elem()) {
			return false
		}
	}
	return true
}

func (w *literalWriter) elements(lit *ast.CompositeLit, elem types.Type, slice bool) bool {
	indexes := make([]uint64, len(lit.Elts))
	var next, length uint64
	for i, e := range lit.Elts {
		if kv, ok := e.(*ast.KeyValueExpr); ok {
			next, _ = constant.Uint64Val(constant.ToInt(w.info.Types[kv.Key].Value))
		}
		indexes[i] = next
		next++
		length = max(length, next)
	}
	if slice {
		w.number(length)
	}
	w.number(uint64(len(lit.Elts)))
	for i, e := range lit.Elts {
		if kv, ok := e.(*ast.KeyValueExpr); ok {
			e = kv.Value
		}
		w.number(indexes[i])
		if !w.value(e, elem) {
			return false
		}
	}
	return true
}
