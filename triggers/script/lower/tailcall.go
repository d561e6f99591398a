package lower

import (
	"fmt"
	"go/token"
	"go/types"
	"reflect"

	"golang.org/x/tools/go/ssa"
)

// Tail-call elimination. A self-recursive tail call, as in return gcd(b, a%b), becomes a jump to
// the start of the function. So does a call whose result is only added or multiplied, as in return
// 1 + length(l.next), with an accumulator variable. That is valid because these integer operations
// are associative and commutative.

// tail is a return statement with a self-recursive tail call.
type tail struct {
	call    *ssa.Call
	operand ssa.Value // the value to accumulate, or nil
}

// tails describes the tail calls of a function.
type tails struct {
	tails map[*ssa.Return]tail
	op    token.Token // the operator of all accumulating calls
	sum   string      // the accumulator variable, or ""
}

// findTails finds the tail calls to eliminate.
func (f *body) findTails() {
	f.tails.tails = map[*ssa.Return]tail{}
	if f.caller != nil || f.deferring || f.fn.Recover != nil || f.recovers(f.fn) || len(f.fn.FreeVars) > 0 {
		return
	}
	for _, b := range f.fn.Blocks {
		r, ok := b.Instrs[len(b.Instrs)-1].(*ssa.Return)
		if !ok {
			continue
		}
		t, sum := f.tailOf(r)
		if t.call == nil || sum != nil && f.op != 0 && f.op != sum.Op {
			continue
		}
		if sum != nil {
			f.op, f.aliased[sum] = sum.Op, true
		}
		f.tails.tails[r], f.aliased[t.call] = t, true
		for _, u := range *t.call.Referrers() {
			if e, ok := u.(*ssa.Extract); ok {
				f.aliased[e] = true
			}
		}
	}
	if f.op != 0 {
		f.sum = f.fresh(f.typ(f.fn.Signature.Results().At(0).Type()))
	}
}

// tailOf returns the recursive call whose results r returns, and the operation applied to them, if
// any. Nothing else may happen between the call and the return.
func (f *body) tailOf(r *ssa.Return) (t tail, sum *ssa.BinOp) {
	list := r.Block().Instrs
	used := 0 // results of the call that are returned
	for k := len(list) - 2; k >= 0 && t.call == nil; k-- {
		switch i := list[k].(type) {
		case *ssa.DebugRef:
		case *ssa.Extract:
			if i.Index >= len(r.Results) || r.Results[i.Index] != i || len(*i.Referrers()) != 1 {
				return tail{}, nil
			}
			used++
		case *ssa.BinOp:
			if sum != nil || len(r.Results) != 1 || r.Results[0] != i || len(*i.Referrers()) != 1 || !f.sums(i) {
				return tail{}, nil
			}
			sum = i
		case *ssa.Call:
			t.call = i
		default:
			return tail{}, nil
		}
	}
	if t.call == nil || t.call.Call.IsInvoke() || t.call.Call.StaticCallee() != f.fn || !f.canReassign(t.call) {
		return tail{}, nil
	}
	switch refs := *t.call.Referrers(); {
	case sum != nil:
		if len(refs) != 1 || (sum.X == ssa.Value(t.call)) == (sum.Y == ssa.Value(t.call)) {
			return tail{}, nil
		}
		t.operand = sum.X
		if t.operand == ssa.Value(t.call) {
			t.operand = sum.Y
		}
	case len(r.Results) == 0:
		// keep the call, so that infinite recursion runs out of memory instead of looping
		return tail{}, nil
	case len(r.Results) == 1:
		if len(refs) != 1 || r.Results[0] != ssa.Value(t.call) {
			return tail{}, nil
		}
	case used != len(r.Results):
		return tail{}, nil
	}
	return t, sum
}

func (f *body) sums(i *ssa.BinOp) bool {
	b, ok := i.Type().Underlying().(*types.Basic)
	return ok && b.Info()&types.IsInteger != 0 && (i.Op == token.ADD || i.Op == token.MUL)
}

// canReassign reports whether the arguments of c can be assigned to the parameters. The interpreter
// rebinds function variables instead of assigning to them.
func (f *body) canReassign(c *ssa.Call) bool {
	for k, p := range f.fn.Params {
		if c.Call.Args[k] != ssa.Value(p) && (f.rep(p.Type()).kind == reflect.Func || hasFloat(p.Type())) {
			return false
		}
	}
	return true
}

// tailCall writes a tail call as assignments to the parameters and a jump.
func (f *body) tailCall(t tail) {
	if t.operand != nil {
		f.p("%s %s= %s", f.sum, f.op, f.lit(t.operand))
	}
	var moves []move
	for k, p := range f.fn.Params {
		if x := t.call.Call.Args[k]; x != ssa.Value(p) {
			moves = append(moves, move{f.v(p), f.lit(x), f.typ(p.Type())})
		}
	}
	for k := range moves {
		for _, earlier := range moves[:k] {
			if mentions(moves[k].src, earlier.dst) {
				v := f.fresh(moves[k].typ)
				f.p("%s = %s", v, moves[k].src)
				moves[k].src = v
				break
			}
		}
	}
	for _, m := range moves {
		f.p("%s = %s", m.dst, m.src)
	}
	f.p("goto AGAIN")
}

// withTailPrologue prepends the target of tail calls, and the accumulator's initialization, to a
// function's text.
func (f *body) withTailPrologue(text string) string {
	if len(f.tails.tails) == 0 {
		return text
	}
	text = "AGAIN:\n" + text
	if f.sum != "" {
		text = fmt.Sprintf("\t%s = %d\n", f.sum, map[token.Token]int{token.ADD: 0, token.MUL: 1}[f.op]) + text
	}
	return text
}
