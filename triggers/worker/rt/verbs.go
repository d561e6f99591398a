package rt

import (
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"unicode/utf8"
)

// needsRewrite reports whether a format has verbs that bypass a proxy's Format method, or fewer
// verbs than its n arguments.
func needsRewrite(format string, n int) bool {
	for i := 0; i < len(format); i++ {
		if format[i] != '%' {
			continue
		}
		for i++; i < len(format) && strings.IndexByte("+-# 0123456789.[]", format[i]) >= 0; i++ {
		}
		if i < len(format) && strings.IndexByte("Tpw*", format[i]) >= 0 {
			return true
		}
		if i < len(format) && format[i] != '%' {
			n--
		}
	}
	return n > 0
}

// verbs adapts a format and its arguments for package fmt. The verbs %T and %p, and an invalid %w,
// do not call a proxy's Format method, so their arguments are replaced. So are widths, and extra
// arguments, whose types fmt prints. wraps is true for fmt.Errorf.
func (p *Program) verbs(format string, a []any, wraps bool) (string, []any) {
	b := p.args(a)
	if !needsRewrite(format, len(a)) {
		return format, b
	}
	var out strings.Builder
	replaced, ordered, numbered := false, true, false
	arg := 0
	for i := 0; i < len(format); i++ {
		if format[i] != '%' {
			out.WriteByte(format[i])
			continue
		}
		start := i
		var spec strings.Builder // the verb, with explicit argument indexes
		spec.WriteByte('%')
		for i++; i < len(format) && strings.IndexByte("+-# 0123456789.[]*", format[i]) >= 0; i++ {
			switch format[i] {
			case '[':
				end := strings.IndexByte(format[i:], ']')
				n, err := strconv.Atoi(format[i+1 : i+max(end, 1)])
				if err != nil || end < 0 {
					return format, b // fmt reports the bad index
				}
				arg, ordered = n-1, false
				i += end
			case '*':
				at := arg + 1
				arg++
				if arg <= len(a) && arg > 0 {
					// fmt accepts any integer type
					if t, x := p.info(a[arg-1]); t != nil && t.Name != "" && (x.CanInt() || x.CanUint()) {
						b = append(b, x.Convert(basicTypes[x.Kind()]).Interface())
						at, replaced = len(b), true
					}
				}
				fmt.Fprintf(&spec, "[%d]*", at)
			default:
				spec.WriteByte(format[i])
			}
		}
		if i >= len(format) {
			out.WriteString("%%!(NOVERB)")
			break
		}
		if format[i] == '%' {
			out.WriteString(format[start : i+1])
			continue
		}
		arg++
		verb := format[i]
		if arg > len(a) && ordered {
			r, size := utf8.DecodeRuneInString(format[i:])
			fmt.Fprintf(&out, "%%%%!%c(MISSING)", r)
			i += size - 1
			continue
		}
		numbered = true
		if x, with := p.replacement(verb, a, arg-1); x != nil {
			b = append(b, x)
			fmt.Fprintf(&spec, "[%d]%c", len(b), with)
			replaced = true
		} else if text, ok := p.wrong(verb, a, arg-1, wraps, spec.String()); ok {
			b = append(b, text)
			spec.Reset()
			fmt.Fprintf(&spec, "%%[%d]s", len(b))
			replaced = true
		} else {
			fmt.Fprintf(&spec, "[%d]", arg)
			// a non-ASCII verb is invalid, but is printed
			for i+1 < len(format) && format[i]&0xC0 == 0xC0 && format[i+1]&0xC0 == 0x80 {
				spec.WriteByte(format[i])
				i++
			}
			spec.WriteByte(format[i])
		}
		out.WriteString(spec.String())
	}
	extra := ordered && arg < len(a)
	if !replaced && !extra {
		return format, b
	}
	if extra {
		out.WriteString(strings.ReplaceAll(p.extra(a[arg:]), "%", "%%"))
	}
	if !numbered {
		return out.String(), nil // fmt reports unused arguments unless some verb has an index
	}
	return out.String(), b
}

// extra returns fmt's message about arguments without a verb.
func (p *Program) extra(a []any) string {
	var list []string
	for _, x := range a {
		text := "<nil>"
		if x != nil {
			text = fmt.Sprintf("%s=%v", p.nameOf(x), p.arg(x))
		}
		list = append(list, text)
	}
	return "%!(EXTRA " + strings.Join(list, ", ") + ")"
}

// replacement returns the value and the verb that replace argument i for %T or %p. The value is nil
// if fmt needs no help.
func (p *Program) replacement(verb byte, a []any, i int) (any, byte) {
	if i < 0 || i >= len(a) || a[i] == nil || verb != 'T' && verb != 'p' {
		return nil, 0
	}
	v := Unwrap(a[i])
	if verb == 'T' {
		return p.nameOf(v), 's'
	}
	t, x := p.info(v)
	if t != nil && (t.Boxed || !p.plain(t)) && hasAddress(x) {
		return x.UnsafePointer(), 'p'
	}
	return nil, 0
}

func hasAddress(x reflect.Value) bool {
	switch x.Kind() {
	case reflect.Pointer, reflect.Map, reflect.Slice, reflect.Func, reflect.Chan:
		return true
	}
	return false
}

// wrong returns fmt's message about a %w or %p that does not fit a script's value. spec is the verb
// without its letter.
func (p *Program) wrong(verb byte, a []any, i int, wraps bool, spec string) (string, bool) {
	if i < 0 || i >= len(a) || verb != 'w' && verb != 'p' {
		return "", false
	}
	v := Unwrap(a[i])
	t, _ := p.info(v)
	if _, isBytes := v.([]byte); isBytes || t == nil || t.Path != "" {
		return "", false
	}
	if verb == 'w' {
		if _, isError := p.arg(v).(error); isError && wraps {
			return "", false
		}
	}
	if strings.Contains(spec, "*") {
		spec = "%"
	}
	return fmt.Sprintf("%%!%c(%s=%s)", verb, p.typeName(t), fmt.Sprintf(spec+"v", methodless{v, verb == 'p'})), true
}
