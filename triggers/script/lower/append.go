package lower

import (
	"reflect"

	"golang.org/x/tools/go/ssa"
)

// findAppends finds calls of append with individual elements. Package ssa collects these in a
// temporary array; the interpreter can take them directly.
func (f *body) findAppends() {
	f.appended, f.unwritten = map[*ssa.Call][]ssa.Value{}, map[ssa.Instruction]*ssa.Call{}
	for _, b := range f.fn.Blocks {
		for _, in := range b.Instrs {
			call, ok := in.(*ssa.Call)
			if !ok || len(call.Call.Args) != 2 {
				continue
			}
			if fn, ok := call.Call.Value.(*ssa.Builtin); ok && fn.Name() == "append" {
				f.findElements(call)
			}
		}
	}
}

func (f *body) findElements(call *ssa.Call) {
	slice, ok := call.Call.Args[1].(*ssa.Slice)
	if !ok || len(*slice.Referrers()) != 1 || slice.Low != nil || slice.High != nil {
		return
	}
	array, ok := slice.X.(*ssa.Alloc)
	if !ok || array.Comment != "varargs" || array.Block() != call.Block() {
		return
	}
	var elements []ssa.Value
	var stores []*ssa.Store
	for _, r := range *array.Referrers() {
		if r == ssa.Instruction(slice) {
			continue
		}
		addr, ok := r.(*ssa.IndexAddr)
		if !ok || len(*addr.Referrers()) != 1 {
			return
		}
		store, ok := (*addr.Referrers())[0].(*ssa.Store)
		if !ok || store.Addr != addr {
			return
		}
		// The interpreter mistakes an element of the slice's own type for a slice to spread, and it
		// wraps interfaces and functions.
		k := f.rep(store.Val.Type())
		if k.kind == reflect.Interface || k.kind == reflect.Func || k == f.rep(call.Type()) {
			return
		}
		elements, stores = append(elements, store.Val), append(stores, store)
	}
	if _, n := f.length(array); len(elements) == 0 || n != int64(len(elements)) {
		return
	}
	f.appended[call], f.aliased[slice], f.aliased[array] = elements, true, true
	for _, s := range stores {
		f.aliased[s.Addr] = true
		f.unwritten[s] = call
	}
}
