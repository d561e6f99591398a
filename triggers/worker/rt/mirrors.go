package rt

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/wakefs/wakefs/triggers/script/object"
)

// Packages encoding/xml and encoding/gob inspect struct fields by reflection: they treat embedded
// fields specially and skip unexported ones. Where a type's representation would mislead them, they
// get a mirror: a value of a type shaped like the script's, which the fields are copied to and
// from. stubs.go has the mirrors of types with marshaling methods. A type that cannot be mirrored
// is rejected with the position in the script.

// mirrors creates the mirrors for one encoding package.
type mirrors struct {
	*Program
	name   string // of the package
	to     string // for encoding/xml, "Marshal" or "Unmarshal"
	text   string // "MarshalText" or "UnmarshalText" if that method's text replaces a value, or ""
	hidden bool   // the package would see unexported fields
	made   map[*typeInfo]reflect.Type
	making map[*typeInfo]bool
}

func (p *Program) mirrors(name string, hidden bool) *mirrors {
	return &mirrors{Program: p, name: name, hidden: hidden, made: map[*typeInfo]reflect.Type{}, making: map[*typeInfo]bool{}}
}

// unsupported returns the error for a type that cannot be passed to the package.
func (w *mirrors) unsupported(t *typeInfo, why string) error {
	return fmt.Errorf("%s: %s %s (at %s)", w.name, w.typeName(t), why, w.place(w.at()))
}

// isText reports whether the mirror of t is a string. A pointer and its target have the same
// mirror.
func (w *mirrors) isText(t *typeInfo) bool {
	if t.Kind == reflect.Pointer && t.Name == "" {
		t = w.types[t.Elem]
	}
	if w.text == "" || t.Path != "" || t.Kind == reflect.Pointer || t.Kind == reflect.Interface {
		return false
	}
	q := w.pointerTo(t)
	return t.calls[w.text].IsValid() || q != nil && q.calls[w.text].IsValid()
}

// pointedAt dereferences x, of type t, if it is a pointer, allocating the target if that is to be
// written. ok is false if there is nothing to copy.
func (w *mirrors) pointedAt(t *typeInfo, x, y reflect.Value, out bool) (_ *typeInfo, _ reflect.Value, ok bool) {
	if !out && y.IsNil() {
		return t, x, false
	}
	if t.Kind != reflect.Pointer {
		return t, x, true
	}
	if x.IsNil() {
		if out {
			return t, x, false
		}
		x.Set(reflect.New(x.Type().Elem()))
	}
	return w.types[t.Elem], x.Elem(), true
}

// copyText copies x, of type t, into its text mirror y, or back if out is false. y stays nil for a
// value that is omitted.
func (w *mirrors) copyText(t *typeInfo, x, y reflect.Value, out bool) error {
	t, x, ok := w.pointedAt(t, x, y, out)
	if !ok {
		return nil
	}
	if !out {
		fn, recv := w.coder(t, x, w.text, errorType)
		err, _ := fn.Call([]reflect.Value{recv, reflect.ValueOf([]byte(y.Elem().String()))})[0].Interface().(error)
		return err
	}
	if w.text != "MarshalText" {
		return nil
	}
	text := ""
	if fn, recv := w.coder(t, x, w.text, bytesType, errorType); fn.IsValid() {
		result := fn.Call([]reflect.Value{recv})
		if err, _ := result[1].Interface().(error); err != nil {
			return err
		}
		text = string(result[0].Bytes())
	} else if basicTypes[t.Kind] != nil { // the method needs a pointer, and x is not addressable
		text = fmt.Sprint(x.Interface())
	} else {
		return w.unsupported(t, "has the method "+w.text+" with a pointer receiver: pass a pointer")
	}
	y.Set(reflect.ValueOf(&text))
	return nil
}

// typ returns the mirror type of t, which is its representation if that is faithful.
func (w *mirrors) typ(t *typeInfo) (r reflect.Type, err error) {
	if w.made[t] != nil {
		return w.made[t], nil
	}
	if t.Path != "" {
		return w.rep(t.id), nil
	}
	if r := w.stubType(t); r != nil {
		return r, nil
	}
	if w.faithful(t, map[*typeInfo]bool{}) {
		return w.rep(t.id), nil
	}
	if w.making[t] {
		return nil, w.unsupported(t, "is recursive and has fields that are embedded, unexported "+
			"or of types with marshaling methods: use another type")
	}
	w.making[t] = true
	defer delete(w.making, t)
	switch t.Kind {
	case reflect.Interface:
		if len(t.Methods) > 0 && w.name != "xml" {
			return nil, w.unsupported(t, "is an interface declared by the script: use a concrete type")
		}
		return anyType, nil
	case reflect.Struct:
		r, err = w.structure(t)
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		r = compose(t, func(id object.ID) reflect.Type {
			part, e := w.typ(w.types[id])
			if e != nil {
				err, part = e, anyType
			}
			return part
		})
	default:
		r = w.rep(t.id)
	}
	w.made[t] = r
	return r, err
}

// faithful reports whether the package sees the representation of t as it would see t.
func (w *mirrors) faithful(t *typeInfo, seen map[*typeInfo]bool) bool {
	if seen[t] || t.Path != "" {
		return true
	}
	seen[t] = true
	if t.Kind == reflect.Interface || w.stubType(t) != nil {
		return false
	}
	for _, f := range t.Fields {
		if w.isAttribute(f.Tag) && w.attributeType(w.types[f.Type]) != w.rep(f.Type) {
			return false
		}
		if f.Embedded || w.hidden && !exported(f.Name) || exported(f.Name) && !w.faithful(w.types[f.Type], seen) {
			return false
		}
	}
	return (t.Key == 0 || w.faithful(w.types[t.Key], seen)) && (t.Elem == 0 || w.faithful(w.types[t.Elem], seen))
}

// structure returns the mirror type of a struct, with only the exported fields and the embedded
// structs.
func (w *mirrors) structure(t *typeInfo) (reflect.Type, error) {
	var fields []reflect.StructField
	for _, f := range t.Fields {
		if !w.sees(&f) {
			continue
		}
		var ft reflect.Type
		var err error
		if w.isAttribute(f.Tag) {
			ft = w.attributeType(w.types[f.Type])
		} else if ft, err = w.typ(w.types[f.Type]); err != nil {
			return nil, err
		}
		inner := ft
		if inner.Kind() == reflect.Pointer {
			inner = inner.Elem()
		}
		embedded := f.Embedded && inner.Kind() == reflect.Struct && reflect.PointerTo(inner).NumMethod() == 0
		name := f.Name
		if !exported(name) {
			name = "X_" + name
		}
		fields = append(fields,
			reflect.StructField{Name: name, Type: ft, Tag: reflect.StructTag(f.Tag), Anonymous: embedded})
	}
	return reflect.StructOf(fields), nil
}

func (w *mirrors) sees(f *object.Field) bool {
	return exported(f.Name) || f.Embedded && w.types[f.Type].Kind == reflect.Struct
}

// out copies x, of type t, into its mirror y.
func (w *mirrors) out(t *typeInfo, x, y reflect.Value) error { return w.copy(t, x, y, true) }

// in copies the mirror y into x, of type t.
func (w *mirrors) in(t *typeInfo, x, y reflect.Value) error { return w.copy(t, x, y, false) }

func (w *mirrors) copy(t *typeInfo, x, y reflect.Value, out bool) error {
	if w.stubType(t) != nil {
		return w.copyStub(t, x, y, out)
	}
	from, to := x, y
	if !out {
		from, to = y, x
	}
	if x.Type() == y.Type() && w.faithful(t, map[*typeInfo]bool{}) {
		to.Set(from)
		return nil
	}
	if (t.Kind == reflect.Pointer || t.Kind == reflect.Slice || t.Kind == reflect.Map || t.Kind == reflect.Interface) &&
		from.IsNil() {
		to.SetZero()
		return nil
	}
	pair := func(a, b reflect.Value) (x, y reflect.Value) {
		if out {
			return a, b
		}
		return b, a
	}
	part := func(id object.ID, from, to reflect.Value) error {
		x, y := pair(from, to)
		return w.copy(w.types[id], x, y, out)
	}
	switch t.Kind {
	case reflect.Interface:
		if !out {
			if w.name != "xml" { // encoding/xml never sets interfaces
				to.Set(from)
			}
			return nil
		}
		v, err := w.of(from.Interface())
		if v != nil {
			to.Set(reflect.ValueOf(v))
		}
		return err
	case reflect.Pointer:
		if to.IsNil() {
			to.Set(reflect.New(to.Type().Elem()))
		}
		return part(t.Elem, from.Elem(), to.Elem())
	case reflect.Slice, reflect.Array:
		if t.Kind == reflect.Slice {
			list := reflect.MakeSlice(to.Type(), from.Len(), from.Len())
			reflect.Copy(list, to) // preserve what the package did not touch
			to.Set(list)
		}
		for i := range from.Len() {
			if err := part(t.Elem, from.Index(i), to.Index(i)); err != nil {
				return err
			}
		}
	case reflect.Map:
		to.Set(reflect.MakeMap(to.Type()))
		for it := from.MapRange(); it.Next(); {
			k, v := reflect.New(to.Type().Key()).Elem(), reflect.New(to.Type().Elem()).Elem()
			if err := part(t.Key, it.Key(), k); err != nil {
				return err
			}
			if err := part(t.Elem, it.Value(), v); err != nil {
				return err
			}
			to.SetMapIndex(k, v)
		}
	case reflect.Struct:
		k := 0 // field index in the mirror
		for i, f := range t.Fields {
			if !w.sees(&f) {
				continue
			}
			if err := w.copyField(&f, x.Field(i), y.Field(k), out); err != nil {
				return err
			}
			k++
		}
	}
	return nil
}

func (w *mirrors) copyField(f *object.Field, x, y reflect.Value, out bool) error {
	t := w.types[f.Type]
	if w.isAttribute(f.Tag) && y.Type() == x.Type() {
		return w.plainCopy(x, y, out)
	}
	stubbed := w.stubType(t) != nil || w.isAttribute(f.Tag)
	if out && stubbed && isEmpty(x) && strings.Contains(reflect.StructTag(f.Tag).Get(w.name), ",omitempty") {
		return nil
	}
	if out && w.name == "gob" && stubbed && x.IsZero() && (w.has(t, "GobEncode") || w.has(t, "MarshalBinary")) {
		return nil // like gob, which omits zero values unless the method is on the pointer
	}
	if w.isAttribute(f.Tag) {
		return w.copyStub(t, x, y, out)
	}
	return w.copy(t, x, y, out)
}

func (w *mirrors) plainCopy(x, y reflect.Value, out bool) error {
	if out {
		y.Set(x)
	} else {
		x.Set(y)
	}
	return nil
}

// of returns the mirror of the value in an interface.
func (w *mirrors) of(v any) (any, error) {
	v = Unwrap(v)
	t, x := w.info(v)
	if t == nil {
		return v, nil
	}
	r, err := w.typ(t)
	if err != nil {
		return nil, err
	}
	y := reflect.New(r).Elem()
	err = w.out(t, x, y)
	return y.Interface(), err
}

// fill calls decode on the mirror of what target points to, and copies the result back.
func (w *mirrors) fill(target any, decode func(any) error) error {
	t, x := w.info(target)
	if t == nil || t.Kind != reflect.Pointer || x.IsNil() {
		return decode(w.unbox(target))
	}
	elem := w.types[t.Elem]
	r, err := w.typ(elem)
	if err != nil {
		return err
	}
	if r == x.Type().Elem() {
		return decode(x.Interface())
	}
	y := reflect.New(r)
	if err := w.out(elem, x.Elem(), y.Elem()); err != nil {
		return err
	}
	err = decode(y.Interface())
	if e := w.in(elem, x.Elem(), y.Elem()); err == nil {
		err = e
	}
	return err
}
