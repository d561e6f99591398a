package random

import (
	"fmt"
	"strconv"
	"strings"
)

// one calls one of the functions at random.
func (g *generator) one(of ...func() string) string { return of[g.IntN(len(of))]() }

func pick[T any](g *generator, from []T) T { return from[g.IntN(len(from))] }

// where returns the variables in scope that satisfy ok, omitting shadowed ones.
func (g *generator) where(ok func(*variable) bool) (list []*variable) {
	seen := map[string]bool{}
	for i := len(g.vars) - 1; i >= 0; i-- {
		v := g.vars[i]
		if !seen[v.name] && ok(v) {
			list = append(list, v)
		}
		seen[v.name] = true
	}
	return list
}

// expr returns an expression of type t that has no side effects and does not panic, because Go does
// not always specify the order of variable reads and calls.
func (g *generator) expr(t *typ, depth int) string {
	if depth <= 0 || g.IntN(5) == 0 {
		if g.IntN(3) == 0 {
			return g.literal(t, depth)
		}
		return g.variable(t, depth)
	}
	if g.IntN(4) == 0 {
		if s := g.call(t, depth); s != "" {
			return s
		}
	}
	if g.IntN(6) == 0 {
		if s := g.part(t); s != "" {
			return s
		}
	}
	if g.IntN(12) == 0 {
		return fmt.Sprintf("func() %s { return %s }()", t.name, g.expr(t, depth-1))
	}
	switch t.kind {
	case boolKind:
		return g.condition(t, depth)
	case intKind, uintKind:
		return g.integer(t, depth)
	case floatKind:
		return g.float(t, depth)
	case stringKind:
		return g.text(t, depth)
	}
	return g.one(func() string { return g.literal(t, depth) }, func() string { return g.variable(t, depth) })
}

// variable returns a non-constant expression.
func (g *generator) variable(t *typ, depth int) string {
	list := g.where(func(v *variable) bool { return v.t != nil && v.t.is(t) })
	if len(list) == 0 {
		if t.kind == intKind || t.kind == uintKind || t.kind == floatKind {
			if list := g.where(func(v *variable) bool { return v.t != nil && v.t.kind == intKind }); len(list) > 0 {
				return fmt.Sprintf("%s(%s)", t.name, pick(g, list).name)
			}
		}
		return fmt.Sprintf("same%s[%s](%s)", g.suffix, t.name, g.literal(t, depth))
	}
	v := pick(g, list)
	if v.grows {
		// copy it, because aliasing would depend on its capacity
		return fmt.Sprintf("append(%s(nil), %s...)", t.name, v.name)
	}
	return v.name
}

// part returns a field, an element or a dereferenced pointer.
func (g *generator) part(t *typ) string {
	var list []string
	for _, v := range g.where(func(v *variable) bool { return v.t != nil }) {
		u, name := v.t, v.name
		if u.kind == pointerKind {
			if u.elem.is(t) {
				list = append(list, "*"+name)
			}
			u = u.elem
		}
		switch u.kind {
		case structKind:
			for _, f := range u.fields {
				if f.t.is(t) {
					list = append(list, name+"."+f.name)
				}
				if f.embedded && f.t.kind == structKind {
					for _, e := range f.t.fields {
						if e.t.is(t) && !u.has(e.name) {
							list = append(list, name+"."+e.name)
						}
					}
				}
			}
		case arrayKind:
			if v.t.kind != pointerKind && u.elem.is(t) {
				list = append(list, fmt.Sprintf("%s[%d]", name, g.IntN(u.n)))
			}
		case mapKind:
			if v.t.kind != pointerKind && u.elem.is(t) {
				list = append(list, fmt.Sprintf("%s[%s]", name, g.expr(u.key, 0)))
			}
		case sliceKind:
			if v.t.kind != pointerKind && u.elem.is(t) {
				list = append(list, fmt.Sprintf("at%s(%s, %s)", g.suffix, name, g.expr(intType, 0)))
			}
		}
	}
	if len(list) == 0 {
		return ""
	}
	return "(" + pick(g, list) + ")"
}

func (t *typ) has(name string) bool {
	for _, f := range t.fields {
		if f.name == name {
			return true
		}
	}
	return false
}

// callable returns the functions and methods that an expression may call for a result of type t.
func (g *generator) callable(t *typ) (list []*function) {
	for _, f := range g.funcs {
		if f.pure && len(f.results) == 1 && f.results[0].is(t) && g.affords(f) {
			list = append(list, f)
		}
	}
	return list
}

func (g *generator) call(t *typ, depth int) string {
	list := g.callable(t)
	if len(list) == 0 {
		return ""
	}
	f := pick(g, list)
	g.pay(f)
	return g.callOf(f, depth)
}

func (g *generator) callOf(f *function, depth int) string {
	args := g.args(f, depth)
	if f.recv == nil {
		return f.name + "(" + strings.Join(args, ", ") + ")"
	}
	recv := g.variable(f.recv, 0)
	switch g.IntN(6) {
	case 0: // a method expression
		return fmt.Sprintf("(%s).%s(%s)", f.recv.name, f.name, strings.Join(append([]string{recv}, args...), ", "))
	case 1: // a method value
		return fmt.Sprintf("func(f func(%s) %s) %s { return f(%s) }(%s.%s)",
			f.paramList(), f.results[0].name, f.results[0].name, strings.Join(args, ", "), recv, f.name)
	}
	return fmt.Sprintf("%s.%s(%s)", recv, f.name, strings.Join(args, ", "))
}

func (f *function) paramList() string {
	var names []string
	for i, p := range f.params {
		if f.variadic && i == len(f.params)-1 {
			names = append(names, "..."+p.elem.name)
			continue
		}
		names = append(names, p.name)
	}
	return strings.Join(names, ", ")
}

func (g *generator) args(f *function, depth int) (args []string) {
	for i, p := range f.params {
		if f.variadic && i == len(f.params)-1 {
			if g.IntN(3) == 0 {
				return append(args, g.expr(p, depth-1)+"...")
			}
			for range g.IntN(4) {
				args = append(args, g.expr(p.elem, depth-1))
			}
			return args
		}
		args = append(args, g.expr(p, depth-1))
	}
	return args
}

func (g *generator) condition(t *typ, depth int) string {
	compare := func(ops ...string) func() string {
		return func() string {
			u := pick(g, g.types)
			if len(ops) > 2 {
				u = pick(g, basicTypes[1:])
			}
			if !u.comparable() {
				u = intType
			}
			return fmt.Sprintf("(%s %s %s)", g.variable(u, depth-1), pick(g, ops), g.operand(u, depth-1))
		}
	}
	s := g.one(
		func() string { return fmt.Sprintf("(%s && %s)", g.expr(boolType, depth-1), g.expr(boolType, depth-1)) },
		func() string { return fmt.Sprintf("(%s || %s)", g.expr(boolType, depth-1), g.expr(boolType, depth-1)) },
		func() string { return "!" + g.expr(boolType, depth-1) },
		compare("==", "!="), compare("<", "<=", ">", ">="), compare("<", "<=", ">", ">="),
	)
	if t != boolType {
		return t.name + "(" + s + ")"
	}
	return s
}

// operand returns an expression that is valid next to an operator: struct literals are
// parenthesized, and there are no constant expressions that could overflow.
func (g *generator) operand(t *typ, depth int) string {
	if t.kind <= stringKind && g.IntN(3) == 0 {
		return g.literal(t, depth)
	}
	return "(" + g.variable(t, depth) + ")"
}

func (g *generator) integer(t *typ, depth int) string {
	x := func() string { return g.variable(t, depth-1) }
	if g.IntN(2) == 0 {
		x = func() string { return "(" + g.varying(t, depth-1) + ")" }
	}
	return g.one(
		func() string {
			return fmt.Sprintf("(%s %s %s)", x(), pick(g, []string{"+", "-", "*", "&", "|", "^", "&^"}), g.expr(t, depth-1))
		},
		func() string {
			return fmt.Sprintf("(%s %s %s)", g.operand(t, depth-1), pick(g, []string{"+", "-", "*", "&", "|", "^", "&^"}),
				x())
		},
		func() string {
			return fmt.Sprintf("(%s %s (%s | 1))", x(), pick(g, []string{"/", "%"}), g.variable(t, depth-1))
		},
		func() string { return fmt.Sprintf("(%s %s %d)", x(), pick(g, []string{"/", "%"}), 1+g.IntN(9)) },
		func() string {
			return fmt.Sprintf("(%s %s (%s %% %d))", x(), pick(g, []string{"<<", ">>"}),
				g.variable(pick(g, []*typ{uintType, basicTypes[12]}), depth-1), 1+g.IntN(70))
		},
		func() string {
			return fmt.Sprintf("(%s & (1<<(%s&%d) - 1))", x(), g.variable(intType, depth-1), pick(g, []int{3, 7, 15}))
		},
		func() string { return pick(g, []string{"-", "^"}) + "(" + x() + ")" },
		func() string {
			u := pick(g, basicTypes)
			if u.kind != intKind && u.kind != uintKind {
				u = intType
			}
			return fmt.Sprintf("%s(%s)", t.name, g.varying(u, depth-1))
		},
		func() string { return fmt.Sprintf("%s(len(%s))", t.name, g.varying(stringType, depth-1)) },
		func() string {
			return fmt.Sprintf("%s(%s, %s)", pick(g, []string{"min", "max"}), x(), g.expr(t, depth-1))
		},
	)
}

// varying is like expr but never a constant.
func (g *generator) varying(t *typ, depth int) string {
	if depth > 0 {
		switch t.kind {
		case intKind, uintKind:
			return g.integer(t, depth)
		case stringKind:
			return g.text(t, depth)
		}
	}
	return g.variable(t, depth)
}

func (g *generator) float(t *typ, depth int) string {
	return g.one(
		func() string {
			return fmt.Sprintf("(%s %s %s)", g.variable(t, depth-1), pick(g, []string{"+", "-", "*"}), g.expr(t, depth-1))
		},
		func() string { return fmt.Sprintf("(%s / %d)", g.variable(t, depth-1), 1+g.IntN(9)) },
		func() string { return fmt.Sprintf("%s(%s)", t.name, g.varying(pick(g, basicTypes[8:12]), depth-1)) },
		func() string { return "-(" + g.variable(t, depth-1) + ")" },
	)
}

// text returns a string expression whose length stays bounded under repeated concatenation.
func (g *generator) text(t *typ, depth int) string {
	s := g.one(
		func() string {
			return fmt.Sprintf("short%s(string(%s) + string(%s))", g.suffix, g.variable(t, depth-1), g.expr(t, depth-1))
		},
		func() string {
			return fmt.Sprintf("strings.%s(string(%s))", pick(g, []string{"ToUpper", "TrimSpace", "ToLower"}),
				g.expr(t, depth-1))
		},
		func() string { return fmt.Sprintf("strconv.Itoa(%s)", g.expr(intType, depth-1)) },
		func() string {
			return fmt.Sprintf("short%s(fmt.Sprint(%s))", g.suffix, g.expr(g.printableType(), depth-1))
		},
		func() string { return fmt.Sprintf("string(rune('a' + %s%%26))", g.variable(uintType, depth-1)) },
		func() string { return fmt.Sprintf("strings.Repeat(%s, 2)", strconv.Quote(pick(g, words))) },
	)
	if t != stringType {
		return t.name + "(" + s + ")"
	}
	return s
}

func (g *generator) printableType() *typ {
	for {
		if t := pick(g, g.types); t.printable() {
			return t
		}
	}
}

var words = []string{"", "a", "b", "go", "wake", "é", "x y", "0", "Q"}

func (g *generator) literal(t *typ, depth int) string {
	switch t.kind {
	case boolKind:
		return pick(g, []string{"true", "false"})
	case intKind:
		if len(g.consts) > 0 && g.IntN(5) == 0 {
			return pick(g, g.consts)
		}
		if g.IntN(3) == 0 {
			return fmt.Sprintf("(-%d)", 1+g.IntN(9))
		}
		return strconv.Itoa(g.IntN(100))
	case uintKind:
		return strconv.Itoa(g.IntN(100))
	case floatKind:
		return pick(g, []string{"0.5", "1.25", "2.0", "100.0", "0.1"})
	case stringKind:
		return strconv.Quote(pick(g, words))
	case pointerKind:
		if t.elem.kind == structKind {
			return "&" + g.literal(t.elem, depth)
		}
		return fmt.Sprintf("ref%s[%s](%s)", g.suffix, t.elem.name, g.literal(t.elem, depth))
	case interfaceKind:
		return fmt.Sprintf("%s(%s)", t.name, g.literalOf(pick(g, t.impl), depth))
	case anyKind:
		return fmt.Sprintf("any(%s)", g.literalOf(g.printableType(), depth))
	}
	return t.name + g.composite(t, depth)
}

// literalOf returns a literal with an explicit type.
func (g *generator) literalOf(t *typ, depth int) string {
	if s := g.literal(t, depth); t.kind > stringKind {
		return s
	} else {
		return t.name + "(" + s + ")"
	}
}

// composite returns the braced part of a composite literal.
func (g *generator) composite(t *typ, depth int) string {
	var parts []string
	elem := func(e *typ) string {
		if e.kind >= structKind && e.kind <= mapKind && g.IntN(2) == 0 {
			return g.composite(e, depth-1) // its type may be elided
		}
		return g.expr(e, depth-1)
	}
	switch t.kind {
	case structKind:
		keyed := g.IntN(2) == 0
		for _, f := range t.fields {
			switch {
			case !keyed:
				parts = append(parts, g.expr(f.t, depth-1))
			case g.IntN(3) > 0 || f.t.kind == pointerKind || f.t.kind == interfaceKind:
				parts = append(parts, f.name+": "+g.expr(f.t, depth-1))
			}
		}
	case arrayKind:
		for range t.n {
			parts = append(parts, elem(t.elem))
		}
	case sliceKind:
		for range g.IntN(4) {
			parts = append(parts, elem(t.elem))
		}
		if len(parts) > 0 && g.IntN(6) == 0 {
			parts[0] = "2: " + parts[0]
		}
	case mapKind:
		for i := range g.IntN(4) {
			parts = append(parts, g.key(t.key, i)+": "+elem(t.elem))
		}
	}
	return "{" + strings.Join(parts, ", ") + "}"
}

// key returns a map key that is distinct for each i.
func (g *generator) key(t *typ, i int) string {
	switch t.kind {
	case intKind, uintKind:
		return strconv.Itoa(10*i + g.IntN(10))
	case stringKind:
		return strconv.Quote(strconv.Itoa(i) + pick(g, words))
	case boolKind:
		if i > 1 {
			return "same" + g.suffix + "[" + t.name + "](true)"
		}
		return strconv.FormatBool(i == 1)
	}
	return "same" + g.suffix + "(" + g.literal(t, 0) + ")"
}
