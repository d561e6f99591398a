package script

import (
	"go/ast"
	"go/types"
)

// When the Go compiler converts a value to an interface, the value's type decides when it is read:
// either at the conversion, or earlier, as a copy made before the statement's later calls. For a
// variable in registers, this depends on the functions that modify it being inlined. Short
// functions are, so this file assumes it.

// isCopied reports whether the Go compiler copies e, of type t, before later calls.
func (o *orderer) isCopied(e ast.Expr, t types.Type) bool {
	if isDirect(t) {
		return true
	}
	size, align := sizes.Sizeof(t), sizes.Alignof(t)
	switch {
	case size == 2 && align == 2, (size == 4 || size == 8) && align == size && !hasPointers(t):
		return false // passed by value to the conversion
	}
	switch u := soleComponent(t).Underlying().(type) {
	case *types.Slice:
		return false
	case *types.Basic:
		if isText(u) {
			return false
		}
	}
	for {
		switch x := ast.Unparen(e).(type) {
		case *ast.Ident:
			v, ok := o.info.Uses[x].(*types.Var)
			return !ok || !isPackageLevel(v) && inRegisters(v.Type())
		case *ast.SelectorExpr:
			sel := o.info.Selections[x]
			if sel == nil || sel.Indirect() {
				return false
			}
			e = x.X
		case *ast.IndexExpr:
			if _, ok := o.info.TypeOf(x.X).Underlying().(*types.Array); !ok {
				_, isMap := o.info.TypeOf(x.X).Underlying().(*types.Map)
				return isMap
			}
			e = x.X
		case *ast.StarExpr:
			return false
		default:
			return true
		}
	}
}

// isDirect reports whether a value of type t is a single pointer.
func isDirect(t types.Type) bool {
	switch u := t.Underlying().(type) {
	case *types.Pointer, *types.Map, *types.Chan, *types.Signature:
		return true
	case *types.Basic:
		return u.Kind() == types.UnsafePointer
	case *types.Struct:
		return u.NumFields() == 1 && isDirect(u.Field(0).Type())
	case *types.Array:
		return u.Len() == 1 && isDirect(u.Elem())
	}
	return false
}

func hasPointers(t types.Type) bool {
	switch u := t.Underlying().(type) {
	case *types.Basic:
		return isText(u) || u.Kind() == types.UnsafePointer
	case *types.Struct:
		for f := range u.Fields() {
			if hasPointers(f.Type()) {
				return true
			}
		}
		return false
	case *types.Array:
		return u.Len() > 0 && hasPointers(u.Elem())
	}
	return true
}

// soleComponent returns the type inside single-field structs and single-element arrays.
func soleComponent(t types.Type) types.Type {
	switch u := t.Underlying().(type) {
	case *types.Struct:
		if u.NumFields() == 1 {
			return soleComponent(u.Field(0).Type())
		}
	case *types.Array:
		if u.Len() == 1 {
			return soleComponent(u.Elem())
		}
	}
	return t
}

// inRegisters reports whether the compiler may hold a variable of type t in registers.
func inRegisters(t types.Type) bool {
	if sizes.Sizeof(t) > 4*8 {
		return false
	}
	switch u := t.Underlying().(type) {
	case *types.Array:
		return u.Len() == 0 || u.Len() == 1 && inRegisters(u.Elem())
	case *types.Struct:
		if u.NumFields() > 4 {
			return false
		}
		for f := range u.Fields() {
			if !inRegisters(f.Type()) {
				return false
			}
		}
	}
	return true
}
