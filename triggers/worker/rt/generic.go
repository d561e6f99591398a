package rt

import (
	"crypto/hkdf"
	"crypto/pbkdf2"
	"fmt"
	"hash"
	"hash/maphash"
	"iter"
	"math/rand/v2"
	"reflect"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/wakefs/wakefs/triggers/script/object"
)

// AtomicPointer represents every atomic.Pointer[T].
type AtomicPointer struct{ p atomic.Pointer[byte] }

// generic returns the instance with type id of a generic function or method in object.Generics. The
// receiver is the first parameter.
func (p *Program) generic(name string, id object.ID) (reflect.Value, error) {
	t := p.rep(id)
	make := func(f func([]reflect.Value) []reflect.Value) (reflect.Value, error) {
		return reflect.MakeFunc(t, f), nil
	}
	one := func(v any) []reflect.Value { return []reflect.Value{reflect.ValueOf(v)} }
	ptr := func(v reflect.Value) *atomic.Pointer[byte] { return &v.Interface().(*AtomicPointer).p }
	at := func(p *byte) []reflect.Value {
		return []reflect.Value{reflect.NewAt(t.Out(0).Elem(), unsafe.Pointer(p))}
	}
	raw := func(v reflect.Value) *byte { return (*byte)(v.UnsafePointer()) }
	switch name {
	case "sync.OnceValue", "sync.OnceValues":
		return make(func(a []reflect.Value) []reflect.Value {
			f := sync.OnceValue(func() []reflect.Value { return a[0].Call(nil) })
			return []reflect.Value{reflect.MakeFunc(t.Out(0), func([]reflect.Value) []reflect.Value { return f() })}
		})
	case "errors.AsType":
		return make(func(a []reflect.Value) []reflect.Value { return p.errorsAsType(a[0], p.types[p.types[id].Out[0]]) })
	case "hash/maphash.Comparable":
		return make(func(a []reflect.Value) []reflect.Value {
			return one(maphash.Comparable(a[0].Interface().(maphash.Seed), a[1].Interface()))
		})
	case "hash/maphash.WriteComparable":
		return make(func(a []reflect.Value) []reflect.Value {
			maphash.WriteComparable(a[0].Interface().(*maphash.Hash), a[1].Interface())
			return nil
		})
	case "math/rand/v2.N":
		return make(func(a []reflect.Value) []reflect.Value {
			if a[0].CanInt() {
				return []reflect.Value{reflect.ValueOf(rand.N(a[0].Int())).Convert(t.Out(0))}
			}
			return []reflect.Value{reflect.ValueOf(rand.N(a[0].Uint())).Convert(t.Out(0))}
		})
	case "(*math/rand/v2.Rand).N":
		return make(func(a []reflect.Value) []reflect.Value {
			r := a[0].Interface().(*rand.Rand)
			if a[1].CanInt() {
				return []reflect.Value{reflect.ValueOf(r.N(a[1].Int())).Convert(t.Out(0))}
			}
			return []reflect.Value{reflect.ValueOf(r.N(a[1].Uint())).Convert(t.Out(0))}
		})
	case "crypto/hkdf.Expand":
		return make(p.derivation(hkdf.Expand[hash.Hash]))
	case "crypto/hkdf.Extract":
		return make(p.derivation(hkdf.Extract[hash.Hash]))
	case "crypto/hkdf.Key":
		return make(p.derivation(hkdf.Key[hash.Hash]))
	case "crypto/pbkdf2.Key":
		return make(p.derivation(pbkdf2.Key[hash.Hash]))
	case "slices.overlaps":
		return make(func(a []reflect.Value) []reflect.Value { return one(overlap(a[0], a[1])) })
	case "iter.Pull", "iter.Pull2":
		return make(func(a []reflect.Value) []reflect.Value { return pull(a[0], t) })
	case "(*sync/atomic.Pointer[T]).Load":
		return make(func(a []reflect.Value) []reflect.Value { return at(ptr(a[0]).Load()) })
	case "(*sync/atomic.Pointer[T]).Store":
		return make(func(a []reflect.Value) []reflect.Value { ptr(a[0]).Store(raw(a[1])); return nil })
	case "(*sync/atomic.Pointer[T]).Swap":
		return make(func(a []reflect.Value) []reflect.Value { return at(ptr(a[0]).Swap(raw(a[1]))) })
	case "(*sync/atomic.Pointer[T]).CompareAndSwap":
		return make(func(a []reflect.Value) []reflect.Value { return one(ptr(a[0]).CompareAndSwap(raw(a[1]), raw(a[2]))) })
	}
	return reflect.Value{}, fmt.Errorf("there is no function %s", name)
}

// derivation implements all instances of a key derivation function by the one for hash.Hash. Its
// first argument creates a hash of the instance's type.
func (p *Program) derivation(derive any) func([]reflect.Value) []reflect.Value {
	return func(a []reflect.Value) []reflect.Value {
		newHash := func() hash.Hash {
			return p.wrapped(a[0].Call(nil)[0].Interface(), reflect.TypeFor[hash.Hash]()).Interface().(hash.Hash)
		}
		return reflect.ValueOf(derive).Call(append([]reflect.Value{reflect.ValueOf(newHash)}, a[1:]...))
	}
}

// overlap reports whether two slices of one type share memory.
func overlap(a, b reflect.Value) bool {
	size := a.Type().Elem().Size()
	end := func(s reflect.Value) uintptr { return s.Pointer() + uintptr(s.Len())*size }
	return a.Len() > 0 && b.Len() > 0 && a.Pointer() < end(b) && b.Pointer() < end(a)
}

// pull implements iter.Pull and iter.Pull2. t is the type of the instance.
func pull(sequence reflect.Value, t reflect.Type) []reflect.Value {
	next, stop := iter.Pull(func(yield func([]reflect.Value) bool) {
		sequence.Call([]reflect.Value{reflect.MakeFunc(t.In(0).In(0), func(v []reflect.Value) []reflect.Value {
			return []reflect.Value{reflect.ValueOf(yield(v))}
		})})
	})
	return []reflect.Value{reflect.MakeFunc(t.Out(0), func([]reflect.Value) []reflect.Value {
		v, ok := next()
		if !ok {
			for i := range t.Out(0).NumOut() - 1 {
				v = append(v, reflect.Zero(t.Out(0).Out(i)))
			}
		}
		return append(v[:len(v):len(v)], reflect.ValueOf(ok))
	}), reflect.ValueOf(stop)}
}
