package lower

import (
	"go/types"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/script/internal/flow"
)

// Escape analysis and copy propagation for aggregates. Package ssa uses an Alloc for a struct or
// array whose parts are accessed. If its address does not escape, it becomes a local variable
// instead. If it is an unmodified copy, the original's variable is used.

// maxLocal limits an array that becomes a local variable, in elements, because the interpreter
// allocates it on every call.
const maxLocal = 64

// findLocals finds the Allocs that become local variables, and the copies among them.
func (f *body) findLocals() {
	f.locals, f.copies = map[*ssa.Alloc]bool{}, map[ssa.Value]ssa.Value{}
	if f.deferring || f.fn.Recover != nil {
		return
	}
	for _, b := range f.fn.Blocks {
		for _, in := range b.Instrs {
			if a, ok := in.(*ssa.Alloc); ok && !f.cells[a] && f.isLocal(a) {
				f.locals[a] = true
				if from := copied(a); from != nil {
					f.copies[a] = from
				}
			}
		}
	}
}

func (f *body) isLocal(a *ssa.Alloc) bool {
	switch t := elem(a).Underlying().(type) {
	case *types.Struct:
	case *types.Array:
		if t.Len() > maxLocal {
			return false
		}
	default:
		return false
	}
	for _, r := range *a.Referrers() {
		switch r := r.(type) {
		case *ssa.DebugRef, *ssa.UnOp:
		case *ssa.Store:
			if r.Addr != a || r.Val == a {
				return false
			}
		case *ssa.FieldAddr, *ssa.IndexAddr:
			if !f.fused[r.(ssa.Value)] {
				return false
			}
		default:
			return false
		}
	}
	return true
}

// elem returns the type that a pointer points to.
func elem(p ssa.Value) types.Type { return p.Type().Underlying().(*types.Pointer).Elem() }

// copied returns the only value that a ever holds, or nil.
func copied(a *ssa.Alloc) ssa.Value {
	var store *ssa.Store
	for _, r := range *a.Referrers() {
		if s, ok := r.(*ssa.Store); ok {
			if store != nil {
				return nil
			}
			store = s
		}
	}
	if store == nil || store.Block() != a.Block() {
		return nil
	}
	for _, r := range *a.Referrers() {
		if r != store && !flow.Dominates(store, r) || writes(r) {
			return nil
		}
	}
	return store.Val
}

// writes reports whether anything is stored through the address that in computes.
func writes(in ssa.Instruction) bool {
	v, ok := in.(ssa.Value)
	if !ok {
		return false
	}
	if _, isLoad := in.(*ssa.UnOp); isLoad {
		return false
	}
	for _, r := range *v.Referrers() {
		if _, ok := r.(*ssa.Store); ok || writes(r) {
			return true
		}
	}
	return false
}

// setAtOnce reports whether a is overwritten entirely right after its allocation.
func setAtOnce(a *ssa.Alloc) bool {
	list := a.Block().Instrs
	for i, in := range list {
		if in == ssa.Instruction(a) {
			s, ok := list[i+1].(*ssa.Store)
			return ok && s.Addr == a
		}
	}
	return false
}
