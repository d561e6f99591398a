package calc

import (
	"math"
	"slices"
	"sync"
	"unsafe"
)

// A Native is a function of the library, or an operation, that bytecode calls without reflection.
// It runs no code of the script, and has no effect that Advance cannot undo. It panics at whatever
// it leaves to the interpreter.
type Native struct {
	// Name is a function as package ssa prints it. For an interface I and a type T, I(T) is the
	// conversion and I.(T) the assertion.
	Name string

	call  func(w window)
	scans bool // it takes time for each byte of its first argument
}

// Natives returns all functions of the opcode CallNative.
func Natives() []Native { return natives() }

var natives = sync.OnceValue(func() []Native {
	return slices.Concat(numberNatives(), binaryNatives(), textNatives(), imageNatives())
})

// callNative returns what the call has cost, in instructions, or 0 if it has failed.
func (m *Machine) callNative(number, first int) (cost int64) {
	// The interpreter spends about this much on reflection.
	const base = 20

	defer func() {
		if recover() != nil {
			cost = 0
		}
	}()

	n := &natives()[number]
	cost = base
	if n.scans {
		cost += int64(m.registers[first] / 8)
	}
	n.call(window{m, first})
	return cost
}

// A window is a position in a machine's registers.
type window struct {
	m  *Machine
	at int
}

func (w window) plus(n int) window { return window{w.m, w.at + n} }

func (w window) number() *uint64 { return &w.m.registers[w.at] }

func (w window) pointer() *unsafe.Pointer { return &w.m.pointers[w.at] }

// remember makes changes of some bytes undoable.
func (w window) remember(bytes []byte) {
	for i := range bytes {
		w.m.remember(Store8, unsafe.Pointer(&bytes[i]))
	}
}

// A codec moves values of one type from and to registers.
type codec[T any] struct {
	width int
	get   func(window) T
	put   func(window, T)
}

type integer interface {
	~int | ~int32 | ~int64 | ~uint | ~uint8 | ~uint16 | ~uint32 | ~uint64
}

func integerOf[T integer]() codec[T] {
	return codec[T]{1, func(w window) T { return T(*w.number()) }, func(w window, x T) { *w.number() = uint64(x) }}
}

func pointerTo[T any]() codec[*T] {
	return codec[*T]{width: 1, get: func(w window) *T { return (*T)(*w.pointer()) }}
}

// words is the layout of an interface. The collector ignores its first word.
type words struct {
	table uint64
	data  unsafe.Pointer
}

// interfaceOf returns the codec of an interface. Its get panics unless known accepts the value,
// since any other may have methods of the script.
func interfaceOf[I any](known func(I) bool) codec[I] {
	get := func(w window) I {
		both := words{*w.number(), *w.pointer()}
		x := *(*I)(unsafe.Pointer(&both))
		if !known(x) {
			panic("an unknown type")
		}
		return x
	}
	put := func(w window, x I) {
		both := *(*words)(unsafe.Pointer(&x))
		*w.number(), *w.pointer() = both.table, both.data
	}
	return codec[I]{1, get, put}
}

var (
	boolCodec  = codec[bool]{width: 1, put: func(w window, x bool) { *w.number() = bit(x) }}
	floatCodec = codec[float64]{
		1,
		func(w window) float64 { return math.Float64frombits(*w.number()) },
		func(w window, x float64) { *w.number() = math.Float64bits(x) },
	}
	float32Codec = codec[float32]{
		1,
		func(w window) float32 { return float32Of(*w.number()) },
		func(w window, x float32) { *w.number() = bitsOf32(x) },
	}
	stringCodec = codec[string]{
		1,
		func(w window) string { return unsafe.String((*byte)(*w.pointer()), *w.number()) },
		func(w window, s string) { w.m.SetList(w.at, unsafe.Pointer(unsafe.StringData(s)), len(s)) },
	}
	bytesCodec = codec[[]byte]{
		2,
		func(w window) []byte { return unsafe.Slice((*byte)(*w.pointer()), *w.plus(1).number())[:*w.number()] },
		func(w window, b []byte) {
			w.m.SetList(w.at, unsafe.Pointer(unsafe.SliceData(b)), len(b))
			w.m.Set(w.at+1, uint64(cap(b)))
		},
	}
)

// withNilError returns the codec of a result that is followed by a nil error.
func withNilError[T any](c codec[T]) codec[T] {
	return codec[T]{width: c.width + 1, put: func(w window, x T) {
		c.put(w, x)
		w.m.SetList(w.at+c.width, nil, 0)
	}}
}

// must leaves an error to the interpreter.
func must[T any](x T, err error) T {
	if err != nil {
		panic(err)
	}
	return x
}

func unary[A, R any](name string, a codec[A], r codec[R], f func(A) R) Native {
	return Native{Name: name, call: func(w window) { r.put(w, f(a.get(w))) }}
}

func dyadic[A, B, R any](name string, a codec[A], b codec[B], r codec[R], f func(A, B) R) Native {
	return Native{Name: name, call: func(w window) { r.put(w, f(a.get(w), b.get(w.plus(a.width)))) }}
}

func triadic[A, B, C, R any](name string, a codec[A], b codec[B], c codec[C], r codec[R], f func(A, B, C) R) Native {
	return Native{Name: name, call: func(w window) {
		r.put(w, f(a.get(w), b.get(w.plus(a.width)), c.get(w.plus(a.width+b.width))))
	}}
}
