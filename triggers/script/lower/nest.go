package lower

import (
	"go/constant"
	"go/token"
	"go/types"
	"reflect"
	"strings"
	"unicode"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/script/internal/flow"
	"github.com/wakefs/wakefs/triggers/script/internal/varcheck"
)

// A number that is used once, soon after it is computed, is written as a subexpression of its user,
// because every variable and every statement costs the interpreter time. The interpreter evaluates
// nested numeric expressions correctly.

// nest finds the values to write as subexpressions.
func (f *body) nest() {
	for _, b := range f.fn.Blocks {
		for i, in := range b.Instrs {
			x, ok := in.(ssa.Value)
			if !ok || !f.nestable(x) {
				continue
			}
			user := (*x.Referrers())[0]
			if user.Block() == b && f.takesExpression(user, x) && (!f.reads(x) || noWritesBefore(b.Instrs[i+1:], user)) {
				f.nested[x] = true
			}
		}
		for i := len(b.Instrs) - 1; i >= 0; i-- {
			if call, ok := b.Instrs[i].(*ssa.Call); ok && f.nestableCall(call, b.Instrs[i+1:]) {
				f.nested[call] = true
			}
		}
	}
}

// nestableCall reports whether a call of an interpreted function can be nested in the expression
// that uses its result. Every instruction in between must belong to that expression and be unable
// to panic. after holds the instructions that follow the call.
func (f *body) nestableCall(x *ssa.Call, after []ssa.Instruction) bool {
	fn, _ := f.target(&x.Call)
	if fn == nil || isCompiled(fn) || f.aliased[x] || f.inlined[x] != nil || f.numeric[x] != 0 || !f.own(fn) ||
		len(*x.Referrers()) != 1 || f.negativeZeroGuard(fn, &x.Call) != "" {
		return false
	}
	if r := f.rep(x.Type()); !numeric(r) {
		return false
	}
	switch user := (*x.Referrers())[0].(type) {
	case *ssa.BinOp:
		if user.X == user.Y || user.Op.Precedence() < token.ADD.Precedence() || user.Op == token.SHL ||
			user.Op == token.SHR {
			return false
		}
	case *ssa.Return:
		if len(user.Results) != 1 || f.caller != nil || f.deferring {
			return false
		}
	default:
		return false
	}
	root := f.root(x)
	for _, in := range after {
		if in == root {
			return true
		}
		switch v := in.(type) {
		case *ssa.DebugRef:
		case *ssa.BinOp:
			if !f.nested[v] || f.root(v) != root {
				return false
			}
		case *ssa.Call:
			if _, builtin := v.Call.Value.(*ssa.Builtin); builtin || !f.nested[v] || f.root(v) != root {
				return false
			}
		default:
			return false
		}
	}
	return false
}

// root returns the instruction whose statement contains the nested value x.
func (f *body) root(x ssa.Value) ssa.Instruction {
	user := (*x.Referrers())[0]
	for {
		v, ok := user.(ssa.Value)
		if !ok || !f.nested[v] {
			return user
		}
		user = (*v.Referrers())[0]
	}
}

// nestable reports whether x has a single use, no side effects, and a type that the interpreter
// computes with natively.
func (f *body) nestable(x ssa.Value) bool {
	if _, isTuple := x.Type().(*types.Tuple); isTuple || x.Referrers() == nil || len(*x.Referrers()) != 1 || f.fused[x] ||
		f.aliased[x] {
		return false
	}
	if r := f.rep(x.Type()); !r.basic() || r.kind > reflect.Float64 {
		return false
	}
	switch x := x.(type) {
	case *ssa.BinOp:
		switch x.Op {
		case token.ADD, token.SUB, token.MUL, token.AND, token.OR, token.XOR, token.AND_NOT:
			return true
		case token.QUO, token.REM, token.SHL, token.SHR:
			c, ok := x.Y.(*ssa.Const)
			return ok && constant.Sign(c.Value) > 0
		case token.LSS, token.LEQ, token.GTR, token.GEQ, token.EQL, token.NEQ:
			r := f.rep(x.X.Type())
			_, isReturned := (*x.Referrers())[0].(*ssa.Return)
			return isReturned && r.basic() && (r.kind <= reflect.Float64 || r.kind == reflect.String)
		}
	case *ssa.Lookup:
		return !x.CommaOk
	case *ssa.UnOp:
		// a nested *p would not panic on nil
		return x.Op == token.MUL && f.rep(x.Type()).kind != reflect.Bool && (f.fused[x.X] || neverNil(x.X))
	case *ssa.Call:
		b, ok := x.Call.Value.(*ssa.Builtin)
		return ok && (b.Name() == "len" || b.Name() == "cap")
	}
	return false
}

// reads reports whether x reads memory, so that its value depends on when it is evaluated.
func (f *body) reads(x ssa.Value) bool {
	switch x := x.(type) {
	case *ssa.BinOp:
		return f.nested[x.X] && f.reads(x.X) || f.nested[x.Y] && f.reads(x.Y)
	case *ssa.UnOp, *ssa.Lookup:
		return true
	case *ssa.Call: // the length of a map or channel changes
		switch x.Call.Args[0].Type().Underlying().(type) {
		case *types.Map, *types.Chan:
			return true
		}
	}
	return false
}

// noWritesBefore reports whether user occurs in list before any instruction that may write memory.
func noWritesBefore(list []ssa.Instruction, user ssa.Instruction) bool {
	for _, in := range list {
		if in == user {
			return true
		}
		switch in := in.(type) {
		case *ssa.DebugRef, *ssa.BinOp, *ssa.FieldAddr, *ssa.IndexAddr, *ssa.Field, *ssa.Index, *ssa.Extract,
			*ssa.ChangeType, *ssa.Convert, *ssa.Lookup:
		case *ssa.UnOp:
			if in.Op == token.ARROW {
				return false
			}
		case *ssa.Call:
			if b, ok := in.Call.Value.(*ssa.Builtin); !ok || b.Name() != "len" && b.Name() != "cap" {
				return false
			}
		default:
			return false
		}
	}
	return false
}

// takesExpression reports whether the code for an instruction mentions its operand x exactly once.
func (f *body) takesExpression(in ssa.Instruction, x ssa.Value) bool {
	switch i := in.(type) {
	case *ssa.BinOp:
		switch i.Op {
		case token.SHL, token.SHR:
			return i.X == x && i.Y != x
		}
		return i.X != i.Y
	case *ssa.Store:
		return i.Val == x && f.unwritten[i] == nil
	case *ssa.MapUpdate:
		return i.Value == x && i.Key != x
	case *ssa.Return:
		_, isCall := x.(*ssa.Call)
		return !isCall || len(i.Results) == 1 // the interpreter returns len(x) as the first result
	case *ssa.Call:
		b, _ := x.Type().Underlying().(*types.Basic)
		// see negativeZeroGuard
		if _, isBuiltin := i.Call.Value.(*ssa.Builtin); isBuiltin || f.inlined[i] != nil || f.devirtualized[i] != nil ||
			b != nil && b.Info()&types.IsFloat != 0 {
			return false
		}
		n := 0
		for _, a := range i.Call.Args {
			if a == x {
				n++
			}
		}
		return n == 1
	}
	return false
}

// operand returns x as an operand of op, as a literal if that is allowed. It adds parentheses only
// where needed, because they cost the interpreter a step.
func (f *body) operand(x ssa.Value, literal bool, op token.Token, right bool) string {
	text := f.value(x, literal)
	if text == "0" && (op == token.QUO || op == token.REM) {
		return f.v(x) // the interpreter rejects division by a literal 0
	}
	if f.binds(x, op, right) {
		return text
	}
	return "(" + text + ")"
}

// binds reports whether x needs no parentheses as an operand of op.
func (f *body) binds(x ssa.Value, op token.Token, right bool) bool {
	inner, ok := x.(*ssa.BinOp)
	return !ok || !f.nested[x] || inner.Op.Precedence() > op.Precedence() ||
		!right && inner.Op.Precedence() == op.Precedence()
}

// compute writes v = x op y for an operator whose result has the type of x. Where possible it
// accumulates in v, which avoids temporaries.
func (f *body) compute(v string, i *ssa.BinOp) {
	a, op, b := f.sides(i)
	y := f.operand(b, true, op, true)
	alone := y
	if !f.binds(b, op, true) {
		alone = y[1 : len(y)-1]
	}
	if x, ok := a.(*ssa.BinOp); ok && f.nested[x] && !mentions(y, v) {
		f.compute(v, x)
		f.p("%s %s= %s", v, op, alone)
		return
	}
	x := f.operand(a, false, op, false)
	if sameVariable(x, v) {
		f.set(v, x)
		f.p("%s %s= %s", v, op, alone)
		return
	}
	f.p("%s = %s %s %s", v, x, op, y)
}

// sides returns the operands and the operator of i, swapped if that moves a constant to the right,
// where it may be a literal.
func (f *body) sides(i *ssa.BinOp) (ssa.Value, token.Token, ssa.Value) {
	op, ok := flow.Mirrored[i.Op]
	if ok && f.constantOf(i.X) != nil && f.constantOf(i.Y) == nil && numeric(f.rep(i.X.Type())) {
		return i.Y, op, i.X
	}
	return i.X, i.Op, i.Y
}

// constantOf returns x as a constant, looking through the parameters of inlined calls, or nil.
func (f *body) constantOf(x ssa.Value) *ssa.Const {
	for f.args[x] != nil {
		f, x = f.caller, f.args[x]
	}
	c, _ := x.(*ssa.Const)
	return c
}

// mentions reports whether an expression refers to the named variable.
func mentions(expression, name string) bool {
	name = varcheck.Plain(name)
	for _, word := range strings.FieldsFunc(varcheck.Plain(expression), func(r rune) bool {
		return r != '_' && !unicode.IsLetter(r) && !unicode.IsDigit(r)
	}) {
		if word == name {
			return true
		}
	}
	return false
}

// updates reports whether a store updates a number in place, like x[i] += y, and returns the
// operator and y.
func (f *body) updates(i *ssa.Store) (op, y string, ok bool) {
	sum, ok := i.Val.(*ssa.BinOp)
	if !ok || !f.nested[sum] || !f.nested[sum.X] || f.v(sum.X) != f.place(i.Addr) {
		return "", "", false
	}
	return sum.Op.String(), f.value(sum.Y, true), true
}

// expression returns the text of a nested value.
func (f *body) expression(x ssa.Value) string {
	switch x := x.(type) {
	case *ssa.BinOp:
		a, op, b := f.sides(x)
		return f.operand(a, false, op, false) + " " + op.String() + " " + f.operand(b, true, op, true)
	case *ssa.UnOp:
		if f.fused[x.X] {
			return f.element(x.X)
		}
		return f.place(x.X)
	case *ssa.Lookup:
		return f.v(x.X) + "[" + f.v(x.Index) + "]"
	case *ssa.Call:
		if _, builtin := x.Call.Value.(*ssa.Builtin); !builtin {
			return f.called(x).String()
		}
		if n, fixed := f.length(x.Call.Args[0]); fixed >= 0 {
			return n
		}
		return x.Call.Value.Name() + "(" + f.v(x.Call.Args[0]) + ")"
	}
	panic("no expression")
}
