package calcgen

import (
	"go/token"
	"go/types"
	"math"
	"reflect"
	"slices"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/script/calc"
	"github.com/wakefs/wakefs/triggers/script/internal/flow"
)

// Instruction selection for operators and calls.

// arrays allocates the arrays of fn once, ahead of its loops. It skips arrays that are sliced,
// because a slice from an earlier iteration may still refer to one.
func (w *Compiler) arrays(fn *ssa.Function) {
	for _, b := range fn.Blocks {
		for _, in := range b.Instrs {
			a, ok := in.(*ssa.Alloc)
			if ok && !panics(b) && !neverSet(a) && !sliced(a) {
				w.array(a)
			}
		}
	}
}

func sliced(a *ssa.Alloc) bool {
	return slices.ContainsFunc(*a.Referrers(), func(r ssa.Instruction) bool { _, ok := r.(*ssa.Slice); return ok })
}

func (w *Compiler) array(a *ssa.Alloc) {
	elem, _ := w.scratch(a)
	_, size := calc.SetAt(elem)
	n := w.fresh()
	w.emit(calc.Set, n, 0, 0, a.Type().Underlying().(*types.Pointer).Elem().Underlying().(*types.Array).Len())
	w.emit(calc.Make, w.register(a), n, 0, int64(size))
}

// numbersOf returns the arguments of a call that are passed in registers: all except functions.
func numbersOf(call *ssa.Call) (list []ssa.Value) {
	for _, a := range call.Call.Args {
		if !isFunc(a.Type()) {
			list = append(list, a)
		}
	}
	return list
}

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

func (w *Compiler) binop(i *ssa.BinOp) {
	a, op, b := i.X, i.Op, i.Y
	kind, to := w.config.Kind(a.Type()), w.register(i)
	if op == token.GTR || op == token.GEQ {
		a, op, b = b, flow.Mirrored[op], a
	}
	if kind == reflect.Float64 {
		not := op == token.NEQ
		if not {
			op = token.EQL
		}
		x := w.register(a)
		w.emit(floatOperations[op], to, x, w.register(b), 0)
		if not {
			w.emit(calc.XorK, to, to, 0, 1)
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
		if n, ok := w.number(b); ok {
			w.emit(calc.AddK, to, w.register(a), 0, -n)
			w.extend(to, kind)
			return
		}
	case token.SHL, token.SHR:
		if w.config.Kind(b.Type()) < reflect.Uint && !w.isConst(b) { // a negative count panics
			at := w.emit(calc.IfGreaterEqualK, 0, w.register(b), 0, 0)
			w.emit(calc.Fail, 0, 0, 0, 0)
			w.code[at].To = int32(len(w.code))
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
	x := w.register(a)
	if n, ok := w.number(b); ok && doK != 0 {
		w.emit(doK, to, x, 0, n)
	} else {
		w.emit(do, to, x, w.register(b), 0)
	}
	if not {
		w.emit(calc.XorK, to, to, 0, 1)
	}
	switch op {
	case token.ADD, token.SUB, token.MUL, token.SHL, token.QUO:
		w.extend(to, kind)
	}
}

// extend sign- or zero-extends a result of a narrow integer kind to 64 bits.
func (w *Compiler) extend(r int, kind reflect.Kind) {
	switch kind {
	case reflect.Int8, reflect.Int16, reflect.Int32, reflect.Uint8, reflect.Uint16, reflect.Uint32:
		w.emit(calc.Extend, r, r, int(kind), 0)
	}
}

func (w *Compiler) unop(i *ssa.UnOp) {
	to, kind := w.register(i), w.config.Kind(i.Type())
	switch {
	case i.Op == token.MUL && partOf(i.X) == nil:
		at := i.X.(*ssa.IndexAddr)
		x := w.register(at.X)
		w.emit(calc.At(kind), to, x, w.register(at.Index), 0)
	case i.Op == token.MUL: // a load from memory that is never written
		w.emit(calc.Set, to, 0, 0, 0)
	case i.Op == token.NOT:
		w.emit(calc.XorK, to, w.register(i.X), 0, 1)
	case i.Op == token.SUB && kind == reflect.Float64:
		w.emit(calc.XorK, to, w.register(i.X), 0, math.MinInt64)
	case i.Op == token.SUB:
		w.emit(calc.MulK, to, w.register(i.X), 0, -1)
		w.extend(to, kind)
	default:
		w.emit(calc.XorK, to, w.register(i.X), 0, -1)
		w.extend(to, kind)
	}
}

func (w *Compiler) convert(i, from ssa.Value) {
	to, x := w.register(i), w.register(from)
	a, b := w.config.Kind(from.Type()), w.config.Kind(i.Type())
	switch {
	case a == b:
		w.emit(calc.Move, to, x, 0, 0)
	case a == reflect.Float64:
		w.emit(calc.ToNumber, to, x, int(b), 0)
	case b == reflect.Float64 && a < reflect.Uint:
		w.emit(calc.FromInt, to, x, 0, 0)
	case b == reflect.Float64:
		w.emit(calc.FromUint, to, x, 0, 0)
	default:
		w.emit(calc.Extend, to, x, int(b), 0)
	}
}

func (w *Compiler) slice(i *ssa.Slice) {
	elem, _ := w.listElem(i.Type())
	_, size := calc.SetAt(elem)
	x := w.register(i.X)
	var low, high int
	if i.Low != nil {
		low = w.register(i.Low)
	} else {
		low = w.fresh()
		w.emit(calc.Set, low, 0, 0, 0)
	}
	if i.High != nil {
		high = w.register(i.High)
	} else {
		high = w.fresh()
		w.emit(calc.Len, high, x, 0, 0)
	}
	w.full = w.full || high >= calc.MaxWindow
	w.code[w.emit(calc.Part, w.register(i), x, low, int64(size))].To = int32(high)
}

func (w *Compiler) builtin(i *ssa.Call, name string) {
	to, x := w.register(i), w.register(i.Call.Args[0])
	if name == "len" {
		w.emit(calc.Len, to, x, 0, 0)
		return
	}
	y, do := w.register(i.Call.Args[1]), calc.IfLess
	if k := w.config.Kind(i.Type()); k >= reflect.Uint {
		do = calc.IfLessUint
	}
	least, other := x, y
	if name == "max" {
		least, other = y, x
	}
	t := w.fresh() // the destination may be an argument's register
	w.emit(calc.Move, t, x, 0, 0)
	at := w.emit(do, 0, least, other, 0)
	w.emit(calc.Move, t, y, 0, 0)
	w.code[at].To = int32(len(w.code))
	w.emit(calc.Move, to, t, 0, 0)
}

func (w *Compiler) call(i *ssa.Call) {
	var args []regMove
	for k, a := range numbersOf(i) {
		args = append(args, regMove{inWindow + k, a})
	}
	w.move(args)
	w.calls = append(w.calls, callOf{w.emit(calc.Call, inWindow, 0, 0, 0), i.Call.StaticCallee()})
	if len(*i.Referrers()) == 0 {
		return
	}
	n, to := 1, w.register(i)
	if t, ok := i.Type().(*types.Tuple); ok {
		n = t.Len()
	}
	for k := range n {
		if to+k != inWindow+k {
			w.emit(calc.Move, to+k, inWindow+k, 0, 0)
		}
	}
}
