package rt

import (
	"fmt"
	"io"
	"maps"
	"reflect"
	"slices"
	"strings"
)

// Compiled code tests interfaces for optional methods: an fs.File for ReadDir, an io.Reader for
// ReadByte. A value therefore gets the wrapper of the largest interface that it implements and that
// includes the required one.

// wrapperKey is the cache key for Program.wrapper.
type wrapperKey struct{ value, to reflect.Type }

// wrapper returns the type of the wrapper that makes v implement the interface type to.
func (p *Program) wrapper(v any, to reflect.Type) reflect.Type {
	key := wrapperKey{reflect.TypeOf(v), to}
	if w, known := p.known.Load(key); known {
		return w.(reflect.Type)
	}
	var best reflect.Type
	methods := -1
	public := publicPath(to.PkgPath())
	for _, path := range slices.Compact(slices.Sorted(slices.Values(append([]string{public, "io", "io/fs"},
		p.file.Imports...)))) {
		symbols := p.packages(path)
		for _, name := range slices.Sorted(maps.Keys(symbols)) {
			w, t := symbols[name], symbols[strings.TrimPrefix(name, "_")]
			if name[0] != '_' || !t.IsValid() {
				continue
			}
			i := t.Type().Elem()
			better := i.NumMethod() > methods || i.NumMethod() == methods && i == to
			if better && i.Implements(to) && (i == to || p.hasAll(v, i)) {
				best, methods = w.Type().Elem(), i.NumMethod()
			}
		}
	}
	if i := slices.IndexFunc(extendedWrappers[to], func(w reflect.Type) bool { return p.hasAll(v, w) }); i >= 0 {
		best = extendedWrappers[to][i]
	}
	if best == nil {
		panic(fmt.Sprintf("cannot convert a script's value to %v", to))
	}
	p.known.Store(key, best)
	return best
}

// hasAll reports whether v has the methods of an interface, or of a wrapper.
func (p *Program) hasAll(v any, i reflect.Type) bool {
	own := 0 // 1 if the method types include the receiver
	if i.Kind() != reflect.Interface {
		own = 1
	}
	for k := range i.NumMethod() {
		m := i.Method(k)
		fn, _ := p.methodOf(v, m.Name)
		skip := 1
		if !fn.IsValid() {
			fn, skip = reflect.ValueOf(v).MethodByName(m.Name), 0
			if !fn.IsValid() {
				return false
			}
		}
		t := fn.Type()
		if t.NumIn()-skip != m.Type.NumIn()-own || t.NumOut() != m.Type.NumOut() {
			return false
		}
		for j := range m.Type.NumIn() - own {
			if t.In(j+skip) != m.Type.In(j+own) {
				return false
			}
		}
		for j := range m.Type.NumOut() {
			if t.Out(j) != m.Type.Out(j) {
				return false
			}
		}
	}
	return true
}

// Compiled code tests readers and writers for method combinations that package io has no interface
// for. For example, compress/flate avoids reading past the end of its data only if the reader has
// both Read and ReadByte. These wrappers, built like those of package symbols, provide such
// combinations.

type (
	textWriter struct {
		IValue       any
		WWrite       func([]byte) (int, error)
		WWriteString func(string) (int, error)
	}
	byteReader struct {
		IValue    any
		WRead     func([]byte) (int, error)
		WReadByte func() (byte, error)
	}
	runeReader struct {
		IValue      any
		WRead       func([]byte) (int, error)
		WReadRune   func() (rune, int, error)
		WUnreadRune func() error
	}
	textReader struct {
		IValue      any
		WRead       func([]byte) (int, error)
		WReadByte   func() (byte, error)
		WReadRune   func() (rune, int, error)
		WUnreadRune func() error
	}
	peekReader struct {
		IValue      any
		WRead       func([]byte) (int, error)
		WReadByte   func() (byte, error)
		WReadRune   func() (rune, int, error)
		WUnreadRune func() error
		WPeek       func(int) ([]byte, error)
	}
)

func (w textWriter) Write(b []byte) (int, error)       { return w.WWrite(b) }
func (w textWriter) WriteString(s string) (int, error) { return w.WWriteString(s) }

func (r byteReader) Read(b []byte) (int, error) { return r.WRead(b) }
func (r byteReader) ReadByte() (byte, error)    { return r.WReadByte() }

func (r runeReader) Read(b []byte) (int, error)   { return r.WRead(b) }
func (r runeReader) ReadRune() (rune, int, error) { return r.WReadRune() }
func (r runeReader) UnreadRune() error            { return r.WUnreadRune() }

func (r textReader) Read(b []byte) (int, error)   { return r.WRead(b) }
func (r textReader) ReadByte() (byte, error)      { return r.WReadByte() }
func (r textReader) ReadRune() (rune, int, error) { return r.WReadRune() }
func (r textReader) UnreadRune() error            { return r.WUnreadRune() }

func (r peekReader) Read(b []byte) (int, error)   { return r.WRead(b) }
func (r peekReader) ReadByte() (byte, error)      { return r.WReadByte() }
func (r peekReader) ReadRune() (rune, int, error) { return r.WReadRune() }
func (r peekReader) UnreadRune() error            { return r.WUnreadRune() }
func (r peekReader) Peek(n int) ([]byte, error)   { return r.WPeek(n) }

// extendedWrappers lists, for an interface type, the wrappers that have additional methods, those
// with the most first.
var extendedWrappers = map[reflect.Type][]reflect.Type{
	reflect.TypeFor[io.Writer](): {reflect.TypeFor[textWriter]()},
	reflect.TypeFor[io.Reader](): {
		reflect.TypeFor[peekReader](), reflect.TypeFor[textReader](), reflect.TypeFor[byteReader](),
		reflect.TypeFor[runeReader](),
	},
}
