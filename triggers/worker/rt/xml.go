package rt

import (
	"bytes"
	"encoding/gob"
	"encoding/xml"
	"reflect"
	"strings"
)

// xmlMirrors returns the mirrors for encoding/xml. to is "Marshal" or "Unmarshal".
func (p *Program) xmlMirrors(to string) *mirrors {
	w := p.mirrors("xml", false)
	w.to, w.text = to, to+"Text"
	return w
}

// typeElement returns the element name that v has from its type, which a mirror lacks, or "".
func (p *Program) typeElement(v any) string {
	t, _ := p.info(Unwrap(v))
	for t != nil && t.Name == "" && t.Elem != 0 {
		t = p.types[t.Elem]
	}
	if t == nil || t.Path != "" {
		return ""
	}

	short, _, _ := strings.Cut(t.Name, "[")
	return short[strings.LastIndexByte(short, '.')+1:]
}

func (p *Program) encodeXML(e *xml.Encoder, v any) error {
	mirror, err := p.xmlMirrors("Marshal").of(v)
	if err != nil {
		return err
	}
	if name := p.typeElement(v); name != "" {
		return encodeNamed(e, reflect.ValueOf(mirror), name)
	}
	return e.Encode(mirror)
}

// encodeNamed encodes a mirror, or each of a list, under a name unless the mirror has its own.
func encodeNamed(e *xml.Encoder, mirror reflect.Value, name string) error {
	x := reflect.Indirect(mirror)
	if (x.Kind() == reflect.Slice || x.Kind() == reflect.Array) && x.Type().Elem().Kind() != reflect.Uint8 {
		for i := range x.Len() {
			if err := encodeNamed(e, x.Index(i), name); err != nil {
				return err
			}
		}
		return nil
	}

	if mirror.CanAddr() {
		mirror = mirror.Addr()
	}
	if x.Kind() == reflect.Struct && hasXMLName(x) {
		return e.Encode(mirror.Interface())
	}
	return e.EncodeElement(mirror.Interface(), xml.StartElement{Name: xml.Name{Local: name}})
}

// hasXMLName reports whether the tag or the value of a field XMLName names the element of a struct.
// Of an embedded struct, package xml takes only the tag.
func hasXMLName(x reflect.Value) bool {
	field, ok := x.Type().FieldByName("XMLName")
	if !ok {
		return false
	}
	if tag, _, _ := strings.Cut(field.Tag.Get("xml"), ","); tag != "" {
		return true
	}

	if len(field.Index) > 1 {
		return false
	}
	name, _ := x.FieldByIndex(field.Index).Interface().(xml.Name)
	return name.Local != ""
}

func (p *Program) marshalXML(v any, prefix, indent string) ([]byte, error) {
	var b bytes.Buffer
	e := xml.NewEncoder(&b)
	e.Indent(prefix, indent)
	if err := p.encodeXML(e, v); err != nil {
		return nil, err
	}
	err := e.Close()
	return b.Bytes(), err
}

func (p *Program) xmlOverlays() map[string]any {
	return map[string]any{
		"Marshal":       func(v any) ([]byte, error) { return p.marshalXML(v, "", "") },
		"MarshalIndent": p.marshalXML,
		"Unmarshal": func(data []byte, v any) error {
			return p.xmlMirrors("Unmarshal").fill(v, func(v any) error { return xml.Unmarshal(data, v) })
		},
	}
}

// streamOverlays returns the replacements for the encoder and decoder methods of encoding/xml and
// encoding/gob.
func (p *Program) streamOverlays() map[string]any {
	return map[string]any{
		"(*encoding/xml.Encoder).Encode": p.encodeXML,
		"(*encoding/xml.Encoder).EncodeElement": func(e *xml.Encoder, v any, start xml.StartElement) error {
			mirror, err := p.xmlMirrors("Marshal").of(v)
			if err != nil {
				return err
			}
			return e.EncodeElement(mirror, start)
		},
		"(*encoding/xml.Decoder).Decode": func(d *xml.Decoder, v any) error {
			return p.xmlMirrors("Unmarshal").fill(v, d.Decode)
		},
		"(*encoding/xml.Decoder).DecodeElement": func(d *xml.Decoder, v any, start *xml.StartElement) error {
			return p.xmlMirrors("Unmarshal").fill(v, func(v any) error { return d.DecodeElement(v, start) })
		},
		"(*encoding/gob.Encoder).Encode": func(e *gob.Encoder, v any) error {
			mirror, err := p.gobMirrors().of(v)
			if err != nil {
				return err
			}
			return e.Encode(mirror)
		},
		"(*encoding/gob.Decoder).Decode": func(d *gob.Decoder, v any) error {
			return p.gobMirrors().fill(v, d.Decode)
		},
	}
}
