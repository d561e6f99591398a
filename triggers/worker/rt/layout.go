package rt

import (
	"errors"
	"reflect"
	"unsafe"
)

// Package reflect cannot create recursive types. They are created with a placeholder and patched
// afterward, which depends on the memory layout of Go's type descriptors; see internal/abi in the
// Go source. Only this file knows that layout, and CheckLayout verifies it before any script runs.

// rtype is the header of every type descriptor.
type rtype struct {
	size, ptrBytes uintptr
	hash           uint32
	flags          [4]uint8
	equal          func(unsafe.Pointer, unsafe.Pointer) bool
	gcData         *byte
	str, ptrToThis int32
}

type structType struct {
	rtype
	pkgPath *byte
	fields  []structField
}

type structField struct {
	_      *byte // its name
	typ    *rtype
	offset uintptr
}

// funcType is followed by the types of its parameters and results.
type funcType struct {
	rtype
	in, out uint16
}

type mapType struct {
	rtype
	key, elem *rtype
}

// elemType is a slice, a pointer or a channel.
type elemType struct {
	rtype
	elem *rtype
}

func pointer(t reflect.Type) *rtype { return (*[2]*rtype)(unsafe.Pointer(&t))[1] }

func setFieldType(s reflect.Type, i int, t reflect.Type) {
	(*structType)(unsafe.Pointer(pointer(s))).fields[i].typ = pointer(t)
}

// setParts patches the components of a type other than a struct: key and element, or parameters and
// results.
func setParts(t reflect.Type, parts []reflect.Type) {
	switch t.Kind() {
	case reflect.Map:
		m := (*mapType)(unsafe.Pointer(pointer(t)))
		// the key cannot be the recursive part, as maps are not comparable
		m.elem = pointer(parts[1])
	case reflect.Func:
		list := unsafe.Slice((**rtype)(unsafe.Add(unsafe.Pointer(pointer(t)), unsafe.Sizeof(funcType{}))), len(parts))
		for i, part := range parts {
			list[i] = pointer(part)
		}
	default:
		(*elemType)(unsafe.Pointer(pointer(t))).elem = pointer(parts[0])
	}
}

// reinterpret returns a struct, or a pointer to one, as another type that differs only in its field
// names.
func reinterpret(v reflect.Value, to reflect.Type) reflect.Value {
	if to.Kind() == reflect.Pointer {
		return reflect.NewAt(to.Elem(), v.UnsafePointer())
	}
	p := reflect.New(v.Type())
	p.Elem().Set(v)
	return reflect.NewAt(to, p.UnsafePointer()).Elem()
}

type sample struct {
	A int
	B string
	C *sample
}

// CheckLayout returns an error unless Go's type descriptors have the layout that this file expects.
// It reads before it writes, and writes only to a type that it has created.
func CheckLayout() error {
	wrong := errors.New("functions cannot run: wakefs was built with a Go version whose type layout it does not support")
	t := reflect.TypeFor[sample]()
	s := (*structType)(unsafe.Pointer(pointer(t)))
	if s.size != t.Size() || len(s.fields) != 3 || cap(s.fields) != 3 {
		return wrong
	}
	for i := range s.fields {
		if f := t.Field(i); s.fields[i].offset != f.Offset || s.fields[i].typ != pointer(f.Type) {
			return wrong
		}
	}
	list := func(t reflect.Type, n int) []*rtype {
		return unsafe.Slice((**rtype)(unsafe.Add(unsafe.Pointer(pointer(t)), unsafe.Sizeof(funcType{}))), n)
	}
	fn := reflect.FuncOf([]reflect.Type{t, errorType}, []reflect.Type{anyType}, false)
	for _, f := range []reflect.Type{fn, reflect.TypeFor[func(sample, error) any]()} {
		h := (*funcType)(unsafe.Pointer(pointer(f)))
		if l := list(f, 3); h.in != 2 || h.out != 1 || l[0] != pointer(t) || l[1] != pointer(errorType) ||
			l[2] != pointer(anyType) {
			return wrong
		}
	}
	m := reflect.TypeFor[map[string]sample]()
	if h := (*mapType)(unsafe.Pointer(pointer(m))); h.key != pointer(m.Key()) || h.elem != pointer(t) {
		return wrong
	}
	for _, e := range []reflect.Type{
		reflect.TypeFor[[]sample](), reflect.TypeFor[*sample](), reflect.TypeFor[chan sample](),
	} {
		if (*elemType)(unsafe.Pointer(pointer(e))).elem != pointer(t) {
			return wrong
		}
	}
	node := reflect.StructOf([]reflect.StructField{
		{Name: "Next", Type: reflect.TypeFor[*reference](), Tag: `wake:"check"`}, {Name: "N", Type: reflect.TypeFor[int]()},
	})
	setFieldType(node, 0, reflect.PointerTo(node))
	a, b := reflect.New(node), reflect.New(node)
	b.Elem().Field(1).SetInt(7)
	a.Elem().Field(0).Set(b)
	if node.Field(0).Type != reflect.PointerTo(node) || a.Elem().Field(0).Elem().Field(1).Int() != 7 {
		return wrong
	}
	return nil
}
