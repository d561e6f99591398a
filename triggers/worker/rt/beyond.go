package rt

import (
	"io"
	"reflect"
)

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
	reflect.TypeFor[io.Reader](): {reflect.TypeFor[peekReader](), reflect.TypeFor[textReader](), reflect.TypeFor[byteReader](), reflect.TypeFor[runeReader]()},
}
