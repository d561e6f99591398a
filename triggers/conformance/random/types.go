package random

import (
	"fmt"
	"slices"
	"strings"
)

type kind int

const (
	boolKind kind = iota
	intKind
	uintKind
	floatKind
	stringKind
	structKind
	sliceKind
	arrayKind
	mapKind
	pointerKind
	interfaceKind
	anyKind
)

// typ is a type in the generated program.
type typ struct {
	name      string // as it is written
	kind      kind
	key, elem *typ
	n         int     // length of an array, bits of a number
	fields    []field // of a struct
	coded     bool    // it has a marshaling method with constant output
	impl      []*typ  // an interface's implementations, as pointers where needed
}

type field struct {
	name     string
	t        *typ
	embedded bool
}

// function is a function or method.
type function struct {
	name     string
	recv     *typ
	params   []*typ
	variadic bool // the last parameter takes any number
	results  []*typ
	pure     bool // has no side effects, so it may be called in an expression
	cost     int  // roughly the number of statements that a call runs
}

var (
	boolType   = &typ{name: "bool", kind: boolKind}
	intType    = &typ{name: "int", kind: intKind, n: 64}
	stringType = &typ{name: "string", kind: stringKind}
	floatType  = &typ{name: "float64", kind: floatKind, n: 64}
	uintType   = &typ{name: "uint", kind: uintKind, n: 64}
	basicTypes = []*typ{
		boolType, intType, intType, intType, stringType, stringType, floatType, uintType,
		{name: "int8", kind: intKind, n: 8}, {name: "int16", kind: intKind, n: 16}, {name: "int32", kind: intKind, n: 32},
		{name: "int64", kind: intKind, n: 64},
		{name: "uint8", kind: uintKind, n: 8}, {name: "uint16", kind: uintKind, n: 16},
		{name: "uint32", kind: uintKind, n: 32}, {name: "uint64", kind: uintKind, n: 64},
		{name: "float32", kind: floatKind, n: 32}, {name: "rune", kind: intKind, n: 32},
		{name: "byte", kind: uintKind, n: 8},
		{name: "time.Month", kind: intKind, n: 64}, {name: "time.Duration", kind: intKind, n: 64},
		{name: "fs.FileMode", kind: uintKind, n: 32},
		{name: "html.HTML", kind: stringKind},
	}
)

func sliceOf(t *typ) *typ { return &typ{name: "[]" + t.name, kind: sliceKind, elem: t} }
func arrayOf(n int, t *typ) *typ {
	return &typ{name: fmt.Sprintf("[%d]%s", n, t.name), kind: arrayKind, elem: t, n: n}
}
func mapOf(k, t *typ) *typ {
	return &typ{name: "map[" + k.name + "]" + t.name, kind: mapKind, key: k, elem: t}
}
func pointerTo(t *typ) *typ { return &typ{name: "*" + t.name, kind: pointerKind, elem: t} }

func (t *typ) number() bool { return t.kind == intKind || t.kind == uintKind || t.kind == floatKind }

// is reports whether two types are identical.
func (t *typ) is(u *typ) bool { return alias(t.name) == alias(u.name) }

var aliases = strings.NewReplacer("rune", "int32", "byte", "uint8")

func alias(name string) string { return aliases.Replace(name) }

// comparable reports whether == works and never panics.
func (t *typ) comparable() bool {
	switch t.kind {
	case sliceKind, mapKind, anyKind:
		return false
	case arrayKind:
		return t.elem.comparable()
	case interfaceKind:
		return !slices.ContainsFunc(t.impl, func(i *typ) bool { return !i.comparable() })
	case structKind:
		return !slices.ContainsFunc(t.fields, func(f field) bool { return !f.t.comparable() })
	}
	return true
}

// keyable reports whether t can be the key of a map that is printed in a deterministic order.
func (t *typ) keyable() bool {
	basic := t.kind == intKind || t.kind == uintKind || t.kind == stringKind || t.kind == boolKind
	return !t.coded &&
		(basic || (t.kind == structKind || t.kind == arrayKind) && t.comparable() && t.printable() && !t.floats())
}

// floats reports whether t contains a float. NaN makes such a type a bad key.
func (t *typ) floats() bool {
	switch t.kind {
	case floatKind, interfaceKind:
		return true
	case arrayKind:
		return t.elem.floats()
	case structKind:
		return slices.ContainsFunc(t.fields, func(f field) bool { return f.t.floats() })
	}
	return false
}

// printable reports whether fmt prints values of type t without addresses.
func (t *typ) printable() bool {
	switch t.kind {
	case pointerKind:
		return false
	case sliceKind, arrayKind:
		return t.elem.printable()
	case mapKind:
		return t.key.printable() && t.elem.printable()
	case interfaceKind:
		return !slices.ContainsFunc(t.impl, func(i *typ) bool { return !i.printable() })
	case structKind:
		return !slices.ContainsFunc(t.fields, func(f field) bool { return !f.t.printable() })
	}
	return true
}
