package rt

import (
	"hash/maphash"
	"reflect"
	"runtime"
	"sync"
	"unsafe"
	"weak"
)

// A wrapper is a pointer, so equal values need the same wrapper. Otherwise a map with keys of a
// compiled interface type would not find them, and structs with such a field would differ.

// liveWrappers finds the wrappers that are in use. It keeps neither them nor their values alive.
type liveWrappers struct {
	mu sync.Mutex
	// the first field of each wrapper, which has the value
	byHash map[wrapperHash]weak.Pointer[any]
}

type wrapperHash struct {
	wrapper reflect.Type
	value   uint64
}

var wrapperSeed = maphash.MakeSeed()

// find returns the wrapper of type t for v. If there is none, it calls create, which must not call
// find.
func (l *liveWrappers) find(v any, t reflect.Type, create func() reflect.Value) reflect.Value {
	if !reflect.ValueOf(v).Comparable() {
		return create()
	}
	hash := wrapperHash{t, maphash.Comparable(wrapperSeed, v)}

	l.mu.Lock()
	defer l.mu.Unlock()
	if field := l.byHash[hash].Value(); field != nil && *field == v {
		return reflect.NewAt(t, unsafe.Pointer(field))
	}

	wrapper := create()
	field := (*any)(wrapper.UnsafePointer())
	if l.byHash == nil {
		l.byHash = map[wrapperHash]weak.Pointer[any]{}
	}
	l.byHash[hash] = weak.Make(field)
	runtime.AddCleanup(field, l.forget, hash)
	return wrapper
}

// forget removes the entry of a wrapper that was freed, unless a new wrapper has taken its place.
func (l *liveWrappers) forget(hash wrapperHash) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byHash[hash].Value() == nil {
		delete(l.byHash, hash)
	}
}
