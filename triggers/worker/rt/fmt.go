package rt

import (
	"cmp"
	"fmt"
	"io"
	"log/slog"
	"reflect"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/script/object"
)

// Package fmt would print the representation of a script's value. Values that are not plain are
// therefore passed to it in a wrapper whose Format method imitates fmt's output for a compiled
// program. Numbers and strings are still formatted by fmt.

// proxy wraps a script's value for compiled code that prints or encodes it.
type proxy struct{ v any }

// Format implements fmt.Formatter.
func (s proxy) Format(f fmt.State, verb rune) { current.format(f, verb, s.v) }

func (s proxy) value() any { return s.v }

// MarshalJSON serves encoders that receive printable values, such as those of log/slog.
func (s proxy) MarshalJSON() ([]byte, error) { return current.encode(s.v) }

// methodless is a value that is printed without calling its methods.
type methodless struct {
	v     any
	wrong bool // see printer
}

// Format implements fmt.Formatter.
func (m methodless) Format(f fmt.State, verb rune) {
	if t, x := current.info(m.v); t != nil {
		printer{current, f, verb, m.wrong}.value(t, x, 0, closed)
	}
}

// Format implements fmt.Formatter.
func (e Err) Format(f fmt.State, verb rune) { current.format(f, verb, e.V) }

func (l Located) String() string { return fmt.Sprint(current.arg(l.value)) }

func (p *Program) fmtOverlays() map[string]any {
	return map[string]any{
		"Println": func(a ...any) (int, error) { return fmt.Fprintln(p.out, p.args(a)...) },
		"Print":   func(a ...any) (int, error) { return fmt.Fprint(p.out, p.spaced(a)...) },
		"Printf": func(s string, a ...any) (int, error) {
			s, a = p.verbs(s, a, false)
			return fmt.Fprintf(p.out, s, a...)
		},
		"Sprintln": func(a ...any) string { return fmt.Sprintln(p.args(a)...) },
		"Sprint":   func(a ...any) string { return fmt.Sprint(p.spaced(a)...) },
		"Sprintf":  func(s string, a ...any) string { s, a = p.verbs(s, a, false); return fmt.Sprintf(s, a...) },
		"Errorf":   func(s string, a ...any) error { s, a = p.verbs(s, a, true); return fmt.Errorf(s, a...) },
		"Fprintln": func(w io.Writer, a ...any) (int, error) { return fmt.Fprintln(w, p.args(a)...) },
		"Fprint":   func(w io.Writer, a ...any) (int, error) { return fmt.Fprint(w, p.spaced(a)...) },
		"Fprintf": func(w io.Writer, s string, a ...any) (int, error) {
			s, a = p.verbs(s, a, false)
			return fmt.Fprintf(w, s, a...)
		},
		"Append":   func(b []byte, a ...any) []byte { return fmt.Append(b, p.spaced(a)...) },
		"Appendln": func(b []byte, a ...any) []byte { return fmt.Appendln(b, p.args(a)...) },
		"Appendf": func(b []byte, s string, a ...any) []byte {
			s, a = p.verbs(s, a, false)
			return fmt.Appendf(b, s, a...)
		},
	}
}

// args converts values to arguments for package fmt.
func (p *Program) args(a []any) []any {
	b := make([]any, len(a))
	for i, x := range a {
		b[i] = p.arg(x)
	}
	return b
}

// spaced is args for the functions that add a space between operands when neither is a string.
func (p *Program) spaced(a []any) []any {
	b := p.args(a)
	for i, x := range a {
		if t, _ := p.info(Unwrap(x)); t != nil && t.Kind == reflect.String {
			b[i] = fmt.Sprint(b[i])
		}
	}
	return b
}

func (p *Program) arg(x any) any {
	x = Unwrap(x)
	t, v := p.info(x)
	switch {
	case t == nil || t.Path != "" || p.plain(t) && !t.Boxed:
		return x
	case p.plain(t):
		return v.Interface()
	case returns(t.calls["LogValue"], reflect.TypeFor[slog.Value]()):
		return logValuer{proxy{x}}
	case returns(t.calls["Error"], reflect.TypeFor[string]()):
		return Err{x}
	case returns(t.calls["MarshalText"], bytesType, errorType):
		return textual{proxy{x}}
	}
	return proxy{x}
}

// plain reports whether fmt prints the representation of t as it would print t itself, because t
// involves no type of the script.
func (p *Program) plain(t *typeInfo) bool {
	if t.plain == 0 {
		t.plain = 1 // ends the recursion for a recursive type
		ok := true
		switch {
		case t.Path != "":
		case t.Name != "" || t.Kind == reflect.Struct || t.Kind == reflect.Interface || t.Kind == reflect.Func ||
			t.Kind == reflect.Chan:
			ok = false
		default:
			for _, id := range []int{int(t.Key), int(t.Elem)} {
				ok = ok && (id == 0 || p.plain(p.types[id]))
			}
		}
		if !ok {
			t.plain = -1
		}
	}
	return t.plain > 0
}

// format prints the value in an interface.
func (p *Program) format(f fmt.State, verb rune, v any) {
	v = Unwrap(v)
	t, x := p.info(v)
	pr := printer{Program: p, f: f, verb: verb}
	if t == nil {
		pr.other(x, 0, open)
		return
	}
	pr.value(t, x, 0, open)
}

// printer prints one value for one verb.
type printer struct {
	*Program
	f     fmt.State
	verb  rune
	wrong bool // %v replaces a verb that does not fit the value, and keeps its flags
}

func (p printer) text(s string) { io.WriteString(p.f, s) }
func (p printer) syntax() bool  { return p.verb == 'v' && p.f.Flag('#') && !p.wrong }
func (p printer) names() bool   { return p.verb == 'v' && p.f.Flag('+') && !p.wrong || p.syntax() }
func (p printer) isText() bool  { return strings.ContainsRune("vsxXq", p.verb) && !p.syntax() }

func (p printer) leaf(x any) {
	verb := p.verb
	if p.wrong {
		switch k := reflect.ValueOf(x).Kind(); {
		case k >= reflect.Int && k <= reflect.Uintptr:
			verb = 'd'
		case k >= reflect.Float32 && k <= reflect.Complex128:
			verb = 'g'
		case k == reflect.String:
			verb = 's'
		}
	}
	fmt.Fprintf(p.f, fmt.FormatString(p.f, verb), x)
}

func (p printer) space() string {
	if p.syntax() {
		return ", "
	}
	return " "
}

// access says whether fmt may call a value's methods. It may not below an unexported field.
type access int

const (
	open   access = iota
	hidden        // an unexported embedded field, whose exported fields are open
	closed
)

// below returns the access to an element of a value.
func (a access) below() access {
	if a == hidden {
		return closed
	}
	return a
}

// field returns the access to a field of a struct.
func (a access) field(f *object.Field) access {
	switch {
	case a == closed || !exported(f.Name) && !f.Embedded:
		return closed
	case !exported(f.Name):
		return hidden
	}
	return open
}

// value prints x, of type t.
func (p printer) value(t *typeInfo, x reflect.Value, depth int, a access) {
	if t.Kind == reflect.Interface {
		p.inner(t, x, depth, a)
		return
	}
	if a == open && p.methods(t, x) {
		return
	}
	if t.Path != "" {
		p.other(x, depth, a)
		return
	}
	// a pointer to a compiled type has that type's methods
	if a == open && t.Kind == reflect.Pointer && t.Name == "" && p.formatsItself(x.Interface()) {
		p.leaf(x.Interface())
		return
	}
	switch t.Kind {
	case reflect.Struct:
		p.structure(t, x, depth, a)
	case reflect.Map:
		p.mapping(t, x, depth, a)
	case reflect.Slice, reflect.Array:
		p.list(t, x, depth, a)
	case reflect.Pointer:
		if e := p.types[t.Elem]; depth == 0 && !x.IsNil() && composite(e.Kind) {
			p.text("&")
			p.value(e, x.Elem(), depth+1, a)
			return
		}
		p.pointer(t, x)
	case reflect.Func, reflect.Chan:
		p.pointer(t, x)
	default:
		p.basic(t, x)
	}
}

// basic prints a number, string or bool. It corrects the type name in fmt's message about a bad
// verb.
func (p printer) basic(t *typeInfo, x reflect.Value) {
	if t.Name == "" || p.wrong {
		p.leaf(x.Interface())
		return
	}
	s := fmt.Sprintf(fmt.FormatString(p.f, p.verb), x.Interface())
	p.text(strings.Replace(s, fmt.Sprintf("%%!%c(%s=", p.verb, t.Kind), fmt.Sprintf("%%!%c(%s=", p.verb, t.Name), 1))
}

// other prints a value of a compiled type.
func (p printer) other(x reflect.Value, depth int, a access) {
	switch {
	case !x.IsValid():
		p.leaf(nil)
		return
	case a != open && depth > 0:
		p.sealed(x)
		return
	}
	v := x.Interface()
	if depth > 0 && x.Kind() == reflect.Pointer && !p.formatsItself(v) {
		if p.reveals(x, x.Type().Elem().Kind()) {
			p.badVerb(x.Type().String(), func(p printer) { p.text("&"); p.sealed(x.Elem()) })
			return
		}
		p.address(x.Type().String(), x)
		return
	}
	p.leaf(v)
}

// sealed prints a value of a compiled type without calling its methods, by placing it in an
// unexported field.
func (p printer) sealed(x reflect.Value) {
	t := reflect.StructOf([]reflect.StructField{{Name: "v", PkgPath: "rt", Type: x.Type()}})
	s := reflect.New(t).Elem()
	reflect.NewAt(x.Type(), s.Field(0).Addr().UnsafePointer()).Elem().Set(x)
	format := fmt.FormatString(p.f, p.verb)
	if p.wrong {
		format = "%v"
	}
	text := fmt.Sprintf(format, s.Interface())
	if p.syntax() {
		text = strings.TrimPrefix(text, t.String())
	}
	p.text(strings.TrimPrefix(text[1:len(text)-1], "v:"))
}

// formatsItself reports whether a value of a compiled type has a method that fmt calls for the
// verb.
func (p printer) formatsItself(v any) bool {
	switch v.(type) {
	case fmt.Formatter:
		return true
	case fmt.GoStringer:
		if p.syntax() {
			return true
		}
	}
	switch v.(type) {
	case fmt.Stringer, error:
		return p.isText()
	}
	return false
}

func (p printer) inner(t *typeInfo, x reflect.Value, depth int, a access) {
	v := Unwrap(x.Interface())
	switch own, y := p.info(v); {
	case v == nil && p.syntax():
		p.text(p.typeName(t) + "(nil)")
	case v == nil:
		p.text("<nil>")
	case own == nil:
		p.other(y, depth, a.below())
	default:
		p.value(own, y, depth, a.below())
	}
}

func (p printer) pointer(t *typeInfo, x reflect.Value) {
	if t.Kind == reflect.Pointer && p.reveals(x, p.types[t.Elem].Kind) {
		p.badVerb(p.typeName(t), func(p printer) { p.value(t, x, 0, closed) })
		return
	}
	p.address(p.typeName(t), x)
}

func (p printer) address(typ string, x reflect.Value) {
	at := x.Pointer()
	switch {
	case p.syntax() && at == 0:
		p.text("(" + typ + ")(nil)")
	case p.syntax():
		p.text(fmt.Sprintf("(%s)(%#x)", typ, at))
	case at == 0 && p.verb == 'v':
		// drop the precision, which would truncate the text
		format, _, _ := strings.Cut(strings.Replace(fmt.FormatString(p.f, 's'), "#", "", 1), ".")
		fmt.Fprintf(p.f, strings.TrimSuffix(format, "s")+"s", "<nil>")
	case p.verb == 'v':
		format := fmt.FormatString(p.f, 'x')
		if !p.wrong { // here + selects field names, not a sign
			format = strings.Replace(format, "+", "", 1)
		}
		if strings.Contains(format, "#") {
			format = strings.Replace(format, "#", "", 1)
		} else {
			format = strings.Replace(format, "%", "%#", 1)
		}
		fmt.Fprintf(p.f, format, at)
	case strings.ContainsRune("bodxX", p.verb):
		p.leaf(at)
	default:
		p.badVerb(typ, func(p printer) { p.address(typ, x) })
	}
}

// badVerb prints fmt's message about a verb that does not fit a value, with the value formatted by
// %v.
func (p printer) badVerb(typ string, value func(printer)) {
	p.text(fmt.Sprintf("%%!%c(%s=", p.verb, typ))
	p.verb, p.wrong = 'v', true
	value(p)
	p.text(")")
}

// reveals reports whether the message about a bad verb for pointer x shows its target, which is of
// kind to.
func (p printer) reveals(x reflect.Value, to reflect.Kind) bool {
	return !strings.ContainsRune("vbodxX", p.verb) && x.Kind() == reflect.Pointer && !x.IsNil() && composite(to)
}

func composite(k reflect.Kind) bool {
	return k == reflect.Array || k == reflect.Slice || k == reflect.Struct || k == reflect.Map
}

func (p printer) structure(t *typeInfo, x reflect.Value, depth int, a access) {
	if p.syntax() {
		p.text(p.typeName(t))
	}
	p.text("{")
	for i, f := range t.Fields {
		if i > 0 {
			p.text(p.space())
		}
		if p.names() {
			p.text(f.Name + ":")
		}
		p.value(p.types[f.Type], x.Field(i), depth+1, a.field(&f))
	}
	p.text("}")
}

func (p printer) list(t *typeInfo, x reflect.Value, depth int, a access) {
	elem := p.types[t.Elem]
	if elem.Kind == reflect.Uint8 && strings.ContainsRune("sqxX", p.verb) {
		b := make([]byte, x.Len())
		reflect.Copy(reflect.ValueOf(b), x)
		p.leaf(b)
		return
	}
	if p.syntax() {
		p.text(p.typeName(t))
		if x.Kind() == reflect.Slice && x.IsNil() {
			p.text("(nil)")
			return
		}
		p.text("{")
	} else {
		p.text("[")
	}
	for i := range x.Len() {
		if i > 0 {
			p.text(p.space())
		}
		p.value(elem, x.Index(i), depth+1, a.below())
	}
	p.text(map[bool]string{true: "}", false: "]"}[p.syntax()])
}

func (p printer) mapping(t *typeInfo, x reflect.Value, depth int, a access) {
	if p.syntax() {
		p.text(p.typeName(t))
		if x.IsNil() {
			p.text("(nil)")
			return
		}
		p.text("{")
	} else {
		p.text("map[")
	}
	key, elem := p.types[t.Key], p.types[t.Elem]
	for i, k := range sortedKeys(x) {
		if i > 0 {
			p.text(p.space())
		}
		p.value(key, k, depth+1, a.below())
		p.text(":")
		p.value(elem, x.MapIndex(k), depth+1, a.below())
	}
	p.text(map[bool]string{true: "}", false: "]"}[p.syntax()])
}

// methods prints x by calling one of the script's methods, and reports whether one applies to the
// verb.
func (p printer) methods(t *typeInfo, x reflect.Value) bool {
	if len(t.calls) == 0 {
		return false
	}
	call := func(name string, in ...reflect.Value) []reflect.Value {
		defer p.catchPanic(name, x)
		return t.calls[name].Call(append([]reflect.Value{x}, in...))
	}
	if fn := t.calls["Format"]; fn.IsValid() && fn.Type().NumIn() == 3 && fn.Type().In(1) == reflect.TypeFor[fmt.State]() &&
		fn.Type().In(2).Kind() == reflect.Int32 {
		call("Format", reflect.ValueOf(&p.f).Elem(), reflect.ValueOf(p.verb))
		return true
	}
	if p.syntax() {
		if returns(t.calls["GoString"], reflect.TypeFor[string]()) {
			if out := call("GoString"); out != nil {
				fmt.Fprintf(p.f, fmt.FormatString(p.f, 's'), out[0].String())
			}
			return true
		}
		return false
	}
	if p.isText() {
		for _, name := range []string{"Error", "String"} {
			if returns(t.calls[name], reflect.TypeFor[string]()) {
				if out := call(name); out != nil {
					p.leaf(out[0].String())
				}
				return true
			}
		}
	}
	return false
}

// catchPanic prints a method's panic as fmt does.
func (p printer) catchPanic(method string, x reflect.Value) {
	v := recover()
	if v == nil {
		return
	}
	if x.Kind() == reflect.Pointer && x.IsNil() {
		p.text("<nil>")
		return
	}
	if l, ok := v.(Located); ok {
		v = l.value
	}
	p.text(fmt.Sprintf("%%!%c(PANIC=%s method: %v)", p.verb, method, p.arg(translate(v))))
}

// sortedKeys returns the keys of a map in the order in which fmt prints them.
func sortedKeys(m reflect.Value) []reflect.Value {
	keys := m.MapKeys()
	slices.SortStableFunc(keys, compare)
	return keys
}

func compare(a, b reflect.Value) int {
	switch a.Kind() {
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		return cmp.Compare(a.Int(), b.Int())
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64, reflect.Uintptr:
		return cmp.Compare(a.Uint(), b.Uint())
	case reflect.Float32, reflect.Float64:
		return cmp.Compare(a.Float(), b.Float())
	case reflect.Complex64, reflect.Complex128:
		x, y := a.Complex(), b.Complex()
		return cmp.Or(cmp.Compare(real(x), real(y)), cmp.Compare(imag(x), imag(y)))
	case reflect.String:
		return cmp.Compare(a.String(), b.String())
	case reflect.Bool:
		return cmp.Compare(btoi(a.Bool()), btoi(b.Bool()))
	case reflect.Pointer, reflect.Chan, reflect.UnsafePointer:
		return cmp.Compare(a.Pointer(), b.Pointer())
	case reflect.Struct:
		for i := range a.NumField() {
			if a.Type().Field(i).IsExported() {
				if c := compare(a.Field(i), b.Field(i)); c != 0 {
					return c
				}
			}
		}
	case reflect.Array:
		for i := range a.Len() {
			if c := compare(a.Index(i), b.Index(i)); c != 0 {
				return c
			}
		}
	case reflect.Interface:
		switch {
		case a.IsNil() || b.IsNil():
			return btoi(!a.IsNil()) - btoi(!b.IsNil())
		case a.Elem().Type() != b.Elem().Type():
			return cmp.Compare(reflect.ValueOf(a.Elem().Type()).Pointer(), reflect.ValueOf(b.Elem().Type()).Pointer())
		}
		return compare(a.Elem(), b.Elem())
	}
	return 0
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}
