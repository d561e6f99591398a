package rt

import (
	"reflect"
	"runtime"
	"sync"
	"weak"
)

// recoverer is the function behind a script's function value that recovers. Its first parameter is
// the defer stack of the function that deferred it.
type recoverer struct{ fn reflect.Value }

// recoverers maps a function value to its recoverer. It keeps neither alive.
var recoverers sync.Map // weak.Pointer[byte] -> weak.Pointer[recoverer]

// recovering returns fn as a value of type t, which lacks the defer stack parameter. An ordinary
// call of that value passes nil.
func recovering(fn reflect.Value, t reflect.Type) reflect.Value {
	r := &recoverer{fn}
	f := reflect.MakeFunc(t, func(in []reflect.Value) []reflect.Value { return r.call(nil, in) })
	at := closure(f)
	key := weak.Make(at)
	recoverers.Store(key, weak.Make(r))
	runtime.AddCleanup(at, func(key weak.Pointer[byte]) { recoverers.Delete(key) }, key)
	return f
}

func (r *recoverer) call(d *Defers, in []reflect.Value) []reflect.Value {
	return r.fn.Call(append([]reflect.Value{reflect.ValueOf(d)}, in...))
}

// deferred binds a function value to a defer stack, if it is a function that recovers.
func deferred(defers, f reflect.Value) reflect.Value {
	if f.IsNil() {
		return f
	}
	found, ok := recoverers.Load(weak.Make(closure(f)))
	if !ok {
		return f
	}
	r := found.(weak.Pointer[recoverer]).Value()
	return reflect.MakeFunc(f.Type(), func(in []reflect.Value) []reflect.Value { return r.call(defers.Interface().(*Defers), in) })
}

// closure returns the pointer inside a function value, which identifies it.
func closure(f reflect.Value) *byte {
	p := reflect.New(f.Type())
	p.Elem().Set(f)
	return *(**byte)(p.UnsafePointer())
}
