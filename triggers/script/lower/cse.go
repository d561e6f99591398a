package lower

import (
	"fmt"
	"go/token"
	"go/types"
	"maps"

	"golang.org/x/tools/go/ssa"
)

// Common subexpression elimination for loads. A field or element that was just loaded or stored is
// not loaded again: s.items[len(s.items)-1] reads s.items once. A value stays available along an
// extended basic block, until something may have overwritten it.

// memoryState holds the results of the analyses of a function's loads and stores.
type memoryState struct {
	same      map[ssa.Value]ssa.Value         // redundant loads, with the value that replaces each
	again     map[ssa.Value][]ssa.Value       // the inverse of same
	locals    map[*ssa.Alloc]bool             // see findLocals
	copies    map[ssa.Value]ssa.Value         // locals that are unmodified copies of a value
	indexed   []ssa.Instruction               // indexing instructions
	derefs    map[ssa.Value][]ssa.Instruction // dereferences, by pointer
	appended  map[*ssa.Call][]ssa.Value       // the elements of append calls
	unwritten map[ssa.Instruction]*ssa.Call   // omitted stores to their temporary arrays
}

// available holds the values known to be in memory, by placeKey.
type available map[string]memory

type memory struct {
	value ssa.Value
	typ   types.Type
}

// overwrite forgets the values that a store of type t may change.
func (a available) overwrite(t types.Type) {
	maps.DeleteFunc(a, func(_ string, m memory) bool { return mayAlias(m.typ, t) })
}

// mayAlias reports whether values of two types may share memory.
func mayAlias(a, b types.Type) bool {
	for _, t := range []types.Type{a, b} {
		switch t.Underlying().(type) {
		case *types.Struct, *types.Array:
			return true
		}
	}
	return types.IdenticalIgnoreTags(a.Underlying(), b.Underlying())
}

// eliminateLoads finds redundant loads.
func (f *body) eliminateLoads() {
	f.same, f.again = map[ssa.Value]ssa.Value{}, map[ssa.Value][]ssa.Value{}
	for _, b := range f.fn.Blocks {
		if len(b.Preds) != 1 {
			f.eliminateLoadsIn(b, available{})
		}
	}
}

func (f *body) eliminateLoadsIn(b *ssa.BasicBlock, known available) {
	for _, in := range b.Instrs {
		switch i := in.(type) {
		case *ssa.UnOp:
			if i.Op == token.ARROW {
				clear(known)
			}
			place := f.placeKey(i.X)
			if i.Op != token.MUL || place == "" {
				continue
			}
			if m, ok := known[place]; ok && !f.aliased[i] && types.Identical(m.typ, i.Type()) {
				x := f.canonical(m.value)
				f.same[i], f.aliased[i] = x, true
				f.again[x] = append(f.again[x], i)
			} else {
				known[place] = memory{i, i.Type()}
			}
		case *ssa.Store:
			if f.unwritten[i] != nil {
				continue
			}
			place := f.placeKey(i.Addr)
			known.overwrite(i.Val.Type())
			if place != "" {
				known[place] = memory{i.Val, i.Val.Type()}
			}
		case *ssa.Call:
			if b, ok := i.Call.Value.(*ssa.Builtin); ok && b.Name() == "append" {
				known.overwrite(i.Type().Underlying().(*types.Slice).Elem())
			} else if !ok || b.Name() != "len" && b.Name() != "cap" {
				clear(known)
			}
		case *ssa.Send, *ssa.Select, *ssa.Go, *ssa.Defer, *ssa.RunDefers, *ssa.Next:
			clear(known)
		}
	}
	for _, s := range b.Succs {
		if len(s.Preds) == 1 {
			f.eliminateLoadsIn(s, maps.Clone(known))
		}
	}
}

// placeKey returns a key that is equal for equal addresses. It returns "" for addresses not worth
// tracking: basic values are loaded where they are used.
func (f *body) placeKey(addr ssa.Value) string {
	switch addr.(type) {
	case *ssa.Global, *ssa.FreeVar, *ssa.Alloc:
	default:
		if !f.fused[addr] {
			return ""
		}
	}
	if r := f.rep(addr.Type().Underlying().(*types.Pointer).Elem()); r.basic() {
		return ""
	}
	return f.addressKey(addr)
}

func (f *body) addressKey(addr ssa.Value) string {
	switch a := addr.(type) {
	case *ssa.FieldAddr:
		if f.fused[a] {
			return fmt.Sprintf("%s.%d", f.addressKey(a.X), a.Field)
		}
	case *ssa.IndexAddr:
		if f.fused[a] {
			return fmt.Sprintf("%s[%s]", f.addressKey(a.X), f.addressKey(a.Index))
		}
	case *ssa.Const:
		return a.Name()
	}
	return fmt.Sprintf("%p", f.canonical(addr))
}

// canonical returns the value that replaces x if x is a redundant load, or else x.
func (f *body) canonical(x ssa.Value) ssa.Value {
	for f.same[x] != nil {
		x = f.same[x]
	}
	return x
}
