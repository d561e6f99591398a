package rt

import "reflect"

// Err wraps a script's value as an error for compiled code. Two Errs are equal if their values are.
type Err struct{ V any }

func (e Err) value() any { return e.V }

func (e Err) Error() string { return current.callMethod(e.V, "Error")[0].String() }

// Unwrap calls the value's Unwrap method, if it has one that returns a single error.
func (e Err) Unwrap() error {
	if fn, _ := current.methodOf(e.V, "Unwrap"); returns(fn, errorType) {
		err, _ := current.callMethod(e.V, "Unwrap")[0].Interface().(error)
		return err
	}
	return nil
}

// returns reports whether the method fn exists, takes only its receiver, and has the given result
// types.
func returns(fn reflect.Value, results ...reflect.Type) bool {
	if !fn.IsValid() || fn.Type().NumIn() != 1 || fn.Type().NumOut() != len(results) {
		return false
	}
	for i, t := range results {
		if fn.Type().Out(i) != t {
			return false
		}
	}
	return true
}

// unwrapAll returns the errors that err wraps.
func (p *Program) unwrapAll(err error) []error {
	if e, ok := err.(Err); ok {
		if fn, _ := p.methodOf(e.V, "Unwrap"); returns(fn, reflect.TypeFor[[]error]()) {
			return p.callMethod(e.V, "Unwrap")[0].Interface().([]error)
		}
	}
	switch u := err.(type) {
	case interface{ Unwrap() []error }:
		return u.Unwrap()
	case interface{ Unwrap() error }:
		return []error{u.Unwrap()}
	}
	return nil
}

// callMatcher calls the Is or As method of err, if it has one.
func (p *Program) callMatcher(err error, method string, arg reflect.Value) bool {
	v := Unwrap(err)
	if fn, _ := p.methodOf(v, method); fn.IsValid() {
		t := fn.Type()
		return t.NumIn() == 2 && t.NumOut() == 1 && arg.Type().AssignableTo(t.In(1)) && t.Out(0).Kind() == reflect.Bool &&
			p.callMethod(v, method, arg)[0].Bool()
	}
	if _, ok := err.(Err); ok {
		return false
	}
	m := reflect.ValueOf(err).MethodByName(method)
	return m.IsValid() && m.Type().NumIn() == 1 && m.Type().NumOut() == 1 && arg.Type().AssignableTo(m.Type().In(0)) &&
		m.Call([]reflect.Value{arg})[0].Bool()
}

// errorsIs implements errors.Is.
func (p *Program) errorsIs(err, target error) bool {
	if err == nil || target == nil {
		return err == target
	}
	want := Unwrap(target)
	if reflect.ValueOf(want).Comparable() && reflect.ValueOf(Unwrap(err)).Comparable() && Unwrap(err) == want {
		return true
	}
	if p.callMatcher(err, "Is", reflect.ValueOf(&target).Elem()) {
		return true
	}
	for _, e := range p.unwrapAll(err) {
		if e != nil && p.errorsIs(e, target) {
			return true
		}
	}
	return false
}

// errorsAs implements errors.As.
func (p *Program) errorsAs(err error, target any) bool {
	if target == nil {
		panic("errors: target cannot be nil")
	}
	t, to := p.info(target)
	if to.Kind() != reflect.Pointer || to.IsNil() {
		panic("errors: target must be a non-nil pointer")
	}
	var elem *typeInfo
	if t != nil {
		elem = p.types[t.Elem]
	}
	return err != nil && p.assignError(err, target, to.Elem(), elem)
}

// errorsAsType implements errors.AsType for errors of type t.
func (p *Program) errorsAsType(err reflect.Value, t *typeInfo) []reflect.Value {
	to := reflect.New(p.rep(t.id))
	target := to.Interface()
	if q := p.pointerTo(t); q != nil {
		target = p.boxed(q, to)
	}
	e, _ := err.Interface().(error)
	return []reflect.Value{to.Elem(), reflect.ValueOf(e != nil && p.assignError(e, target, to.Elem(), t))}
}

// assignError sets the variable to to the first error in err's tree that has its type. elem
// describes that type if it is in the script's table.
func (p *Program) assignError(err error, target any, to reflect.Value, elem *typeInfo) bool {
	v := Unwrap(err)
	own, x := p.info(v)
	switch {
	case elem != nil && elem.Kind == reflect.Interface:
		if p.implements(v, elem) {
			to.Set(p.wrapped(v, to.Type()))
			return true
		}
	case elem != nil && own == elem, own == nil && x.Type() == to.Type():
		to.Set(x)
		return true
	}
	if p.callMatcher(err, "As", reflect.ValueOf(&target).Elem()) {
		return true
	}
	for _, e := range p.unwrapAll(err) {
		if e != nil && p.assignError(e, target, to, elem) {
			return true
		}
	}
	return false
}
