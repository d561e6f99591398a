package rt

import (
	"fmt"
	"io"
	"reflect"
	"strings"

	"github.com/wakefs/wakefs/triggers/script/object"
)

// method adds a script's method to the method table of its type, under its object.Method.Key. The
// receiver is the first parameter of fn.
func (p *Program) method(id int, name string, fn any) {
	t := p.types[id]
	if t.calls == nil {
		t.calls = map[string]reflect.Value{}
		p.dynamicType(t)
	}
	t.calls[name] = reflect.ValueOf(fn)
}

// promoted records which embedded field of a compiled type a struct's method is promoted from.
func (p *Program) promoted(id int, name string, field int) {
	t := p.types[id]
	if t.from == nil {
		t.from = map[string]int{}
	}
	t.from[name] = field
}

// direct returns a method promoted from a compiled type, so that compiled code can call it without
// the interpreter. For other methods it returns the zero Value.
func (p *Program) direct(v any, name string) reflect.Value {
	t, x := p.info(v)
	field, ok := t.from[name]
	if ok && x.Kind() == reflect.Pointer {
		x = x.Elem()
	}
	if !ok || x.Kind() != reflect.Struct {
		return reflect.Value{}
	}
	x = x.Field(field)
	switch {
	case x.Kind() != reflect.Pointer && x.CanAddr():
		return x.Addr().MethodByName(name)
	case x.Kind() != reflect.Pointer || x.IsNil():
		return reflect.Value{}
	case !x.CanAddr():
		return x.MethodByName(name)
	}
	// The field may be reassigned, so look it up on every call.
	if name == "ReadByte" {
		return reflect.ValueOf(func() (byte, error) { return x.Interface().(io.ByteReader).ReadByte() })
	}
	m, _ := x.Type().MethodByName(name)
	return reflect.MakeFunc(x.Method(m.Index).Type(), func(in []reflect.Value) []reflect.Value {
		return x.Method(m.Index).Call(in)
	})
}

// methodOf returns the script's method of the value in an interface, and the receiver to call it
// with.
func (p *Program) methodOf(v any, name string) (fn, recv reflect.Value) {
	if t, x := p.info(v); t != nil {
		return t.calls[name], x
	}
	return
}

// callMethod calls a method that methodOf has found.
func (p *Program) callMethod(v any, name string, args ...reflect.Value) []reflect.Value {
	fn, recv := p.methodOf(v, name)
	return fn.Call(append([]reflect.Value{recv}, args...))
}

// Unwrap returns the script's value inside an interface of a compiled package, as the script's own
// interfaces hold it.
func Unwrap(v any) any {
	switch e := v.(type) {
	case nil:
		return nil
	case interface{ value() any }: // an Err, or a wrapper made by arg
		return e.value()
	}
	t := reflect.TypeOf(v)
	if t.Kind() == reflect.Pointer && t.Elem().Kind() == reflect.Struct && t.Elem().NumField() > 0 &&
		t.Elem().Field(0).Name == "IValue" {
		return reflect.ValueOf(v).Elem().Field(0).Interface()
	}
	return v
}

// wrapped returns v as a value of the interface type to.
func (p *Program) wrapped(v any, to reflect.Type) reflect.Value {
	out := reflect.New(to).Elem()
	v = Unwrap(v)
	if v != nil {
		out.Set(reflect.ValueOf(p.wrap(v, to)))
	}
	return out
}

// wrap returns v if it implements the interface type to, or else a wrapper that forwards to its
// methods.
func (p *Program) wrap(v any, to reflect.Type) any {
	if reflect.TypeOf(v).Implements(to) {
		return v
	}
	if to == errorType {
		return Err{v}
	}

	t := p.wrapper(v, to)
	return p.wrappers.find(v, t, func() reflect.Value { return p.newWrapper(v, t) }).Interface()
}

// newWrapper returns a pointer to a wrapper of type t.
func (p *Program) newWrapper(v any, t reflect.Type) reflect.Value {
	s := reflect.New(t)
	s.Elem().Field(0).Set(reflect.ValueOf(v))
	for i := 1; i < s.Elem().NumField(); i++ {
		f, name := s.Elem().Field(i), s.Elem().Type().Field(i).Name[1:]
		fn, recv := p.methodOf(v, name)
		if !fn.IsValid() {
			if m := reflect.ValueOf(v).MethodByName(name); m.IsValid() {
				f.Set(m)
			}
			continue
		}
		if m := p.direct(v, name); m.IsValid() && m.Type() == f.Type() {
			f.Set(m)
			continue
		}
		f.Set(reflect.MakeFunc(f.Type(), func(in []reflect.Value) []reflect.Value {
			return fn.Call(append([]reflect.Value{recv}, in...))
		}))
	}
	return s
}

// implements reports whether v has the methods of an interface.
func (p *Program) implements(v any, to *typeInfo) bool {
	t := reflect.TypeOf(v)
	key := [2]any{t, to.id}
	if ok, known := p.known.Load(key); known {
		return ok.(bool)
	}
	ok := p.missing(v, to) == ""
	p.known.Store(key, ok)
	return ok
}

// missing returns the name of a method of the interface that v lacks, or "".
func (p *Program) missing(v any, to *typeInfo) string {
	t := reflect.TypeOf(v)
	if own := p.infos[t]; own != nil && own.Path == "" && !own.foreign(p) {
		for _, m := range to.Methods {
			if !own.has(m) {
				return m.Name
			}
		}
		return ""
	}
	for _, m := range to.Methods {
		sig := p.rep(m.Type)
		has, ok := t.MethodByName(m.Name)
		if !ok || m.Pkg != "" || has.Type.NumIn()-1 != sig.NumIn() || has.Type.NumOut() != sig.NumOut() {
			return m.Name
		}
		for i := range sig.NumIn() {
			if has.Type.In(i+1) != sig.In(i) {
				return m.Name
			}
		}
		for i := range sig.NumOut() {
			if has.Type.Out(i) != sig.Out(i) {
				return m.Name
			}
		}
	}
	return ""
}

// foreign reports whether t is a pointer to a type of a compiled package.
func (t *typeInfo) foreign(p *Program) bool {
	return t.Kind == reflect.Pointer && t.Name == "" && p.types[t.Elem].Path != ""
}

func (t *typeInfo) has(m object.Method) bool {
	for _, own := range t.Methods {
		if own == m {
			return true
		}
	}
	return false
}

// caller creates the fallback of a dispatch function, which calls a method of a value whose type
// package lower did not know: a compiled type. t is the method's signature.
func (p *Program) caller(s *object.Symbol, t reflect.Type) reflect.Value {
	in, out := []reflect.Type{anyType}, []reflect.Type(nil)
	for i := range t.NumIn() {
		in = append(in, t.In(i))
	}
	for i := range t.NumOut() {
		out = append(out, t.Out(i))
	}
	key := object.Method{Name: s.Func, Pkg: s.Path}.Key()
	formats := p.typ(s.Type).Variadic && t.In(t.NumIn()-1) == reflect.TypeFor[[]any]()
	return function(in, out, func(in []reflect.Value) []reflect.Value {
		v := Unwrap(in[0].Interface())
		if v == nil {
			panicNil()
		}
		if fn, recv := p.methodOf(v, key); fn.IsValid() {
			return fn.Call(append([]reflect.Value{recv}, in[1:]...))
		}
		m := reflect.ValueOf(v).MethodByName(s.Func)
		if !m.IsValid() {
			panic(fmt.Sprintf("%s has no method %s", p.nameOf(v), s.Func))
		}
		if formats {
			n := len(in) - 1
			list := in[n].Interface().([]any)
			if strings.HasSuffix(s.Func, "f") && in[n-1].Kind() == reflect.String {
				format, args := p.verbs(in[n-1].String(), list, false)
				in[n-1], in[n] = reflect.ValueOf(format), reflect.ValueOf(args)
			} else {
				in[n] = reflect.ValueOf(p.args(list))
			}
		}
		return callWith(m, in[1:])
	})
}
