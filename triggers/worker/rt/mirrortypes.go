package rt

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/wakefs/wakefs/triggers/script/object"
)

// mirrorTypes caches the types of mirrors. A recursive one is new each time that it is created, and
// is never freed.
type mirrorTypes struct {
	mu   sync.Mutex
	made map[mirrorKey]reflect.Type
}

type mirrorKey struct {
	name, to string // as in mirrors
	of       *typeInfo
}

// mirrorBuilder creates a mirror type and those that it needs. A field that leads back to a type
// under construction gets a placeholder, and is patched at the end.
type mirrorBuilder struct {
	*mirrors
	made   map[*typeInfo]reflect.Type
	making map[*typeInfo]bool
	late   []fix
}

// placeholders numbers the fields that are patched. Their tags keep package reflect from handing
// out the same struct type twice.
var placeholders atomic.Int64

// typ returns the mirror type of t, which is its representation if that is faithful.
func (w *mirrors) typ(t *typeInfo) (reflect.Type, error) {
	cache, key := &w.mirrored, mirrorKey{w.name, w.to, t}
	cache.mu.Lock()
	defer cache.mu.Unlock()
	if r := cache.made[key]; r != nil {
		return r, nil
	}

	b := &mirrorBuilder{mirrors: w, made: map[*typeInfo]reflect.Type{}, making: map[*typeInfo]bool{}}
	r, err := b.build(t)
	if err != nil {
		return nil, err
	}
	for ; len(b.late) > 0; b.late = b.late[1:] {
		f := b.late[0]
		field, err := b.build(w.types[f.part])
		if err != nil {
			return nil, err
		}
		setFieldType(f.of, f.field, field)
	}

	if cache.made == nil {
		cache.made = map[mirrorKey]reflect.Type{}
	}
	cache.made[key] = r
	return r, nil
}

func (b *mirrorBuilder) build(t *typeInfo) (r reflect.Type, err error) {
	if b.made[t] != nil {
		return b.made[t], nil
	}
	if t.Path != "" {
		return b.rep(t.id), nil
	}
	if r := b.stubType(t); r != nil {
		return r, nil
	}
	if b.faithful(t, map[*typeInfo]bool{}) {
		return b.rep(t.id), nil
	}
	if b.making[t] {
		return nil, b.unsupported(t, "is its own element, and has keys with marshaling methods: put it in a struct")
	}

	b.making[t] = true
	defer delete(b.making, t)
	switch t.Kind {
	case reflect.Interface:
		if len(t.Methods) > 0 && b.name != "xml" {
			return nil, b.unsupported(t, "is an interface declared by the script: use a concrete type")
		}
		return anyType, nil
	case reflect.Struct:
		r, err = b.structure(t)
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
		r = compose(t, func(id object.ID) reflect.Type {
			part, e := b.build(b.types[id])
			if e != nil {
				err, part = e, anyType
			}
			return part
		})
	default:
		r = b.rep(t.id)
	}
	b.made[t] = r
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
func (b *mirrorBuilder) structure(t *typeInfo) (reflect.Type, error) {
	var fields []reflect.StructField
	var late []fix
	for _, f := range t.Fields {
		if !b.sees(&f) {
			continue
		}

		var ft reflect.Type
		var err error
		tag := f.Tag
		if len(fields) == 0 && t.Own { // package gob must tell it from a struct with the same fields
			tag = strings.TrimSpace(fmt.Sprintf(`%s wake:"T%d"`, tag, t.id))
		}
		switch part := b.types[f.Type]; {
		case b.isAttribute(f.Tag):
			ft = b.attributeType(part)
		case b.placeholder(part) != nil && b.leadsBack(part, map[*typeInfo]bool{}):
			ft, late = b.placeholder(part), append(late, fix{field: len(fields), part: f.Type})
			tag = strings.TrimSpace(fmt.Sprintf(`%s wake:"M%d"`, tag, placeholders.Add(1)))
		default:
			ft, err = b.build(part)
		}
		if err != nil {
			return nil, err
		}
		fields = append(fields, mirrorField(&f, ft, tag))
	}

	r := reflect.StructOf(fields)
	for _, f := range late {
		f.of = r
		b.late = append(b.late, f)
	}
	return r, nil
}

func mirrorField(f *object.Field, t reflect.Type, tag string) reflect.StructField {
	inner := t
	if inner.Kind() == reflect.Pointer {
		inner = inner.Elem()
	}
	embedded := f.Embedded && inner.Kind() == reflect.Struct && reflect.PointerTo(inner).NumMethod() == 0

	name := f.Name
	if !exported(name) {
		name = "X_" + name
	}
	return reflect.StructField{Name: name, Type: t, Tag: reflect.StructTag(tag), Anonymous: embedded}
}

// placeholder returns a type with the layout of the mirror of t, if t is a reference or an array of
// references. Otherwise it returns nil.
func (b *mirrorBuilder) placeholder(t *typeInfo) reflect.Type {
	switch t.Kind {
	case reflect.Pointer, reflect.Slice, reflect.Map:
		return compose(t, func(object.ID) reflect.Type { return reflect.TypeFor[reference]() })
	case reflect.Array:
		if elem := b.placeholder(b.types[t.Elem]); elem != nil {
			return reflect.ArrayOf(t.Len, elem)
		}
	}
	return nil
}

// leadsBack reports whether the mirror of t refers to a type under construction.
func (b *mirrorBuilder) leadsBack(t *typeInfo, seen map[*typeInfo]bool) bool {
	if t == nil || seen[t] || t.Path != "" || b.stubType(t) != nil {
		return false
	}
	seen[t] = true

	isField := func(f object.Field) bool { return b.sees(&f) && b.leadsBack(b.types[f.Type], seen) }
	return b.making[t] || slices.ContainsFunc(t.Fields, isField) ||
		b.leadsBack(b.types[t.Key], seen) || b.leadsBack(b.types[t.Elem], seen)
}

func (w *mirrors) sees(f *object.Field) bool {
	return exported(f.Name) || f.Embedded && w.types[f.Type].Kind == reflect.Struct
}
