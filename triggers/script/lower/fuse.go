package lower

import (
	"go/token"

	"golang.org/x/tools/go/ssa"
)

// fuse finds addresses that are used only by loads and stores. These are folded into the
// assignments instead of being computed.
func (f *body) fuse() {
	var ok func(x ssa.Value) bool
	ok = func(x ssa.Value) bool {
		switch x.(type) {
		case *ssa.FieldAddr, *ssa.IndexAddr:
		default:
			return false
		}
		for _, r := range *x.Referrers() {
			switch r := r.(type) {
			case *ssa.Store:
				if r.Addr != x || r.Val == x {
					return false
				}
			case *ssa.UnOp:
				if r.Op != token.MUL {
					return false
				}
			case *ssa.FieldAddr:
				if !ok(r) {
					return false
				}
			case *ssa.IndexAddr:
				if r.X != x || !ok(r) {
					return false
				}
			case *ssa.DebugRef:
			default:
				return false
			}
		}
		return true
	}
	for _, b := range f.fn.Blocks {
		for _, i := range b.Instrs {
			if v, isValue := i.(ssa.Value); isValue && ok(v) {
				f.fused[v] = true
			}
		}
	}
}
