package flow

import (
	"go/types"

	"golang.org/x/tools/go/ssa"
)

// Appended returns the stores of the elements if call is an append of individual ones, or else nil.
// Package ssa collects these in a temporary array, which a code generator can leave out.
func Appended(call *ssa.Call) (stores []*ssa.Store) {
	if fn, ok := call.Call.Value.(*ssa.Builtin); !ok || fn.Name() != "append" || len(call.Call.Args) != 2 {
		return nil
	}
	slice, ok := call.Call.Args[1].(*ssa.Slice)
	if !ok || len(*slice.Referrers()) != 1 || slice.Low != nil || slice.High != nil {
		return nil
	}
	array, ok := slice.X.(*ssa.Alloc)
	if !ok || array.Comment != "varargs" || array.Block() != call.Block() {
		return nil
	}

	for _, r := range *array.Referrers() {
		if r == ssa.Instruction(slice) {
			continue
		}
		addr, ok := r.(*ssa.IndexAddr)
		if !ok || len(*addr.Referrers()) != 1 {
			return nil
		}
		store, ok := (*addr.Referrers())[0].(*ssa.Store)
		if !ok || store.Addr != addr || !Dominates(store, slice) {
			return nil
		}
		// A variable of the script may have the name of the temporary array.
		if index, ok := addr.Index.(*ssa.Const); !ok || index.Int64() != int64(len(stores)) {
			return nil
		}
		stores = append(stores, store)
	}

	if array.Type().Underlying().(*types.Pointer).Elem().Underlying().(*types.Array).Len() != int64(len(stores)) {
		return nil
	}
	return stores
}
