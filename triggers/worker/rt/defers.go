package rt

import (
	"reflect"
	"runtime"
	"sync"
	"weak"
)

// Defers is the defer stack of one running function. It belongs to one goroutine.
type Defers struct {
	calls     []func() // run in reverse order
	panicking bool
	value     any // of the panic, while panicking
}

// Add defers a call.
func (d *Defers) Add(f func()) { d.calls = append(d.calls, f) }

// Run runs the body of a function and then its remaining deferred calls, all of them even if one
// panics. It reports whether a panic was recovered. An unrecovered panic continues.
func (d *Defers) Run(body func()) bool {
	panicked := d.guard(body)
	for len(d.calls) > 0 {
		panicked = d.guard(d.last()) || panicked
	}
	if d.panicking {
		panic(d.value)
	}
	return panicked
}

// RunAll runs the deferred calls when the function returns.
func (d *Defers) RunAll() {
	for len(d.calls) > 0 {
		d.last()()
	}
}

func (d *Defers) last() func() {
	call := d.calls[len(d.calls)-1]
	d.calls = d.calls[:len(d.calls)-1]
	return call
}

// guard calls f and records its panic, which replaces any earlier one.
func (d *Defers) guard(f func()) (panicked bool) {
	returned := false
	defer func() {
		if v := recover(); !returned {
			panicked, d.panicking, d.value = true, true, current.located(v)
		}
	}()
	f()
	returned = true
	return false
}

// Recover implements the builtin recover in a deferred call: it stops the panic and returns its
// value.
func (d *Defers) Recover() any {
	if d == nil || !d.panicking {
		return nil
	}
	v := d.value
	d.panicking, d.value = false, nil
	if l, ok := v.(Located); ok {
		v = l.value
	}
	return Unwrap(v)
}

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
	return reflect.MakeFunc(f.Type(), func(in []reflect.Value) []reflect.Value {
		return r.call(defers.Interface().(*Defers), in)
	})
}

// closure returns the pointer inside a function value, which identifies it.
func closure(f reflect.Value) *byte {
	p := reflect.New(f.Type())
	p.Elem().Set(f)
	return *(**byte)(p.UnsafePointer())
}
