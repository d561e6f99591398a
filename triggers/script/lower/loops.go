package lower

import (
	"fmt"
	"go/token"
	"reflect"
	"strings"

	"golang.org/x/tools/go/ssa"
)

// The interpreter's range over a slice increments, compares and loads the element in one step,
// where an indexed loop takes five. The loops that package ssa made of such ranges are therefore
// turned back into range statements that enclose all their blocks.

// loopState describes the loops of a function.
type loopState struct {
	loops    map[*ssa.BasicBlock]*rangeLoop   // by header
	loopAt   map[*ssa.BasicBlock]*rangeLoop   // the innermost loop of each block
	inLoop   *rangeLoop                       // the loop being written
	naturals map[*ssa.BasicBlock]*naturalLoop // all loops, by header; see hoist
	hoisted  map[ssa.Value]*naturalLoop       // the loop that each load is hoisted out of
}

// rangeLoop is a loop that is written as a range over a slice.
type rangeLoop struct {
	header, exit *ssa.BasicBlock
	body         *ssa.BasicBlock
	blocks       map[*ssa.BasicBlock]bool
	leaves       *ssa.BasicBlock // the block that tests the exit condition
	over         ssa.Value       // the slice, or nil for a counted loop
	count        ssa.Value       // the bound of a counted loop,
	length       ssa.Value       // or the value whose length is the bound
	positive     bool            // count is known to be positive
	index, value string          // variables, or ""
	left         bool            // an inner loop continues this one
}

// findLoops finds ranges over slices, and counted loops that can become ranges.
func (f *body) findLoops() {
	f.loops, f.loopAt = map[*ssa.BasicBlock]*rangeLoop{}, map[*ssa.BasicBlock]*rangeLoop{}
	for _, b := range f.fn.Blocks {
		l := f.rangeLoop(b)
		if l == nil {
			l = f.forLoop(b)
		}
		if l != nil {
			f.addLoop(l)
		}
	}
}

func (f *body) addLoop(l *rangeLoop) {
	f.loops[l.header] = l
	for in := range l.blocks {
		if o := f.loopAt[in]; o == nil || len(o.blocks) > len(l.blocks) { // the innermost
			f.loopAt[in] = l
		}
	}
}

// newLoop returns the loop with header h, or nil unless h heads a loop with a single entry edge.
func newLoop(h *ssa.BasicBlock) *rangeLoop {
	if blocks, _ := loopOf(h); blocks != nil {
		return &rangeLoop{header: h, blocks: blocks}
	}
	return nil
}

// rangeLoop returns the range over a slice with header h. It returns nil if there is none, or if
// its index is used outside the loop.
func (f *body) rangeLoop(h *ssa.BasicBlock) *rangeLoop {
	branch, ok := h.Instrs[len(h.Instrs)-1].(*ssa.If)
	if !ok || !strings.HasPrefix(h.Comment, "rangeindex") {
		return nil
	}
	cond, ok := branch.Cond.(*ssa.BinOp)
	if !ok || cond.Op != token.LSS || cond.Block() != h || len(*cond.Referrers()) != 1 {
		return nil
	}
	next, ok := cond.X.(*ssa.BinOp)
	if !ok || !isRangeIndex(next) || next.Block() != h || len(*next.X.Referrers()) != 1 {
		return nil
	}
	length, ok := cond.Y.(*ssa.Call)
	if !ok || len(*length.Referrers()) != 1 || f.rep(length.Call.Args[0].Type()).kind != reflect.Slice {
		return nil
	}
	l := newLoop(h)
	if l == nil || l.blocks[h.Succs[1]] || len(h.Succs[0].Preds) != 1 {
		return nil
	}
	l.over, l.body, l.exit, l.leaves = length.Call.Args[0], h.Succs[0], h.Succs[1], h
	for _, in := range h.Instrs {
		if _, ok := in.(*ssa.Phi); !ok && in != ssa.Instruction(next) && in != ssa.Instruction(cond) && in != ssa.Instruction(branch) {
			return nil
		}
	}
	if !f.usedWithin(l.blocks, h, next) {
		return nil
	}
	f.n++
	l.index = fmt.Sprint("i", f.n)
	f.names[next], f.aliased[next], f.aliased[next.X], f.aliased[cond], f.aliased[length] = l.index, true, true, true, true
	l.element(f, next)
	return l
}

// element finds the load of the current element at the start of the body.
func (l *rangeLoop) element(f *body, next ssa.Value) {
	for i, in := range l.body.Instrs {
		addr, ok := in.(*ssa.IndexAddr)
		if !ok || addr.X != l.over || addr.Index != next || !f.fused[addr] || len(*addr.Referrers()) != 1 {
			continue
		}
		load, ok := (*addr.Referrers())[0].(*ssa.UnOp)
		if !ok || load.Block() != l.body || !noWritesBefore(l.body.Instrs[:i+1], addr) || !noWritesBefore(l.body.Instrs[i+1:], load) {
			continue
		}
		if k := f.rep(load.Type()).kind; k == reflect.Func || k == reflect.Chan { // the interpreter would range over the element
			return
		}
		for u := range f.usesOf(load).by {
			if !l.blocks[u.Block()] {
				return
			}
		}
		f.n++
		l.value = fmt.Sprint("e", f.n)
		f.names[load], f.aliased[load], f.aliased[addr] = l.value, true, true
		return
	}
}

// loop writes a loop and the code after it.
func (f *body) loop(l *rangeLoop) {
	vars := l.index
	if l.value != "" {
		vars += ", " + l.value
	}
	over, guarded := f.rangeOperand(l)
	if guarded {
		f.p("if %s > 0 {", f.v(l.count))
	}
	f.p("for %s := range %s {", vars, over)
	f.marked = 0
	outer := f.inLoop
	f.inLoop = l
	if l.body == nil { // the body starts with the header
		f.block(l.header)
	} else {
		f.jump(l.header, l.body, 0)
	}
	f.labeled(l)
	f.inLoop = outer
	if l.left {
		f.p("C%d:", f.base+l.header.Index)
	}
	f.p("}")
	if guarded {
		f.p("}")
	}
	f.marked = 0
	if f.reached[l.leaves] {
		f.jump(l.leaves, l.exit, 0)
	} else {
		f.ret(nil, true) // the exit is unreachable
	}
}

// rangeOperand returns the expression that a loop ranges over, and whether its count needs a guard
// against negative values.
func (f *body) rangeOperand(l *rangeLoop) (text string, guarded bool) {
	switch {
	case l.over != nil:
		return f.v(l.over), false
	case l.length != nil && f.rep(l.length.Type()).kind == reflect.Slice:
		return f.v(l.length), false
	case l.length != nil:
		n, _ := f.length(l.length)
		return fmt.Sprintf("%s[:%s]", f.endless(), n), false
	}
	return fmt.Sprintf("%s[:%s]", f.endless(), f.lit(l.count)), !l.positive && !f.nonNegative(l.count, 0)
}

// continueLoop writes a jump to the next iteration of l.
func (f *body) continueLoop(l *rangeLoop) {
	if f.inLoop == l {
		f.p("continue")
		return
	}
	l.left = true
	f.p("goto C%d", f.base+l.header.Index)
}
