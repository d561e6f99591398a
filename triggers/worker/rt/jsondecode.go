package rt

import (
	"bytes"
	"encoding/json"
	"reflect"
	"runtime"
	"sync"
	"weak"
)

// decoding holds the options of a json.Decoder.
type decoding struct {
	*Program
	numbers, strict bool
}

// decoders holds the options of the decoders that have any.
var decoders sync.Map // weak.Pointer[json.Decoder] -> decoding

// option records an option of a decoder, which has no getters.
func (p *Program) option(d *json.Decoder, set func(*decoding)) {
	key := weak.Make(d)
	o := p.optionsOf(d)
	set(&o)
	if _, known := decoders.Swap(key, o); !known {
		runtime.AddCleanup(d, func(key weak.Pointer[json.Decoder]) { decoders.Delete(key) }, key)
	}
}

func (p *Program) optionsOf(d *json.Decoder) decoding {
	if o, ok := decoders.Load(weak.Make(d)); ok {
		return o.(decoding)
	}
	return decoding{Program: p}
}

// plain is json.Unmarshal with the options of d.
func (d decoding) plain(data []byte, v any) error {
	if !d.numbers && !d.strict {
		return json.Unmarshal(data, v)
	}
	j := json.NewDecoder(bytes.NewReader(data))
	if d.numbers {
		j.UseNumber()
	}
	if d.strict {
		j.DisallowUnknownFields()
	}
	return j.Decode(v)
}

// unmarshal implements json.Unmarshal.
func (p *Program) unmarshal(data []byte, target any) error {
	if err := json.Unmarshal(data, new(json.RawMessage)); err != nil {
		return err
	}
	return decoding{Program: p}.into(target, data)
}

// decodeNext implements json.Decoder.Decode.
func (p *Program) decodeNext(d *json.Decoder, target any) error {
	if t, _ := p.info(target); t == nil {
		return d.Decode(target)
	}
	var raw json.RawMessage
	if err := d.Decode(&raw); err != nil {
		return err
	}
	return p.optionsOf(d).into(target, raw)
}

// into decodes valid JSON into what target points to.
func (d decoding) into(target any, data []byte) error {
	t, x := d.info(target)
	if t == nil {
		return d.plain(data, target)
	}
	if x.Kind() != reflect.Pointer || x.IsNil() {
		return &json.InvalidUnmarshalError{Type: d.shown(t)}
	}
	r := &jsonReader{decoding: d, data: data, root: d.types[t.Elem]}
	r.value(t, x, false)
	return r.problem
}

// namedType is a type's representation that prints as the script's name for it.
type namedType struct {
	reflect.Type
	name string
}

func (n namedType) String() string { return n.name }

func (p *Program) shown(t *typeInfo) reflect.Type { return namedType{p.rep(t.id), p.typeName(t)} }
