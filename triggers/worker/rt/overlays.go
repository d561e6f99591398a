package rt

import (
	"encoding/asn1"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	htmltemplate "html/template"
	"io"
	"log/slog"
	"maps"
	"reflect"
	"sort"
	"strconv"
	"syscall"
	"text/template"
	"time"
)

// overlays returns the replacements for the functions of a compiled package that inspect their
// arguments, or the process that they run in.
func (p *Program) overlays(path string) map[string]any {
	switch path {
	case "fmt":
		all := p.fmtOverlays()
		maps.Copy(all, p.scanOverlays())
		return all
	case "io":
		return p.ioOverlays()
	case "log":
		return p.logOverlays()
	case "time":
		return map[string]any{"LoadLocation": loadLocation}
	case yamlPath:
		return p.yamlOverlays()
	case "log/slog":
		return p.slogOverlays()
	case "encoding/xml":
		return p.xmlOverlays()
	case "encoding/gob":
		return p.gobOverlays()
	case "encoding/binary":
		return map[string]any{
			"Read":   func(r io.Reader, o binary.ByteOrder, v any) error { return binary.Read(r, o, p.unbox(v)) },
			"Write":  func(w io.Writer, o binary.ByteOrder, v any) error { return binary.Write(w, o, p.unbox(v)) },
			"Decode": func(b []byte, o binary.ByteOrder, v any) (int, error) { return binary.Decode(b, o, p.unbox(v)) },
			"Encode": func(b []byte, o binary.ByteOrder, v any) (int, error) { return binary.Encode(b, o, p.unbox(v)) },
			"Append": func(b []byte, o binary.ByteOrder, v any) ([]byte, error) {
				return binary.Append(b, o, p.unbox(v))
			},
			"Size": func(v any) int { return binary.Size(p.unbox(v)) },
		}
	case "encoding/asn1":
		return map[string]any{
			"Marshal":   func(v any) ([]byte, error) { return asn1.Marshal(p.unbox(v)) },
			"Unmarshal": func(b []byte, v any) ([]byte, error) { return asn1.Unmarshal(b, p.unbox(v)) },
		}
	case "text/template", "html/template":
		escaper := func(escape func(...any) string) func(...any) string {
			return func(a ...any) string { return escape(p.spaced(a)...) }
		}
		return map[string]any{
			"HTMLEscaper": escaper(template.HTMLEscaper), "JSEscaper": escaper(template.JSEscaper),
			"URLQueryEscaper": escaper(template.URLQueryEscaper),
			"IsTrue":          func(v any) (truth, ok bool) { return template.IsTrue(p.unbox(Unwrap(v))) },
		}
	case "errors":
		return map[string]any{"Is": p.errorsIs, "As": p.errorsAs}
	case "sort":
		return map[string]any{
			"Slice":         func(x any, less func(i, j int) bool) { sort.Slice(p.unbox(x), less) },
			"SliceStable":   func(x any, less func(i, j int) bool) { sort.SliceStable(p.unbox(x), less) },
			"SliceIsSorted": func(x any, less func(i, j int) bool) bool { return sort.SliceIsSorted(p.unbox(x), less) },
		}
	case "encoding/json":
		return map[string]any{
			"Marshal": func(v any) ([]byte, error) {
				b, err := json.Marshal(p.encodable(v))
				return b, unwrapProxyError(err)
			},
			"MarshalIndent": func(v any, prefix, indent string) ([]byte, error) {
				b, err := json.MarshalIndent(p.encodable(v), prefix, indent)
				return b, unwrapProxyError(err)
			},
			"Unmarshal": p.unmarshal,
		}
	}
	return nil
}

// methodOverlays returns the replacements for the methods in object.Overlaid.
func (p *Program) methodOverlays() map[string]any {
	all := map[string]any{
		"(log/slog.Value).Any": func(v slog.Value) any { return Unwrap(v.Any()) },
		"(*encoding/json.Encoder).Encode": func(e *json.Encoder, v any) error {
			return unwrapProxyError(e.Encode(p.encodable(v)))
		},
		"(*encoding/json.Decoder).Decode": p.decodeNext,
		"(*encoding/json.Decoder).UseNumber": func(d *json.Decoder) {
			d.UseNumber()
			p.option(d, func(o *decoding) { o.numbers = true })
		},
		"(*encoding/json.Decoder).DisallowUnknownFields": func(d *json.Decoder) {
			d.DisallowUnknownFields()
			p.option(d, func(o *decoding) { o.strict = true })
		},
		"(*text/template.Template).Execute": func(t *template.Template, w io.Writer, data any) error {
			return p.text(t, data, func(data any) error { return t.Execute(w, data) })
		},
		"(*text/template.Template).ExecuteTemplate": func(t *template.Template, w io.Writer, name string, data any) error {
			return p.text(t, data, func(data any) error { return t.ExecuteTemplate(w, name, data) })
		},
		"(*text/template.Template).Funcs": func(t *template.Template, f template.FuncMap) *template.Template { return t.Funcs(p.funcMap(f)) },
		"(*text/template.Template).Option": func(t *template.Template, o ...string) *template.Template {
			options(t, o)
			return t.Option(o...)
		},
		"(*html/template.Template).Execute": func(t *htmltemplate.Template, w io.Writer, data any) error {
			return p.html(t, data, func(data any) error { return t.Execute(w, data) })
		},
		"(*html/template.Template).ExecuteTemplate": func(t *htmltemplate.Template, w io.Writer, name string, data any) error {
			return p.html(t, data, func(data any) error { return t.ExecuteTemplate(w, name, data) })
		},
		"(*html/template.Template).Funcs": func(t *htmltemplate.Template, f template.FuncMap) *htmltemplate.Template {
			return t.Funcs(p.funcMap(f))
		},
		"(*html/template.Template).Option": func(t *htmltemplate.Template, o ...string) *htmltemplate.Template {
			options(t, o)
			return t.Option(o...)
		},
	}
	maps.Copy(all, p.streamOverlays())
	maps.Copy(all, p.yamlMethodOverlays())
	maps.Copy(all, p.loggerOverlays())
	return all
}

// loadLocation implements time.LoadLocation, which for a name that is not built in would report
// that the sandbox forbids reading the machine's time zones.
func loadLocation(name string) (*time.Location, error) {
	zone, err := time.LoadLocation(name)
	if _, denied := errors.AsType[syscall.Errno](err); denied {
		return nil, errors.New("unknown time zone " + name)
	}
	return zone, err
}

// unbox takes a value out of its box.
func (p *Program) unbox(v any) any {
	if _, ok := v.(nilInterface); ok {
		return nil
	}
	if t, x := p.info(v); t != nil && t.Boxed {
		return x.Interface()
	}
	return v
}

// print implements the builtins print and println, which write to the script's output.
func (p *Program) print(line bool, args ...any) {
	for i, a := range args {
		if line && i > 0 {
			fmt.Fprint(p.out, " ")
		}
		fmt.Fprint(p.out, p.printed(a))
	}
	if line {
		fmt.Fprintln(p.out)
	}
}

func (p *Program) printed(a any) any {
	switch v := reflect.ValueOf(p.unbox(a)); v.Kind() {
	case reflect.Float32, reflect.Float64:
		return strconv.FormatFloat(v.Float(), 'g', -1, v.Type().Bits())
	case reflect.Pointer, reflect.Map, reflect.Chan, reflect.Func:
		return fmt.Sprintf("%#x", v.Pointer())
	case reflect.Slice:
		return fmt.Sprintf("[%d/%d]%#x", v.Len(), v.Cap(), v.Pointer())
	case reflect.Invalid:
		return "(0x0,0x0)"
	default:
		return v.Interface()
	}
}
