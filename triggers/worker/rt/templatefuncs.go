package rt

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"text/template"

	"github.com/wakefs/wakefs/triggers/script/object"
)

// templateFuncs returns the functions that rewritten templates call. missing is the template's
// missingkey option.
func (p *Program) templateFuncs(missing string, html bool) map[string]any {
	return map[string]any{
		"__member": func(v any, name string, args ...any) (any, error) { return p.member(v, name, missing, args) },
		"__print":  func(v any) (any, error) { return p.printable(v, html) }, "__bare": p.unbox, "__truth": p.truth,
		"__range": p.rangeable, "__index": p.index, "__slice": p.slice, "call": p.callValue,
		"__const": func(place string, v any) any { return placedArg{v, place, true} },
		"__arg":   func(place string, v any) any { return placedArg{v, place, false} },
		"printf":  func(f string, a ...any) string { f, a = p.verbs(f, a, false); return fmt.Sprintf(f, a...) },
		"print":   func(a ...any) string { return fmt.Sprint(p.spaced(a)...) },
		"println": func(a ...any) string { return fmt.Sprintln(p.args(a)...) },
	}
}

// nilInterface represents a nil value of a non-empty interface type in a template. Everywhere else
// it counts as nil.
type nilInterface struct{ typ string }

func (nilInterface) value() any { return nil }

// placedArg is an argument for a script's method or function, with its position for error messages.
type placedArg struct {
	value    any
	place    string
	constant bool
}

// positionMark encloses a position in an error message, if that differs from the position where the
// template detected the error.
const positionMark = "\x02"

// convertArg converts an argument to type want.
func (p *Program) convertArg(c placedArg, want reflect.Type) (x reflect.Value, err error) {
	if !c.constant {
		if x, err = p.argument(c.value, want); err != nil {
			err = fmt.Errorf("%s%s%s%v", positionMark, c.place, positionMark, err)
		}
		return x, err
	}
	kind := ""
	switch k := want.Kind(); {
	case c.value == nil:
		if k >= reflect.Chan && k <= reflect.Slice && k != reflect.String || k == reflect.UnsafePointer {
			return reflect.Zero(want), nil
		}
		return x, fmt.Errorf("%s%s%scannot assign nil to %v", positionMark, c.place, positionMark, want)
	case k == reflect.Bool:
		kind = "bool"
	case k == reflect.String:
		kind = "string"
	case k >= reflect.Int && k <= reflect.Int64:
		kind = "integer"
	case k >= reflect.Uint && k <= reflect.Uintptr:
		kind = "unsigned integer"
	case k == reflect.Float32 || k == reflect.Float64:
		kind = "float"
	}
	if x, err = p.argument(c.value, want); err != nil && kind != "" {
		_, text, _ := strings.Cut(c.place, "\x00")
		err = fmt.Errorf("%s%s%sexpected %s; found %s", positionMark, c.place, positionMark, kind, text)
	}
	return x, err
}

// indirect follows pointers as html/template does, stopping at one with a String or Error method.
func (p *Program) indirect(v any) any {
	for {
		t, x := p.info(Unwrap(v))
		if t == nil || t.Kind != reflect.Pointer || t.Path != "" || x.IsNil() {
			return v
		}
		for _, name := range []string{"String", "Error"} {
			if fn, _, _ := p.memberMethod(t, x, name); returns(fn, reflect.TypeFor[string]()) {
				return v
			}
		}
		v = p.asAny(p.types[t.Elem], x.Elem())
	}
}

// printable returns what a template prints for a value.
func (p *Program) printable(v any, html bool) (any, error) {
	if html {
		v = p.indirect(v)
	}
	if _, ok := v.(nilInterface); ok && !html {
		return "<nil>", nil
	}
	a := p.arg(v)
	if k := reflect.ValueOf(p.unbox(Unwrap(v))).Kind(); k == reflect.Func || k == reflect.Chan {
		t, _ := p.info(Unwrap(v))
		if t == nil || !returns(t.calls["String"], reflect.TypeFor[string]()) &&
			!returns(t.calls["Error"], reflect.TypeFor[string]()) {
			return nil, fmt.Errorf("can't print %s of type %s", nodeMark, p.nameOf(v))
		}
	}
	return a, nil
}

// truth returns a value that a template considers true exactly if v is.
func (p *Program) truth(v any) any {
	bare := p.unbox(v)
	if yes, ok := template.IsTrue(bare); ok && !yes {
		return bare
	}
	return v
}

// rangeable returns a collection for a template to range over, with its elements in interface form.
func (p *Program) rangeable(v any) any {
	t, x := p.info(Unwrap(v))
	if t != nil && t.Kind == reflect.Pointer && !x.IsNil() {
		t, x = p.types[t.Elem], x.Elem()
	}
	if t == nil || t.Elem == 0 || p.types[t.Elem].Kind == reflect.Interface && (t.Key == 0 || p.plain(p.types[t.Key])) {
		return p.unbox(v)
	}
	elem := p.types[t.Elem]
	switch x.Kind() {
	case reflect.Slice, reflect.Array:
		list := make([]any, x.Len())
		for i := range list {
			list[i] = p.boxed(elem, x.Index(i))
		}
		return list
	case reflect.Map:
		key := p.types[t.Key]
		m := map[any]any{} // templates sort keys that have the same type
		for it := x.MapRange(); it.Next(); {
			m[p.asAny(key, it.Key())] = p.asAny(elem, it.Value())
		}
		return m
	}
	return x.Interface()
}

// asAny returns x, of type t, as a script's interface holds it.
func (p *Program) asAny(t *typeInfo, x reflect.Value) any {
	if x.Kind() == reflect.Interface && x.IsNil() && t != nil && len(t.Methods) > 0 {
		return nilInterface{p.typeName(t)}
	}
	if t == nil || t.Kind == reflect.Interface || t.Path != "" {
		return Unwrap(x.Interface())
	}
	return p.boxed(t, x)
}

// index implements the template function index.
func (p *Program) index(v any, keys ...any) (any, error) {
	for _, k := range keys {
		t, x := p.info(Unwrap(v))
		for x.Kind() == reflect.Pointer && !x.IsNil() {
			x = x.Elem()
			if t != nil {
				t = p.types[t.Elem]
			}
		}
		var elem *typeInfo
		if t != nil && t.Elem != 0 {
			elem = p.types[t.Elem]
		}
		switch x.Kind() {
		case reflect.Map:
			key, err := p.argument(k, x.Type().Key())
			if err != nil {
				return nil, p.wrongType(k, x.Type().Key())
			}
			y := x.MapIndex(key)
			if !y.IsValid() {
				y = reflect.Zero(x.Type().Elem())
			}
			v = p.asAny(elem, y)
		case reflect.Slice, reflect.Array, reflect.String:
			i, err := p.argument(k, reflect.TypeFor[int]())
			if err != nil {
				return nil, fmt.Errorf("cannot index slice/array with type %s", p.nameOf(k))
			}
			if n := int(i.Int()); n < 0 || n >= x.Len() {
				return nil, fmt.Errorf("index out of range: %d", n)
			}
			v = p.asAny(elem, x.Index(int(i.Int())))
		case reflect.Invalid:
			return nil, fmt.Errorf("index of untyped nil")
		case reflect.Pointer:
			return nil, errors.New("index of nil pointer")
		default:
			return nil, fmt.Errorf("can't index item of type %s", strings.TrimLeft(p.nameOf(v), "*"))
		}
	}
	return v, nil
}

// slice implements the template function slice. The result has the type of v.
func (p *Program) slice(v any, at ...any) (any, error) {
	t, x := p.info(Unwrap(v))
	for x.Kind() == reflect.Interface || x.Kind() == reflect.Pointer && !x.IsNil() {
		x = x.Elem()
		if t != nil {
			t = p.types[t.Elem]
		}
	}
	bound := 0
	switch k := x.Kind(); {
	case k == reflect.Invalid:
		return nil, errors.New("slice of untyped nil")
	case len(at) > 3:
		return nil, fmt.Errorf("too many slice indexes: %d", len(at))
	case k == reflect.String && len(at) == 3:
		return nil, errors.New("cannot 3-index slice a string")
	case k == reflect.String:
		bound = x.Len()
	case k == reflect.Slice || k == reflect.Array:
		bound = x.Cap()
	default:
		return nil, fmt.Errorf("can't slice item of type %s", strings.TrimLeft(p.nameOf(v), "*"))
	}
	index := []int{0, x.Len(), bound}
	for i, a := range at {
		n, err := p.argument(a, reflect.TypeFor[int]())
		if err != nil {
			return nil, fmt.Errorf("cannot index slice/array with type %s", p.nameOf(a))
		}
		index[i] = int(n.Int())
		if index[i] < 0 || index[i] > bound {
			return nil, fmt.Errorf("index out of range: %d", index[i])
		}
	}
	for i := range 2 {
		if index[i] > index[i+1] {
			return nil, fmt.Errorf("invalid slice index: %d > %d", index[i], index[i+1])
		}
	}
	if x.Kind() == reflect.String {
		return p.asAny(t, x.Slice(index[0], index[1])), nil
	}
	return p.asAny(t, x.Slice3(index[0], index[1], index[2])), nil
}

// member returns a field of a value in a template, or calls its method.
func (p *Program) member(v any, name, missing string, args []any) (any, error) {
	if n, ok := v.(nilInterface); ok {
		return nil, fmt.Errorf("nil pointer evaluating %s.%s", n.typ, name)
	}
	v = Unwrap(v)
	if v == nil {
		if missing == "error" {
			return nil, fmt.Errorf("nil data; no entry for key %q", name)
		}
		return nil, nil
	}
	typ := p.nameOf(v)
	t, x := p.info(v)
	if t == nil {
		return p.compiledMember(x, typ, name, missing, args)
	}
	if fn, recv, sig := p.memberMethod(t, x, name); fn.IsValid() {
		return p.callMember(name, fn, sig, []reflect.Value{recv}, args)
	}
	for t.Kind == reflect.Pointer && t.Path == "" {
		if x.IsNil() {
			return nil, fmt.Errorf("nil pointer evaluating %s.%s", typ, name)
		}
		t, x = p.types[t.Elem], x.Elem()
	}
	switch {
	case t.Path != "":
		return p.compiledMember(x, typ, name, missing, args)
	case t.Kind == reflect.Struct:
		for _, f := range p.fieldsByName(t) {
			if f.name != name {
				continue
			}
			y, ok := at(x, f.index)
			switch {
			case !exported(name):
				return nil, fmt.Errorf("%s is an unexported field of struct type %s", name, typ)
			case !ok:
				return nil, fmt.Errorf("nil pointer evaluating %s.%s", typ, name)
			case len(args) > 0:
				return nil, fmt.Errorf("%s has arguments but cannot be invoked as function", name)
			}
			return p.asAny(f.typ, y), nil
		}
		for _, f := range t.Fields { // look in embedded compiled types
			if inner := p.types[f.Type]; f.Embedded && inner.Path != "" {
				y, _ := at(x, []int{slices.IndexFunc(t.Fields, func(o object.Field) bool { return o.Name == f.Name })})
				if v, err := p.compiledMember(y, typ, name, missing, args); err == nil {
					return v, nil
				}
			}
		}
	case t.Kind == reflect.Map && x.Type().Key().Kind() == reflect.String:
		if len(args) > 0 {
			return nil, fmt.Errorf("%s is not a method but has arguments", name)
		}
		return p.entry(p.types[t.Elem], x, name, missing)
	}
	return nil, fmt.Errorf("can't evaluate field %s in type %s", name, typ)
}

// entry returns the map entry for a name.
func (p *Program) entry(elem *typeInfo, m reflect.Value, name, missing string) (any, error) {
	y := m.MapIndex(reflect.ValueOf(name).Convert(m.Type().Key()))
	if !y.IsValid() {
		switch missing {
		case "error":
			return nil, fmt.Errorf("map has no entry for key %q", name)
		case "zero":
			y = reflect.Zero(m.Type().Elem())
		default:
			return nil, nil
		}
	}
	return p.asAny(elem, y), nil
}

// memberMethod finds the script's method of x, of type t, or of the value that x points to. Structs
// are copies here, so their pointer methods are called as if they were addressable.
func (p *Program) memberMethod(t *typeInfo, x reflect.Value, name string) (fn, recv reflect.Value, sig *typeInfo) {
	find := func(t *typeInfo) bool {
		fn = t.calls[name]
		for _, m := range t.Methods {
			if m.Name == name {
				sig = p.types[m.Type]
			}
		}
		return fn.IsValid() && exported(name)
	}
	if find(t) {
		return fn, x, sig
	}
	if t.Kind == reflect.Pointer && !x.IsNil() && find(p.types[t.Elem]) {
		return fn, x.Elem(), sig
	}
	if q := p.pointerTo(t); q != nil && t.Kind != reflect.Pointer && find(q) {
		recv = reflect.New(x.Type())
		recv.Elem().Set(x)
		return fn, recv, sig
	}
	return reflect.Value{}, x, nil
}

// fieldsByName returns the fields of a struct and of the structs embedded in it, shallowest first.
func (p *Program) fieldsByName(t *typeInfo) []jsonField {
	var all []jsonField
	var add func(t *typeInfo, index []int)
	add = func(t *typeInfo, index []int) {
		for i, f := range t.Fields {
			path := append(slices.Clone(index), i)
			all = append(all, jsonField{name: f.Name, index: path, typ: p.types[f.Type]})
			inner := p.types[f.Type]
			if inner.Kind == reflect.Pointer && inner.Path == "" {
				inner = p.types[inner.Elem]
			}
			if f.Embedded && inner.Path == "" && len(path) < 8 {
				add(inner, path)
			}
		}
	}
	add(t, nil)
	slices.SortStableFunc(all, func(a, b jsonField) int { return len(a.index) - len(b.index) })
	return all
}

// compiledMember is member for a value of a compiled type. A template may print values of package
// reflect, such as those in encoding/json errors, but not use them: that would give the script
// access that it must not have.
func (p *Program) compiledMember(x reflect.Value, typ, name, missing string, args []any) (any, error) {
	if t := x.Type(); t.PkgPath() == "reflect" || t.Implements(reflect.TypeFor[reflect.Type]()) {
		return nil, fmt.Errorf("%s of package reflect is not available to scripts", name)
	}
	if m := x.MethodByName(name); m.IsValid() {
		return p.callMember(name, m, nil, nil, args)
	}
	for x.Kind() == reflect.Pointer && !x.IsNil() {
		x = x.Elem()
	}
	switch x.Kind() {
	case reflect.Struct:
		if f := x.FieldByName(name); f.IsValid() && f.CanInterface() {
			if len(args) > 0 {
				return nil, fmt.Errorf("%s has arguments but cannot be invoked as function", name)
			}
			return f.Interface(), nil
		}
	case reflect.Map:
		if x.Type().Key().Kind() == reflect.String {
			if len(args) > 0 {
				return nil, fmt.Errorf("%s is not a method but has arguments", name)
			}
			return p.entry(nil, x, name, missing)
		}
	}
	return nil, fmt.Errorf("can't evaluate field %s in type %s", name, typ)
}

// callMember calls a function with arguments from a template. sig is its type if the script
// declared it.
func (p *Program) callMember(name string, fn reflect.Value, sig *typeInfo, in []reflect.Value, args []any) (any, error) {
	t := fn.Type()
	n := t.NumIn() - len(in)
	variadic := t.IsVariadic() || sig != nil && sig.Variadic
	switch {
	case variadic && len(args) < n-1:
		return nil, fmt.Errorf("wrong number of args for %s: want at least %d got %d", name, n-1, len(args))
	case !variadic && len(args) != n:
		return nil, fmt.Errorf("wrong number of args for %s: want %d got %d", name, n, len(args))
	}
	for i := range n {
		want := t.In(len(in))
		if variadic && i == n-1 {
			list := reflect.MakeSlice(want, 0, len(args)-i)
			for _, a := range args[i:] {
				x, err := p.argument(a, want.Elem())
				if err != nil {
					return nil, err
				}
				list = reflect.Append(list, x)
			}
			in = append(in, list)
			break
		}
		x, err := p.argument(args[i], want)
		if err != nil {
			return nil, err
		}
		in = append(in, x)
	}
	out, err := safeCall(fn, in)
	if err != nil {
		return nil, fmt.Errorf("error calling %s: %w", name, err)
	}
	if len(out) == 2 {
		if err, _ := out[1].Interface().(error); err != nil {
			return nil, fmt.Errorf("error calling %s: %w", name, err)
		}
	}
	if len(out) == 0 {
		return nil, fmt.Errorf("can't call method/function %q with 0 results", name)
	}
	var result *typeInfo
	if sig != nil {
		result = p.types[sig.Out[0]]
	}
	return p.asAny(result, out[0]), nil
}

// safeCall calls a function for a template, and turns a panic into an error.
func safeCall(fn reflect.Value, in []reflect.Value) (out []reflect.Value, err error) {
	defer func() {
		if r := recover(); r != nil {
			if l, ok := r.(Located); ok {
				r = l.value
			}
			err, _ = Unwrap(r).(error)
			if err == nil {
				err = fmt.Errorf("%v", current.arg(Unwrap(r)))
			}
		}
	}()
	return callWith(fn, in), nil
}

// argument converts a template's value to type want. A number converts to any numeric type that can
// hold it.
func (p *Program) argument(a any, want reflect.Type) (x reflect.Value, err error) {
	if c, ok := a.(placedArg); ok {
		return p.convertArg(c, want)
	}
	if want.Kind() == reflect.Interface {
		if a != nil && want != anyType && want != errorType && !reflect.TypeOf(Unwrap(a)).Implements(want) {
			if t, _ := p.info(Unwrap(a)); t == nil {
				return x, fmt.Errorf("wrong type for value; expected %v; got %s", want, p.nameOf(a))
			}
		}
		return p.wrapped(a, want), nil
	}
	x = reflect.ValueOf(p.unbox(Unwrap(a)))
	switch {
	case !x.IsValid():
		if k := want.Kind(); k < reflect.Chan || k == reflect.String || k == reflect.Struct {
			return x, fmt.Errorf("invalid value; expected %v", want)
		}
		return reflect.Zero(want), nil
	case x.Type().AssignableTo(want):
		return x, nil
	case x.Kind() == reflect.Pointer && !x.IsNil() && x.Type().Elem() == want:
		return x.Elem(), nil
	case x.Kind() == want.Kind() && x.Kind() != reflect.Struct && x.CanConvert(want):
		return x.Convert(want), nil
	case number(x.Kind()) && number(want.Kind()):
		if y := x.Convert(want); y.Convert(x.Type()).Equal(x) {
			return y, nil
		}
	}
	return x, fmt.Errorf("wrong type for value; expected %v; got %s", want, p.nameOf(a))
}

func number(k reflect.Kind) bool { return k >= reflect.Int && k <= reflect.Float64 }

// callValue implements the template function call.
func (p *Program) callValue(fn any, args ...any) (any, error) {
	t, f := p.info(fn)
	if f.Kind() == reflect.Func && f.IsNil() {
		return nil, errors.New("reflect.Value.Call: call of nil function")
	}
	if f.Kind() != reflect.Func {
		return nil, fmt.Errorf("non-function %s of type %s", calleeMark, p.nameOf(fn))
	}
	n := f.Type().NumIn()
	if t == nil && !f.Type().IsVariadic() || t != nil && !t.Variadic {
		if len(args) != n {
			return nil, fmt.Errorf("wrong number of args for %s: got %d want %d", calleeMark, len(args), n)
		}
		for i, a := range args {
			if _, err := p.argument(a, f.Type().In(i)); err != nil {
				return nil, fmt.Errorf("arg %d: %w", i, p.wrongType(a, f.Type().In(i)))
			}
		}
	}
	out, err := p.callMember(calleeMark, f, t, nil, args)
	if inner := errors.Unwrap(err); inner != nil {
		err = inner
	}
	return out, err
}

// calleeMark is the placeholder in an error message for the first argument of the template function
// call.
const calleeMark = "\x01"

// wrongType returns the error for an argument of the wrong type.
func (p *Program) wrongType(a any, want reflect.Type) error {
	return fmt.Errorf("value has type %s; should be %v", p.nameOf(a), want)
}

// funcMap wraps the script's functions so that they accept and return values in the form that
// templates use.
func (p *Program) funcMap(funcs template.FuncMap) template.FuncMap {
	all := template.FuncMap{}
	for name, fn := range funcs {
		t, f := p.info(fn)
		if t == nil || t.Kind != reflect.Func || f.IsNil() {
			all[name] = p.unbox(fn)
			continue
		}
		all[name] = p.templateFunc(name, f, t)
	}
	return all
}

func (p *Program) templateFunc(name string, fn reflect.Value, t *typeInfo) any {
	in := slices.Repeat([]reflect.Type{anyType}, len(t.In))
	if t.Variadic {
		in[len(in)-1] = reflect.TypeFor[[]any]()
	}
	wrapper := reflect.FuncOf(in, []reflect.Type{anyType, errorType}, t.Variadic)
	return reflect.MakeFunc(wrapper, func(in []reflect.Value) []reflect.Value {
		var args []any
		for i, x := range in {
			if t.Variadic && i == len(in)-1 {
				args = append(args, x.Interface().([]any)...)
			} else {
				args = append(args, x.Interface())
			}
		}
		v, err := p.callMember(name, fn, t, nil, args)
		// the template adds the function's name itself
		if inner := errors.Unwrap(err); inner != nil {
			err = inner
		}
		out := []reflect.Value{reflect.New(anyType).Elem(), reflect.New(errorType).Elem()}
		if v != nil {
			out[0].Set(reflect.ValueOf(v))
		}
		if err != nil {
			out[1].Set(reflect.ValueOf(err))
		}
		return out
	}).Interface()
}
