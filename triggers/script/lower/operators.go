package lower

import (
	"cmp"
	"fmt"
	"go/constant"
	"go/token"
	"go/types"
	"reflect"
	"strconv"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/internal/optimization"
	"github.com/wakefs/wakefs/triggers/script/internal/flow"
	"github.com/wakefs/wakefs/triggers/script/object"
)

func (f *body) binop(i *ssa.BinOp) {
	a, op, b := f.sides(i)
	x, y := f.operand(a, false, op, false), f.operand(b, true, op, true)
	r := f.rep(i.X.Type())
	switch i.Op {
	case token.EQL, token.NEQ:
		if f.compareInterfaces(i, x, y) {
			return
		}
		if r.kind == reflect.Interface {
			f.mark(i.Pos()) // the dynamic type may not be comparable
		}
	case token.SHL, token.SHR:
		if !f.nonNegative(i.Y, 0) {
			f.fail(y+" < 0", i.Pos(), "rt.PanicShift()")
		}
	case token.QUO, token.REM:
		if _, isConst := i.Y.(*ssa.Const); !isConst && r.kind <= reflect.Uintptr {
			f.mark(i.Pos())
		}
	}
	// one type is assignable to the other
	if o := f.rep(i.Y.Type()); r != o && (i.Op == token.EQL || i.Op == token.NEQ) {
		if r.kind == reflect.Chan { // the directions differ
			receive := f.typ(types.NewChan(types.RecvOnly, i.X.Type().Underlying().(*types.Chan).Elem()))
			x, y = receive+"("+x+")", receive+"("+y+")"
		} else {
			t := f.fresh(f.spell(r))
			f.p("%s = %s", t, f.conversion(i.X.Type(), i.Y.Type(), y))
			y = t
		}
	}
	if flow.IsBranchCond(i) {
		f.cond = fmt.Sprintf("%s %s %s", x, op, y)
		return
	}
	v := f.v(i)
	if numeric(r) && i.Op.Precedence() > token.LSS.Precedence() {
		f.compute(v, i)
		return
	}
	f.p("%s = %s %s %s", v, x, op, y)
}

var errorType = types.Universe.Lookup("error").Type()

// compareInterfaces writes the comparisons with nil, and those of interfaces whose values may be
// wrapped in different ways.
func (f *body) compareInterfaces(i *ssa.BinOp, x, y string) bool {
	r := f.rep(i.X.Type())
	isNil := func(v ssa.Value) bool {
		c, ok := v.(*ssa.Const)
		return ok && c.Value == nil && r.kind != reflect.Struct && r.kind != reflect.Array
	}
	if isNil(i.X) && !isNil(i.Y) {
		x = f.v(i.Y)
	}
	switch {
	case (isNil(i.X) || isNil(i.Y)) && flow.IsBranchCond(i):
		f.cond = fmt.Sprintf("%s %s nil", x, i.Op)
	case isNil(i.X) || isNil(i.Y):
		f.p("%s = %s %s nil", f.v(i), x, i.Op)
	case r.kind == reflect.Interface && (r != f.rep(i.Y.Type()) || r != f.any && r != f.rep(errorType)):
		f.mark(i.Pos())
		f.p("%s = rt.Same(%s, %s)", f.v(i), x, y)
		if i.Op == token.NEQ {
			f.p("%s = !%s", f.v(i), f.v(i))
		}
	default:
		return false
	}
	return true
}

// roundOnce names the functions of package rt that convert the integers of 64 bits to a float32.
// The interpreter would round them to a float64 first.
var roundOnce = map[reflect.Kind]string{
	reflect.Int: "IntToFloat32", reflect.Int64: "IntToFloat32",
	reflect.Uint: "UintToFloat32", reflect.Uint64: "UintToFloat32", reflect.Uintptr: "UintToFloat32",
}

// wideKind returns the kind of 64 bits that holds all values of an integer kind.
func wideKind(k reflect.Kind) reflect.Kind {
	if k >= reflect.Uint {
		return reflect.Uint64
	}
	return reflect.Int64
}

func (f *body) convert(to, from ssa.Value) {
	if f.rep(from.Type()).kind == reflect.UnsafePointer || f.rep(to.Type()).kind == reflect.UnsafePointer {
		f.refuse(to.Pos(), "unsafe.Pointer is not available to scripts")
		return
	}
	a, b := f.rep(from.Type()), f.rep(to.Type())
	if a != b && a.kind == reflect.Pointer && types.IsInterface(elem(from)) {
		f.refuse(to.Pos(), "scripts cannot convert %s to %s; convert the interface instead of its address", from.Type(), to.Type())
		return
	}
	if name := roundOnce[a.kind]; name != "" && b.kind == reflect.Float32 {
		f.p("%s = %s(rt.%s(%s(%s)))", f.v(to), f.spell(b), name, wideKind(a.kind), f.v(from))
		return
	}
	if a != b && numeric(a) && numeric(b) {
		// The interpreter computes in the type of the destination, whatever the types of the
		// operands. That takes a fifth of the time of its conversions, which use package reflect.
		f.p("%s = %s - 0", f.v(to), f.v(from))
		return
	}
	v := f.v(to)
	f.p("%s = %s", v, f.conversion(to.Type(), from.Type(), f.v(from)))
	if c, ok := from.(*ssa.Const); ok && c.Value != nil && c.Value.Kind() == constant.String &&
		f.rep(to.Type()).kind == reflect.Slice {
		f.p("%s = %s[:len(%s):len(%s)]", v, v, v, v) // a converted constant has no spare capacity
	}
}

// conversion returns an expression that converts variable v between two types.
func (f *body) conversion(to, from types.Type, v string) string {
	switch {
	case f.rep(from) == f.rep(to):
		return v
	case types.IsInterface(to):
		return f.changeInterface(to, from, v)
	case f.foreign(from) != f.foreign(to) && isStruct(from):
		return f.symbol(fmt.Sprint("C", f.id(from), "_", f.id(to)),
			object.Symbol{Op: object.Convert, Type: f.id(from), To: f.id(to)}) + "(" + v + ")"
	}
	return f.typ(to) + "(" + v + ")"
}

// isStruct reports whether t is a struct or a pointer to one.
func isStruct(t types.Type) bool {
	t = t.Underlying()
	if p, ok := t.(*types.Pointer); ok {
		t = p.Elem().Underlying()
	}
	_, ok := t.(*types.Struct)
	return ok
}

// numeric reports whether r is a built-in integer or floating-point type.
func numeric(r *rep) bool { return r.basic() && r.kind >= reflect.Int && r.kind <= reflect.Float64 }

// length returns an expression for the length of x, and its value for an array or else -1.
func (f *body) length(x ssa.Value) (text string, fixed int64) {
	t := x.Type().Underlying()
	if p, ok := t.(*types.Pointer); ok {
		t = p.Elem().Underlying()
	}
	if a, ok := t.(*types.Array); ok {
		return strconv.FormatInt(a.Len(), 10), a.Len()
	}
	return "len(" + f.v(x) + ")", -1
}

// checkIndex writes a bounds check. The interpreter detects a bad index by itself, but its panic
// message lacks the index and the length.
func (f *body) checkIndex(x, index ssa.Value, in ssa.Instruction) {
	n, fixed := f.length(x)
	at := f.linearOf(index)
	if at.base == nil && at.offset >= 0 && at.offset < fixed {
		return
	}
	if !f.own(f.fn) { // packages such as slices validate their arguments
		return
	}

	i := f.integer(index)
	isBelowEnd := f.less(at, f.lengthOf(x), in)
	isNatural := f.nonNegative(index, 0) || f.isSortIndex(index) || f.less(linear{offset: -1}, at, in)
	statement := fmt.Sprintf("rt.PanicIndex(%s, %s)", i, n)
	if f.mayExceedInt(index) {
		isNatural, statement = isBelowEnd, fmt.Sprintf("rt.PanicUintIndex(%s, %s)", i, n)
	}

	if !isNatural {
		f.fail(i+" < 0", in.Pos(), statement)
	}
	if !isBelowEnd {
		f.fail(i+" >= "+n, in.Pos(), statement)
	}
}

// mayExceedInt reports whether x, which may be nil, is unsigned and may be negative as an int.
func (f *body) mayExceedInt(x ssa.Value) bool {
	return x != nil && f.rep(x.Type()).kind >= reflect.Uint && f.bits(x, 0) > 63
}

// isSortIndex reports whether x is a parameter of a function that is passed only to package sort,
// whose indexes are never negative.
func (f *body) isSortIndex(x ssa.Value) bool {
	if _, ok := x.(*ssa.Parameter); !ok || f.fn.Parent() == nil || !f.does(optimization.BoundsChecks) {
		return false
	}
	for _, b := range f.fn.Parent().Blocks {
		for _, in := range b.Instrs {
			c, isCall := in.(*ssa.Call)
			for _, o := range in.Operands(nil) {
				closure, ok := (*o).(*ssa.MakeClosure)
				if *o != f.fn && (!ok || closure.Fn != f.fn) {
					continue
				}
				if _, making := in.(*ssa.MakeClosure); making {
					continue
				}
				if !isCall {
					return false
				}
				if fn := c.Call.StaticCallee(); fn == nil || fn.Pkg == nil || fn.Pkg.Pkg.Path() != "sort" {
					return false
				}
			}
		}
	}
	return true
}

// integer returns an index as an int.
func (f *body) integer(x ssa.Value) string {
	if f.isInt(x) {
		return f.lit(x)
	}
	t := f.fresh("int")
	f.p("%s = int(%s)", t, f.v(x))
	return t
}

// bound is like integer for a bound of a slice expression, given the preceding bound. The
// interpreter rejects literal bounds that are out of order.
func (f *body) bound(x, before ssa.Value) string {
	_, literal := x.(*ssa.Const)
	if _, both := before.(*ssa.Const); literal && both && f.isInt(x) {
		return f.v(x)
	}
	return f.integer(x)
}

// isMakeSlice reports whether x is the array that package ssa allocates and slices for a make with
// a constant capacity. The interpreter would allocate that array on every call of the function,
// whichever path it takes.
func isMakeSlice(x ssa.Value) bool {
	a, ok := x.(*ssa.Alloc)
	if !ok || a.Comment != "makeslice" || len(*a.Referrers()) != 1 { // a variable may have that name
		return false
	}

	s, ok := (*a.Referrers())[0].(*ssa.Slice)
	return ok && s.Block() == a.Block() && s.Low == nil && s.High != nil && s.Max == nil
}

func (f *body) slice(i *ssa.Slice) {
	made, x := isMakeSlice(i.X), ""
	if !made {
		x = f.v(i.X)
	}
	n, fixed := f.length(i.X)
	if made {
		f.mark(i.Pos())
	} else if fixed >= 0 { // a pointer to an array
		f.mark(i.Pos())
		x = "(*" + x + ")"
	}
	lo, hi, limit := "0", n, ""
	if i.Low != nil {
		lo = f.integer(i.Low)
	}
	if i.High != nil {
		hi = f.bound(i.High, i.Low)
		// the interpreter rejects the literal, as in make([]int, 2, 1)
		if c, err := strconv.ParseInt(hi, 10, 64); err == nil && fixed >= 0 && c > fixed {
			hi = f.v(i.High)
		}
	}
	if i.Max != nil {
		limit = f.bound(i.Max, i.High)
	}
	f.checkSlice(i, x, lo, hi, limit)
	if made {
		f.p("%s = make(%s, %s, %d)", f.v(i), f.typ(i.Type()), hi, fixed)
		return
	}
	if i.Low == nil && i.Max == nil {
		lo = ""
	}
	if i.High == nil {
		hi = ""
	}
	if limit != "" {
		limit = ":" + limit
	}
	f.p("%s = %s[%s:%s%s]", f.v(i), x, lo, hi, limit)
}

// checkSlice writes the bounds checks of a slice expression, so that a panic reports the numbers.
func (f *body) checkSlice(i *ssa.Slice, x, lo, hi, limit string) {
	made := isMakeSlice(i.X)
	max, panics := cmp.Or(limit, "0"), "PanicSlice"
	if f.mayExceedInt(i.Low) || f.mayExceedInt(i.High) || f.mayExceedInt(i.Max) {
		panics = "PanicUintSlice"
	}
	bounds := 1
	if i.Max != nil {
		bounds = 3
	} else if i.High != nil {
		bounds = 2
	}

	less := func(a, b string) { // panics if a < b
		na, err1 := strconv.Atoi(a)
		nb, err2 := strconv.Atoi(b)
		if err1 == nil && err2 == nil && na >= nb {
			return
		}
		if made {
			f.fail(a+" < "+b, i.Pos(), fmt.Sprintf("rt.PanicMake(%s)", hi))
			return
		}
		f.fail(a+" < "+b, i.Pos(), fmt.Sprintf("rt.%s(%s, %s, %s, %s, %d)", panics, x, lo, hi, max, bounds))
	}
	capacity, _ := f.length(i.X)
	if f.rep(i.X.Type()).kind == reflect.Slice {
		capacity = "cap(" + x + ")"
	}
	if i.Max != nil {
		less(capacity, limit)
		less(limit, "0")
		capacity = limit
	}
	last, zero := f.lengthOf(i.X), linear{}
	if i.High != nil {
		h := f.linearOf(i.High)
		if i.Max != nil || !f.less(h, last.plus(1), i) {
			less(capacity, hi)
		}
		if f.mayExceedInt(i.High) || !f.nonNegative(i.High, 1) && !f.less(zero, h.plus(1), i) {
			less(hi, "0")
		}
		last = h
	}
	if i.Low != nil {
		l := f.linearOf(i.Low)
		if !f.less(l, last.plus(1), i) {
			less(hi, lo)
		}
		if f.mayExceedInt(i.Low) || !f.nonNegative(i.Low, 1) && !f.less(zero, l.plus(1), i) {
			less(lo, "0")
		}
	}
}
