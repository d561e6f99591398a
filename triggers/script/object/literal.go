package object

import (
	"encoding/binary"
	"math"
	"reflect"
)

// A Literal is a composite literal of constants, as data. Interpreted code would take several KiB
// for each of its elements.
//
// Every value begins with its reflect.Kind, or with reflect.Invalid if it is nil. All numbers are
// uvarints. After the kind follow, for
//
//	a bool or number     its bits; for a complex number those of both parts, as float64
//	a string             its length and its bytes
//	a pointer            its target
//	a slice              its length, then as for an array
//	an array or struct   the number of elements or fields given, then the index and value of each
//	a map                the number of entries, then the key and value of each
//
// An interface holds a value of a predeclared type, a []any or a map[string]any.
type Literal []byte

// Value returns a new value of type t, which must be the type that l was made for.
func (l Literal) Value(t reflect.Type) reflect.Value {
	v := reflect.New(t).Elem()
	l.read(v)
	return v
}

func (l *Literal) number() uint64 {
	n, size := binary.Uvarint(*l)
	*l = (*l)[size:]
	return n
}

func (l *Literal) count() int     { return int(l.number()) }
func (l *Literal) float() float64 { return math.Float64frombits(l.number()) }

// read stores the next value in v, which is zero.
func (l *Literal) read(v reflect.Value) {
	kind := reflect.Kind(l.number())
	switch {
	case kind == reflect.Invalid:
	case v.Kind() == reflect.Interface:
		held := reflect.New(heldTypes[kind]).Elem()
		l.fill(held)
		v.Set(held)
	default:
		l.fill(v)
	}
}

// fill is read, after the kind.
func (l *Literal) fill(v reflect.Value) {
	switch t := v.Type(); {
	case v.Kind() == reflect.Bool:
		v.SetBool(l.number() != 0)
	case v.CanInt():
		v.SetInt(int64(l.number()))
	case v.CanUint():
		v.SetUint(l.number())
	case v.CanFloat():
		v.SetFloat(l.float())
	case v.CanComplex():
		v.SetComplex(complex(l.float(), l.float()))
	case v.Kind() == reflect.String:
		n := l.count()
		v.SetString(string((*l)[:n]))
		*l = (*l)[n:]
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(t.Elem()))
		l.read(v.Elem())
	case v.Kind() == reflect.Struct:
		for range l.count() {
			l.read(v.Field(l.count()))
		}
	case v.Kind() == reflect.Map:
		n := l.count()
		v.Set(reflect.MakeMapWithSize(t, n))
		for range n {
			key, value := reflect.New(t.Key()).Elem(), reflect.New(t.Elem()).Elem()
			l.read(key)
			l.read(value)
			v.SetMapIndex(key, value)
		}
	default:
		if v.Kind() == reflect.Slice {
			n := l.count()
			v.Set(reflect.MakeSlice(t, n, n))
		}
		for range l.count() {
			l.read(v.Index(l.count()))
		}
	}
}

// heldTypes are the types that an interface in a Literal may hold.
var heldTypes = func() map[reflect.Kind]reflect.Type {
	m := map[reflect.Kind]reflect.Type{}
	for _, v := range []any{false, 0, int8(0), int16(0), int32(0), int64(0), uint(0), uint8(0), uint16(0), uint32(0),
		uint64(0), uintptr(0), float32(0), 0.0, complex64(0), complex128(0), "", []any{}, map[string]any{}} {
		m[reflect.TypeOf(v).Kind()] = reflect.TypeOf(v)
	}
	return m
}()
