package calcgen

import (
	"go/types"
	"reflect"
	"slices"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/script/calc"
)

// regMove is the assignment of a value to the registers from to on.
type regMove struct {
	to   int
	from ssa.Value
}

// transfer is the move of one register.
type transfer struct {
	do       calc.Do
	to, from int
}

// move emits a parallel move.
func (u *unit) move(list []regMove) {
	var transfers []transfer
	for _, m := range list {
		if !isImmediate(m.from) {
			transfers = append(transfers, u.transfers(m.to, u.register(m.from), m.from.Type())...)
		}
	}
	u.emitTransfers(transfers)

	for _, m := range list {
		if isImmediate(m.from) {
			u.set(m.to, m.from)
		}
	}
}

// copy moves a value of type t, which may be a tuple. The two places may overlap.
func (u *unit) copy(to, from int, t types.Type) { u.emitTransfers(u.transfers(to, from, t)) }

func (u *unit) transfers(to, from int, t types.Type) (list []transfer) {
	if to == from {
		return nil
	}

	if tuple, ok := t.(*types.Tuple); ok {
		for v := range tuple.Variables() {
			list = append(list, u.transfers(to+len(list), from+len(list), v.Type())...)
		}
		return list
	}

	s := u.shape(t)
	for k := range s.width {
		list = append(list, transfer{calc.MoveNumber, to + k, from + k})
	}
	for _, w := range s.words {
		if w.kind == reflect.Pointer {
			list[w.register].do = calc.Move
		}
	}
	return list
}

// emitTransfers orders transfers so that each reads the value from before all of them.
func (u *unit) emitTransfers(list []transfer) {
	for len(list) > 0 {
		free := slices.IndexFunc(list, func(t transfer) bool {
			return !slices.ContainsFunc(list, func(o transfer) bool { return o.from == t.to })
		})
		if free < 0 { // a cycle; break it with a temporary
			r := u.fresh(1)
			u.emit(list[0].do, r, list[0].from, 0, 0)
			list[0].from = r
			continue
		}

		u.emit(list[free].do, list[free].to, list[free].from, 0, 0)
		list = slices.Delete(list, free, free+1)
	}
}
