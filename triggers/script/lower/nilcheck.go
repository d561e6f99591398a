package lower

import (
	"go/token"
	"go/types"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/internal/optimization"
	"github.com/wakefs/wakefs/triggers/script/internal/flow"
)

// Nil-check elimination. The program records its position before it dereferences a pointer that may
// be nil. Of several dereferences of one pointer, only the first can panic.

// pointer returns the pointer that is dereferenced to reach address x, and the position of that
// expression. It returns nil if no such pointer can be nil.
func pointer(x ssa.Value, pos token.Pos) (ssa.Value, token.Pos) {
	for {
		switch a := x.(type) {
		case *ssa.FieldAddr:
			if !pos.IsValid() {
				pos = a.Pos()
			}
			x = a.X
			continue
		case *ssa.IndexAddr:
			if _, ok := a.X.Type().Underlying().(*types.Pointer); !ok {
				return nil, pos
			}
			x = a.X
			continue
		}
		if neverNil(x) {
			return nil, pos
		}
		return x, pos
	}
}

func neverNil(x ssa.Value) bool {
	switch x.(type) {
	case *ssa.Alloc, *ssa.Global, *ssa.FreeVar:
		return true
	}
	return false
}

// findDerefs lists the instructions that dereference each pointer.
func (f *body) findDerefs() {
	f.derefs = map[ssa.Value][]ssa.Instruction{}
	for _, b := range f.fn.Blocks {
		for _, in := range b.Instrs {
			var addr ssa.Value
			switch i := in.(type) {
			case *ssa.UnOp:
				if i.Op == token.MUL {
					addr = i.X
				}
			case *ssa.Store:
				addr = i.Addr
			case *ssa.FieldAddr:
				if !f.fused[i] {
					addr = i
				}
			}
			if addr == nil {
				continue
			}
			if p, _ := pointer(addr, token.NoPos); p != nil {
				p = f.canonical(p)
				f.derefs[p] = append(f.derefs[p], in)
			}
		}
	}
}

// markNil records the position of an instruction that uses address x, unless its pointer is known
// to be non-nil.
func (f *body) markNil(x ssa.Value, in ssa.Instruction) {
	if p, pos := pointer(x, in.Pos()); p != nil && !f.notNil(p, in) {
		f.mark(pos)
	}
}

// notNil reports whether pointer p cannot be nil when an instruction is executed.
func (f *body) notNil(p ssa.Value, in ssa.Instruction) bool {
	p = f.canonical(p)
	if neverNil(p) {
		return true
	}
	if !f.does(optimization.NilChecks) {
		return false
	}
	for _, d := range f.derefs[p] {
		if v, ok := d.(ssa.Value); ok && f.nested[v] {
			continue // it is executed later
		}
		if d != in && flow.Dominates(d, in) {
			return true
		}
	}
	for b := in.Block(); b.Idom() != nil; b = b.Idom() {
		up := b.Idom()
		i, ok := up.Instrs[len(up.Instrs)-1].(*ssa.If)
		if !ok || len(b.Preds) != 1 || b.Preds[0] != up {
			continue
		}
		cond, ok := i.Cond.(*ssa.BinOp)
		if !ok || f.canonical(cond.X) != p || !isNil(cond.Y) {
			continue
		}
		if cond.Op == token.NEQ && up.Succs[0] == b || cond.Op == token.EQL && up.Succs[1] == b {
			return true
		}
	}
	return f.args[p] != nil && f.caller.notNil(f.args[p], f.site)
}

func isNil(x ssa.Value) bool {
	c, ok := x.(*ssa.Const)
	return ok && c.Value == nil
}
