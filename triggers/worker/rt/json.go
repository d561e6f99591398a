package rt

import (
	"bytes"
	"cmp"
	"encoding"
	"encoding/json"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// Package encoding/json can work directly on a value's representation, whose fields have the right
// names and tags, if the script's types involved have no marshaling methods, embedded fields or
// interfaces. Other values are encoded here and decoded in jsonreader.go, which leave their plain
// parts to encoding/json.

// jsonField is a field of a struct, or of a struct embedded in it, as encoding/json sees it.
type jsonField struct {
	name                        string
	index                       []int
	typ                         *typeInfo
	tagged                      bool
	omitEmpty, omitZero, quoted bool
	// rest is set for a map or a RawMessage with the option ,embed. It holds the members that have no
	// field, and has no name.
	rest bool
}

// textError is a json.MarshalerError whose message names a method other than MarshalJSON.
type textError struct {
	error
	method string
}

func (e *textError) Error() string {
	return strings.Replace(e.error.Error(), "MarshalJSON", e.method, 1)
}
func (e *textError) Unwrap() error { return e.error }

// unwrapProxyError removes the json.MarshalerError that encoding/json adds to the error of a proxy.
func unwrapProxyError(err error) error {
	if m, ok := err.(*json.MarshalerError); ok && m.Type == reflect.TypeFor[*proxy]() {
		return m.Err
	}
	return err
}

// pointerTo returns the type *T, which has the script's pointer methods, or nil if it is not in the
// table.
func (p *Program) pointerTo(t *typeInfo) *typeInfo {
	return p.pointers[t]
}

// coder returns the named method of t, or of *T if x is addressable, and its receiver.
func (p *Program) coder(t *typeInfo, x reflect.Value, name string, results ...reflect.Type) (fn, recv reflect.Value) {
	fits := func(fn reflect.Value) bool {
		if !fn.IsValid() || fn.Type().NumOut() != len(results) {
			return false
		}
		for i, r := range results {
			if fn.Type().Out(i) != r {
				return false
			}
		}
		return true
	}
	if fn := t.calls[name]; fits(fn) {
		return fn, x
	}
	if q := p.pointerTo(t); q != nil && x.CanAddr() {
		if fn := q.calls[name]; fits(fn) {
			return fn, x.Addr()
		}
	}
	return reflect.Value{}, x
}

var bytesType = reflect.TypeFor[[]byte]()

// jsonPlain reports whether encoding/json can encode the representation of t directly or, if
// decoding is set, decode into it.
func (p *Program) jsonPlain(t *typeInfo, decoding bool) bool {
	type cacheKey struct {
		t        *typeInfo
		decoding bool
	}
	if known, ok := p.known.Load(cacheKey{t, decoding}); ok {
		return known.(bool)
	}
	seen := map[*typeInfo]bool{}
	var plain func(t *typeInfo) bool
	plain = func(t *typeInfo) bool {
		if seen[t] || t.Path != "" && t.Kind != reflect.Interface {
			return true
		}
		seen[t] = true
		for _, own := range []*typeInfo{t, p.pointerTo(t)} {
			for _, name := range []string{"MarshalJSON", "MarshalText", "UnmarshalJSON", "UnmarshalText", "IsZero"} {
				if own != nil && own.calls[name].IsValid() {
					return false
				}
			}
		}
		switch t.Kind {
		case reflect.Interface:
			return decoding && len(t.Methods) == 0
		case reflect.Func, reflect.Chan:
			return false
		case reflect.Struct:
			for _, f := range t.Fields {
				if f.Embedded || exported(f.Name) && !plain(p.types[f.Type]) {
					return false
				}
			}
		case reflect.Map:
			return isName(p.types[t.Key].Kind) && plain(p.types[t.Key]) && plain(p.types[t.Elem])
		case reflect.Pointer, reflect.Slice, reflect.Array:
			return plain(p.types[t.Elem])
		}
		return true
	}
	yes := plain(t)
	p.known.Store(cacheKey{t, decoding}, yes)
	return yes
}

// encodable returns the value to pass to encoding/json for v.
func (p *Program) encodable(v any) any {
	v = Unwrap(v)
	t, x := p.info(v)
	switch {
	case t == nil:
		return v
	case p.jsonPlain(t, false):
		return x.Interface()
	}
	return proxy{v}
}

func (p *Program) encode(v any) ([]byte, error) {
	var b bytes.Buffer
	v = Unwrap(v)
	t, x := p.info(v)
	if t == nil {
		return marshal(v)
	}
	err := p.encodeValue(&b, t, x)
	return b.Bytes(), err
}

// marshal encodes v without HTML escaping, which is left to the outermost encoder.
func marshal(v any) ([]byte, error) {
	var b bytes.Buffer
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	err := e.Encode(v)
	return bytes.TrimSuffix(b.Bytes(), []byte("\n")), err
}

func (p *Program) encodeValue(b *bytes.Buffer, t *typeInfo, x reflect.Value) error {
	if t.Kind == reflect.Interface {
		text, err := p.encode(x.Interface())
		b.Write(text)
		return err
	}
	null := (t.Kind == reflect.Pointer || t.Kind == reflect.Map || t.Kind == reflect.Slice) && x.IsNil()
	if done, err := p.encodeByMethod(b, t, x, null && t.Kind == reflect.Pointer); done {
		return err
	}
	switch {
	case t.Path == "" && null:
		b.WriteString("null")
		return nil
	case t.Path != "":
		if x.CanAddr() {
			x = x.Addr()
		}
	case t.Kind == reflect.Pointer:
		return p.encodeValue(b, p.types[t.Elem], x.Elem())
	case t.Kind == reflect.Struct:
		return p.encodeStruct(b, t, x)
	case t.Kind == reflect.Map:
		return p.encodeMap(b, t, x)
	case t.Kind == reflect.Slice && p.types[t.Elem].Kind == reflect.Uint8 && !p.encodesItself(p.types[t.Elem]):
		x = x.Convert(bytesType)
	case t.Kind == reflect.Slice, t.Kind == reflect.Array:
		b.WriteByte('[')
		for i := range x.Len() {
			if i > 0 {
				b.WriteByte(',')
			}
			if err := p.encodeValue(b, p.types[t.Elem], x.Index(i)); err != nil {
				return err
			}
		}
		b.WriteByte(']')
		return nil
	case t.Kind == reflect.Func, t.Kind == reflect.Chan, t.Kind == reflect.Complex64, t.Kind == reflect.Complex128:
		return &json.UnsupportedTypeError{Type: p.shown(t)}
	}
	text, err := marshal(x.Interface())
	b.Write(text)
	return err
}

// encodesItself reports whether t or *T has MarshalJSON or MarshalText.
func (p *Program) encodesItself(t *typeInfo) bool {
	return p.hasEncoder(t, reflect.New(p.rep(t.id)).Elem())
}

// hasEncoder reports whether MarshalJSON or MarshalText encodes x, or what it points to. Those of
// *T count only if x is addressable.
func (p *Program) hasEncoder(t *typeInfo, x reflect.Value) bool {
	if t.Kind == reflect.Pointer && t.Name == "" {
		t, x = p.types[t.Elem], x.Elem()
	}

	if t.Path != "" {
		if x.CanAddr() {
			x = x.Addr()
		}
		return x.Type().Implements(reflect.TypeFor[json.Marshaler]()) ||
			x.Type().Implements(reflect.TypeFor[encoding.TextMarshaler]())
	}

	json, _ := p.coder(t, x, "MarshalJSON", bytesType, errorType)
	text, _ := p.coder(t, x, "MarshalText", bytesType, errorType)
	return json.IsValid() || text.IsValid()
}

// encodeByMethod encodes x with the script's MarshalJSON or MarshalText method, if it has one.
func (p *Program) encodeByMethod(b *bytes.Buffer, t *typeInfo, x reflect.Value, null bool) (done bool, err error) {
	for _, name := range []string{"MarshalJSON", "MarshalText"} {
		fn, recv := p.coder(t, x, name, bytesType, errorType)
		if !fn.IsValid() {
			continue
		}
		if null {
			b.WriteString("null")
			return true, nil
		}
		out := fn.Call([]reflect.Value{recv})
		text := out[0].Bytes()
		err, _ := out[1].Interface().(error)
		if err == nil && name == "MarshalText" {
			text, err = marshal(string(text))
		}
		if err == nil {
			err = json.Compact(b, text)
		}
		if err != nil {
			err = &json.MarshalerError{Type: p.shownReceiver(t), Err: err}
			if name != "MarshalJSON" {
				err = &textError{err, name}
			}
		}
		return true, err
	}
	return false, nil
}

// shownReceiver returns the type that an error of a method of t names: always a pointer.
func (p *Program) shownReceiver(t *typeInfo) reflect.Type {
	if t.Kind == reflect.Pointer {
		return p.shown(t)
	}
	return namedType{reflect.PointerTo(p.rep(t.id)), "*" + p.typeName(t)}
}

func (p *Program) encodeStruct(b *bytes.Buffer, t *typeInfo, x reflect.Value) error {
	b.WriteByte('{')
	first := true
	for _, f := range p.jsonFields(t) {
		v, ok := at(x, f.index)
		if !ok || f.omitEmpty && isEmpty(v) || f.omitZero && p.isZero(f.typ, v) {
			continue
		}
		if f.rest {
			if err := p.encodeRest(b, f.typ, v, first); err != nil {
				return err
			}
			break
		}
		if !first {
			b.WriteByte(',')
		}
		first = false
		name, _ := marshal(f.name)
		b.Write(name)
		b.WriteByte(':')
		var text bytes.Buffer
		if err := p.encodeValue(&text, f.typ, v); err != nil {
			return err
		}
		if f.quoted && text.String() != "null" && !p.hasEncoder(f.typ, v) {
			q, _ := marshal(text.String())
			b.Write(q)
		} else {
			b.Write(text.Bytes())
		}
	}
	b.WriteByte('}')
	return nil
}

// encodeRest writes the members in x, a jsonField.rest. first means that no member precedes them.
func (p *Program) encodeRest(b *bytes.Buffer, t *typeInfo, x reflect.Value, first bool) error {
	if held := reflect.Indirect(x); !held.IsValid() || held.Len() == 0 {
		return nil
	}
	var object bytes.Buffer
	if err := p.encodeValue(&object, t, x); err != nil {
		return err
	}
	members, isObject := bytes.CutPrefix(object.Bytes(), []byte("{"))
	if !isObject {
		return &json.UnsupportedValueError{Str: "embedded raw value must be a JSON object"}
	}

	members = members[:len(members)-1]
	if !first && len(members) > 0 {
		b.WriteByte(',')
	}
	b.Write(members)
	return nil
}

// at returns the field at an index path through embedded structs. It reports false if a pointer on
// the path is nil.
func at(x reflect.Value, index []int) (reflect.Value, bool) {
	for _, i := range index {
		if x.Kind() == reflect.Pointer {
			if x.IsNil() {
				return x, false
			}
			x = x.Elem()
		}
		x = x.Field(i)
	}
	return x, true
}

func isEmpty(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Array, reflect.Map, reflect.Slice, reflect.String:
		return v.Len() == 0
	case reflect.Struct:
		return false
	}
	return v.IsZero()
}

func (p *Program) isZero(t *typeInfo, v reflect.Value) bool {
	if fn, recv := p.coder(t, v, "IsZero", reflect.TypeFor[bool]()); fn.IsValid() {
		return !(v.Kind() == reflect.Pointer && v.IsNil()) && fn.Call([]reflect.Value{recv})[0].Bool() ||
			v.Kind() == reflect.Pointer && v.IsNil()
	}
	if z, ok := v.Interface().(interface{ IsZero() bool }); ok && (v.Kind() != reflect.Pointer || !v.IsNil()) {
		return z.IsZero()
	}
	return v.IsZero()
}

func (p *Program) encodeMap(b *bytes.Buffer, t *typeInfo, x reflect.Value) error {
	type entry struct {
		key string
		val reflect.Value
	}
	var list []entry
	key := p.types[t.Key]
	for it := x.MapRange(); it.Next(); {
		name, err := p.keyText(key, it.Key())
		if err != nil {
			return err
		}
		list = append(list, entry{name, it.Value()})
	}
	slices.SortFunc(list, func(a, b entry) int { return cmp.Compare(a.key, b.key) })
	b.WriteByte('{')
	for i, e := range list {
		if i > 0 {
			b.WriteByte(',')
		}
		name, _ := marshal(e.key)
		b.Write(name)
		b.WriteByte(':')
		if err := p.encodeValue(b, p.types[t.Elem], e.val); err != nil {
			return err
		}
	}
	b.WriteByte('}')
	return nil
}

// isName reports whether encoding/json can use values of kind k as object keys.
func isName(k reflect.Kind) bool {
	return k == reflect.String || k >= reflect.Int && k <= reflect.Uintptr
}

// keyText returns a map key as an object key.
func (p *Program) keyText(t *typeInfo, k reflect.Value) (string, error) {
	if k.Kind() == reflect.String {
		return k.String(), nil
	}
	if k.Kind() == reflect.Interface {
		if own, x := p.info(Unwrap(k.Interface())); own != nil && (own.Name != "" || own.Kind == reflect.Pointer) {
			return p.keyText(own, x)
		}
	}
	if fn, recv := p.coder(t, k, "MarshalText", bytesType, errorType); fn.IsValid() {
		out := fn.Call([]reflect.Value{recv})
		err, _ := out[1].Interface().(error)
		return string(out[0].Bytes()), err
	}
	if m, ok := k.Interface().(interface{ MarshalText() ([]byte, error) }); ok {
		text, err := m.MarshalText()
		return string(text), err
	}
	switch {
	case k.CanInt():
		return strconv.FormatInt(k.Int(), 10), nil
	case k.CanUint():
		return strconv.FormatUint(k.Uint(), 10), nil
	}

	// Package encoding/json formats or refuses any other key.
	m := reflect.MakeMap(reflect.MapOf(k.Type(), reflect.TypeFor[int]()))
	m.SetMapIndex(k, reflect.ValueOf(0))
	text, err := marshal(m.Interface())
	if err != nil {
		return "", err
	}
	return unquote(text[len("{") : len(text)-len(":0}")]), nil
}

// jsonFields returns the fields of a struct and of the structs embedded in it. Among fields with
// the same name, the shallowest wins, and among those the only tagged one. Otherwise none does.
func (p *Program) jsonFields(t *typeInfo) []jsonField {
	if known := t.fields.Load(); known != nil {
		return *known
	}
	var all []jsonField
	type level struct {
		t     *typeInfo
		index []int
	}
	next, seen := []level{{t, nil}}, map[*typeInfo]bool{t: true}
	for len(next) > 0 {
		now := next
		next = nil
		for _, l := range now {
			for i, f := range l.t.Fields {
				index := append(slices.Clone(l.index), i)
				ft := p.types[f.Type]
				inner := ft
				if ft.Kind == reflect.Pointer && ft.Path == "" {
					inner = p.types[ft.Elem]
				}
				tag := reflect.StructTag(f.Tag).Get("json")
				name, options, _ := strings.Cut(tag, ",")
				has := func(o string) bool { return slices.Contains(strings.Split(options, ","), o) }
				embed := name == "" && has("embed") && exported(f.Name)
				embedded := (f.Embedded || embed) && inner.Kind == reflect.Struct && inner.Path == ""
				if tag == "-" || !exported(f.Name) && !embedded {
					continue
				}
				if embedded && name == "" {
					if !seen[inner] {
						seen[inner] = true
						next = append(next, level{inner, index})
					}
					continue
				}
				if !exported(f.Name) {
					continue
				}
				if embed && p.holdsMembers(inner) {
					all = append(all, jsonField{index: index, typ: ft, rest: true})
					continue
				}
				all = append(all, jsonField{
					name: cmp.Or(name, f.Name), index: index, typ: ft, tagged: name != "",
					omitEmpty: has("omitempty"), omitZero: has("omitzero"),
					quoted: has("string") && (inner.Kind <= reflect.Float64 || inner.Kind == reflect.String),
				})
			}
		}
	}
	fields := make([]jsonField, 0, len(all))
	for i, f := range all {
		wins := true
		for j, o := range all {
			if i != j && o.name == f.name &&
				(len(o.index) < len(f.index) || len(o.index) == len(f.index) && (o.tagged || !f.tagged)) {
				wins = false
			}
		}
		if wins {
			fields = append(fields, f)
		}
	}
	slices.SortStableFunc(fields, func(a, b jsonField) int { return slices.Compare(a.index, b.index) })
	if i := slices.IndexFunc(fields, func(f jsonField) bool { return f.rest }); i >= 0 {
		fields = slices.Concat(fields[:i], fields[i+1:], fields[i:i+1]) // its members come last
	}
	t.fields.Store(&fields)
	return fields
}

var rawType = reflect.TypeFor[json.RawMessage]()

// holdsMembers reports whether a value of type t can hold any members of an object.
func (p *Program) holdsMembers(t *typeInfo) bool {
	rep := p.rep(t.id)
	return rep == rawType || rep.Kind() == reflect.Map && rep.Key().Kind() == reflect.String
}
