package calcgen

import (
	"go/constant"
	"go/token"
	"go/types"
	"math"
	"reflect"
	"slices"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/script/calc"
)

// allocation has the registers of a unit.
type allocation struct {
	registers map[ssa.Value]int // the first of each value
	n         int               // registers allocated so far
	windows   []windowUse
	full      bool // the unit needs too many registers
}

// windowUse is an operand in the callee's register window. That window starts after the function's
// own registers, so the operand is patched once their number is known.
type windowUse struct {
	at, operand int // 0: A, 1: B, 2: C
}

// inWindow is added to a register number to place it in the callee's window.
const inWindow = 1 << 16

// maxArgs limits the registers of a function's arguments, and those of its results. This many are
// reserved for calls.
const maxArgs = 24

// fresh allocates n consecutive registers.
func (u *unit) fresh(n int) int {
	u.n += n
	return u.n - n
}

// coalescePhis gives a loop phi and its next value the same register, if the phi is dead by the
// time that value is computed.
func (u *unit) coalescePhis() {
	for in := range u.fastInstructions {
		phi, ok := in.(*ssa.Phi)
		if !ok || !u.calculable(phi.Type()) {
			continue
		}

		b := phi.Block()
		for k, e := range phi.Edges {
			_, taken := u.registers[e]
			next, ok := e.(*ssa.BinOp)
			if ok && !taken && u.fast[b.Preds[k]] && b.Dominates(b.Preds[k]) && u.replaces(next, phi, k) {
				u.registers[next] = u.register(phi)
			}
		}
	}
}

// replaces reports whether x, the value of phi on edge k, is computed in that predecessor after the
// last use of phi, and is used nowhere else.
func (u *unit) replaces(x *ssa.BinOp, phi *ssa.Phi, k int) bool {
	from := phi.Block().Preds[k]
	if x.Block() != from || len(from.Succs) != 1 {
		return false
	}
	for _, r := range *x.Referrers() {
		if r != ssa.Instruction(phi) && (r.Block() != from || isPhi(r)) {
			return false
		}
	}
	for _, r := range *phi.Referrers() {
		if o, ok := r.(*ssa.Phi); ok && o.Block() == phi.Block() && o.Edges[k] == phi {
			return false
		}
	}

	// A folded address reads its index late, and a failure must find a loop's phis unchanged. So only
	// arithmetic may follow.
	rest := from.Instrs[slices.Index(from.Instrs, ssa.Instruction(x))+1 : len(from.Instrs)-1]
	return !slices.ContainsFunc(rest, func(in ssa.Instruction) bool {
		return slices.Contains(*phi.Referrers(), in) || !u.cannotFail(in)
	})
}

// cannotFail reports whether an instruction is arithmetic that has no panic.
func (u *unit) cannotFail(in ssa.Instruction) bool {
	switch i := in.(type) {
	case *ssa.BinOp:
		switch i.Op {
		case token.QUO, token.REM:
			return u.calculable(i.X.Type()) && isConst(i.Y) && !u.isZero(i.Y)
		case token.SHL, token.SHR:
			return !u.mayBeNegative(i.Y)
		}
		return u.calculable(i.X.Type())
	case *ssa.Convert:
		return u.calculable(i.Type())
	}
	return false
}

func (u *unit) isZero(x ssa.Value) bool {
	n, ok := u.number(x)
	return ok && n == 0
}

func isPhi(in ssa.Instruction) bool {
	_, ok := in.(*ssa.Phi)
	return ok
}

func isConst(x ssa.Value) bool {
	_, ok := x.(*ssa.Const)
	return ok
}

// emit appends an instruction and returns its index. It records operands in the callee's window for
// patching.
func (u *unit) emit(do calc.Do, a, b, c int, k int64) int {
	at := len(u.code)
	for operand, r := range []*int{&a, &b, &c} {
		if *r >= inWindow {
			*r -= inWindow
			u.full = u.full || *r >= maxArgs
			u.windows = append(u.windows, windowUse{at, operand})
		}
	}
	u.code = append(u.code, calc.Instr{Do: do, A: uint8(a), B: uint8(b), C: uint8(c), K: k})
	return at
}

// number returns the register representation of x if x is a numeric constant.
func (u *unit) number(x ssa.Value) (n int64, ok bool) {
	c, ok := x.(*ssa.Const)
	if !ok || !u.calculable(c.Type()) {
		return 0, false
	}
	switch k := u.config.Kind(c.Type()); {
	case k == reflect.Bool:
		if constant.BoolVal(c.Value) {
			n = 1
		}
	case k == reflect.Float64:
		n = int64(math.Float64bits(c.Float64()))
	case k == reflect.Float32:
		x, _ := constant.Float32Val(constant.ToFloat(c.Value)) // it need not be exact
		n = int64(math.Float32bits(x))
	case k >= reflect.Uint:
		n = int64(c.Uint64())
	default:
		n = c.Int64()
	}
	return n, true
}

// constant loads a number into a new register.
func (u *unit) constant(n int64) int {
	r := u.fresh(1)
	u.emit(calc.Set, r, 0, 0, n)
	return r
}

// isImmediate reports whether x has no register of its own, and is loaded wherever it is needed.
func isImmediate(x ssa.Value) bool {
	_, isGlobal := x.(*ssa.Global)
	return isGlobal || isConst(x)
}

// set loads a value that isImmediate.
func (u *unit) set(to int, x ssa.Value) {
	if g, ok := x.(*ssa.Global); ok {
		u.emit(calc.Global, to, 0, 0, add(&u.globals, g))
		return
	}

	value := x.(*ssa.Const).Value
	n, isNumber := u.number(x)
	switch {
	case isNumber:
		u.emit(calc.Set, to, 0, 0, n)
	case value == nil:
		u.zero(to, x.Type())
	case value.Kind() == constant.Int: // string(65)
		code, _ := constant.Int64Val(value)
		u.emit(calc.String, to, 0, 0, add(&u.strings, string(rune(code))))
	default:
		u.emit(calc.String, to, 0, 0, add(&u.strings, constant.StringVal(value)))
	}
}

func (u *unit) zero(to int, t types.Type) {
	for k := range u.width(t) {
		u.emit(calc.Nil, to+k, 0, 0, 0)
	}
}

// register returns the first register that holds x.
func (u *unit) register(x ssa.Value) int {
	if isImmediate(x) {
		r := u.fresh(u.width(x.Type()))
		u.set(r, x)
		return r
	}
	if r, ok := u.registers[x]; ok {
		return r
	}

	r := u.place(x)
	u.registers[x] = r
	return r
}

// place allocates the registers for x.
func (u *unit) place(x ssa.Value) int {
	if u.isOutside(x) {
		return u.loop.addInput(x)
	}

	switch x := x.(type) {
	case *ssa.Next:
		return u.fresh(3)
	case *ssa.Range:
		return u.fresh(1)
	case *ssa.Extract:
		return u.register(x.Tuple) + u.registerOfComponent(x)
	case *ssa.Alloc, *ssa.Phi:
	default:
		if r, ok := u.asArgument(x); ok {
			return r
		}
	}
	return u.fresh(u.width(x.Type()))
}

func (u *unit) registerOfComponent(x *ssa.Extract) (r int) {
	if _, ok := x.Tuple.(*ssa.Next); ok {
		return x.Index
	}

	for i := range x.Index {
		r += u.width(x.Tuple.Type().(*types.Tuple).At(i).Type())
	}
	return r
}

// asArgument places a value that is used only as the argument of the next call directly in the
// callee's window.
func (u *unit) asArgument(x ssa.Value) (r int, ok bool) {
	in, ok := x.(ssa.Instruction)
	if !ok || len(*x.Referrers()) != 1 {
		return 0, false
	}
	call, ok := (*x.Referrers())[0].(*ssa.Call)
	if !ok || call.Block() != in.Block() || isBuiltin(call) {
		return 0, false
	}

	list := in.Block().Instrs
	between := list[slices.Index(list, in)+1 : slices.Index(list, ssa.Instruction(call))]
	if slices.ContainsFunc(between, usesWindow) {
		return 0, false
	}

	args := arguments(call)
	for _, earlier := range args[:slices.Index(args, x)] {
		r += u.width(earlier.Type())
	}
	return inWindow + r, true
}
