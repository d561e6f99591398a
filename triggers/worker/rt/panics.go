package rt

import (
	"fmt"
	"reflect"
	"runtime"
	"strings"
)

// Located is a panic value that has been recovered once, with the position of the panic.
type Located struct {
	value  any
	at     int
	frames []int // see Trace
}

// Panicked returns the message and the stack trace of a panic that has left the script. The trace
// starts with FILE:LINE.
func (p *Program) Panicked(v any) (text, where string) {
	l := p.located(v)
	if s, ok := l.value.(string); ok {
		text = s
	} else {
		text = fmt.Sprint(p.arg(l.value))
	}
	where = p.place(l.at)
	if where == "" {
		where = "panic"
	} else {
		where += ": panic"
	}
	return text, fmt.Sprintf("%s: %s\n%s", where, text, p.callers(l.frames, l.at))
}

// located adds the position to a panic value that has just been recovered. It translates panics of
// package reflect into those that compiled code would raise.
func (p *Program) located(v any) Located {
	l, ok := v.(Located)
	if !ok {
		l = Located{value: p.named(translate(v))}
		if p.at != nil {
			l.at = p.at()
		}
	}
	l.frames = append(l.frames, p.Trace.take()...)
	return l
}

// runtimeError imitates an error that the Go runtime raises in compiled code.
type runtimeError string

func (e runtimeError) Error() string { return string(e) }
func (runtimeError) RuntimeError()   {}

// typeName returns what %T prints for the imitated error.
func (e runtimeError) typeName() string {
	switch {
	case strings.HasPrefix(string(e), "interface conversion: "):
		return "*runtime.TypeAssertionError"
	case strings.HasPrefix(string(e), "runtime error: cannot convert slice"), strings.HasPrefix(string(e),
		"runtime error: index out of range"):
		return "runtime.boundsError"
	case strings.HasPrefix(string(e), "value method "):
		return "runtime.plainError"
	}
	return "runtime.errorString"
}

var _ runtime.Error = runtimeError("")

// translate converts a panic of package reflect into the one that compiled code would raise.
func translate(v any) any {
	switch e := v.(type) {
	case *reflect.ValueError:
		return recovered(panicNil)
	case string:
		switch e {
		case "reflect: slice index out of range", "reflect: string index out of range", "reflect: array index out of range":
			return runtimeError("runtime error: index out of range")
		case "reflect.MakeSlice: negative len":
			return runtimeError("runtime error: makeslice: len out of range")
		case "reflect.MakeSlice: negative cap", "reflect.MakeSlice: len > cap":
			return runtimeError("runtime error: makeslice: cap out of range")
		case "reflect: call of nil function", "reflect.Value.Call: call of nil function":
			return recovered(panicNil)
		}
		if strings.HasPrefix(e, "reflect.Value.Grow: ") || strings.HasPrefix(e, "reflect.Append: ") {
			return runtimeError("runtime error: growslice: len out of range")
		}
		if strings.HasPrefix(e, "reflect") {
			return runtimeError("runtime error: " + e)
		}
	}
	return v
}

// named replaces a representation's name with the script's type name in a runtime error.
func (p *Program) named(v any) any {
	e, ok := v.(runtime.Error)
	if !ok {
		return v
	}
	for _, of := range []string{"hash of unhashable type ", "comparing uncomparable type "} {
		if before, name, ok := strings.Cut(e.Error(), of); ok {
			for r, t := range p.infos {
				if r.String() == name {
					return runtimeError(before + of + p.typeName(t))
				}
			}
		}
	}
	return v
}

// renamed replaces the representations of the script's structs in a text with their names.
func (p *Program) renamed(text string) string {
	if !strings.Contains(text, `wake:\"`) {
		return text
	}
	var names []string
	for r, t := range p.infos {
		if r.Kind() == reflect.Struct {
			names = append(names, r.String(), p.typeName(t))
		}
	}
	// in one pass, since one struct may contain another
	return strings.NewReplacer(names...).Replace(text)
}

// recovered returns the value that f panics with.
func recovered(f func()) (v any) {
	defer func() { v = recover() }()
	f()
	return nil
}

// These functions raise the runtime's own panics by performing the operation that fails.

// panicIndex evaluates x[i] for an x of length n. In the script, i has the type I.
func panicIndex[I int | uint](i, n int) { _ = make([]struct{}, n)[I(i)] }

func panicNil() {
	var p *int
	*p = 1
}

func panicShift() {
	n := -1
	_ = 1 << n
}

// panicMake panics for a make whose length is negative or exceeds its capacity.
func panicMake(length int) {
	if length < 0 {
		panic(runtimeError("runtime error: makeslice: len out of range"))
	}
	panic(runtimeError("runtime error: makeslice: cap out of range"))
}

// panicSlice evaluates x[lo:], x[lo:hi] or x[lo:hi:limit], by the number of bounds.
func panicSlice[I int | uint](x any, lo, hi, limit, bounds int) {
	v := reflect.ValueOf(x)
	if v.Kind() == reflect.String {
		if bounds == 2 {
			_ = v.String()[I(lo):I(hi)]
		}
		_ = v.String()[I(lo):]
	}

	s := make([]struct{}, v.Len(), v.Cap())
	switch bounds {
	case 3:
		_ = s[I(lo):I(hi):I(limit)]
	case 2:
		_ = s[I(lo):I(hi)]
	}
	_ = s[I(lo):]
}

// convertArray converts a slice to an array or to a pointer to one.
func convertArray(v reflect.Value, to reflect.Type) reflect.Value {
	array := to
	if to.Kind() == reflect.Pointer {
		array = to.Elem()
	}
	if v.Len() < array.Len() {
		panic(runtimeError(fmt.Sprintf("runtime error: cannot convert slice with length %d "+
			"to array or pointer to array with length %d", v.Len(), array.Len())))
	}
	return v.Convert(to)
}

func panicWrap(typ, method string) {
	name := typ[strings.LastIndexByte(typ, '.')+1:]
	panic(runtimeError("value method " + typ + "." + method + " called using nil *" + name + " pointer"))
}

// panicAssert panics for a failed assertion of v, which has the static type from, to type to.
func (p *Program) panicAssert(v any, from, to int) {
	f, t := p.types[from], p.types[to]
	v = Unwrap(v)
	source, name := p.typeName(f), p.typeName(t)
	if f.Kind == reflect.Interface && len(f.Methods) == 0 {
		source = "interface {}"
	}
	msg := "interface conversion: "
	switch {
	case v == nil && t.Kind == reflect.Interface:
		msg += "interface is nil, not " + name
	case v == nil:
		msg += source + " is nil, not " + name
	case t.Kind == reflect.Interface:
		msg += p.nameOf(v) + " is not " + name + ": missing method " + p.missing(v, t)
	default:
		msg += source + " is " + p.nameOf(v) + ", not " + name
		if p.nameOf(v) == name {
			msg += " (types from different " + p.difference(v, t) + ")"
		}
	}
	panic(runtimeError(msg))
}

// difference says what distinguishes the type of v from t, which has the same name.
func (p *Program) difference(v any, t *typeInfo) string {
	if has, _ := p.info(v); has == nil || has.Pkg != t.Pkg {
		return "packages"
	}
	return "scopes"
}
