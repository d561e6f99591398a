package rt

import (
	"io"
	"reflect"
)

// Package io uses optional methods of readers and writers: WriteString, ReadFrom and WriteTo. A
// wrapper may lack them, so the functions that test for them are replaced by ones that look at the
// script's value.

// optional converts a script's value to the interface I, if it has the methods.
func optional[I any](p *Program, v any) (i I, ok bool) {
	v, to := Unwrap(v), reflect.TypeFor[I]()
	if t, _ := p.info(v); t == nil || !p.hasAll(v, to) {
		return i, false
	}
	i, ok = p.wrapped(v, to).Interface().(I)
	return i, ok
}

// withOptional returns w with those optional methods of the script's value that compiled readers
// test for.
func (p *Program) withOptional(w io.Writer) io.Writer {
	type (
		texts = io.StringWriter
		reads = io.ReaderFrom
	)
	s, hasText := optional[texts](p, w)
	r, hasReads := optional[reads](p, w)
	switch {
	case hasText && hasReads:
		return struct {
			io.Writer
			texts
			reads
		}{w, s, r}
	case hasText:
		return struct {
			io.Writer
			texts
		}{w, s}
	case hasReads:
		return struct {
			io.Writer
			reads
		}{w, r}
	}
	return w
}

func (p *Program) ioOverlays() map[string]any {
	pass := func(dst io.Writer, src io.Reader) (n int64, done bool, err error) {
		from, ok := optional[io.WriterTo](p, src)
		if !ok {
			from, ok = src.(io.WriterTo)
		}
		if ok {
			n, err = from.WriteTo(p.withOptional(dst))
			return n, true, err
		}
		if r, ok := optional[io.ReaderFrom](p, dst); ok {
			n, err = r.ReadFrom(src)
			return n, true, err
		}
		return 0, false, nil
	}
	return map[string]any{
		"WriteString": func(w io.Writer, s string) (int, error) {
			if sw, ok := optional[io.StringWriter](p, w); ok {
				return sw.WriteString(s)
			}
			return io.WriteString(w, s)
		},
		"Copy": func(dst io.Writer, src io.Reader) (int64, error) {
			if n, done, err := pass(dst, src); done {
				return n, err
			}
			return io.Copy(dst, src)
		},
		"CopyBuffer": func(dst io.Writer, src io.Reader, buf []byte) (int64, error) {
			if n, done, err := pass(dst, src); done {
				return n, err
			}
			return io.CopyBuffer(dst, src, buf)
		},
	}
}
