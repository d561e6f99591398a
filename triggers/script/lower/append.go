package lower

import (
	"reflect"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/script/internal/flow"
)

// findAppends finds calls of append with individual elements. Package ssa collects these in a
// temporary array; the interpreter can take them directly.
func (f *body) findAppends() {
	f.appended, f.unwritten = map[*ssa.Call][]ssa.Value{}, map[ssa.Instruction]*ssa.Call{}
	for _, b := range f.fn.Blocks {
		for _, in := range b.Instrs {
			if call, ok := in.(*ssa.Call); ok {
				f.findElements(call)
			}
		}
	}
}

func (f *body) findElements(call *ssa.Call) {
	stores := flow.Appended(call)
	if stores == nil {
		return
	}

	var elements []ssa.Value
	for _, s := range stores {
		// The interpreter mistakes an element of the slice's own type for a slice to spread, and it
		// wraps interfaces and functions.
		k := f.rep(s.Val.Type())
		if k.kind == reflect.Interface || k.kind == reflect.Func || k == f.rep(call.Type()) {
			return
		}
		elements = append(elements, s.Val)
	}

	slice := call.Call.Args[1].(*ssa.Slice)
	f.appended[call], f.aliased[slice], f.aliased[slice.X] = elements, true, true
	for _, s := range stores {
		f.aliased[s.Addr] = true
		f.unwritten[s] = call
	}
}
