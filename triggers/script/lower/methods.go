package lower

import (
	"fmt"
	"go/types"
	"slices"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/script/object"
)

var emptySignature = types.NewSignatureType(nil, nil, nil, nil, nil, false)

// register adds the methods of t, and of all types that it contains, to the method tables of
// package rt, where compiled code may look them up.
func (l *lowerer) register(t types.Type, seen map[object.ID]bool) {
	t = types.Unalias(t)
	id := l.id(t)
	if seen[id] || l.compiled(t) != nil {
		return
	}
	seen[id] = true
	if !types.IsInterface(t) {
		l.eachMethod(t, func(m *types.Func, fn *ssa.Function) {
			l.registerMethod(id, m, fn)
		})
		set := l.Program.MethodSets.MethodSet(t)
		for i := range set.Len() {
			if field, ok := l.embedded(set.At(i)); ok && l.once(fmt.Sprint("promoted ", id, " ", i)) {
				fmt.Fprintf(&l.setup, "\trt.Promoted(%d, %q, %d)\n", id, set.At(i).Obj().Name(), field)
			}
		}
	}
	switch u := t.Underlying().(type) {
	case *types.Struct:
		for f := range u.Fields() {
			l.register(f.Type(), seen)
		}
	case *types.Map:
		l.register(u.Key(), seen)
		l.register(u.Elem(), seen)
	case *types.Signature, *types.Interface:
	case interface{ Elem() types.Type }:
		l.register(u.Elem(), seen)
	}
	if l.named(t) != nil && !types.IsInterface(t) {
		l.register(types.NewPointer(t), seen) // for addressable values
	}
}

// registerMethod adds a method to the table of a type, if anything may look it up there: compiled
// code, or a dispatch function that does not recognize its receiver.
func (l *lowerer) registerMethod(id object.ID, m *types.Func, fn *ssa.Function) {
	callback := !l.vendored(m) || l.Callback(m)
	dispatched := func(v *invoke) bool { return v.method.Name() == m.Name() && l.method(v.method) == l.method(m) }
	if !callback && !slices.ContainsFunc(l.invokes, dispatched) {
		return
	}
	key := l.method(m).Key()
	if !l.once(fmt.Sprint("method ", id, " ", key)) {
		return
	}
	value := l.funcValue
	if !callback && !l.recovers(fn) {
		value = l.staticValue
	}
	fmt.Fprintf(&l.setup, "\trt.Method(%d, %q, %s)\n", id, key, value(fn))
}

// staticValue is like funcValue, but shares the code of the function's direct calls.
func (l *lowerer) staticValue(fn *ssa.Function) string {
	name := "s" + l.static(fn)
	if l.once(name) {
		l.global(name, l.typ(valueType(fn)), l.static(fn))
	}
	return name
}

// embedded returns the index of the embedded field that a method is promoted from, if that field
// has a compiled type. Compiled code can then call the method without entering the interpreter.
func (l *lowerer) embedded(sel *types.Selection) (field int, ok bool) {
	m := sel.Obj().(*types.Func)
	if len(sel.Index()) != 2 || !m.Exported() || types.IsInterface(m.Signature().Recv().Type()) || l.Interpreted(m.Pkg()) {
		return 0, false
	}
	return sel.Index()[0], true
}

// eachMethod calls f for each interpreted method of t.
func (l *lowerer) eachMethod(t types.Type, f func(*types.Func, *ssa.Function)) {
	if l.foreign(t) {
		return
	}
	set := l.Program.MethodSets.MethodSet(t)
	for i := range set.Len() {
		if fn := l.methodValue(set.At(i)); fn != nil {
			f(set.At(i).Obj().(*types.Func), fn)
		}
	}
}

// methodValue returns the interpreted function of a method, or nil. Unexported methods of compiled
// packages have none, even if a script's struct embeds their type.
func (l *lowerer) methodValue(sel *types.Selection) *ssa.Function {
	if m := sel.Obj(); !m.Exported() && !l.Interpreted(m.Pkg()) {
		return nil
	}
	if fn := l.Program.MethodValue(sel); fn != nil && !isCompiled(fn) {
		return fn
	}
	return nil
}

// methodsOf returns the method set of a script's type, for the type table.
func (l *lowerer) methodsOf(t types.Type) []object.Method {
	var list []object.Method
	l.eachMethod(t, func(m *types.Func, _ *ssa.Function) { list = append(list, l.method(m)) })
	return list
}
