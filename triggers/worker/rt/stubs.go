package rt

import (
	"encoding/xml"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
)

// If a type has methods that encoding/xml or encoding/gob would call, its mirror is a stub with the
// same methods. A stub returns what the script's method produces, or records what that method is to
// receive.

// gobbed and binaryGobbed are the stubs for types that encode themselves. data is nil for a value
// that is omitted.
type gobbed struct{ data []byte }

func (g gobbed) GobEncode() ([]byte, error) { return g.data, nil }

func (g *gobbed) GobDecode(data []byte) error {
	g.data = append([]byte{}, data...)
	return nil
}

type binaryGobbed struct{ data []byte }

func (g binaryGobbed) MarshalBinary() ([]byte, error) { return g.data, nil }

func (g *binaryGobbed) UnmarshalBinary(data []byte) error {
	g.data = append([]byte{}, data...)
	return nil
}

// xmlElement is the stub for types that marshal or unmarshal their own element.
type xmlElement struct {
	marshal func(*xml.Encoder, xml.StartElement) error
	tokens  []xml.Token
}

func (m *xmlElement) MarshalXML(e *xml.Encoder, start xml.StartElement) error {
	return m.marshal(e, start)
}

// UnmarshalXML records the element's tokens, because the script's value does not exist yet.
func (m *xmlElement) UnmarshalXML(d *xml.Decoder, start xml.StartElement) error {
	m.tokens = []xml.Token{start.Copy()}
	for depth := 1; depth > 0; {
		t, err := d.Token()
		if err != nil {
			return err
		}
		switch t.(type) {
		case xml.StartElement:
			depth++
		case xml.EndElement:
			depth--
		}
		m.tokens = append(m.tokens, xml.CopyToken(t))
	}
	return nil
}

// replay is an xml.TokenReader over a recorded element.
type replay struct{ tokens []xml.Token }

func (r *replay) Token() (xml.Token, error) {
	if len(r.tokens) == 0 {
		return nil, io.EOF
	}
	t := r.tokens[0]
	r.tokens = r.tokens[1:]
	return t, nil
}

// xmlAttribute is the stub for types that marshal or unmarshal their own attribute.
type xmlAttribute struct {
	marshal func(xml.Name) (xml.Attr, error)
	attr    xml.Attr
}

func (m *xmlAttribute) MarshalXMLAttr(name xml.Name) (xml.Attr, error) {
	if m == nil {
		return xml.Attr{}, nil
	}
	return m.marshal(name)
}

func (m *xmlAttribute) UnmarshalXMLAttr(attr xml.Attr) error {
	m.attr = attr
	return nil
}

// signatures holds the signatures of the methods that have stubs.
var signatures = map[string]reflect.Type{
	"GobEncode":        reflect.TypeFor[func() ([]byte, error)](),
	"MarshalBinary":    reflect.TypeFor[func() ([]byte, error)](),
	"GobDecode":        reflect.TypeFor[func([]byte) error](),
	"UnmarshalBinary":  reflect.TypeFor[func([]byte) error](),
	"MarshalXML":       reflect.TypeFor[func(*xml.Encoder, xml.StartElement) error](),
	"UnmarshalXML":     reflect.TypeFor[func(*xml.Decoder, xml.StartElement) error](),
	"MarshalXMLAttr":   reflect.TypeFor[func(xml.Name) (xml.Attr, error)](),
	"UnmarshalXMLAttr": reflect.TypeFor[func(xml.Attr) error](),
}

// has reports whether t itself has the named method, with the signature that the package expects.
func (w *mirrors) has(t *typeInfo, name string) bool {
	if t == nil || !t.calls[name].IsValid() {
		return false
	}
	f, s := t.calls[name].Type(), signatures[name]
	if f.NumIn() != s.NumIn()+1 || f.NumOut() != s.NumOut() {
		return false
	}
	for i := range s.NumIn() {
		if f.In(i+1) != s.In(i) {
			return false
		}
	}
	for i := range s.NumOut() {
		if f.Out(i) != s.Out(i) {
			return false
		}
	}
	return true
}

// own returns the first of the named methods that t or *t has, or "".
func (w *mirrors) own(t *typeInfo, names ...string) string {
	i := slices.IndexFunc(names, func(m string) bool { return w.has(t, m) || w.has(w.pointerTo(t), m) })
	if i < 0 {
		return ""
	}
	return names[i]
}

// stubType returns the stub type for t, or nil if t is encoded by its fields. In XML, a pointer and
// its target have the same stub.
func (w *mirrors) stubType(t *typeInfo) reflect.Type {
	if t.Kind == reflect.Pointer && t.Name == "" && w.name == "xml" {
		t = w.types[t.Elem]
	}
	switch {
	case t.Path != "" || t.Kind == reflect.Pointer || t.Kind == reflect.Interface:
		return nil
	case w.name == "gob" && w.own(t, "GobEncode", "GobDecode") != "":
		return reflect.TypeFor[gobbed]()
	case w.name == "gob" && w.own(t, "MarshalBinary", "UnmarshalBinary") != "":
		return reflect.TypeFor[binaryGobbed]()
	case w.name == "xml" && w.own(t, w.to+"XML") != "":
		return reflect.TypeFor[*xmlElement]()
	case w.isText(t):
		return reflect.TypeFor[*string]()
	}
	return nil
}

// copyStub copies x, of type t, into its stub y, or back if out is false.
func (w *mirrors) copyStub(t *typeInfo, x, y reflect.Value, out bool) error {
	if y.Kind() == reflect.Struct {
		return w.gob(t, x, y, out)
	}
	if y.Type() == reflect.TypeFor[*string]() {
		return w.copyText(t, x, y, out)
	}
	t, x, ok := w.pointedAt(t, x, y, out)
	if !ok {
		return nil
	}
	name := w.to + "XML"
	if y.Type() == reflect.TypeFor[*xmlAttribute]() {
		name += "Attr"
	}
	fn, recv, err := w.bound(t, x, name)
	if err != nil {
		return err
	}
	switch m := y.Interface().(type) {
	case *xmlAttribute:
		if !out {
			return failure(fn.Call([]reflect.Value{recv, reflect.ValueOf(m.attr)}))
		}
		y.Set(reflect.ValueOf(&xmlAttribute{marshal: func(n xml.Name) (xml.Attr, error) {
			results := fn.Call([]reflect.Value{recv, reflect.ValueOf(n)})
			return results[0].Interface().(xml.Attr), failure(results)
		}}))
	case *xmlElement:
		if !out {
			return w.read(t, fn, recv, m.tokens)
		}
		y.Set(reflect.ValueOf(&xmlElement{marshal: func(e *xml.Encoder, start xml.StartElement) error {
			return failure(fn.Call([]reflect.Value{recv, reflect.ValueOf(e), reflect.ValueOf(start)}))
		}}))
	}
	return nil
}

// read passes a recorded element to the script's UnmarshalXML.
func (w *mirrors) read(t *typeInfo, fn, recv reflect.Value, tokens []xml.Token) error {
	rest := &replay{tokens}
	d := xml.NewTokenDecoder(rest)
	start, err := d.Token()
	if err != nil {
		return err
	}
	if err := failure(fn.Call([]reflect.Value{recv, reflect.ValueOf(d), reflect.ValueOf(start)})); err != nil {
		return err
	}
	if len(rest.tokens) > 0 {
		return fmt.Errorf("xml: (*%s).UnmarshalXML did not consume entire <%s> element",
			w.typeName(t), start.(xml.StartElement).Name.Local)
	}
	return nil
}

// gob calls the script's method to encode x into y, or to decode what y has recorded.
func (w *mirrors) gob(t *typeInfo, x, y reflect.Value, out bool) error {
	names := []string{"GobEncode", "GobDecode"}
	if y.Type() == reflect.TypeFor[binaryGobbed]() {
		names = []string{"MarshalBinary", "UnmarshalBinary"}
	}
	if !out {
		data := reflect.ValueOf(y.Interface()).Field(0).Bytes()
		if data == nil {
			return nil
		}
		fn, recv, err := w.bound(t, x, names[1])
		if err != nil {
			return err
		}
		return failure(fn.Call([]reflect.Value{recv, reflect.ValueOf(data)}))
	}
	fn, recv, err := w.bound(t, x, names[0])
	if err != nil {
		return err
	}
	results := fn.Call([]reflect.Value{recv})
	data := append([]byte{}, results[0].Bytes()...)
	if y.Type() == reflect.TypeFor[gobbed]() {
		y.Set(reflect.ValueOf(gobbed{data}))
	} else {
		y.Set(reflect.ValueOf(binaryGobbed{data}))
	}
	return failure(results)
}

// bound returns the named method of x and its receiver, which is x or its address.
func (w *mirrors) bound(t *typeInfo, x reflect.Value, name string) (fn, recv reflect.Value, err error) {
	switch q := w.pointerTo(t); {
	case w.has(t, name):
		return t.calls[name], x, nil
	case w.has(q, name) && x.CanAddr():
		return q.calls[name], x.Addr(), nil
	case w.has(q, name):
		return fn, recv, w.unsupported(t, "has the method "+name+" with a pointer receiver: pass a pointer")
	}
	return fn, recv, w.unsupported(t, "has no method "+name)
}

// failure returns the error in the last of a method's results.
func failure(results []reflect.Value) error {
	err, _ := results[len(results)-1].Interface().(error)
	return err
}

// isAttribute reports whether a field with this tag is an XML attribute, to which MarshalXML does
// not apply.
func (w *mirrors) isAttribute(tag string) bool {
	if w.name != "xml" {
		return false
	}
	_, options, _ := strings.Cut(reflect.StructTag(tag).Get("xml"), ",")
	return slices.Contains(strings.Split(options, ","), "attr")
}

// attributeType returns the mirror type of an attribute.
func (w *mirrors) attributeType(t *typeInfo) reflect.Type {
	value := t
	if t.Kind == reflect.Pointer && t.Name == "" {
		value = w.types[t.Elem]
	}
	switch {
	case value.Path == "" && w.own(value, w.to+"XMLAttr") != "":
		return reflect.TypeFor[*xmlAttribute]()
	case w.isText(t):
		return reflect.TypeFor[*string]()
	}
	return w.rep(t.id)
}
