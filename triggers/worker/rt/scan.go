package rt

import (
	"fmt"
	"io"
	"reflect"
)

// scanner wraps a script's variable that has a Scan method.
type scanner struct{ v any }

// Scan implements fmt.Scanner.
func (s scanner) Scan(state fmt.ScanState, verb rune) error {
	err, _ := current.callMethod(s.v, "Scan", reflect.ValueOf(&state).Elem(), reflect.ValueOf(verb))[0].Interface().(error)
	return err
}

// targets converts pointers to arguments for the scanning functions of fmt.
func (p *Program) targets(a []any) []any {
	b := make([]any, len(a))
	for i, x := range a {
		x = Unwrap(x)
		if fn, _ := p.methodOf(x, "Scan"); fn.IsValid() && p.hasAll(x, reflect.TypeFor[fmt.Scanner]()) {
			b[i] = scanner{x}
		} else {
			b[i] = p.unbox(x)
		}
	}
	return b
}

func (p *Program) scanOverlays() map[string]any {
	return map[string]any{
		"Sscan":   func(s string, a ...any) (int, error) { return fmt.Sscan(s, p.targets(a)...) },
		"Sscanln": func(s string, a ...any) (int, error) { return fmt.Sscanln(s, p.targets(a)...) },
		"Sscanf":  func(s, format string, a ...any) (int, error) { return fmt.Sscanf(s, format, p.targets(a)...) },
		"Fscan":   func(r io.Reader, a ...any) (int, error) { return fmt.Fscan(r, p.targets(a)...) },
		"Fscanln": func(r io.Reader, a ...any) (int, error) { return fmt.Fscanln(r, p.targets(a)...) },
		"Fscanf": func(r io.Reader, format string, a ...any) (int, error) {
			return fmt.Fscanf(r, format, p.targets(a)...)
		},
	}
}
