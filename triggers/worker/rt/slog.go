package rt

import (
	"encoding/json"
	"io"
	"log/slog"
	"reflect"
)

// Package log/slog tests a value for the methods LogValue, Error, MarshalJSON and MarshalText, in
// that order and depending on the handler, and formats it with fmt if it has none. It therefore
// gets the same proxies as fmt, with those of these methods that the script's type has.

// logValuer is the proxy of a value with a LogValue method. That method may hide a secret, so
// nothing else of the value may reach a log.
type logValuer struct{ proxy }

// LogValue implements slog.LogValuer.
func (l logValuer) LogValue() slog.Value {
	return current.callMethod(l.v, "LogValue")[0].Interface().(slog.Value)
}

// textual is the proxy of a value with a MarshalText method.
type textual struct{ proxy }

// MarshalText implements encoding.TextMarshaler.
func (t textual) MarshalText() ([]byte, error) {
	out := current.callMethod(t.v, "MarshalText")
	err, _ := out[1].Interface().(error)
	return out[0].Bytes(), err
}

func (p *Program) slogOverlays() map[string]any {
	return map[string]any{
		"Any":            func(key string, v any) slog.Attr { return slog.Any(key, p.arg(v)) },
		"AnyValue":       func(v any) slog.Value { return slog.AnyValue(p.arg(v)) },
		"NewTextHandler": p.textHandler,
		"NewJSONHandler": p.jsonHandler,
	}
}

// replacing returns handler options with an additional last step that may replace attribute values.
func replacing(options *slog.HandlerOptions, by func(v any) (slog.Value, bool)) *slog.HandlerOptions {
	var o slog.HandlerOptions
	if options != nil {
		o = *options
	}
	replace := o.ReplaceAttr
	o.ReplaceAttr = func(groups []string, a slog.Attr) slog.Attr {
		if replace != nil {
			a = replace(groups, a)
		}
		if a.Value.Kind() == slog.KindAny {
			if v, ok := by(a.Value.Any()); ok {
				a.Value = v
			}
		}
		return a
	}
	return &o
}

// textHandler implements slog.NewTextHandler, which prints every byte slice as text. A slice of a
// script's type is converted only in the last step, because it could not be converted back for the
// script.
func (p *Program) textHandler(w io.Writer, options *slog.HandlerOptions) *slog.TextHandler {
	return slog.NewTextHandler(w, replacing(options, func(v any) (bytes slog.Value, ok bool) {
		if s, isSeen := v.(proxy); isSeen {
			if t, x := p.info(s.v); t != nil && t.Kind == reflect.Slice && p.types[t.Elem].Kind == reflect.Uint8 {
				return slog.AnyValue(x.Bytes()), true
			}
		}
		return bytes, false
	}))
}

// jsonHandler implements slog.NewJSONHandler. Its errors name the script's type rather than the
// proxy.
func (p *Program) jsonHandler(w io.Writer, options *slog.HandlerOptions) *slog.JSONHandler {
	return slog.NewJSONHandler(w, replacing(options, func(v any) (encoded slog.Value, ok bool) {
		switch v.(type) {
		case proxy, textual:
		default:
			return encoded, false
		}
		text, err := p.encode(Unwrap(v))
		if err != nil {
			return slog.StringValue("!ERROR:" + err.Error()), true
		}
		return slog.AnyValue(json.RawMessage(text)), true
	}))
}
