package calcgen

import (
	"go/constant"
	"go/types"
	"math"
	"reflect"
	"slices"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/script/calc"
	"github.com/wakefs/wakefs/triggers/script/internal/flow"
)

// windowUse is an operand in the callee's register window. That window starts after the function's
// own registers, so the operand is patched once their number is known.
type windowUse struct {
	at, operand int // 0: A, 1: B, 2: C
}

// inWindow is added to a register number to place it in the callee's window.
const inWindow = 1 << 16

// maxArgs limits the arguments and the results of a function. This many registers are reserved for
// calls.
const maxArgs = 16

func (w *Compiler) fresh() int {
	w.n++
	return w.n - 1
}

// coalescePhis gives a loop phi and its next value the same register, if the phi is dead by the
// time that value is computed.
func (w *Compiler) coalescePhis(fn *ssa.Function) {
	for _, b := range fn.Blocks {
		for _, in := range b.Instrs {
			phi, ok := in.(*ssa.Phi)
			if !ok {
				break
			}
			for k, e := range phi.Edges {
				_, taken := w.registers[e]
				if next, ok := e.(*ssa.BinOp); ok && !taken && b.Dominates(b.Preds[k]) && replaces(next, phi, k) {
					if _, known := w.registers[phi]; !known {
						w.registers[phi] = w.fresh()
					}
					w.registers[next] = w.registers[phi]
				}
			}
		}
	}
}

// replaces reports whether x, the value of phi on edge k, is computed in that predecessor after the
// last use of phi, and is used nowhere else.
func replaces(x *ssa.BinOp, phi *ssa.Phi, k int) bool {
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
		if r.Block() == from && !isPhi(r) && flow.Dominates(x, r) {
			return false
		}
		if o, ok := r.(*ssa.Phi); ok && o.Block() == phi.Block() && o.Edges[k] == phi {
			return false
		}
	}
	return true
}

func isPhi(in ssa.Instruction) bool {
	_, ok := in.(*ssa.Phi)
	return ok
}

// emit appends an instruction and returns its index. It records operands in the callee's window for
// patching.
func (w *Compiler) emit(do calc.Do, a, b, c int, k int64) int {
	at := len(w.code)
	for operand, r := range []*int{&a, &b, &c} {
		if *r >= inWindow {
			*r -= inWindow
			w.full = w.full || *r >= maxArgs
			w.windows = append(w.windows, windowUse{at, operand})
		}
		w.full = w.full || *r >= calc.MaxWindow-maxArgs
	}
	w.code = append(w.code, calc.Instr{Do: do, A: uint8(a), B: uint8(b), C: uint8(c), K: k})
	return at
}

// goTo emits a jump to a block, which may be conditional.
func (w *Compiler) goTo(to *ssa.BasicBlock, do calc.Do, b, c int, k int64) {
	w.jumps = append(w.jumps, jumpTo{w.emit(do, 0, b, c, k), to})
}

// number returns the register representation of x if x is a constant.
func (w *Compiler) number(x ssa.Value) (n int64, ok bool) {
	c, ok := x.(*ssa.Const)
	if !ok {
		return 0, false
	}
	switch k := w.config.Kind(c.Type()); {
	case k == reflect.Bool:
		if constant.BoolVal(c.Value) {
			n = 1
		}
	case k == reflect.Float64:
		n = int64(math.Float64bits(c.Float64()))
	case k >= reflect.Uint:
		n = int64(c.Uint64())
	default:
		n = c.Int64()
	}
	return n, true
}

// register returns the register that holds x. It loads a constant into a new one.
func (w *Compiler) register(x ssa.Value) int {
	if n, ok := w.number(x); ok {
		r := w.fresh()
		w.emit(calc.Set, r, 0, 0, n)
		return r
	}
	if e, ok := x.(*ssa.Extract); ok {
		return w.register(e.Tuple) + e.Index
	}
	r, ok := w.registers[x]
	if !ok {
		r = w.place(x)
		w.registers[x] = r
	}
	return r
}

// place allocates a register for x. A value used only as a call argument goes directly into the
// callee's window.
func (w *Compiler) place(x ssa.Value) int {
	if t, ok := x.Type().(*types.Tuple); ok {
		r := w.n
		w.n += t.Len()
		return r
	}
	in, ok := x.(ssa.Instruction)
	refs := x.Referrers()
	if !ok || isPhi(in) || len(*refs) != 1 {
		return w.fresh()
	}
	call, ok := (*refs)[0].(*ssa.Call)
	if !ok || call.Block() != in.Block() {
		return w.fresh()
	}
	between := false
	for _, o := range in.Block().Instrs {
		if o == ssa.Instruction(call) {
			break
		}
		if _, ok := o.(*ssa.Call); ok && between {
			return w.fresh()
		}
		between = between || o == in
	}
	return inWindow + slices.Index(numbersOf(call), x)
}
