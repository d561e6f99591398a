package calcgen

import (
	"go/token"
	"go/types"
	"reflect"
	"slices"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/script/calc"
)

// The machine supports numbers, reads from strings and slices of numbers, and writes to arrays and
// slices that the function itself has allocated.

func isFunc(t types.Type) bool {
	_, ok := t.Underlying().(*types.Signature)
	return ok
}

// calculable reports whether t is a numeric type that the machine supports.
func (w *Compiler) calculable(t types.Type) bool {
	b, ok := t.Underlying().(*types.Basic)
	return ok && b.Info()&types.IsUntyped == 0 && calc.Calculable(w.config.Kind(t))
}

// listElem reports whether t is a string or slice type that the machine can read, and returns its
// element kind.
func (w *Compiler) listElem(t types.Type) (elem reflect.Kind, ok bool) {
	switch u := t.Underlying().(type) {
	case *types.Basic:
		return reflect.Uint8, u.Kind() == types.String
	case *types.Slice:
		return w.config.Kind(u.Elem()), w.calculable(u.Elem())
	}
	return 0, false
}

// inRegister reports whether a register can hold a value of type t.
func (w *Compiler) inRegister(t types.Type) bool {
	_, ok := w.listElem(t)
	return ok || w.calculable(t)
}

// Supported reports whether the machine supports every instruction of fn. It does not examine the
// callees.
func (w *Compiler) Supported(fn *ssa.Function) bool {
	yes, known := w.supported[fn]
	if !known {
		yes = w.onlyNumbers(fn)
		w.supported[fn] = yes
	}
	return yes
}

func (w *Compiler) onlyNumbers(fn *ssa.Function) bool {
	if !w.config.Eligible(fn) || len(fn.FreeVars) > 0 || fn.Signature.Variadic() || fn.Signature.Results().Len() == 0 {
		return false
	}
	for _, p := range fn.Params {
		if !w.inRegister(p.Type()) && !(isFunc(p.Type()) && onlyPassed(p)) {
			return false
		}
	}
	for r := range fn.Signature.Results().Variables() {
		if !w.calculable(r.Type()) {
			return false
		}
	}
	for _, b := range fn.Blocks {
		if panics(b) {
			continue
		}
		for _, in := range b.Instrs {
			if !w.supportsInstr(in) {
				return false
			}
		}
	}
	return true
}

// panics reports whether a block ends in a panic.
func panics(b *ssa.BasicBlock) bool {
	_, ok := b.Instrs[len(b.Instrs)-1].(*ssa.Panic)
	return ok
}

// onlyPassed reports whether a parameter is only passed on to static calls.
func onlyPassed(p *ssa.Parameter) bool {
	for _, r := range *p.Referrers() {
		switch r := r.(type) {
		case *ssa.DebugRef:
		case *ssa.Call:
			if r.Call.StaticCallee() == nil {
				return false
			}
		default:
			return false
		}
	}
	return true
}

func (w *Compiler) supportsInstr(in ssa.Instruction) bool {
	switch i := in.(type) {
	case *ssa.DebugRef, *ssa.If, *ssa.Jump, *ssa.Return, *ssa.Extract:
		return true
	case *ssa.Phi:
		return w.inRegister(i.Type()) && !slices.ContainsFunc(i.Edges, func(x ssa.Value) bool { return isConstList(x) })
	case *ssa.BinOp:
		return w.calculable(i.X.Type()) && w.calculable(i.Y.Type())
	case *ssa.Convert:
		return w.calculable(i.Type()) && w.calculable(i.X.Type())
	case *ssa.ChangeType:
		return w.calculable(i.Type()) && w.calculable(i.X.Type())
	case *ssa.Alloc:
		_, ok := w.scratch(i)
		return ok || neverSet(i)
	case *ssa.MakeSlice:
		elem, ok := w.listElem(i.Type())
		return ok && elem != 0 && i.Len == i.Cap
	case *ssa.Slice:
		return w.canSlice(i)
	case *ssa.Store:
		addr, ok := i.Addr.(*ssa.IndexAddr)
		return ok && w.element(addr) && w.private(addr.X, nil)
	case *ssa.IndexAddr:
		return partOf(i) != nil || w.element(i)
	case *ssa.FieldAddr:
		return partOf(i) != nil
	case *ssa.Index:
		_, ok := w.listElem(i.X.Type())
		return ok && !isConstList(i.X)
	case *ssa.Range:
		b, ok := i.X.Type().Underlying().(*types.Basic)
		return ok && b.Kind() == types.String && !isConstList(i.X)
	case *ssa.Next:
		return i.IsString
	case *ssa.UnOp:
		if i.Op == token.MUL {
			addr, ok := i.X.(*ssa.IndexAddr)
			return w.calculable(i.Type()) && (partOf(i.X) != nil || ok && w.element(addr))
		}
		return i.Op != token.ARROW && w.calculable(i.X.Type())
	case *ssa.Call:
		if b, ok := i.Call.Value.(*ssa.Builtin); ok {
			switch b.Name() {
			case "len":
				_, ok := w.listElem(i.Call.Args[0].Type())
				return ok && !isConstList(i.Call.Args[0])
			case "min", "max":
				return w.calculable(i.Type()) && w.config.Kind(i.Type()) != reflect.Float64 && len(i.Call.Args) == 2
			}
			return false
		}
		return i.Call.StaticCallee() != nil && !slices.ContainsFunc(i.Call.Args, isConstList)
	}
	return false
}

// isConstList reports whether x is a constant string or a nil slice.
func isConstList(x ssa.Value) bool {
	c, ok := x.(*ssa.Const)
	if !ok {
		return false
	}
	b, ok := c.Type().Underlying().(*types.Basic)
	return !ok || b.Info()&types.IsString != 0
}

// element reports whether i addresses a number in a slice or array and is used only by loads and
// stores.
func (w *Compiler) element(i *ssa.IndexAddr) bool {
	if a, ok := i.X.(*ssa.Alloc); ok {
		_, ok := w.scratch(a)
		return ok
	}
	if _, ok := w.listElem(i.X.Type()); !ok || isConstList(i.X) {
		return false
	}
	return accessed(i)
}

// accessed reports whether an address is used only by loads and stores.
func accessed(i *ssa.IndexAddr) bool {
	for _, r := range *i.Referrers() {
		switch r := r.(type) {
		case *ssa.DebugRef, *ssa.UnOp:
		case *ssa.Store:
			if r.Val == i {
				return false
			}
		default:
			return false
		}
	}
	return true
}

// scratch reports whether i allocates an array of numbers that is only indexed or sliced, and
// returns its element kind.
func (w *Compiler) scratch(i *ssa.Alloc) (elem reflect.Kind, ok bool) {
	a, ok := i.Type().Underlying().(*types.Pointer).Elem().Underlying().(*types.Array)
	if !ok || !w.calculable(a.Elem()) {
		return 0, false
	}
	for _, r := range *i.Referrers() {
		switch r := r.(type) {
		case *ssa.DebugRef:
		case *ssa.IndexAddr:
			if !accessed(r) {
				return 0, false
			}
		case *ssa.Slice:
		default:
			return 0, false
		}
	}
	return w.config.Kind(a.Elem()), true
}

// canSlice reports whether the machine supports a slice expression.
func (w *Compiler) canSlice(i *ssa.Slice) bool {
	if a, ok := i.X.(*ssa.Alloc); ok {
		if _, ok := w.scratch(a); !ok {
			return false
		}
	} else if _, ok := w.listElem(i.X.Type()); !ok || isConstList(i.X) {
		return false
	}
	return i.Max == nil
}

// private reports whether the function itself allocated the slice x. seen holds the phis visited so
// far.
func (w *Compiler) private(x ssa.Value, seen []ssa.Value) bool {
	switch x := x.(type) {
	case *ssa.MakeSlice:
		return true
	case *ssa.Alloc:
		_, ok := w.scratch(x)
		return ok
	case *ssa.Slice:
		return w.private(x.X, seen)
	case *ssa.Phi:
		if slices.Contains(seen, ssa.Value(x)) {
			return true
		}
		seen = append(seen, x)
		return !slices.ContainsFunc(x.Edges, func(e ssa.Value) bool { return !w.private(e, seen) })
	}
	return false
}

// neverSet reports whether the memory at an address is only read.
func neverSet(x ssa.Value) bool {
	for _, r := range *x.Referrers() {
		switch r := r.(type) {
		case *ssa.DebugRef:
		case *ssa.UnOp:
		case *ssa.FieldAddr:
			if !neverSet(r) {
				return false
			}
		case *ssa.IndexAddr:
			if _, ok := r.Index.(*ssa.Const); !ok || r.Index == x || !neverSet(r) {
				return false
			}
		default:
			return false
		}
	}
	return true
}

// partOf returns the Alloc that x points into if that is never written, or else nil.
func partOf(x ssa.Value) *ssa.Alloc {
	for {
		switch v := x.(type) {
		case *ssa.FieldAddr:
			x = v.X
		case *ssa.IndexAddr:
			x = v.X
		case *ssa.Alloc:
			if neverSet(v) {
				return v
			}
			return nil
		default:
			return nil
		}
	}
}
