package rt

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
)

// Package yaml can work directly on a value's representation if the script's types involved have no
// marshaling methods, unexported embedded structs or interfaces. For any other value it gets a
// yamlPart, whose methods hand it a mirror of one level: a struct, slice or map whose elements are
// again either plain or parts. Types may therefore be recursive.

// yamlPart stands for a value that is not plain.
type yamlPart struct {
	zero   bool
	encode func() (any, error)
	decode func(construct) error // nil in the elements that package yaml creates, which wait
	source construct             // what a waiting element is to be decoded from
}

// construct decodes one node of a document into what its argument points to.
type construct = func(any) error

var yamlPartType = reflect.TypeFor[*yamlPart]()

func (y *yamlPart) IsZero() bool              { return y.zero }
func (y *yamlPart) MarshalYAML() (any, error) { return y.encode() }

// UnmarshalYAML is the older form of the method, which unlike a Node keeps the decoder's options.
func (y *yamlPart) UnmarshalYAML(from construct) error {
	if y.decode == nil {
		y.source = from
		return nil
	}
	return y.decode(from)
}

// yamlNodeHook and yamlTextHook forward a method to the script's.
type (
	yamlNodeHook struct{ call func(arg any) error }
	yamlTextHook struct{ call func(arg any) error }
)

func (h *yamlNodeHook) UnmarshalYAML(n *yaml.Node) error { return h.call(n) }
func (h *yamlTextHook) UnmarshalText(text []byte) error  { return h.call(text) }

func (p *Program) yamlOverlays() map[string]any {
	return map[string]any{
		"Marshal": func(v any) ([]byte, error) { return yaml.Marshal(p.toYAML(v)) },
		"Unmarshal": func(data []byte, v any) error {
			return p.fromYAML(v, func(v any) error { return yaml.Unmarshal(data, v) })
		},
	}
}

func (p *Program) yamlMethodOverlays() map[string]any {
	const public, internal = "(*" + yamlPath + ".", "(*" + yamlPath + "/internal/libyaml."
	return map[string]any{
		public + "Encoder).Encode": func(e *yaml.Encoder, v any) error { return e.Encode(p.toYAML(v)) },
		public + "Decoder).Decode": func(d *yaml.Decoder, v any) error { return p.fromYAML(v, d.Decode) },
		internal + "Node).Encode":  func(n *yaml.Node, v any) error { return n.Encode(p.toYAML(v)) },
		internal + "Node).Decode":  func(n *yaml.Node, v any) error { return p.fromYAML(v, n.Decode) },
	}
}

const yamlPath = "go.yaml.in/yaml/v4"

// yamlCoder encodes or decodes one value.
type yamlCoder struct {
	*Program
	decoding bool
	depth    int // of decode; stays above maxYAMLDepth once it has been exceeded
}

// maxYAMLDepth ends the decoding of an anchor that contains itself. Package yaml does not notice
// one in elements that are decoded later.
const maxYAMLDepth = 10_000

// plain reports whether package yaml can use the representation of t.
func (c *yamlCoder) plain(t *typeInfo) bool {
	type cacheKey struct {
		t        *typeInfo
		decoding bool
	}
	if known, ok := c.known.Load(cacheKey{t, c.decoding}); ok {
		return known.(bool)
	}
	methods := []string{"MarshalYAML", "MarshalText", "IsZero"}
	if c.decoding {
		methods = []string{"UnmarshalYAML", "UnmarshalText"}
	}
	seen := map[*typeInfo]bool{}
	var plain func(t *typeInfo) bool
	plain = func(t *typeInfo) bool {
		if t.Kind == reflect.Interface {
			return c.decoding && len(t.Methods) == 0
		}
		if seen[t] || t.Path != "" {
			return true
		}
		seen[t] = true
		if slices.ContainsFunc(methods, func(m string) bool {
			return t.calls[m].IsValid() || c.pointerTo(t) != nil && c.pointerTo(t).calls[m].IsValid()
		}) {
			return false
		}
		for i, f := range t.Fields {
			if c.sees(t, i) && (!exported(f.Name) || !plain(c.types[f.Type])) {
				return false
			}
		}
		return (t.Key == 0 || plain(c.types[t.Key])) && (t.Elem == 0 || plain(c.types[t.Elem]))
	}
	yes := plain(t)
	c.known.Store(cacheKey{t, c.decoding}, yes)
	return yes
}

// sees reports whether package yaml looks at a field of a struct.
func (c *yamlCoder) sees(t *typeInfo, field int) bool {
	f := &t.Fields[field]
	return (exported(f.Name) || f.Embedded) && reflect.StructTag(f.Tag).Get("yaml") != "-"
}

// yamlField is a field of a struct, or of a struct that is inlined in it.
type yamlField struct {
	tag    string // with its key
	typ    *typeInfo
	index  []int
	inline bool // a map for the remaining keys
}

func (c *yamlCoder) fields(t *typeInfo, at []int) (list []yamlField) {
	for i, f := range t.Fields {
		if !c.sees(t, i) {
			continue
		}
		tag, ft, index := reflect.StructTag(f.Tag).Get("yaml"), c.types[f.Type], append(slices.Clip(at), i)
		options := strings.Split(tag, ",")
		inline, inner := slices.Contains(options[1:], "inline"), ft
		if inner.Kind == reflect.Pointer {
			inner = c.types[inner.Elem]
		}
		if inline && inner.Kind == reflect.Struct && inner.Path == "" && len(at) < maxInlined {
			list = append(list, c.fields(inner, index)...)
			continue
		}
		if options[0] == "" {
			tag = strings.ToLower(f.Name) + tag
		}
		list = append(list, yamlField{tag, ft, index, inline && ft.Kind == reflect.Map})
	}
	return list
}

// maxInlined ends the inlining of a struct that inlines a pointer to itself.
const maxInlined = 32

// partType returns the type that stands for t in a mirror.
func (c *yamlCoder) partType(t *typeInfo) reflect.Type {
	if c.plain(t) {
		return c.rep(t.id)
	}
	return yamlPartType
}

// mirror returns the mirror type of a struct, slice, array or map.
func (c *yamlCoder) mirror(t *typeInfo) reflect.Type {
	switch t.Kind {
	case reflect.Slice:
		return reflect.SliceOf(c.partType(c.types[t.Elem]))
	case reflect.Array:
		return reflect.ArrayOf(t.Len, c.partType(c.types[t.Elem]))
	case reflect.Map:
		key := c.partType(c.types[t.Key])
		if key == yamlPartType && !c.decoding {
			key = anyType // parts would not be sorted
		}
		return reflect.MapOf(key, c.partType(c.types[t.Elem]))
	}
	return nil
}

// structMirror returns a new mirror of a struct with the given fields.
func (c *yamlCoder) structMirror(fields []yamlField) reflect.Value {
	list := make([]reflect.StructField, len(fields))
	for i, f := range fields {
		list[i] = reflect.StructField{
			Name: fmt.Sprint("F", i), Type: c.partType(f.typ), Tag: reflect.StructTag(fmt.Sprintf("yaml:%q", f.tag)),
		}
		if f.inline && !c.plain(f.typ) {
			list[i].Type = c.mirror(f.typ)
		}
	}
	return reflect.New(reflect.StructOf(list)).Elem()
}

// toYAML returns the value to pass to package yaml for v.
func (p *Program) toYAML(v any) any {
	v = Unwrap(v)
	t, x := p.info(v)
	if t == nil {
		return v
	}
	return (&yamlCoder{Program: p}).part(t, x).Interface()
}

// part returns what stands for x, of type t, in a mirror that is encoded.
func (c *yamlCoder) part(t *typeInfo, x reflect.Value) reflect.Value {
	if c.plain(t) {
		return x
	}
	return reflect.ValueOf(&yamlPart{zero: c.isZero(t, x), encode: func() (any, error) { return c.encode(t, x) }})
}

// isZero reports whether omitempty omits x.
func (c *yamlCoder) isZero(t *typeInfo, x reflect.Value) bool {
	if t.Kind == reflect.Pointer || t.Kind == reflect.Interface {
		if x.IsNil() {
			return true
		}
	}
	if fn := t.calls["IsZero"]; returns(fn, reflect.TypeFor[bool]()) {
		return fn.Call([]reflect.Value{x})[0].Bool()
	}
	if z, ok := x.Interface().(yaml.IsZeroer); ok {
		return z.IsZero()
	}
	if t.Kind != reflect.Struct || t.Path != "" {
		return t.Kind != reflect.Array && (isEmpty(x) || x.IsZero())
	}
	for i, f := range t.Fields {
		if (exported(f.Name) || f.Embedded) && !c.isZero(c.types[f.Type], x.Field(i)) {
			return false
		}
	}
	return true
}

// encode returns what x is encoded as: the result of its method, or its mirror.
func (c *yamlCoder) encode(t *typeInfo, x reflect.Value) (any, error) {
	if t.Kind == reflect.Interface {
		return c.toYAML(x.Interface()), nil
	}
	if t.Kind == reflect.Pointer && x.IsNil() {
		return nil, nil
	}
	if fn := t.calls["MarshalYAML"]; returns(fn, anyType, errorType) {
		out := fn.Call([]reflect.Value{x})
		return c.toYAML(out[0].Interface()), failure(out)
	}
	if fn := t.calls["MarshalText"]; returns(fn, bytesType, errorType) {
		out := fn.Call([]reflect.Value{x})
		return string(out[0].Bytes()), failure(out)
	}
	switch t.Kind {
	case reflect.Pointer:
		return c.part(c.types[t.Elem], x.Elem()).Interface(), nil
	case reflect.Struct:
		return c.encodeStruct(t, x)
	case reflect.Map:
		return c.encodeMap(t, x)
	case reflect.Slice, reflect.Array:
		list := make([]any, x.Len())
		for i := range list {
			list[i] = c.part(c.types[t.Elem], x.Index(i)).Interface()
		}
		return list, nil
	}
	return x.Interface(), nil
}

func (c *yamlCoder) encodeStruct(t *typeInfo, x reflect.Value) (any, error) {
	fields := slices.DeleteFunc(c.fields(t, nil), func(f yamlField) bool {
		_, reached := at(x, f.index)
		return !reached
	})
	y := c.structMirror(fields)
	for i, f := range fields {
		v, _ := at(x, f.index)
		if !f.inline || c.plain(f.typ) {
			y.Field(i).Set(c.part(f.typ, v))
			continue
		}
		rest, err := c.encodeMap(f.typ, v)
		if err != nil {
			return nil, err
		}
		y.Field(i).Set(reflect.ValueOf(rest))
	}
	return y.Interface(), nil
}

func (c *yamlCoder) encodeMap(t *typeInfo, x reflect.Value) (any, error) {
	y := reflect.MakeMap(c.mirror(t))
	for it := x.MapRange(); it.Next(); {
		key := it.Key()
		if kt := c.types[t.Key]; !c.plain(kt) {
			k, err := c.encode(kt, key)
			if err != nil {
				return nil, err
			}
			key = reflect.ValueOf(&k).Elem()
		}
		y.SetMapIndex(key, c.part(c.types[t.Elem], it.Value()))
	}
	return y.Interface(), nil
}

// fromYAML decodes into what target points to.
func (p *Program) fromYAML(target any, from construct) error {
	return (&yamlCoder{Program: p, decoding: true}).into(target, from)
}

func (c *yamlCoder) into(target any, from construct) error {
	t, x := c.info(target)
	switch {
	case t == nil:
		return from(target)
	case c.plain(t) || t.Kind != reflect.Pointer && t.Kind != reflect.Map || x.IsNil():
		return c.reword(from(x.Interface()), c.renamed)
	case t.Kind == reflect.Pointer:
		t, x = c.types[t.Elem], x.Elem()
	default: // a map is filled in place
		holder := reflect.New(x.Type()).Elem()
		holder.Set(x)
		x = holder
	}
	part := &yamlPart{decode: func(from construct) error { return c.decode(t, x, from) }}
	err := from(&part)
	if part == nil {
		setNull(x)
	}
	return c.reword(err, c.renamed)
}

// setNull stores null in x, and reports whether its type has such a value.
func setNull(x reflect.Value) bool {
	switch x.Kind() {
	case reflect.Pointer, reflect.Interface, reflect.Map, reflect.Slice:
		x.SetZero()
		return true
	}
	return false
}

// reword changes the messages of an error of package yaml, which name representations and mirrors.
func (c *yamlCoder) reword(err error, change func(string) string) error {
	if list, ok := err.(*yaml.LoadErrors); ok {
		for _, e := range list.Errors {
			e.Message = change(e.Message)
		}
	}
	return err
}

// joinYAML joins two errors as package yaml collects them: in one list, unless one is fatal.
func joinYAML(a, b error) error {
	first, ok := a.(*yaml.LoadErrors)
	second, both := b.(*yaml.LoadErrors)
	switch {
	case ok && both:
		first.Errors = append(first.Errors, second.Errors...)
	case a == nil || ok && b != nil:
		return b
	}
	return a
}

// decode decodes a node that is not null into x, which is addressable.
func (c *yamlCoder) decode(t *typeInfo, x reflect.Value, from construct) (err error) {
	if c.plain(t) {
		return from(x.Addr().Interface())
	}
	c.depth++
	if c.depth > maxYAMLDepth {
		return errors.New("the document is nested too deeply, or an anchor contains itself")
	}
	defer func() {
		if c.depth <= maxYAMLDepth {
			c.depth--
		}
	}()
	if hook := c.hook(t, x); hook != nil {
		shown := strings.NewReplacer(reflect.TypeFor[yamlTextHook]().String(), c.typeName(t))
		return c.reword(from(hook), shown.Replace)
	}
	var y reflect.Value // the mirror
	switch t.Kind {
	case reflect.Pointer:
		if x.IsNil() {
			x.Set(reflect.New(x.Type().Elem()))
		}
		return c.decode(c.types[t.Elem], x.Elem(), from)
	case reflect.Interface:
		return fmt.Errorf("cannot decode into the interface %s", c.typeName(t))
	case reflect.Struct:
		y, err = c.decodeStruct(t, x, from)
	case reflect.Slice, reflect.Array, reflect.Map:
		y = reflect.New(c.mirror(t)).Elem()
		err = from(y.Addr().Interface())
		if t.Kind == reflect.Map {
			err = joinYAML(err, c.storeMap(t, x, y))
		} else {
			err = joinYAML(err, c.storeList(t, x, y))
		}
	default:
		return from(x.Addr().Interface())
	}
	return c.reword(err, func(s string) string { return strings.ReplaceAll(s, y.Type().String(), c.typeName(t)) })
}

// hook returns a value with the method that x has for decoding, or nil if it has none.
func (c *yamlCoder) hook(t *typeInfo, x reflect.Value) any {
	method := func(name string, param reflect.Type) func(any) error {
		fn, recv := c.coder(t, x, name, errorType)
		if t.Kind == reflect.Pointer || !fn.IsValid() || fn.Type().NumIn() != 2 || fn.Type().In(1) != param {
			return nil
		}
		return func(arg any) error { return failure(fn.Call([]reflect.Value{recv, reflect.ValueOf(arg)})) }
	}
	if call := method("UnmarshalYAML", reflect.TypeFor[*yaml.Node]()); call != nil {
		return &yamlNodeHook{call}
	}
	if call := method("UnmarshalYAML", reflect.TypeFor[construct]()); call != nil {
		return &yamlPart{decode: func(from construct) error {
			return call(func(target any) error { return c.into(target, from) })
		}}
	}
	if call := method("UnmarshalText", bytesType); call != nil {
		return &yamlTextHook{call}
	}
	return nil
}

// reach returns the field at an index path, and creates the inlined structs on the way.
func reach(x reflect.Value, index []int) reflect.Value {
	for _, i := range index {
		if x.Kind() == reflect.Pointer {
			if x.IsNil() {
				x.Set(reflect.New(x.Type().Elem()))
			}
			x = x.Elem()
		}
		x = x.Field(i)
	}
	return x
}

func (c *yamlCoder) decodeStruct(t *typeInfo, x reflect.Value, from construct) (y reflect.Value, err error) {
	fields := c.fields(t, nil)
	y = c.structMirror(fields)
	for i, f := range fields {
		if v, reached := at(x, f.index); c.plain(f.typ) && reached {
			y.Field(i).Set(v)
		} else if !c.plain(f.typ) && !f.inline {
			y.Field(i).Set(reflect.ValueOf(&yamlPart{decode: func(from construct) error {
				return c.decode(f.typ, reach(x, f.index), from)
			}}))
		}
	}
	err = from(y.Addr().Interface())
	for i, f := range fields {
		v, reached := at(x, f.index)
		switch got := y.Field(i); {
		case c.plain(f.typ):
			if reached || !got.IsZero() {
				reach(x, f.index).Set(got)
			}
		case f.inline && !got.IsNil():
			err = joinYAML(err, c.storeMap(f.typ, reach(x, f.index), got))
		case !f.inline && got.IsNil() && reached:
			setNull(v)
		}
	}
	return y, err
}

// element returns the value of type t that y stands for in a decoded mirror. ok is false if package
// yaml would leave it out.
func (c *yamlCoder) element(t *typeInfo, y reflect.Value) (x reflect.Value, ok bool, err error) {
	if c.plain(t) {
		return y, true, nil
	}
	x = reflect.New(c.rep(t.id)).Elem()
	if y.IsNil() {
		return x, setNull(x), nil
	}
	err = c.decode(t, x, y.Interface().(*yamlPart).source)
	return x, err == nil || t.Kind == reflect.Struct && c.hook(t, x) == nil, err
}

func (c *yamlCoder) storeList(t *typeInfo, x, y reflect.Value) (err error) {
	if t.Kind == reflect.Slice {
		if y.IsNil() {
			return nil
		}
		x.Set(reflect.MakeSlice(x.Type(), y.Len(), y.Len()))
	}
	n := 0
	for i := range y.Len() {
		v, ok, failed := c.element(c.types[t.Elem], y.Index(i))
		if err = joinYAML(err, failed); ok {
			x.Index(n).Set(v)
			n++
		}
	}
	if t.Kind == reflect.Slice {
		x.SetLen(n)
	}
	return err
}

func (c *yamlCoder) storeMap(t *typeInfo, x, y reflect.Value) (err error) {
	if x.IsNil() && !y.IsNil() {
		x.Set(reflect.MakeMap(x.Type()))
	}
	for _, key := range sortedKeys(y) {
		k, ok, failed := c.element(c.types[t.Key], key)
		if err = joinYAML(err, failed); !ok {
			continue
		}
		v, ok, failed := c.element(c.types[t.Elem], y.MapIndex(key))
		if err = joinYAML(err, failed); ok || failed == nil && !x.MapIndex(k).IsValid() {
			x.SetMapIndex(k, v)
		}
	}
	return err
}
