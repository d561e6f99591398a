package lower

import (
	"go/token"
	"go/types"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/script/internal/flow"
)

// Package ssa turns a captured variable into an Alloc that the closures point to. If the variable
// is assigned once, before any read, it can be captured by value instead. Such a variable is called
// a cell. Floating-point variables are excluded, because a closure would receive -0 as +0; see
// negativeZeroGuard.

// findCells finds the cells of a function, and makes loads from a cell use its variable.
func (f *body) findCells() {
	for _, v := range f.fn.FreeVars {
		if f.byValue[v] {
			f.alias(v)
		}
	}
	for _, b := range f.fn.Blocks {
		for _, in := range b.Instrs {
			if a, ok := in.(*ssa.Alloc); ok && f.isCell(a) {
				f.cells[a] = true
				f.names[a] = f.label(f.fresh(f.typ(f.variableType(a))))
				f.alias(a)
			}
		}
	}
}

// alias makes loads from x use the variable of x, which is a cell or a free variable captured by
// value.
func (f *body) alias(x ssa.Value) {
	for _, r := range *x.Referrers() {
		switch r := r.(type) {
		case *ssa.UnOp:
			f.names[r] = f.names[x]
			f.aliased[r] = true
		case *ssa.MakeClosure:
			for i, b := range r.Bindings {
				if b == x {
					f.byValue[r.Fn.(*ssa.Function).FreeVars[i]] = true
				}
			}
		}
	}
}

// variableType returns the type of the variable for x. For a cell or a local, that is the type that
// x points to.
func (f *body) variableType(x ssa.Value) types.Type {
	if isBoundInterface(x) {
		return f.any.t
	}

	v, _ := x.(*ssa.FreeVar)
	if a, ok := x.(*ssa.Alloc); ok && (f.cells[a] || f.locals[a]) || v != nil && f.byValue[v] {
		return x.Type().Underlying().(*types.Pointer).Elem()
	}
	return x.Type()
}

func (f *body) isCell(a *ssa.Alloc) bool {
	var store *ssa.Store
	captured := false
	for _, r := range *a.Referrers() {
		switch r := r.(type) {
		case *ssa.Store:
			if r.Addr != a || r.Val == a || store != nil {
				return false
			}
			store = r
		case *ssa.MakeClosure:
			captured = true
		}
	}
	if hasFloat(a.Type().Underlying().(*types.Pointer).Elem()) {
		return false
	}
	if store == nil || !captured || !onlyLoaded(a) || repeats(store.Block(), a.Block()) {
		return false
	}
	for _, r := range *a.Referrers() {
		if r != store && !flow.Dominates(store, r) {
			return false
		}
	}
	return true
}

// repeats reports whether block b can run twice without passing through made, the block that
// allocates the variable.
func repeats(b, made *ssa.BasicBlock) bool {
	if b == made {
		return false
	}
	seen := map[*ssa.BasicBlock]bool{made: true}
	var reaches func(from *ssa.BasicBlock) bool
	reaches = func(from *ssa.BasicBlock) bool {
		for _, s := range from.Succs {
			if s == b {
				return true
			}
			if !seen[s] {
				seen[s] = true
				if reaches(s) {
					return true
				}
			}
		}
		return false
	}
	return reaches(b)
}

// onlyLoaded reports whether an address is used only by loads, apart from stores directly to the
// Alloc.
func onlyLoaded(x ssa.Value) bool {
	for _, r := range *x.Referrers() {
		switch r := r.(type) {
		case *ssa.DebugRef:
		case *ssa.Store:
			if _, ok := x.(*ssa.Alloc); !ok {
				return false
			}
		case *ssa.UnOp:
			if r.Op != token.MUL {
				return false
			}
		case *ssa.MakeClosure:
			for i, b := range r.Bindings {
				if b == x && !onlyLoaded(r.Fn.(*ssa.Function).FreeVars[i]) {
					return false
				}
			}
		default:
			return false
		}
	}
	return true
}
