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
// from. mirrortypes.go creates their types, and stubs.go has the mirrors of types with marshaling
// methods. A type that cannot be mirrored is rejected with the position in the script.

// mirrors creates the mirrors for one encoding package.
type mirrors struct {
	*Program
	name   string // of the package
	to     string // for encoding/xml, "Marshal" or "Unmarshal"
	text   string // "MarshalText" or "UnmarshalText" if that method's text replaces a value, or ""
	hidden bool   // the package would see unexported fields
}

func (p *Program) mirrors(name string, hidden bool) *mirrors {
	return &mirrors{Program: p, name: name, hidden: hidden}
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
		return w.copyInterface(from, to, out)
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

// copyInterface copies an interface that is not nil.
func (w *mirrors) copyInterface(from, to reflect.Value, out bool) (err error) {
	var v any
	switch {
	case out:
		v, err = w.sent(from.Interface())
	case w.name == "gob": // encoding/xml never sets interfaces
		v, err = w.received(from.Elem())
	}

	if v != nil {
		to.Set(reflect.ValueOf(v))
	}
	return err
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
	if r == x.Type().Elem() && (w.name == "xml" || w.faithful(elem, map[*typeInfo]bool{})) {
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
