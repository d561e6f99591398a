package lower

import (
	"fmt"
	"go/types"
	"strings"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/script/internal/varcheck"
	"github.com/wakefs/wakefs/triggers/script/object"
)

// The interpreter's own operations on channels of compiled types are incorrect, so package rt
// implements them.

func (f *body) receive(i *ssa.UnOp) {
	f.mark(i.Pos())
	id := f.id(f.rep(i.X.Type()).t)
	name := f.symbol(fmt.Sprint("R", id), object.Symbol{Op: object.Receive, Type: id})
	if i.CommaOk {
		f.p("%s_0, %s_1 = %s(%s)", f.v(i), f.v(i), name, f.v(i.X))
	} else {
		f.p("%s, _ = %s(%s)", f.v(i), name, f.v(i.X))
	}
}

func (f *body) selectStmt(i *ssa.Select) {
	f.mark(i.Pos())
	s := f.fresh("rt.SP")
	v := f.v(i)
	f.p("%s = rt.NewSelect()", s)
	for _, c := range i.States {
		if c.Dir == types.SendOnly {
			f.p("%s.Send(%s, %s)", s, f.v(c.Chan), f.v(c.Send))
		} else {
			f.p("%s.Recv(%s)", s, f.v(c.Chan))
		}
	}
	f.p("%s_0, %s_1 = %s.Run(%t)", v, v, s, i.Blocking)
	n := 2
	for k, c := range i.States {
		if c.Dir == types.RecvOnly {
			id := f.id(c.Chan.Type().Underlying().(*types.Chan).Elem())
			name := f.symbol(fmt.Sprint("S", id), object.Symbol{Op: object.Received, Type: id})
			f.p("%s_%d = %s(%s, %d)", v, n, name, s, k)
			n++
		}
	}
}

// iteration names the variables that hold the state of a range over a map or string.
type iteration struct{ index, keys, iterator, next, key, value string }

func (f *body) rangeOver(i *ssa.Range) {
	it := iteration{index: f.fresh("int")}
	f.p("%s = 0", it.index)
	m, ok := i.X.Type().Underlying().(*types.Map)
	id := f.id(f.rep(i.X.Type()).t)
	if ok && mayContainNaN(m.Key()) {
		it.iterator = f.fresh("rt.KP")
		it.key = f.symbol(fmt.Sprint("NK", id), object.Symbol{Op: object.Key, Type: id})
		it.value = f.symbol(fmt.Sprint("NV", id), object.Symbol{Op: object.Value, Type: id})
		f.p("%s = rt.Keys(%s)", it.iterator, f.v(i.X))
	} else if ok {
		list := f.typ(types.NewSlice(m.Key()))
		it.keys, it.iterator = f.fresh(list), f.fresh("rt.KP")
		it.next = f.symbol(fmt.Sprint("N", id), object.Symbol{Op: object.Keys, Type: id})
		f.p("%s = rt.Keys(%s)\n%s = %s", it.iterator, f.v(i.X), it.keys, f.zero(list))
	}
	f.iterations[i] = it
}

// mayContainNaN reports whether a value of type t can be unequal to itself. Such a key cannot be
// looked up in a map.
func mayContainNaN(t types.Type) bool {
	switch u := t.Underlying().(type) {
	case *types.Basic:
		return u.Info()&(types.IsFloat|types.IsComplex) != 0
	case *types.Interface:
		return true
	case *types.Array:
		return mayContainNaN(u.Elem())
	case *types.Struct:
		for f := range u.Fields() {
			if mayContainNaN(f.Type()) {
				return true
			}
		}
	}
	return false
}

func (f *body) next(i *ssa.Next) {
	v, it, x := f.v(i), f.iterations[i.Iter], i.Iter.(*ssa.Range).X
	tuple := i.Type().(*types.Tuple)
	part := func(k int, typ types.Type) string { // an unused component has an invalid type
		if tuple.At(k).Type() == types.Typ[types.Invalid] {
			return f.fresh(f.typ(typ))
		}
		name := fmt.Sprint(v, "_", k)
		f.note(varcheck.Undefined(name)) // it is assigned only if there is a next element
		return name
	}
	if i.IsString {
		key, val, s := part(1, types.Typ[types.Int]), part(2, types.Typ[types.Rune]), f.v(x)
		f.p("%s_0 = %s < len(%s)", v, it.index, s)
		f.p("if %s_0 {\n%s = %s\n%s = %s[%s] - 0\n%s += 1", v, key, it.index, val, s, it.index, it.index)
		if !f.rep(x.Type()).basic() { // such as template.HTML
			s = "string(" + s + ")"
		}
		f.p("if %s >= 128 {\n%s, %s = rt.Rune(%s, %s)\n}\n}", val, val, it.index, s, key)
		return
	}
	m := x.Type().Underlying().(*types.Map)
	key, val := part(1, m.Key()), part(2, m.Elem())
	if it.key != "" {
		f.p("%s_0 = %s.More()\nif %s_0 {\n%s = %s(%s)\n%s = %s(%s)\n}",
			v, it.iterator, v, key, it.key, it.iterator, val, it.value, it.iterator)
		return
	}
	f.n++
	// Keys are fetched in batches, because fetching all of them would slow down a loop that exits
	// early. Keys deleted in the meantime are skipped.
	f.p("%s", strings.NewReplacer("VAL", val, "OK", v+"_0", "LABEL", fmt.Sprint("N", f.n), "INDEX", it.index, "KEYS",
		it.keys, "ITERATOR", it.iterator, "NEXT", it.next, "KEY", key, "MAP", f.v(x)).Replace(`OK = false
LABEL:
if INDEX >= len(KEYS) {
KEYS = NEXT(ITERATOR)
INDEX = 0
}
OK = INDEX < len(KEYS)
if !OK {
goto LABELD
}
KEY = KEYS[INDEX]
INDEX = INDEX + 1
VAL, OK = MAP[KEY]
if !OK {
goto LABEL
}
LABELD:`))
}
