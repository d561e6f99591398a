package calcgen

import (
	"go/token"
	"math"
	"reflect"
	"slices"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/script/calc"
	"github.com/wakefs/wakefs/triggers/script/internal/flow"
)

// Control flow. Loops are inverted, so that they test their condition at the bottom.

// choose selects the successor that is laid out directly after b.
func (w *Compiler) choose(b *ssa.BasicBlock) {
	w.next = nil
	for _, s := range b.Succs {
		if _, written := w.starts[s]; written || s == b {
			continue
		}
		if w.next == nil {
			w.next = s
		} else {
			w.pending = append(w.pending, s)
		}
	}
}

func (w *Compiler) block(b *ssa.BasicBlock) {
	w.starts[b] = len(w.code)
	if panics(b) {
		w.emit(calc.Fail, 0, 0, 0, 0)
		return
	}
	w.instructions(b)
}

func (w *Compiler) instructions(b *ssa.BasicBlock) {
	for _, in := range b.Instrs {
		switch i := in.(type) {
		case *ssa.BinOp:
			if !flow.IsBranchCond(i) {
				w.binop(i)
			}
		case *ssa.UnOp:
			w.unop(i)
		case *ssa.Convert:
			w.convert(i, i.X)
		case *ssa.ChangeType:
			w.convert(i, i.X)
		case *ssa.Index:
			x := w.register(i.X)
			elem, _ := w.listElem(i.X.Type())
			w.emit(calc.At(elem), w.register(i), x, w.register(i.Index), 0)
		case *ssa.Alloc:
			if elem, ok := w.scratch(i); ok && sliced(i) {
				w.array(i)
			} else if ok && !neverSet(i) && b.Index > 0 {
				_, size := calc.SetAt(elem)
				w.emit(calc.Clear, 0, w.register(i), 0, int64(size))
			}
		case *ssa.MakeSlice:
			elem, _ := w.listElem(i.Type())
			_, size := calc.SetAt(elem)
			n := w.register(i.Len)
			w.emit(calc.Make, w.register(i), n, 0, int64(size))
		case *ssa.Slice:
			w.slice(i)
		case *ssa.Store:
			addr := i.Addr.(*ssa.IndexAddr)
			do, _ := calc.SetAt(w.config.Kind(i.Val.Type()))
			list, index := w.register(addr.X), w.register(addr.Index)
			w.emit(do, w.register(i.Val), list, index, 0)
		case *ssa.Range:
			w.emit(calc.Set, w.register(i), 0, 0, 0)
		case *ssa.Next:
			over := i.Iter.(*ssa.Range)
			w.emit(calc.Rune, w.register(i), w.register(over.X), w.register(over), 0)
		case *ssa.Call:
			if b, ok := i.Call.Value.(*ssa.Builtin); ok {
				w.builtin(i, b.Name())
			} else {
				w.call(i)
			}
		case *ssa.Jump:
			w.jump(b, b.Succs[0], 0)
		case *ssa.If:
			w.branch(i, b)
		case *ssa.Return:
			var moves []regMove
			for k, x := range i.Results {
				moves = append(moves, regMove{k, x})
			}
			w.move(moves)
			w.emit(calc.Return, 0, 0, 0, 0)
		}
	}
}

// regMove is the assignment of a value to a register.
type regMove struct {
	to   int
	from ssa.Value
}

// move emits a parallel move.
func (w *Compiler) move(list []regMove) {
	type pair struct{ to, from int }
	var pairs []pair
	var constants []regMove
	for _, m := range list {
		if _, ok := w.number(m.from); ok {
			constants = append(constants, m)
		} else if r := w.register(m.from); r != m.to {
			pairs = append(pairs, pair{m.to, r})
		}
	}
	for len(pairs) > 0 {
		free := slices.IndexFunc(pairs, func(p pair) bool {
			return !slices.ContainsFunc(pairs, func(o pair) bool { return o != p && o.from == p.to })
		})
		if free < 0 { // a cycle; break it with a temporary
			r := w.fresh()
			w.emit(calc.Move, r, pairs[0].from, 0, 0)
			pairs[0].from = r
			continue
		}
		w.emit(calc.Move, pairs[free].to, pairs[free].from, 0, 0)
		pairs = slices.Delete(pairs, free, free+1)
	}
	for _, m := range constants {
		n, _ := w.number(m.from)
		w.emit(calc.Set, m.to, 0, 0, n)
	}
}

// phis returns the moves for the phis of to, on its nth edge from the block from.
func (w *Compiler) phis(from, to *ssa.BasicBlock, nth int) (list []regMove) {
	k := flow.Edge(from, to, nth)
	for _, in := range to.Instrs {
		phi, ok := in.(*ssa.Phi)
		if !ok {
			break
		}
		if r := w.register(phi); r != w.registers[phi.Edges[k]] || w.isConst(phi.Edges[k]) {
			list = append(list, regMove{r, phi.Edges[k]})
		}
	}
	return list
}

func (w *Compiler) isConst(x ssa.Value) bool {
	_, ok := x.(*ssa.Const)
	return ok
}

func (w *Compiler) jump(from, to *ssa.BasicBlock, nth int) {
	w.move(w.phis(from, to, nth))
	_, written := w.starts[to]
	switch {
	case to == w.next && !written:
	case written && !w.again && onlyBranches(to):
		w.again = true
		w.instructions(to)
		w.again = false
	default:
		w.goTo(to, calc.Jump, 0, 0, 0)
	}
}

// onlyBranches reports whether a block only tests a condition, like a typical loop header. Such a
// block is duplicated at the end of the loop body, which saves a jump.
func onlyBranches(b *ssa.BasicBlock) bool {
	for _, in := range b.Instrs {
		switch i := in.(type) {
		case *ssa.Phi, *ssa.DebugRef, *ssa.If:
		case *ssa.BinOp:
			if !flow.IsBranchCond(i) {
				return false
			}
		case *ssa.Call:
			if b, ok := i.Call.Value.(*ssa.Builtin); !ok || b.Name() != "len" {
				return false
			}
		default:
			return false
		}
	}
	return true
}

func (w *Compiler) branch(i *ssa.If, b *ssa.BasicBlock) {
	yes, no := b.Succs[0], b.Succs[1]
	nth := 0
	if yes == no {
		nth = 1
	}
	edge := w.phis(b, yes, 0)
	if len(edge) == 0 && yes == w.next && len(w.phis(b, no, nth)) == 0 && w.condition(i.Cond, true, no) {
		return
	}
	if len(edge) == 0 {
		w.condition(i.Cond, false, yes)
		w.jump(b, no, nth)
		return
	}
	begin := len(w.jumps)
	w.condition(i.Cond, false, yes)
	mine := slices.Clone(w.jumps[begin:])
	w.jumps = w.jumps[:begin]
	next := w.next
	w.next = nil
	w.jump(b, no, nth)
	for _, j := range mine {
		w.code[j.at].To = int32(len(w.code))
	}
	w.next = next
	w.jump(b, yes, 0)
}

// condition emits a jump to a block that is taken if x is true or, with not, if x is false. It
// reports whether the machine has such an instruction.
func (w *Compiler) condition(x ssa.Value, not bool, to *ssa.BasicBlock) bool {
	cmp, ok := x.(*ssa.BinOp)
	if !ok || !flow.IsBranchCond(cmp) {
		do := calc.IfTrue
		if not {
			do = calc.IfFalse
		}
		w.goTo(to, do, w.register(x), 0, 0)
		return true
	}
	a, op, b := cmp.X, cmp.Op, cmp.Y
	if _, ok := a.(*ssa.Const); ok {
		a, op, b = b, flow.Mirrored[op], a
	}
	kind := w.config.Kind(a.Type())
	if kind == reflect.Float64 {
		if not {
			return false // with NaN, a comparison and its opposite are both false
		}
		switch op {
		case token.GTR, token.GEQ:
			a, op, b = b, flow.Mirrored[op], a
		}
		do := map[token.Token]calc.Do{
			token.EQL: calc.IfEqualFloat, token.NEQ: calc.IfNotEqualFloat, token.LSS: calc.IfLessFloat,
			token.LEQ: calc.IfLessEqualFloat,
		}[op]
		x := w.register(a)
		w.goTo(to, do, x, w.register(b), 0)
		return true
	}
	if not && op == token.EQL {
		op = token.NEQ
	} else if not {
		op = flow.Opposite[op]
	}
	n, isConst := w.number(b)
	// narrower unsigned kinds compare correctly as signed
	whole := kind == reflect.Uint || kind == reflect.Uint64 || kind == reflect.Uintptr
	if isConst && (!whole || op == token.EQL || op == token.NEQ) {
		if (op == token.LEQ || op == token.GTR) && n < math.MaxInt64 {
			op, n = map[token.Token]token.Token{token.LEQ: token.LSS, token.GTR: token.GEQ}[op], n+1
		}
		if do, ok := map[token.Token]calc.Do{
			token.EQL: calc.IfEqualK, token.NEQ: calc.IfNotEqualK, token.LSS: calc.IfLessK, token.GEQ: calc.IfGreaterEqualK,
		}[op]; ok {
			w.goTo(to, do, w.register(a), 0, n)
			return true
		}
	}
	if op == token.LEQ || op == token.GTR {
		a, op, b = b, flow.Mirrored[op], a
	}
	do := map[token.Token]calc.Do{
		token.EQL: calc.IfEqual, token.NEQ: calc.IfNotEqual, token.LSS: calc.IfLess, token.GEQ: calc.IfGreaterEqual,
	}[op]
	if whole && op == token.LSS {
		do = calc.IfLessUint
	} else if whole && op == token.GEQ {
		do = calc.IfGreaterEqualUint
	}
	r := w.register(a)
	w.goTo(to, do, r, w.register(b), 0)
	return true
}
