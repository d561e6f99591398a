package lower

import (
	"go/types"
	"reflect"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/script/internal/flow"
)

// Loop-invariant code motion. A load that yields the same value in every iteration, such as the row
// of a matrix, is hoisted out of the loop if it cannot panic. So are the lengths that bounds checks
// use.

// naturalLoop is a header and all blocks that reach it through a back edge.
type naturalLoop struct {
	header, preheader *ssa.BasicBlock // the only block that enters the loop
	blocks            map[*ssa.BasicBlock]bool
	writes            []types.Type // the types that the loop stores
	calls             bool         // the loop may store anything
	reads             []*ssa.UnOp  // hoisted loads
	lengths           []length
}

// length is a variable that holds the length of a slice or string.
type length struct {
	of   ssa.Value
	name string
}

// findNatural returns the loops that have a single entry edge, by header.
func (f *body) findNatural() map[*ssa.BasicBlock]*naturalLoop {
	all := map[*ssa.BasicBlock]*naturalLoop{}
	for _, h := range f.fn.Blocks {
		blocks, before := flow.NaturalLoop(h)
		if blocks == nil {
			continue
		}
		l := &naturalLoop{header: h, preheader: before, blocks: blocks}
		for b := range blocks {
			for _, in := range b.Instrs {
				f.noteWrites(l, in)
			}
		}
		all[h] = l
	}
	return all
}

// noteWrites records what an instruction in loop l may store.
func (f *body) noteWrites(l *naturalLoop, in ssa.Instruction) {
	switch i := in.(type) {
	case *ssa.Store:
		l.writes = append(l.writes, i.Val.Type())
	case *ssa.Call:
		b, ok := i.Call.Value.(*ssa.Builtin)
		l.calls = l.calls || !ok || b.Name() != "len" && b.Name() != "cap" && b.Name() != "min" && b.Name() != "max"
	case *ssa.Send, *ssa.Select, *ssa.Go, *ssa.Defer, *ssa.RunDefers, *ssa.Next:
		l.calls = true
	case *ssa.UnOp:
		l.calls = l.calls || i.CommaOk || i.Op.String() == "<-"
	}
}

// hoist selects the loads and lengths to move out of loops.
func (f *body) hoist() {
	f.hoisted = map[ssa.Value]*naturalLoop{}
	f.naturals = f.findNatural()
	for _, b := range f.fn.Blocks {
		for _, in := range b.Instrs {
			load, ok := in.(*ssa.UnOp)
			if x, index := indexing(in); x != nil && !f.aliased[in.(ssa.Value)] {
				f.hoistLength(x, index, in)
			}
			if !ok || !f.fused[load.X] || f.aliased[load] || flow.IsBranchCond(load) ||
				f.rep(load.Type()).kind == reflect.Func {
				continue
			}
			var best *naturalLoop
			for _, l := range f.naturals {
				if l.blocks[b] && (best == nil || len(l.blocks) > len(best.blocks)) && f.isInvariant(load, l) {
					best = l
				}
			}
			if best != nil {
				f.hoisted[load] = best
				best.reads = append(best.reads, load)
			}
		}
	}
}

// hoistLength hoists the length that a bounds check in a loop compares with.
func (f *body) hoistLength(x, index ssa.Value, in ssa.Instruction) {
	if _, fixed := f.length(x); fixed >= 0 || f.constantOf(x) != nil || !f.own(f.fn) ||
		f.less(f.linearOf(index), f.lengthOf(x), in) {
		return
	}
	var best *naturalLoop
	for _, l := range f.naturals {
		if l.blocks[in.Block()] && (best == nil || len(l.blocks) > len(best.blocks)) && f.outside(x, l) {
			best = l
		}
	}
	if best != nil && f.lengthIn(x, in.Block()) == "" {
		best.lengths = append(best.lengths, length{x, f.fresh("int")})
	}
}

// lengthIn returns the variable that holds the hoisted length of x in block b, or "".
func (f *body) lengthIn(x ssa.Value, b *ssa.BasicBlock) string {
	for _, l := range f.naturals {
		if l.blocks[b] {
			for _, n := range l.lengths {
				if n.of == x {
					return n.name
				}
			}
		}
	}
	return ""
}

// writeHoisted writes the hoisted code of a loop, if from is the preheader of header.
func (f *body) writeHoisted(from, header *ssa.BasicBlock) {
	l := f.naturals[header]
	if l == nil || l.preheader != from {
		return
	}
	for _, x := range l.reads {
		f.unop(x)
	}
	for _, n := range l.lengths {
		f.p("%s = len(%s)", n.name, f.v(n.of))
	}
}

// isInvariant reports whether a load yields the same value in every iteration and is safe to
// execute before the loop.
func (f *body) isInvariant(load *ssa.UnOp, l *naturalLoop) bool {
	if l.calls {
		return false
	}
	for _, t := range l.writes {
		if mayAlias(t, load.Type()) {
			return false
		}
	}
	last := l.preheader.Instrs[len(l.preheader.Instrs)-1]
	x := load.X
	for {
		switch a := x.(type) {
		case *ssa.FieldAddr:
			x = a.X
			if f.fused[x] {
				continue
			}
		case *ssa.IndexAddr:
			if !f.outside(a.Index, l) || !f.nonNegative(a.Index, 0) &&
				!f.less(linear{offset: -1}, f.linearOf(a.Index), last) ||
				!f.less(f.linearOf(a.Index), f.lengthOf(a.X), last) {
				return false
			}
			x = a.X
			if _, ok := x.Type().Underlying().(*types.Pointer); !ok {
				return f.outside(x, l)
			}
			if f.fused[x] {
				continue
			}
		}
		if a, ok := x.(*ssa.Alloc); ok && f.locals[a] { // it may be assigned inside the loop
			return false
		}
		return f.outside(x, l) && f.notNil(x, last)
	}
}

// outside reports whether a value is computed before a loop.
func (f *body) outside(x ssa.Value, l *naturalLoop) bool {
	x = f.canonical(x)
	in, ok := x.(ssa.Instruction)
	if !ok || !l.blocks[in.Block()] {
		return true
	}
	h := f.hoisted[x]
	return h != nil && (h == l || h.blocks[l.header])
}

// mayAlias reports whether values of two types may share memory.
func mayAlias(a, b types.Type) bool {
	for _, t := range []types.Type{a, b} {
		switch t.Underlying().(type) {
		case *types.Struct, *types.Array:
			return true
		}
	}
	return types.Identical(a.Underlying(), b.Underlying())
}
