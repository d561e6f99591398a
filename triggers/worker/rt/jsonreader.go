package rt

import (
	"encoding"
	"encoding/base64"
	"encoding/json"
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
	blanks  int       // bytes of whitespace before data
	exact   bool      // decoding again, to report an encoding/json error with the script's types
	problem error     // the first type mismatch; decoding continues after it
	within  *typeInfo // the struct whose field is being decoded
	path    []string  // the field names that lead to the value
}

// add records an error about one value, if it is the first.
func (r *jsonReader) add(err error) {
	if r.problem == nil {
		r.problem = r.placed(err)
	}
}

// placed adds the struct and the field path to an error about a value.
func (r *jsonReader) placed(err error) error {
	if e, ok := err.(*json.UnmarshalTypeError); ok && r.within != nil {
		e.Struct = r.shortName(r.within)
		if e.Field != "" {
			r.path = append(r.path, e.Field)
		}
		e.Field = strings.Join(r.path, ".")
	}
	return err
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

// mismatch records that a value does not fit type t.
func (r *jsonReader) mismatch(value string, t *typeInfo, offset int) {
	r.add(&json.UnmarshalTypeError{Value: value, Type: r.shown(t), Offset: int64(offset + r.blanks)})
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

// unquote returns the text of a JSON string.
func unquote(item []byte) (string, bool) {
	if len(item) < 2 || item[0] != '"' {
		return "", false
	}
	if s := item[1 : len(item)-1]; strings.IndexByte(string(item), '\\') < 0 && utf8.Valid(s) {
		return string(s), item[len(item)-1] == '"'
	}
	var s string
	err := json.Unmarshal(item, &s)
	return s, err == nil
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

// value decodes the value at the current offset into x, of type t. It returns only errors that end
// the decoding.
func (r *jsonReader) value(t *typeInfo, x reflect.Value) error {
	c := r.space()
	if !x.IsValid() {
		r.skip()
		return nil
	}
	if c != '{' && c != '[' {
		return r.literal(t, x, r.skip(), false)
	}
	kind := map[byte]string{'{': "object", '[': "array"}[c]
	to := r.find(t, x, false)
	switch {
	case to.text:
		r.mismatch(kind, t, r.at+1)
		r.skip()
		return nil
	case to.fn.IsValid():
		return to.read(r.skip())
	case to.t.Path != "" || to.t.Kind == reflect.Interface && len(to.t.Methods) == 0:
		return r.compiled(r.skip(), to.x)
	case !r.exact && r.jsonPlain(to.t, true):
		return r.delegate(to.t, to.x)
	case c == '[' && (to.t.Kind == reflect.Slice || to.t.Kind == reflect.Array):
		return r.list(to.t, to.x)
	case c == '{' && to.t.Kind == reflect.Struct:
		return r.object(func(name string, _ int) error { return r.field(to.t, to.x, name) })
	case c == '{' && to.t.Kind == reflect.Map && r.takesNames(r.types[to.t.Key]):
		if to.x.IsNil() {
			to.x.Set(reflect.MakeMap(to.x.Type()))
		}
		return r.object(func(name string, begin int) error { return r.entry(to.t, to.x, name, begin) })
	}
	r.mismatch(kind, to.t, r.at+1)
	r.skip()
	return nil
}

// delegate lets encoding/json decode a value. If that fails, it decodes the value again into a
// scratch variable to produce the right error.
func (r *jsonReader) delegate(t *typeInfo, x reflect.Value) error {
	begin, before := r.at, r.problem
	reason := r.plain(r.skip(), x.Addr().Interface())
	if reason == nil {
		return nil
	}
	r.at, r.exact = begin, true
	err := r.value(t, reflect.New(x.Type()).Elem())
	r.exact = false
	if err == nil && before == nil && r.problem == nil {
		r.add(reason)
	}
	return err
}

// compiled lets encoding/json decode data, which ends at the current offset, into a variable of a
// compiled type or an empty interface.
func (r *jsonReader) compiled(data []byte, x reflect.Value) error {
	v := x.Addr().Interface()
	err := r.plain(data, v)
	if e, ok := err.(*json.UnmarshalTypeError); ok {
		e.Offset += int64(r.at - len(data) + r.blanks)
	}
	switch v.(type) {
	case json.Unmarshaler, encoding.TextUnmarshaler:
		return err
	}
	if err != nil {
		r.add(err)
	}
	return nil
}

// list decodes an array. It decodes into the existing elements of a slice.
func (r *jsonReader) list(t *typeInfo, x reflect.Value) error {
	i := 0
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
		if err := r.value(r.types[t.Elem], element); err != nil {
			return err
		}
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
	return nil
}

// object calls member with the name and the offset of each member of an object. member must consume
// the value.
func (r *jsonReader) object(member func(name string, begin int) error) error {
	within, path := r.within, len(r.path)
	for r.at++; r.space() != '}'; {
		if r.data[r.at] == ',' {
			r.at++
			r.space()
		}
		begin := r.at
		name, _ := unquote(r.skip())
		r.space()
		r.at++ // the colon
		if err := member(name, begin); err != nil {
			return err
		}
		r.within, r.path = within, r.path[:path]
	}
	r.at++
	return nil
}

// field decodes a value into the named field of a struct.
func (r *jsonReader) field(t *typeInfo, x reflect.Value, name string) error {
	f := r.jsonField(t, name)
	if f == nil {
		if r.strict {
			r.add(fmt.Errorf("json: unknown field %q", name))
		}
		return r.value(nil, reflect.Value{})
	}
	in := t
	for i, k := range f.index {
		if in.Kind == reflect.Pointer {
			in = r.types[in.Elem]
			if x.IsNil() {
				if !exported(r.shortName(in)) {
					r.add(fmt.Errorf("json: cannot set embedded pointer to unexported struct: %s", r.typeName(in)))
					return r.value(nil, reflect.Value{})
				}
				x.Set(reflect.New(x.Type().Elem()))
			}
			x = x.Elem()
		}
		if i < len(f.index)-1 {
			r.path = append(r.path, in.Fields[k].Name)
		}
		x, in = x.Field(k), r.types[in.Fields[k].Type]
	}
	r.within, r.path = t, append(r.path, f.name)
	if !f.quoted {
		return r.value(f.typ, x)
	}
	r.space()
	switch item := r.skip(); item[0] {
	case 'n':
		return r.literal(f.typ, x, item, false)
	case '"':
		text, _ := unquote(item)
		return r.literal(f.typ, x, []byte(text), true)
	}
	r.add(fmt.Errorf("json: invalid use of ,string struct tag, trying to unmarshal unquoted value into %s",
		r.typeName(f.typ)))
	return nil
}

// takesNames reports whether object keys can be decoded into map keys of type t.
func (r *jsonReader) takesNames(t *typeInfo) bool {
	fn, _ := r.coder(t, reflect.New(r.rep(t.id)).Elem(), "UnmarshalText", errorType)
	return isName(t.Kind) || fn.IsValid() ||
		reflect.PointerTo(r.rep(t.id)).Implements(reflect.TypeFor[encoding.TextUnmarshaler]())
}

// entry decodes a value into a map. begin is the offset of its name.
func (r *jsonReader) entry(t *typeInfo, m reflect.Value, name string, begin int) error {
	elem := reflect.New(m.Type().Elem()).Elem()
	if err := r.value(r.types[t.Elem], elem); err != nil {
		return err
	}
	key := reflect.New(m.Type().Key()).Elem()
	kt := r.types[t.Key]
	if to := r.find(kt, key, false); to.text {
		if err := to.read([]byte(name)); err != nil {
			return err
		}
	} else if u, ok := key.Addr().Interface().(encoding.TextUnmarshaler); ok {
		if err := u.UnmarshalText([]byte(name)); err != nil {
			return err
		}
	} else if kt.Kind == reflect.String {
		key.SetString(name)
	} else if !setNumber(key, name) {
		r.mismatch("number "+name, kt, begin+1)
		return nil
	}
	m.SetMapIndex(key, elem)
	return nil
}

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

// literal decodes a value other than an object or array into x. quoted means that it was inside a
// string, because of the field's ,string option.
func (r *jsonReader) literal(t *typeInfo, x reflect.Value, item []byte, quoted bool) error {
	misuse := func(t *typeInfo) error {
		return fmt.Errorf("json: invalid use of ,string struct tag, trying to unmarshal %q into %s", item, r.typeName(t))
	}
	if len(item) == 0 {
		r.add(misuse(t))
		return nil
	}
	kind := map[byte]string{'n': "null", 't': "bool", 'f': "bool", '"': "string"}[item[0]]
	text, isText := unquote(item)
	isText = isText && (!quoted || json.Valid(item))
	to := r.find(t, x, kind == "null")
	switch {
	case to.text && !isText && quoted:
		r.add(misuse(t))
		return nil
	case to.text && !isText:
		if kind == "" {
			kind = "number"
		}
		r.mismatch(kind, t, r.at)
		return nil
	case to.text:
		return to.read([]byte(text))
	case to.fn.IsValid():
		return to.read(item)
	}
	t, x = to.t, to.x
	if !quoted && (t.Path != "" || t.Kind == reflect.Interface && len(t.Methods) == 0) {
		return r.compiled(item, x)
	}

	// What was inside a string need not be JSON, so encoding/json cannot decode it by itself.
	isNumber := item[0] == '-' || ('0' <= item[0] && item[0] <= '9')
	if t.Path != "" {
		switch v := x.Addr().Interface().(type) {
		case json.Unmarshaler:
			return v.UnmarshalJSON(item)
		case encoding.TextUnmarshaler:
			if isText {
				return v.UnmarshalText([]byte(text))
			}
			if string(item) != "null" {
				r.add(misuse(t))
			}
			return nil
		case *json.Number:
			if isText {
				return json.Unmarshal(item, v)
			}
			if isNumber {
				*v = json.Number(item)
				return nil
			}
		}
	}

	switch {
	case (kind == "null" || kind == "bool") && !slices.Contains([]string{"null", "true", "false"}, string(item)):
		r.add(misuse(t))
	case (kind == "string" && !isText) || (kind == "" && !isNumber):
		return misuse(t)
	case kind == "null":
		switch t.Kind {
		case reflect.Interface, reflect.Pointer, reflect.Map, reflect.Slice:
			x.SetZero()
		}
	case kind == "bool" && t.Kind == reflect.Bool:
		x.SetBool(item[0] == 't')
	case kind == "string" && t.Kind == reflect.String:
		x.SetString(text)
	case kind == "string" && t.Kind == reflect.Slice && r.types[t.Elem].Kind == reflect.Uint8:
		b, err := base64.StdEncoding.DecodeString(text)
		if err != nil {
			r.add(err)
			return nil
		}
		x.SetBytes(b)
	case kind == "" && t.Kind >= reflect.Int && t.Kind <= reflect.Float64:
		if !setNumber(x, string(item)) {
			r.mismatch("number "+string(item), t, r.at)
		}
	case quoted && kind == "":
		return misuse(t)
	case quoted && kind == "bool":
		r.add(misuse(t))
	case kind == "":
		r.mismatch("number", t, r.at)
	default:
		r.mismatch(kind, t, r.at)
	}
	return nil
}

// jsonField returns the field for a member of an object, or nil.
func (p *Program) jsonField(t *typeInfo, name string) *jsonField {
	fields := p.jsonFields(t)
	for i := range fields {
		if fields[i].name == name {
			return &fields[i]
		}
	}
	for i := range fields {
		if strings.EqualFold(fields[i].name, name) {
			return &fields[i]
		}
	}
	return nil
}
