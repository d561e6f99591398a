package rt

import (
	"bytes"
	"encoding"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// jsonReader decodes valid JSON into variables of the script's types. It matches encoding/json in
// what it leaves unchanged and in the errors that it returns, and delegates plain parts to that
// package.
type jsonReader struct {
	decoding
	data    []byte
	at      int
	exact   bool      // decoding again, to report an encoding/json error with the script's types
	problem error     // the first error; decoding continues after it
	root    *typeInfo // the type of the whole value
	path    []jsonStep
}

// jsonStep leads from an object to a member, or from an array to an element.
type jsonStep struct {
	name  string
	index int // -1 for a member
}

var pointerEscapes = strings.NewReplacer("~", "~0", "/", "~1") // of RFC 6901

func (s jsonStep) String() string {
	if s.index < 0 {
		return pointerEscapes.Replace(s.name)
	}
	return strconv.Itoa(s.index)
}

// add records an error, if it is the first.
func (r *jsonReader) add(err error) {
	if r.problem == nil {
		r.problem = err
	}
}

// addHere records an error about the current value, or about a part of it, with the path to it.
func (r *jsonReader) addHere(e *json.UnmarshalTypeError) {
	if r.problem != nil {
		return
	}
	var path []string
	for _, step := range r.path {
		path = append(path, step.String())
	}
	if e.Field != "" {
		path = append(path, e.Field)
	}
	if len(path) > 0 {
		e.Struct, e.Field = r.shortName(r.root), strings.Join(path, ".")
	}
	r.problem = e
}

// shortName returns the name of a type without its package.
func (p *Program) shortName(t *typeInfo) string {
	if t.Name == "" {
		return ""
	}
	name := p.typeName(t)
	head, _, _ := strings.Cut(name, "[")
	return name[strings.LastIndexByte(head, '.')+1:]
}

// mismatch records that a value does not fit type t. cause may be nil.
func (r *jsonReader) mismatch(value string, t *typeInfo, offset int, cause error) {
	r.addHere(&json.UnmarshalTypeError{Value: value, Type: r.shown(t), Offset: int64(offset), Err: cause})
}

// kindOfJSON names the kind of the value that begins with c.
func kindOfJSON(c byte) string {
	switch c {
	case '{':
		return "object"
	case '[':
		return "array"
	case '"':
		return "string"
	case 't', 'f':
		return "bool"
	case 'n':
		return "null"
	}
	return "number"
}

// space skips whitespace and returns the next byte.
func (r *jsonReader) space() byte {
	for r.data[r.at] <= ' ' {
		r.at++
	}
	return r.data[r.at]
}

// skip advances past the value at the current offset and returns its text.
func (r *jsonReader) skip() []byte {
	begin, depth := r.at, 0
	for ; r.at < len(r.data); r.at++ {
		switch r.data[r.at] {
		case '"':
			for r.at++; r.data[r.at] != '"'; r.at++ {
				if r.data[r.at] == '\\' {
					r.at++
				}
			}
			if depth == 0 {
				r.at++
				return r.data[begin:r.at]
			}
		case '{', '[':
			depth++
		case '}', ']':
			if depth == 0 { // the end of a number or keyword
				return r.data[begin:r.at]
			}
			depth--
			if depth == 0 {
				r.at++
				return r.data[begin:r.at]
			}
		case ',', ' ', '\t', '\r', '\n':
			if depth == 0 {
				return r.data[begin:r.at]
			}
		}
	}
	return r.data[begin:]
}

// unquote returns the text of a valid JSON string.
func unquote(item []byte) string {
	if s := item[1 : len(item)-1]; !slices.Contains(s, '\\') && utf8.Valid(s) {
		return string(s)
	}
	text, _ := jsontext.AppendUnquote(nil, item) // its error says that it replaced invalid UTF-8
	return string(text)
}

// place is the destination of a value: a non-pointer variable, or a script's unmarshaling method.
type place struct {
	t        *typeInfo
	x        reflect.Value
	fn, recv reflect.Value
	text     bool // the method takes text rather than JSON
}

func (to *place) read(data []byte) error {
	err, _ := to.fn.Call([]reflect.Value{to.recv, reflect.ValueOf(data)})[0].Interface().(error)
	return err
}

// find follows pointers from x, of type t, to the destination of a value, allocating those that are
// nil. For null, it stops at the first settable pointer.
func (r *jsonReader) find(t *typeInfo, x reflect.Value, null bool) (to place) {
	pointed := false
	for t.Path == "" {
		if t.Kind == reflect.Interface {
			own, y := r.info(Unwrap(x.Interface()))
			if own == nil || y.Kind() != reflect.Pointer || y.IsNil() || null && y.Elem().Kind() != reflect.Pointer {
				break
			}
			t, x = own, y
		}
		if t.Kind == reflect.Pointer {
			if null && x.CanSet() {
				break
			}
			if x.IsNil() {
				x.Set(reflect.New(x.Type().Elem()))
			}
			t, x, pointed = r.types[t.Elem], x.Elem(), true
			continue
		}
		if t.Name == "" && !pointed {
			break
		}
		if fn, recv := r.coder(t, x, "UnmarshalJSON", errorType); fn.IsValid() {
			return place{t, x, fn, recv, false}
		}
		if fn, recv := r.coder(t, x, "UnmarshalText", errorType); fn.IsValid() && !null {
			return place{t, x, fn, recv, true}
		}
		break
	}
	return place{t: t, x: x}
}

var errNoString = errors.New("JSON value must be string type")

// value decodes the value at the current offset into x, of type t. quoted means that x is a field
// with the option ,string.
func (r *jsonReader) value(t *typeInfo, x reflect.Value, quoted bool) {
	c := r.space()
	if !x.IsValid() {
		r.skip()
		return
	}

	to := r.find(t, x, c == 'n')
	isInterface := to.t.Kind == reflect.Interface
	switch {
	case to.text && c == '"':
		r.add(to.read([]byte(unquote(r.skip()))))
	case to.text:
		r.refuse(to.t, errNoString)
	case to.fn.IsValid():
		r.add(to.read(r.skip()))
	case isInterface && to.t.Path == "" && len(to.t.Methods) > 0 && c != 'n':
		r.mismatch(kindOfJSON(c), to.t, r.at, nil)
		r.skip()
	case to.t.Path != "" || isInterface:
		r.compiled(r.skip(), to, quoted)
	case c != '{' && c != '[':
		if item := r.skip(); quoted || !setLiteral(to.x, item) {
			r.compiled(item, to, quoted)
		}
	case !r.exact && r.jsonPlain(to.t, true):
		r.delegate(to.t, to.x)
	case c == '[' && (to.t.Kind == reflect.Slice || to.t.Kind == reflect.Array):
		r.list(to.t, to.x)
	case c == '{' && to.t.Kind == reflect.Struct:
		r.object(func(name string, end int) { r.field(to.t, to.x, name, end) })
	case c == '{' && to.t.Kind == reflect.Map:
		if to.x.IsNil() {
			to.x.Set(reflect.MakeMap(to.x.Type()))
		}
		r.object(func(name string, end int) { r.entry(to.t, to.x, name, end) })
	default:
		r.refuse(to.t, nil)
	}
}

// refuse skips the value at the current offset, which does not fit type t. cause may be nil.
func (r *jsonReader) refuse(t *typeInfo, cause error) {
	begin := r.at
	c := r.skip()[0]
	offset := r.at
	if c == '{' || c == '[' {
		offset = begin + 1
	}
	r.mismatch(kindOfJSON(c), t, offset, cause)
}

// delegate lets encoding/json decode a value. If that fails, it decodes the value again into a
// scratch variable to produce the right error.
func (r *jsonReader) delegate(t *typeInfo, x reflect.Value) {
	begin := r.at
	reason := r.plain(r.skip(), x.Addr().Interface())
	if reason == nil || r.problem != nil {
		return
	}
	r.at, r.exact = begin, true
	r.value(t, reflect.New(x.Type()).Elem(), false)
	r.exact = false
	r.add(reason)
}

// compiled lets encoding/json decode data, which ends at the current offset. Either data is no
// object or array, or the destination has a compiled type or is an interface.
func (r *jsonReader) compiled(data []byte, to place, quoted bool) {
	target, begin := to.x.Addr(), r.at-len(data)
	if quoted { // only a field can have that option
		const head = `{"V":`
		field := reflect.StructField{Name: "V", Type: target.Type(), Tag: `json:",string"`}
		holder := reflect.New(reflect.StructOf([]reflect.StructField{field}))
		holder.Elem().Field(0).Set(target)
		target, data, begin = holder, slices.Concat([]byte(head), data, []byte("}")), begin-len(head)
	}

	err := r.plain(data, target.Interface())
	e, isMismatch := err.(*json.UnmarshalTypeError)
	if !isMismatch || e.Type == reflect.TypeFor[json.Number]() { // the errors of a Number have no path
		r.add(err)
		return
	}
	if quoted {
		e.Struct, e.Field = "", ""
	}
	if e.Field == "" && to.t.Path == "" && to.t.Kind != reflect.Interface {
		e.Type = r.shown(to.t)
	}
	e.Offset += int64(begin)
	r.addHere(e)
}

// list decodes an array. It decodes into the existing elements of a slice.
func (r *jsonReader) list(t *typeInfo, x reflect.Value) {
	i, depth := 0, len(r.path)
	for r.at++; r.space() != ']'; i++ {
		if r.data[r.at] == ',' {
			r.at++
		}
		if t.Kind == reflect.Slice && i >= x.Len() {
			if i >= x.Cap() {
				x.Grow(1)
			}
			x.SetLen(i + 1)
		}
		var element reflect.Value
		if i < x.Len() {
			element = x.Index(i)
		}
		r.path = append(r.path, jsonStep{index: i})
		r.value(r.types[t.Elem], element, false)
		r.path = r.path[:depth]
	}
	r.at++
	switch {
	case t.Kind == reflect.Array:
		for ; i < x.Len(); i++ {
			x.Index(i).SetZero()
		}
	case i == 0:
		x.Set(reflect.MakeSlice(x.Type(), 0, 0))
	default:
		x.SetLen(i)
	}
}

// object calls member with the name of each member of an object, and the offset of that name's end.
// member must consume the value.
func (r *jsonReader) object(member func(name string, end int)) {
	depth := len(r.path)
	for r.at++; r.space() != '}'; {
		if r.data[r.at] == ',' {
			r.at++
			r.space()
		}
		name := unquote(r.skip())
		end := r.at
		r.space()
		r.at++ // the colon
		r.space()
		r.path = append(r.path, jsonStep{name, -1})
		member(name, end)
		r.path = r.path[:depth]
	}
	r.at++
}

var errNilEmbedded = errors.New("cannot set embedded pointer to unexported struct type")

// field decodes a value into the named field of a struct. end is the offset of the name's end.
func (r *jsonReader) field(t *typeInfo, x reflect.Value, name string, end int) {
	f := r.jsonField(t, name)
	if f == nil {
		if r.strict {
			r.add(fmt.Errorf("json: unknown field %q", name))
		}
		r.skip()
		return
	}
	in := t
	for _, k := range f.index {
		if in.Kind == reflect.Pointer {
			in = r.types[in.Elem]
			if x.IsNil() {
				if !exported(r.shortName(in)) {
					r.mismatch(kindOfJSON(r.data[r.at]), t, r.at, errNilEmbedded)
					r.skip()
					return
				}
				x.Set(reflect.New(x.Type().Elem()))
			}
			x = x.Elem()
		}
		x, in = x.Field(k), r.types[in.Fields[k].Type]
	}

	if f.rest {
		r.rest(r.find(f.typ, x, false), name, end)
		return
	}
	begin := r.at
	r.value(f.typ, x, f.quoted)
	if f.quoted && x.Kind() == reflect.Pointer && string(r.data[begin:r.at]) == `"null"` {
		x.SetZero()
	}
}

// rest adds a member to a jsonField.rest.
func (r *jsonReader) rest(to place, name string, end int) {
	if to.t.Path == "" {
		if to.x.IsNil() {
			to.x.Set(reflect.MakeMap(to.x.Type()))
		}
		r.entry(to.t, to.x, name, end)
		return
	}

	member, _ := jsontext.AppendQuote(nil, name) // the name is valid UTF-8
	member = append(append(member, ':'), r.skip()...)
	if to.x.Type() != rawType { // a compiled map, such as url.Values
		r.add(r.plain(slices.Concat([]byte("{"), member, []byte("}")), to.x.Addr().Interface()))
		return
	}

	object := bytes.TrimSpace(bytes.TrimSuffix(bytes.TrimSpace(to.x.Bytes()), []byte("}")))
	if len(object) > len("{") {
		object = append(object, ',')
	} else {
		object = []byte("{")
	}
	to.x.SetBytes(append(append(object, member...), '}'))
}

// entry decodes a value into a map. end is the offset of the end of its name.
func (r *jsonReader) entry(t *typeInfo, m reflect.Value, name string, end int) {
	key := reflect.New(m.Type().Key()).Elem()
	if !r.key(r.types[t.Key], key, name, end) {
		r.skip()
		return
	}
	elem := reflect.New(m.Type().Elem()).Elem()
	r.value(r.types[t.Elem], elem, false)
	m.SetMapIndex(key, elem)
}

// key decodes the name of a member into x, of type t, and reports whether that succeeded.
func (r *jsonReader) key(t *typeInfo, x reflect.Value, name string, end int) bool {
	if fn, recv := r.coder(t, x, "UnmarshalText", errorType); fn.IsValid() {
		err := (&place{fn: fn, recv: recv}).read([]byte(name))
		r.add(err)
		return err == nil
	}
	if u, ok := x.Addr().Interface().(encoding.TextUnmarshaler); ok {
		err := u.UnmarshalText([]byte(name))
		r.add(err)
		return err == nil
	}

	switch {
	case t.Kind == reflect.String:
		x.SetString(name)
	case t.Kind == reflect.Interface && len(t.Methods) == 0:
		x.Set(reflect.ValueOf(name))
	case !isNumber(t.Kind):
		r.mismatch("string", t, end, nil)
		return false
	case !setNumber(x, name):
		r.mismatch("number "+name, t, end, nil)
		return false
	}
	return true
}

func isNumber(k reflect.Kind) bool { return k >= reflect.Int && k <= reflect.Float64 }

// setNumber parses text into x, and reports whether x can hold the number.
func setNumber(x reflect.Value, text string) bool {
	switch {
	case x.CanInt():
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil || x.OverflowInt(n) {
			return false
		}
		x.SetInt(n)
	case x.CanUint():
		n, err := strconv.ParseUint(text, 10, 64)
		if err != nil || x.OverflowUint(n) {
			return false
		}
		x.SetUint(n)
	default:
		n, err := strconv.ParseFloat(text, x.Type().Bits())
		if err != nil || x.OverflowFloat(n) {
			return false
		}
		x.SetFloat(n)
	}
	return true
}

// setLiteral stores a string, a number or a boolean in x, and reports whether x has a type for it.
// It is faster than a call of encoding/json.
func setLiteral(x reflect.Value, item []byte) bool {
	switch kind := kindOfJSON(item[0]); {
	case kind == "bool" && x.Kind() == reflect.Bool:
		x.SetBool(item[0] == 't')
	case kind == "string" && x.Kind() == reflect.String:
		x.SetString(unquote(item))
	case kind == "number" && isNumber(x.Kind()):
		return setNumber(x, string(item))
	default:
		return false
	}
	return true
}

// jsonField returns the field for a member of an object, or nil.
func (p *Program) jsonField(t *typeInfo, name string) *jsonField {
	fields := p.jsonFields(t)
	for i := range fields {
		if fields[i].name == name && !fields[i].rest {
			return &fields[i]
		}
	}
	for i := range fields {
		if fields[i].rest || strings.EqualFold(fields[i].name, name) { // a rest is the last
			return &fields[i]
		}
	}
	return nil
}
