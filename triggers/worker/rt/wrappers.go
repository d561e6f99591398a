package rt

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// Compiled code tests interfaces for optional methods: an fs.File for ReadDir, an io.Reader for
// ReadByte. A value therefore gets the wrapper of the largest interface that it implements and that
// includes the required one.

// wrapperKey is the cache key for Program.wrapper.
type wrapperKey struct{ value, to reflect.Type }

// wrapper returns the type of the wrapper that makes v implement the interface type to.
func (p *Program) wrapper(v any, to reflect.Type) reflect.Type {
	key := wrapperKey{reflect.TypeOf(v), to}
	if w, known := p.known.Load(key); known {
		return w.(reflect.Type)
	}
	var best reflect.Type
	methods := -1
	for _, path := range slices.Compact(slices.Sorted(slices.Values(append([]string{to.PkgPath(), "io", "io/fs"}, p.file.Imports...)))) {
		symbols := p.packages(path)
		for _, name := range slices.Sorted(maps.Keys(symbols)) {
			w, t := symbols[name], symbols[strings.TrimPrefix(name, "_")]
			if name[0] != '_' || !t.IsValid() {
				continue
			}
			i := t.Type().Elem()
			better := i.NumMethod() > methods || i.NumMethod() == methods && i == to
			if better && i.Implements(to) && (i == to || p.hasAll(v, i)) {
				best, methods = w.Type().Elem(), i.NumMethod()
			}
		}
	}
	if i := slices.IndexFunc(extendedWrappers[to], func(w reflect.Type) bool { return p.hasAll(v, w) }); i >= 0 {
		best = extendedWrappers[to][i]
	}
	if best == nil {
		panic(fmt.Sprintf("cannot convert a script's value to %v", to))
	}
	p.known.Store(key, best)
	return best
}

// hasAll reports whether v has the methods of an interface, or of a wrapper.
func (p *Program) hasAll(v any, i reflect.Type) bool {
	own := 0 // 1 if the method types include the receiver
	if i.Kind() != reflect.Interface {
		own = 1
	}
	for k := range i.NumMethod() {
		m := i.Method(k)
		fn, _ := p.methodOf(v, m.Name)
		skip := 1
		if !fn.IsValid() {
			if fn, skip = reflect.ValueOf(v).MethodByName(m.Name), 0; !fn.IsValid() {
				return false
			}
		}
		t := fn.Type()
		if t.NumIn()-skip != m.Type.NumIn()-own || t.NumOut() != m.Type.NumOut() {
			return false
		}
		for j := range m.Type.NumIn() - own {
			if t.In(j+skip) != m.Type.In(j+own) {
				return false
			}
		}
		for j := range m.Type.NumOut() {
			if t.Out(j) != m.Type.Out(j) {
				return false
			}
		}
	}
	return true
}
