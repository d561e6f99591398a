package calcgen

import (
	"go/token"
	"go/types"
	"slices"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/script/internal/flow"
)

// The machine computes with numbers, and copies values that fit in its registers. It allocates only
// numbers, and has no operations on maps, channels or function values.

// supports reports whether the machine can run an instruction.
func (u *unit) supports(in ssa.Instruction) bool {
	if isVarargs(in) {
		return true
	}

	switch i := in.(type) {
	case *ssa.DebugRef, *ssa.Jump:
		return true
	case *ssa.Call:
		return u.supportsCall(i)
	case *ssa.MakeClosure: // each call passes the bindings
		return !slices.ContainsFunc(*i.Referrers(), func(r ssa.Instruction) bool { return !isCallOf(r, i) })
	case *ssa.Range:
		return isString(i.X.Type())
	case *ssa.Next:
		return i.IsString && (!u.isOutside(i.Iter) || i.Block() == u.loop.header)
	case *ssa.Extract:
		return !u.isOutside(i.Tuple)
	case *ssa.Index:
		return u.holds(i) && (isString(i.X.Type()) || u.isOutside(i.X)) && !isZeroArray(i.X)
	}

	if x, ok := in.(ssa.Value); ok && !u.holds(x) {
		return false
	}
	for _, operand := range in.Operands(nil) {
		if *operand != nil && !u.holds(*operand) {
			return false
		}
	}
	return u.supportsOperation(in)
}

// holds reports whether registers can hold x.
func (u *unit) holds(x ssa.Value) bool {
	if g, ok := x.(*ssa.Global); ok {
		return u.config.Addressable(g)
	}
	return u.width(x.Type()) >= 0
}

func isZeroArray(x ssa.Value) bool { return isConst(x) && isArray(x.Type()) }

// supportsOperation is supports for an instruction whose operands and result fit in registers.
func (u *unit) supportsOperation(in ssa.Instruction) bool {
	switch i := in.(type) {
	case *ssa.If, *ssa.Return, *ssa.Phi, *ssa.Field, *ssa.Store:
		return true
	case *ssa.ChangeType: // two interfaces with the same methods may differ in their words
		return !types.IsInterface(i.Type())
	case *ssa.BinOp:
		return u.calculable(i.X.Type()) || comparesPointers(i) || u.native(i) >= 0
	case *ssa.UnOp:
		return i.Op != token.ARROW
	case *ssa.Convert:
		return (u.calculable(i.Type()) && u.calculable(i.X.Type())) || u.native(i) >= 0
	case *ssa.MakeInterface, *ssa.TypeAssert:
		return u.native(in) >= 0
	case *ssa.Alloc:
		return u.inRegisters(i) || u.isScratch(i)
	case *ssa.MakeSlice:
		return u.calculable(elementOf(i.Type())) && i.Len == i.Cap
	case *ssa.FieldAddr:
		return u.shape(pointee(i.X)).sized
	case *ssa.IndexAddr:
		return u.shape(pointee(i)).sized
	case *ssa.Slice:
		return u.shape(elementOf(i.X.Type())).sized
	}
	return false
}

func (u *unit) supportsCall(i *ssa.Call) bool {
	if b, ok := i.Call.Value.(*ssa.Builtin); ok {
		return u.supportsBuiltin(i, b.Name())
	}

	args := 0
	for _, x := range arguments(i) {
		if !u.holds(x) {
			return false
		}
		args += u.width(x.Type())
	}
	if results := u.width(i.Type()); results < 0 || max(args, results) > maxArgs {
		return false
	}

	fn := i.Call.StaticCallee()
	return u.native(i) >= 0 || (fn != nil && !u.function(fn, u.undoable).unusable)
}

func (u *unit) supportsBuiltin(i *ssa.Call, name string) bool {
	args := i.Call.Args
	switch name {
	case "len", "cap":
		return elementOf(args[0].Type()) != nil && arrayOf(args[0].Type()) == nil
	case "min", "max":
		return u.calculable(i.Type())
	case "append":
		stores := flow.Appended(i)
		return stores != nil && !slices.ContainsFunc(stores, func(s *ssa.Store) bool { return !u.holds(s.Val) })
	}
	return false
}

func isCallOf(in ssa.Instruction, fn ssa.Value) bool {
	call, ok := in.(*ssa.Call)
	return ok && call.Call.Value == fn
}

// comparesPointers reports whether i compares two pointers, or anything with nil.
func comparesPointers(i *ssa.BinOp) bool {
	switch i.X.Type().Underlying().(type) {
	case *types.Pointer, *types.Slice, *types.Map, *types.Chan:
		return true
	case *types.Interface:
		return isConst(i.X) || isConst(i.Y)
	}
	return false
}

// isVarargs reports whether an instruction only collects the elements for an append.
func isVarargs(in ssa.Instruction) bool {
	var array ssa.Value
	switch i := in.(type) {
	case *ssa.Alloc:
		array = i
	case *ssa.IndexAddr:
		array = i.X
	case *ssa.Slice:
		array = i.X
	case *ssa.Store:
		addr, ok := i.Addr.(*ssa.IndexAddr)
		return ok && isVarargs(addr)
	}

	a, ok := array.(*ssa.Alloc)
	if !ok || a.Comment != "varargs" {
		return false
	}
	for _, r := range *a.Referrers() {
		if s, ok := r.(*ssa.Slice); ok && len(*s.Referrers()) == 1 {
			call, ok := (*s.Referrers())[0].(*ssa.Call)
			return ok && flow.Appended(call) != nil && call.Call.Args[1] == s
		}
	}
	return false
}

// inRegisters reports whether an address leads into a variable that the unit keeps in registers,
// because the unit allocates it and its address does not escape.
func (u *unit) inRegisters(addr ssa.Value) bool {
	switch x := addr.(type) {
	case *ssa.FieldAddr:
		return u.inRegisters(x.X)
	case *ssa.Alloc:
		return !u.isOutside(x) && u.width(pointee(x)) >= 0 && onlyAccessed(x, nil)
	}
	return false
}

// onlyAccessed reports whether an address, and those of its fields, are used only by loads and
// stores. With a block, those must be in it, and there must be some.
func onlyAccessed(addr ssa.Value, within *ssa.BasicBlock) bool {
	for _, r := range *addr.Referrers() {
		if within != nil && r.Block() != within {
			return false
		}

		switch r := r.(type) {
		case *ssa.UnOp:
		case *ssa.Store:
			if r.Val == addr {
				return false
			}
		case *ssa.FieldAddr:
			if !onlyAccessed(r, within) {
				return false
			}
		default:
			return false
		}
	}
	return within == nil || len(*addr.Referrers()) > 0
}

// isScratch reports whether a allocates an array of numbers that is only indexed or sliced.
func (u *unit) isScratch(a *ssa.Alloc) bool {
	array, ok := pointee(a).Underlying().(*types.Array)
	if !ok || !u.calculable(array.Elem()) {
		return false
	}

	return !slices.ContainsFunc(*a.Referrers(), func(r ssa.Instruction) bool {
		_, isSlice := r.(*ssa.Slice)
		addr, isIndex := r.(*ssa.IndexAddr)
		return !isSlice && !(isIndex && onlyAccessed(addr, nil))
	})
}

// isPrivate reports whether a list of numbers dies with a failure, so that stores to it need no
// undo. seen holds the phis visited so far.
func (u *unit) isPrivate(x ssa.Value, seen map[ssa.Value]bool) bool {
	if u.isOutside(x) {
		return false
	}

	switch x := x.(type) {
	case *ssa.MakeSlice, *ssa.Alloc:
		return true
	case *ssa.Slice:
		return u.isPrivate(x.X, seen)
	case *ssa.Phi:
		if seen[x] {
			return true
		}
		seen[x] = true
		// A loop's header has an edge from outside.
		return !slices.ContainsFunc(x.Edges, func(e ssa.Value) bool { return !u.isPrivate(e, seen) })
	}
	return false
}
