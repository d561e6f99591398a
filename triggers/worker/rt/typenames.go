package rt

import (
	"fmt"
	"reflect"
	"regexp"
	"strings"
)

// instance formats the type arguments in a generic type's name as the Go compiler does.
func instance(name string) string {
	head, args, generic := strings.Cut(name, "[")
	if !generic {
		return name
	}
	depth := 0 // of parentheses and braces, inside which spaces are kept
	var b strings.Builder
	for i, c := range args {
		switch c {
		case '(', '{':
			depth++
		case ')', '}':
			depth--
		case ' ':
			if depth == 0 && args[i-1] == ',' {
				continue
			}
		}
		b.WriteRune(c)
	}
	return head + "[" + runtimeNames.ReplaceAllStringFunc(b.String(), func(s string) string { return runtimeName[s] })
}

var (
	runtimeName  = map[string]string{"any": "interface {}", "interface{}": "interface {}", "byte": "uint8", "rune": "int32"}
	runtimeNames = regexp.MustCompile(`\binterface\{\}|\b(?:any|byte|rune)\b`)
)

// typeName returns what %T prints for a value of type t.
func (p *Program) typeName(t *typeInfo) string {
	if t.Name != "" {
		if t.Path != "" && t.Name != "error" {
			return p.rep(t.id).String()
		}
		return instance(t.Name)
	}
	switch t.Kind {
	case reflect.Pointer:
		return "*" + p.typeName(p.types[t.Elem])
	case reflect.Slice:
		return "[]" + p.typeName(p.types[t.Elem])
	case reflect.Array:
		return fmt.Sprintf("[%d]%s", t.Len, p.typeName(p.types[t.Elem]))
	case reflect.Map:
		return fmt.Sprintf("map[%s]%s", p.typeName(p.types[t.Key]), p.typeName(p.types[t.Elem]))
	case reflect.Chan:
		return t.Dir.String() + " " + p.typeName(p.types[t.Elem])
	case reflect.Func:
		return "func" + p.signature(t)
	case reflect.Interface:
		if len(t.Methods) == 0 {
			return "interface {}"
		}
		var list []string
		for _, m := range t.Methods {
			list = append(list, m.Name+p.signature(p.types[m.Type]))
		}
		return "interface { " + strings.Join(list, "; ") + " }"
	case reflect.Struct:
		if len(t.Fields) == 0 {
			return "struct {}"
		}
		var list []string
		for _, f := range t.Fields {
			s := p.typeName(p.types[f.Type])
			if !f.Embedded {
				s = f.Name + " " + s
			}
			if f.Tag != "" {
				s += fmt.Sprintf(" %q", f.Tag)
			}
			list = append(list, s)
		}
		return "struct { " + strings.Join(list, "; ") + " }"
	}
	return t.Kind.String()
}

func (p *Program) signature(t *typeInfo) string {
	var in, out []string
	for i, id := range t.In {
		s := p.typeName(p.types[id])
		if t.Variadic && i == len(t.In)-1 {
			s = "..." + strings.TrimPrefix(s, "[]")
		}
		in = append(in, s)
	}
	for _, id := range t.Out {
		out = append(out, p.typeName(p.types[id]))
	}
	s := "(" + strings.Join(in, ", ") + ")"
	switch len(out) {
	case 0:
		return s
	case 1:
		return s + " " + out[0]
	}
	return s + " (" + strings.Join(out, ", ") + ")"
}

// nameOf returns what %T prints for the value in an interface.
func (p *Program) nameOf(v any) string {
	v = Unwrap(v)
	if v == nil {
		return "<nil>"
	}
	if t, _ := p.info(v); t != nil {
		return p.typeName(t)
	}
	if e, ok := v.(runtimeError); ok {
		return e.typeName()
	}
	return reflect.TypeOf(v).String()
}
