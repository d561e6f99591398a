package calcgen

import (
	"go/token"
	"go/types"
	"math"
	"reflect"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/script/calc"
	"github.com/wakefs/wakefs/triggers/script/internal/flow"
)

// Instruction selection for operators.

// operation holds the opcodes of an operator for signed and unsigned integers, each with a register
// or a constant (K) as the right operand.
type operation struct{ signed, unsigned, signedK, unsignedK calc.Do }

var operations = map[token.Token]operation{
	token.ADD: {calc.Add, calc.Add, calc.AddK, calc.AddK}, token.SUB: {calc.Sub, calc.Sub, 0, 0},
	token.MUL: {calc.Mul, calc.Mul, calc.MulK, calc.MulK}, token.QUO: {calc.DivInt, calc.DivUint, 0, 0},
	token.REM: {calc.RemInt, calc.RemUint, 0, 0}, token.AND: {calc.And, calc.And, calc.AndK, calc.AndK},
	token.OR: {calc.Or, calc.Or, calc.OrK, calc.OrK}, token.XOR: {calc.Xor, calc.Xor, calc.XorK, calc.XorK},
	token.AND_NOT: {calc.AndNot, calc.AndNot, 0, 0}, token.SHL: {calc.Shl, calc.Shl, calc.ShlK, calc.ShlK},
	token.SHR: {calc.ShrInt, calc.ShrUint, calc.ShrIntK, calc.ShrUintK},
	token.EQL: {calc.Equal, calc.Equal, 0, 0}, token.LSS: {calc.Less, calc.LessUint, 0, 0},
}

var floatOperations = map[token.Token]calc.Do{
	token.ADD: calc.AddFloat, token.SUB: calc.SubFloat, token.MUL: calc.MulFloat, token.QUO: calc.DivFloat,
	token.EQL: calc.EqualFloat, token.LSS: calc.LessFloat, token.LEQ: calc.LessEqualFloat,
}

// float32Operations has no comparisons; see widened.
var float32Operations = map[token.Token]calc.Do{
	token.ADD: calc.AddFloat32, token.SUB: calc.SubFloat32, token.MUL: calc.MulFloat32, token.QUO: calc.DivFloat32,
}

func isFloat(k reflect.Kind) bool { return k == reflect.Float32 || k == reflect.Float64 }

// widened returns a register that has a float as a float64, which is exact.
func (u *unit) widened(x ssa.Value) int {
	r := u.register(x)
	if u.config.Kind(x.Type()) == reflect.Float64 {
		return r
	}

	wide := u.fresh(1)
	u.emit(calc.Widen, wide, r, 0, 0)
	return wide
}

func (u *unit) binop(i *ssa.BinOp) {
	switch {
	case u.calculable(i.X.Type()):
		u.arithmetic(i)
	case isString(i.X.Type()):
		u.compareStrings(i)
	default:
		u.comparePointers(i)
	}
}

// compareStrings tests the sign of the native's result.
func (u *unit) compareStrings(i *ssa.BinOp) {
	u.emitNative(i, i.X, i.Y)
	to, zero := u.register(i), u.constant(0)

	switch i.Op {
	case token.EQL, token.NEQ:
		u.emit(calc.Equal, to, inWindow, zero, 0)
	case token.LSS, token.GEQ:
		u.emit(calc.Less, to, inWindow, zero, 0)
	default:
		u.emit(calc.Less, to, zero, inWindow, 0)
	}
	if i.Op == token.NEQ || i.Op == token.GEQ || i.Op == token.LEQ {
		u.emit(calc.XorK, to, to, 0, 1)
	}
}

func (u *unit) comparePointers(i *ssa.BinOp) {
	do := calc.SamePointer
	if types.IsInterface(i.X.Type()) { // one with a nil pointer is not nil
		do = calc.Equal
	}

	to, x, y := u.register(i), u.register(i.X), u.register(i.Y)
	u.emit(do, to, x, y, 0)
	if i.Op == token.NEQ {
		u.emit(calc.XorK, to, to, 0, 1)
	}
}

func (u *unit) arithmetic(i *ssa.BinOp) {
	a, op, b := i.X, i.Op, i.Y
	kind, to := u.config.Kind(a.Type()), u.register(i)
	if op == token.GTR || op == token.GEQ {
		a, op, b = b, flow.Mirrored[op], a
	}
	if do, ok := float32Operations[op]; ok && kind == reflect.Float32 {
		x := u.register(a)
		u.emit(do, to, x, u.register(b), 0)
		return
	}
	if isFloat(kind) {
		not := op == token.NEQ
		if not {
			op = token.EQL
		}
		x := u.widened(a)
		u.emit(floatOperations[op], to, x, u.widened(b), 0)
		if not {
			u.emit(calc.XorK, to, to, 0, 1)
		}
		return
	}
	not := op == token.NEQ || op == token.LEQ
	switch op {
	case token.NEQ:
		op = token.EQL
	case token.LEQ:
		a, op, b = b, token.LSS, a
	case token.SUB:
		if n, ok := u.number(b); ok {
			u.emit(calc.AddK, to, u.register(a), 0, -n)
			u.extend(to, kind)
			return
		}
	case token.SHL, token.SHR:
		if u.mayBeNegative(b) { // such a count panics
			at := u.emit(calc.IfGreaterEqualK, 0, u.register(b), 0, 0)
			u.emit(calc.Fail, 0, 0, 0, 0)
			u.code[at].To = int32(len(u.code))
		}
	}
	if _, ok := a.(*ssa.Const); ok && flow.Mirrored[op] == op {
		a, b = b, a
	}
	o, signed := operations[op], kind < reflect.Uint && kind != reflect.Bool
	do, doK := o.unsigned, o.unsignedK
	if signed {
		do, doK = o.signed, o.signedK
	}
	x := u.register(a)
	if n, ok := u.number(b); ok && doK != 0 {
		u.emit(doK, to, x, 0, n)
	} else {
		u.emit(do, to, x, u.register(b), 0)
	}
	if not {
		u.emit(calc.XorK, to, to, 0, 1)
	}
	switch op {
	case token.ADD, token.SUB, token.MUL, token.SHL, token.QUO:
		u.extend(to, kind)
	}
}

// mayBeNegative reports whether an integer may be below 0. Package ssa replaces a variable that
// never changes with its constant, so a constant can have a value that the type checker forbids.
func (u *unit) mayBeNegative(x ssa.Value) bool {
	n, isNumber := u.number(x)
	return u.config.Kind(x.Type()) < reflect.Uint && (!isNumber || n < 0)
}

// extend sign- or zero-extends a result of a narrow integer kind to 64 bits.
func (u *unit) extend(r int, kind reflect.Kind) {
	switch kind {
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Uint8, reflect.Uint16, reflect.Uint32:
		u.emit(calc.Extend, r, r, int(kind), 0)
	}
}

func (u *unit) unop(i *ssa.UnOp) {
	if i.Op == token.MUL {
		u.dereference(i)
		return
	}

	to, kind := u.register(i), u.config.Kind(i.Type())
	switch {
	case i.Op == token.NOT:
		u.emit(calc.XorK, to, u.register(i.X), 0, 1)
	case i.Op == token.SUB && kind == reflect.Float64:
		u.emit(calc.XorK, to, u.register(i.X), 0, math.MinInt64)
	case i.Op == token.SUB && kind == reflect.Float32:
		u.emit(calc.XorK, to, u.register(i.X), 0, 1<<31)
	case i.Op == token.SUB:
		u.emit(calc.MulK, to, u.register(i.X), 0, -1)
		u.extend(to, kind)
	default:
		u.emit(calc.XorK, to, u.register(i.X), 0, -1)
		u.extend(to, kind)
	}
}

func (u *unit) convert(i *ssa.Convert) {
	if isString(i.Type()) {
		u.callNative(i, i.X)
		return
	}

	to := u.register(i)
	a, b := u.config.Kind(i.X.Type()), u.config.Kind(i.Type())
	switch {
	case a == b:
		u.emit(calc.MoveNumber, to, u.register(i.X), 0, 0)
	case a == reflect.Float32 && b == reflect.Float64:
		u.emit(calc.Widen, to, u.register(i.X), 0, 0)
	case isFloat(a):
		u.emit(calc.ToNumber, to, u.widened(i.X), int(b), 0)
	case isFloat(b):
		u.emit(toFloat(a, b), to, u.register(i.X), 0, 0)
	default:
		u.emit(calc.Extend, to, u.register(i.X), int(b), 0)
	}
}

// toFloat returns the opcode that converts an integer to a float.
func toFloat(from, to reflect.Kind) calc.Do {
	switch isSigned := from < reflect.Uint; {
	case to == reflect.Float32 && isSigned:
		return calc.IntToFloat32
	case to == reflect.Float32:
		return calc.UintToFloat32
	case isSigned:
		return calc.FromInt
	}
	return calc.FromUint
}
