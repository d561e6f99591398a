package rt

import (
	"fmt"
	"go/token"
	"path"
	"reflect"
	"strings"
	"sync/atomic"

	"github.com/wakefs/wakefs/triggers/script/object"
)

// typeInfo is an entry of the type table, with what has been created for it.
type typeInfo struct {
	*object.Type
	id     object.ID
	made   reflect.Type // see rep
	in     reflect.Type // see dynamicType
	making bool
	calls  map[string]reflect.Value    // the method table; the receiver is the first argument
	from   map[string]int              // for methods promoted from a compiled type, the field
	plain  int8                        // caches Program.plain: 1, -1, or 0 if unknown
	fields atomic.Pointer[[]jsonField] // see Program.jsonFields
}

// fix is a pending patch to a component of a recursive type, which was created with a placeholder.
type fix struct {
	of    reflect.Type
	field int // the index in a struct, or -1
	part  object.ID
	like  *typeInfo // for other kinds, the type that supplies the components
}

var (
	anyType   = reflect.TypeFor[any]()
	errorType = reflect.TypeFor[error]()
)

func (p *Program) typ(id object.ID) *typeInfo { return p.types[id] }

// rep returns the representation of a type, creating it if needed.
func (p *Program) rep(id object.ID) reflect.Type {
	t := p.types[id]
	if t.made != nil {
		return t.made
	}
	if t.making {
		p.hit = true
		return p.placeholder(t)
	}
	outer := p.hit
	p.hit = false
	t.making = t.Own
	p.depth++
	r := p.make(t)
	p.depth--
	t.making = false
	if p.hit && t.Own && t.Kind != reflect.Struct { // as in type F func() F
		p.fixes = append(p.fixes, fix{of: r, field: -1, like: t})
	}
	if t.Own || !p.hit || p.depth == 0 {
		t.made = r
	}
	p.hit = p.hit || outer
	if p.depth == 0 {
		p.hit = false
		p.applyFixes()
	}
	return r
}

// applyFixes replaces the placeholders in recursive types.
func (p *Program) applyFixes() {
	for len(p.fixes) > 0 {
		f := p.fixes[0]
		p.fixes = p.fixes[1:]
		if f.field < 0 {
			setParts(f.of, p.parts(f.like))
		} else {
			setFieldType(f.of, f.field, p.rep(f.part))
		}
	}
}

// parts returns the components of a type other than a struct, in the order of package reflect.
func (p *Program) parts(t *typeInfo) (list []reflect.Type) {
	if t.Kind == reflect.Map {
		list = append(list, p.rep(t.Key))
	}
	if t.Elem != 0 {
		list = append(list, p.rep(t.Elem))
	}
	for _, id := range t.In {
		list = append(list, p.rep(id))
	}
	for _, id := range t.Out {
		list = append(list, p.rep(id))
	}
	return list
}

func (p *Program) make(t *typeInfo) reflect.Type {
	if t.Path != "" {
		return p.compiled(t)
	}
	if r := basicTypes[t.Kind]; r != nil {
		return r
	}
	switch t.Kind {
	case reflect.Interface:
		return anyType
	case reflect.Struct:
		return p.structOf(t)
	case reflect.Func:
		all := p.parts(t)
		return reflect.FuncOf(all[:len(t.In)], all[len(t.In):], false)
	}
	return compose(t, p.rep)
}

// compose creates a pointer, slice, array, map or channel type from its components.
func compose(t *typeInfo, part func(object.ID) reflect.Type) reflect.Type {
	switch t.Kind {
	case reflect.Pointer:
		return reflect.PointerTo(part(t.Elem))
	case reflect.Slice:
		return reflect.SliceOf(part(t.Elem))
	case reflect.Array:
		return reflect.ArrayOf(t.Len, part(t.Elem))
	case reflect.Map:
		return reflect.MapOf(part(t.Key), part(t.Elem))
	case reflect.Chan:
		return reflect.ChanOf(t.Dir, part(t.Elem))
	}
	panic(fmt.Sprintf("no type of kind %v", t.Kind))
}

func (p *Program) structOf(t *typeInfo) reflect.Type {
	fields := make([]reflect.StructField, len(t.Fields))
	var late []int
	for i, f := range t.Fields {
		var r reflect.Type
		exact := true
		if t.Base != 0 {
			r = p.rep(t.Base).Field(i).Type
		} else if t.Own {
			r, exact = p.layout(f.Type)
		} else {
			r = p.rep(f.Type)
		}
		if !exact {
			late = append(late, i)
		}
		tag := f.Tag
		if !token.IsExported(f.Name) {
			tag = `json:"-" xml:"-" yaml:"-"`
		}
		if i == 0 && t.Own {
			tag = strings.TrimSpace(fmt.Sprintf(`%s wake:"T%d"`, tag, t.id))
		}
		fields[i] = reflect.StructField{Name: object.FieldName(f.Name, i), Type: r, Tag: reflect.StructTag(tag)}
	}
	r := reflect.StructOf(fields)
	for _, i := range late {
		p.fixes = append(p.fixes, fix{of: r, field: i, part: t.Fields[i].Type})
	}
	return r
}

// reference is the placeholder for the target of a field whose real type is created later.
type reference struct{ _ int }

// layout returns a type with the memory layout of id. It does not follow references, which may lead
// back to the struct under construction. exact reports that the result is the real representation.
func (p *Program) layout(id object.ID) (r reflect.Type, exact bool) {
	t := p.types[id]
	if t.made != nil {
		return t.made, true
	}
	if t.Path != "" || t.Own && t.Kind == reflect.Struct { // containment by value cannot be cyclic
		return p.rep(id), true
	}
	one := reflect.TypeFor[reference]()
	switch t.Kind {
	case reflect.Struct:
		fields := make([]reflect.StructField, len(t.Fields))
		exact = true
		for i, f := range t.Fields {
			ft, ok := p.layout(f.Type)
			fields[i] = reflect.StructField{Name: fmt.Sprint("F", i), Type: ft}
			exact = exact && ok
		}
		if exact {
			return p.rep(id), true
		}
		return reflect.StructOf(fields), false
	case reflect.Array:
		e, exact := p.layout(t.Elem)
		return reflect.ArrayOf(t.Len, e), exact
	case reflect.Pointer:
		r = reflect.PointerTo(one)
	case reflect.Slice:
		r = reflect.SliceOf(one)
	case reflect.Map:
		r = reflect.MapOf(reflect.TypeFor[string](), one)
	case reflect.Chan:
		r = reflect.ChanOf(reflect.BothDir, one)
	case reflect.Func:
		r = reflect.FuncOf([]reflect.Type{one}, nil, false)
	}
	if r == nil {
		return p.rep(id), true
	}
	return r, false
}

// placeholder returns a unique type of the same kind as t.
func (p *Program) placeholder(t *typeInfo) reflect.Type {
	one := reflect.StructOf([]reflect.StructField{{
		Name: "X", Type: reflect.TypeFor[int](), Tag: reflect.StructTag(fmt.Sprintf(`wake:"P%d"`, t.id)),
	}})
	if t.Kind == reflect.Func {
		return reflect.FuncOf([]reflect.Type{one}, nil, false)
	}
	return compose(t, func(object.ID) reflect.Type { return one })
}

// complete computes everything that is cached about a type. Some unexported types of compiled
// packages cannot be created; a program that needs one then fails to load.
func (p *Program) complete(t *typeInfo) {
	defer func() {
		if recover() != nil {
			p.depth, p.hit, p.fixes = 0, false, nil
		}
	}()
	if t.Kind != reflect.Interface {
		p.dynamicType(t)
	} else {
		p.rep(t.id)
	}
	p.plain(t)
}

// dynamicType returns the dynamic type of an interface that holds a value of type t: its
// representation, or a box with the value in field V. It also registers that type for info.
func (p *Program) dynamicType(t *typeInfo) reflect.Type {
	if t.in == nil {
		t.in = p.rep(t.id)
		if t.Boxed {
			t.in = reflect.StructOf([]reflect.StructField{{
				Name: "V", Type: t.in, Tag: reflect.StructTag(fmt.Sprintf(`wake:"B%d"`, t.id)),
			}})
		}
		if p.infos[t.in] == nil {
			p.infos[t.in] = t
		}
	}
	return t.in
}

// info returns the script's type of v and the unboxed value. The type is nil if the script never
// converts it to an interface.
func (p *Program) info(v any) (*typeInfo, reflect.Value) {
	x := reflect.ValueOf(v)
	if !x.IsValid() {
		return nil, x
	}
	t := p.infos[x.Type()]
	if t != nil && t.Boxed {
		x = x.Field(0)
	}
	return t, x
}

// boxed returns a value of type t as a script's interface holds it.
func (p *Program) boxed(t *typeInfo, x reflect.Value) any {
	if !t.Boxed {
		return x.Interface()
	}
	b := reflect.New(p.dynamicType(t)).Elem()
	b.Field(0).Set(x)
	return b.Interface()
}

var basicTypes = func() map[reflect.Kind]reflect.Type {
	m := map[reflect.Kind]reflect.Type{}
	for _, v := range []any{false, 0, int8(0), int16(0), int32(0), int64(0), uint(0), uint8(0), uint16(0), uint32(0),
		uint64(0), uintptr(0), float32(0), 0.0, complex64(0), complex128(0), ""} {
		m[reflect.TypeOf(v).Kind()] = reflect.TypeOf(v)
	}
	return m
}()

func base(importPath string) string { return path.Base(importPath) }

// compiled finds a type of a compiled package.
func (p *Program) compiled(t *typeInfo) reflect.Type {
	switch t.Name {
	case "error":
		return errorType
	case "any":
		return anyType
	case "rt.Defers":
		return reflect.TypeFor[*Defers]()
	case "rt.AtomicPointer":
		return reflect.TypeFor[AtomicPointer]()
	}
	_, name, _ := strings.Cut(t.Name, ".")
	if v := p.packages(t.Path)[name]; v.IsValid() && v.Kind() == reflect.Pointer && v.Type().Elem().Name() == name {
		return v.Type().Elem()
	}
	// The type has no name that scripts may use, so search the types of the symbols that they may
	// use.
	s := search{path: t.Path, name: name, seen: map[reflect.Type]bool{}}
	for _, from := range append([]string{publicPath(t.Path)}, p.file.Imports...) {
		for symbol, v := range p.packages(from) {
			if v.IsValid() && symbol[0] != '_' && s.find(v.Type()) {
				return s.found
			}
		}
	}
	panic(fmt.Sprintf("there is no type %s", t.Name))
}

// publicPath returns the package through whose aliases scripts reach the types of a package.
func publicPath(importPath string) string {
	if strings.HasPrefix(importPath, "encoding/json/") { // as in RawMessage = jsontext.Value
		return "encoding/json"
	}
	public, _, _ := strings.Cut(importPath, "/internal/")
	return public
}

// search looks for a type in the types of symbols.
type search struct {
	path, name string
	seen       map[reflect.Type]bool
	found      reflect.Type
}

func (s *search) find(t reflect.Type) bool {
	if t == nil || s.found != nil || s.seen[t] {
		return s.found != nil
	}
	s.seen[t] = true
	if t.Name() == s.name && t.PkgPath() == s.path {
		s.found = t
		return true
	}
	switch t.Kind() {
	case reflect.Map:
		s.find(t.Key())
		s.find(t.Elem())
	case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Chan:
		s.find(t.Elem())
	case reflect.Func:
		for i := range t.NumIn() {
			s.find(t.In(i))
		}
		for i := range t.NumOut() {
			s.find(t.Out(i))
		}
	case reflect.Struct:
		for i := range t.NumField() {
			if f := t.Field(i); f.IsExported() {
				s.find(f.Type)
			}
		}
	}
	for i := range t.NumMethod() {
		s.find(t.Method(i).Type)
	}
	return s.found != nil
}

func exported(name string) bool { return token.IsExported(name) }
