package calcgen

import (
	"go/token"
	"go/types"
	"reflect"
	"slices"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/script/calc"
)

// Instruction selection for calls, and for the operations that are calls of natives.

// native returns the number of the calc.Native that implements an instruction, or -1.
func (u *unit) native(in ssa.Instruction) int {
	name := nativeName(in)
	if name == "" {
		return -1
	}
	return slices.IndexFunc(calc.Natives(), func(n calc.Native) bool { return n.Name == name })
}

func nativeName(in ssa.Instruction) string {
	name := func(t types.Type) string { return types.Unalias(t).String() }

	switch i := in.(type) {
	case *ssa.Call:
		if i.Call.IsInvoke() {
			return "(" + name(i.Call.Value.Type()) + ")." + i.Call.Method.Name()
		}
		if fn := i.Call.StaticCallee(); fn != nil && len(fn.Blocks) == 0 {
			return fn.String()
		}
	case *ssa.MakeInterface:
		return name(i.Type()) + "(" + name(i.X.Type()) + ")"
	case *ssa.TypeAssert:
		if !i.CommaOk {
			return name(i.X.Type()) + ".(" + name(i.AssertedType) + ")"
		}
	case *ssa.BinOp:
		if isString(i.X.Type()) && i.Op != token.ADD {
			return calc.CompareStrings
		}
	case *ssa.Convert:
		if isString(i.Type()) && types.Identical(i.X.Type().Underlying(), types.NewSlice(types.Typ[types.Byte])) {
			return calc.BytesToString
		}
	}
	return ""
}

// arguments returns what a call passes: the receiver or the bindings, and then its arguments. It
// omits functions, since a callee that does more than pass them on is unusable.
func arguments(call *ssa.Call) []ssa.Value {
	args := slices.DeleteFunc(slices.Clone(call.Call.Args), isFunc)
	if call.Call.IsInvoke() {
		return append([]ssa.Value{call.Call.Value}, args...)
	}
	if closure, ok := call.Call.Value.(*ssa.MakeClosure); ok {
		return slices.Concat(closure.Bindings, args)
	}
	return args
}

func isFunc(x ssa.Value) bool {
	_, ok := x.Type().Underlying().(*types.Signature)
	return ok
}

// isPassedOn reports whether a parameter is a function that is only passed on to static calls.
func isPassedOn(p *ssa.Parameter) bool {
	return isFunc(p) && !slices.ContainsFunc(*p.Referrers(), func(r ssa.Instruction) bool {
		_, isDebug := r.(*ssa.DebugRef)
		call, isCall := r.(*ssa.Call)
		return !isDebug && (!isCall || call.Call.StaticCallee() == nil)
	})
}

func isBuiltin(call *ssa.Call) bool {
	_, ok := call.Call.Value.(*ssa.Builtin)
	return ok
}

// usesWindow reports whether an instruction overwrites the callee's window.
func usesWindow(in ssa.Instruction) bool {
	call, ok := in.(*ssa.Call)
	return (ok && !isBuiltin(call)) || nativeName(in) != ""
}

// pass moves values to consecutive registers.
func (u *unit) pass(first int, values []ssa.Value) {
	var moves []regMove
	for _, x := range values {
		moves = append(moves, regMove{first, x})
		first += u.width(x.Type())
	}
	u.move(moves)
}

func (u *unit) call(i *ssa.Call) {
	if u.native(i) >= 0 {
		u.callNative(i, arguments(i)...)
		return
	}

	u.pass(inWindow, arguments(i))
	callee := u.function(i.Call.StaticCallee(), u.undoable)
	if u.undoable && (len(callee.calls) > 0 || !callee.finished) {
		u.emit(calc.Check, 0, 0, 0, 0) // it may recurse
	}
	u.calls = append(u.calls, callOf{u.emit(calc.Call, inWindow, 0, 0, 0), callee})
	u.takeResult(i)
}

func (u *unit) callNative(in ssa.Instruction, args ...ssa.Value) {
	u.emitNative(in, args...)
	u.takeResult(in.(ssa.Value))
}

// emitNative leaves the result in the callee's window.
func (u *unit) emitNative(in ssa.Instruction, args ...ssa.Value) {
	u.partial = true
	u.pass(inWindow, args)
	u.emit(calc.CallNative, inWindow, 0, 0, int64(u.native(in)))
}

func (u *unit) takeResult(x ssa.Value) {
	if len(*x.Referrers()) > 0 {
		u.copy(u.register(x), inWindow, x.Type())
	}
}

func (u *unit) builtin(i *ssa.Call) {
	switch name := i.Call.Value.Name(); name {
	case "append":
		u.append(i)
	case "len":
		u.emit(calc.MoveNumber, u.register(i), u.register(i.Call.Args[0]), 0, 0)
	case "cap":
		u.emit(calc.MoveNumber, u.register(i), u.register(i.Call.Args[0])+1, 0, 0)
	default:
		u.minMax(i, name)
	}
}

// extremes has the opcodes of min and max.
var extremes = map[string]struct{ signed, unsigned, float calc.Do }{
	"min": {calc.MinInt, calc.MinUint, calc.MinFloat}, "max": {calc.MaxInt, calc.MaxUint, calc.MaxFloat},
}

func (u *unit) minMax(i *ssa.Call, name string) {
	kind := u.config.Kind(i.Type())
	do, operand := extremes[name].signed, u.register
	switch {
	case isFloat(kind):
		do, operand = extremes[name].float, u.widened
	case kind >= reflect.Uint:
		do = extremes[name].unsigned
	}

	to, result := u.register(i), operand(i.Call.Args[0])
	for _, x := range i.Call.Args[1:] {
		u.emit(do, to, result, operand(x), 0)
		result = to
	}

	if kind == reflect.Float32 {
		u.emit(calc.ToNumber, to, result, int(kind), 0)
	} else if result != to {
		u.emit(calc.MoveNumber, to, result, 0, 0)
	}
}
