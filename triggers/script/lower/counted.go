package lower

import (
	"fmt"
	"go/constant"
	"go/token"
	"go/types"
	"slices"

	"golang.org/x/tools/go/ssa"
)

// A loop that counts from 0 to an invariant bound also becomes a range, over a prefix of a huge
// slice of empty structs. The interpreter then increments and compares in one step.

// endless returns the name of the slice that counted loops range over.
func (l *lowerer) endless() string {
	if l.once("endless") {
		t := l.typ(types.NewSlice(types.NewStruct(nil, nil)))
		l.global("endless", t, fmt.Sprintf("make(%s, %d)", t, 1<<62))
	}
	return "endless"
}

// countsUp returns the phi and the increment of the induction variable if cond compares one that
// starts at 0 with a bound. It returns nil otherwise, or if the variable is used outside blocks.
func (f *body) countsUp(cond *ssa.BinOp, h *ssa.BasicBlock, blocks map[*ssa.BasicBlock]bool) (phi *ssa.Phi, next *ssa.BinOp) {
	if cond.Op != token.LSS || len(*cond.Referrers()) != 1 || !f.isInt(cond.X) {
		return nil, nil
	}
	switch x := cond.X.(type) {
	case *ssa.Phi:
		phi = x
	case *ssa.BinOp:
		phi, _ = x.X.(*ssa.Phi)
	}
	if phi == nil || phi.Block() != h {
		return nil, nil
	}
	for k, e := range phi.Edges {
		if c, ok := e.(*ssa.Const); ok && !blocks[h.Preds[k]] && constant.Sign(c.Value) == 0 {
			continue
		}
		sum, ok := e.(*ssa.BinOp)
		if !ok || sum.Op != token.ADD || sum.X != phi || !blocks[h.Preds[k]] || next != nil && next != sum {
			return nil, nil
		}
		if c, ok := sum.Y.(*ssa.Const); !ok || c.Value.ExactString() != "1" {
			return nil, nil
		}
		next = sum
	}
	if next == nil || cond.X != phi && cond.X != next {
		return nil, nil
	}
	for _, r := range *next.Referrers() {
		if r != ssa.Instruction(phi) && r != ssa.Instruction(cond) {
			return nil, nil
		}
	}
	if !f.usedWithin(blocks, cond.Block(), phi) {
		return nil, nil
	}
	return phi, next
}

// usedWithin reports whether x is used only in the blocks of a loop, and not on the exit edge from
// the block leaves.
func (f *body) usedWithin(blocks map[*ssa.BasicBlock]bool, leaves *ssa.BasicBlock, x ssa.Value) bool {
	uses := f.usesOf(x)
	for u := range uses.by {
		phi, ok := u.(*ssa.Phi)
		if !ok {
			if !blocks[u.Block()] {
				return false
			}
			continue
		}
		for k, e := range phi.Edges {
			from := phi.Block().Preds[k]
			if uses.as[f.canonical(e)] && (!blocks[from] || from == leaves && !blocks[phi.Block()]) {
				return false
			}
		}
	}
	return true
}

// forLoop returns the counted loop that tests its condition in its header h, like for i := 0; i <
// n; i++, or nil.
func (f *body) forLoop(h *ssa.BasicBlock) *rangeLoop {
	l := newLoop(h)
	branch, ok := h.Instrs[len(h.Instrs)-1].(*ssa.If)
	if l == nil || !ok || l.blocks[h.Succs[1]] || !l.blocks[h.Succs[0]] || len(h.Succs[0].Preds) != 1 {
		return nil
	}
	cond, ok := branch.Cond.(*ssa.BinOp)
	if !ok || cond.Block() != h {
		return nil
	}
	phi, next := f.countsUp(cond, h, l.blocks)
	if phi == nil || cond.X != phi {
		return nil
	}
	length, _ := cond.Y.(*ssa.Call)
	for _, in := range h.Instrs {
		if _, ok := in.(*ssa.Phi); !ok && in != ssa.Instruction(cond) && in != ssa.Instruction(branch) && (length == nil || in != ssa.Instruction(length)) {
			return nil
		}
	}
	if length != nil && length.Block() == h {
		b, ok := length.Call.Value.(*ssa.Builtin)
		if !ok || b.Name() != "len" || len(*length.Referrers()) != 1 || !fixedLength(length.Call.Args[0], l.blocks) {
			return nil
		}
		f.aliased[length] = true
		l.length = length.Call.Args[0]
	} else if in, ok := cond.Y.(ssa.Instruction); ok && l.blocks[in.Block()] {
		return nil
	} else {
		l.count = cond.Y
	}
	l.body, l.exit, l.leaves = h.Succs[0], h.Succs[1], h
	f.n++
	l.index = fmt.Sprint("i", f.n)
	f.names[phi] = l.index
	f.aliased[phi], f.aliased[next], f.aliased[cond] = true, true, true
	return l
}

// fixedLength reports whether x is a loop-invariant slice or string.
func fixedLength(x ssa.Value, blocks map[*ssa.BasicBlock]bool) bool {
	switch x.Type().Underlying().(type) {
	case *types.Slice, *types.Basic:
		in, ok := x.(ssa.Instruction)
		return !ok || !blocks[in.Block()]
	}
	return false
}

// countedLoops finds counted loops that test their condition after the body, like a range over an
// integer. It runs after variable allocation, because the back edge must need no moves: the range
// statement would execute them before it ends the loop.
func (f *body) countedLoops() {
	for _, h := range f.fn.Blocks {
		l := newLoop(h)
		if l == nil || f.loops[h] != nil {
			continue
		}
		back := slices.IndexFunc(h.Preds, func(p *ssa.BasicBlock) bool { return l.blocks[p] })
		latch := h.Preds[back]
		branch, ok := latch.Instrs[len(latch.Instrs)-1].(*ssa.If)
		if len(h.Preds) != 2 || latch == h && len(h.Succs) != 2 || !ok || latch.Succs[0] != h || l.blocks[latch.Succs[1]] {
			continue
		}
		cond, ok := branch.Cond.(*ssa.BinOp)
		if !ok || cond.Block() != latch {
			continue
		}
		phi, next := f.countsUp(cond, h, l.blocks)
		if phi == nil || cond.X != next || f.aliased[phi] {
			continue
		}
		if in, ok := cond.Y.(ssa.Instruction); ok && l.blocks[in.Block()] || f.copiesAt(h, back, phi) {
			continue
		}
		l.count, l.exit, l.leaves, l.positive = cond.Y, latch.Succs[1], latch, true
		f.n++
		l.index = fmt.Sprint("i", f.n)
		f.names[phi] = l.index
		f.aliased[phi], f.aliased[next], f.aliased[cond] = true, true, true
		f.addLoop(l)
	}
}

// copiesAt reports whether an edge into h needs a move for any phi other than but.
func (f *body) copiesAt(h *ssa.BasicBlock, edge int, but *ssa.Phi) bool {
	for _, in := range h.Instrs {
		phi, ok := in.(*ssa.Phi)
		if !ok {
			break
		}
		if phi != but && !f.aliased[phi] && f.v(phi) != f.lit(phi.Edges[edge]) {
			return true
		}
	}
	return false
}
