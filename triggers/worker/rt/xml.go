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

// elementName returns the element name for a value, or none if the value has its own. The default
// is the name of its type, which a mirror lacks.
func (p *Program) elementName(v any) (name xml.Name) {
	t, _ := p.info(Unwrap(v))
	for t != nil && t.Name == "" && t.Elem != 0 {
		t = p.types[t.Elem]
	}
	if t == nil || t.Path != "" {
		return name
	}
	for _, f := range t.Fields {
		if f.Name == "XMLName" {
			if tag, _, _ := strings.Cut(reflect.StructTag(f.Tag).Get("xml"), ","); tag != "" {
				return name
			}
		}
	}
	short, _, _ := strings.Cut(t.Name, "[")
	name.Local = short[strings.LastIndexByte(short, '.')+1:]
	return name
}

func (p *Program) encodeXML(e *xml.Encoder, v any) error {
	mirror, err := p.xmlMirrors("Marshal").of(v)
	if err != nil {
		return err
	}
	if name := p.elementName(v); name.Local != "" {
		return e.EncodeElement(mirror, xml.StartElement{Name: name})
	}
	return e.Encode(mirror)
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
	gobs := func() *mirrors { return p.mirrors("gob", true) }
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
			mirror, err := gobs().of(v)
			if err != nil {
				return err
			}
			return e.Encode(mirror)
		},
		"(*encoding/gob.Decoder).Decode": func(d *gob.Decoder, v any) error { return gobs().fill(v, d.Decode) },
	}
}
