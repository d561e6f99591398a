package random

import (
	"fmt"
	"strings"
)

// Numeric functions, which use only numbers, strings and slices of numbers, run as bytecode; see
// package calc. This file generates such functions. Anything that may panic is a statement of its
// own.

// numbers generates one numeric function.
type numbers struct {
	*generator
	of     map[string]string // types of the variables, by name
	names  []string          // of the variables in scope
	fixed  map[string]bool   // variables that must not be assigned
	loops  int               // loop depth of the current statement
	self   string            // a recursive call, or ""
	result string            // the result type, or "" if it has none

	anyStatement bool   // it may also have loopStatements
	leaves       string // the label that the next inner loop jumps to, or ""
}

// calculator is a generated numeric function.
type calculator struct {
	name   string
	params []string
	result string
}

var numberTypes = []string{
	"int", "int", "int", "uint", "int8", "int16", "int32", "int64", "uint8", "uint16", "uint32", "uint64",
	"float32", "float64", "bool",
}

func isFloat(t string) bool { return strings.HasPrefix(t, "float") }

// declareNumbers writes some numeric functions, and returns the statements that call them.
func (g *generator) declareNumbers() (calls string) {
	var known []calculator
	var b strings.Builder
	for range 1 + g.IntN(3) {
		c := calculator{name: g.name("n"), params: []string{"int"}, result: pick(g, numberTypes)}
		for range 1 + g.IntN(3) {
			t := pick(g, numberTypes)
			switch g.IntN(4) {
			case 0:
				t = "[]" + t
			case 1:
				t = "string"
			}
			c.params = append(c.params, t)
		}
		n := &numbers{generator: g, of: map[string]string{}, fixed: map[string]bool{"p0": true}, result: c.result}
		n.write(c, known)
		known = append(known, c)
		for range 3 {
			args := []string{fmt.Sprint(g.IntN(5))}
			for _, p := range c.params[1:] {
				args = append(args, g.argument(p))
			}
			fmt.Fprintf(&b, "try%s(%q, func() { fmt.Println(%s(%s)) })\n",
				g.suffix, c.name, c.name, strings.Join(args, ", "))
		}
	}
	return b.String()
}

// argument returns a constant or a literal of type t.
func (g *generator) argument(t string) string {
	elem, isSlice := strings.CutPrefix(t, "[]")
	switch {
	case isSlice:
		var list []string
		for range g.IntN(5) {
			list = append(list, g.argument(elem))
		}
		return t + "{" + strings.Join(list, ", ") + "}"
	case t == "string":
		return fmt.Sprintf("%q", pick(g, words)+pick(g, words))
	case t == "bool":
		return pick(g, []string{"true", "false"})
	case isFloat(t):
		return pick(g, []string{"0", "0.1", "0.5", "-2.25", "1e10"})
	case t[0] == 'u':
		return pick(g, []string{"0", "1", "7", "200", "255"})
	}
	return pick(g, []string{"0", "1", "-1", "9", "127", "-128"})
}

func (n *numbers) write(c calculator, known []calculator) {
	var params []string
	again := []string{"p0-1"}
	for i, p := range c.params {
		name := fmt.Sprint("p", i)
		n.declare(name, p)
		params = append(params, name+" "+p)
		if i > 0 {
			again = append(again, name)
		}
	}
	n.p("func %s(%s) %s {", c.name, strings.Join(params, ", "), c.result)
	if n.IntN(2) == 0 {
		n.self = c.name + "(" + strings.Join(again, ", ") + ")"
	}
	n.block(2+n.IntN(4), 2)
	if len(known) > 0 && n.IntN(2) == 0 {
		f := pick(n.generator, known)
		args := []string{"p0&1"}
		for _, p := range f.params[1:] {
			args = append(args, n.value(p))
		}
		n.p("x := %s(%s)\n_ = x", f.name, strings.Join(args, ", "))
		n.declare("x", f.result)
	}
	if n.self != "" {
		n.p("if p0 > 0 {\nr := %s\n_ = r", n.self)
		n.declare("r", c.result)
		n.p("return %s\n}", n.expr(c.result, 2))
		n.names = n.names[:len(n.names)-1]
	}
	n.p("return %s\n}\n", n.expr(c.result, 2))
}

func (n *numbers) declare(name, t string) {
	n.of[name] = t
	n.names = append(n.names, name)
}

// variable returns a variable of type t, or "".
func (n *numbers) variable(t string, assigned bool) string {
	var list []string
	for _, v := range n.names {
		if n.of[v] == t && !(assigned && n.fixed[v]) {
			list = append(list, v)
		}
	}
	if len(list) == 0 {
		return ""
	}
	return pick(n.generator, list)
}

// value returns a variable of type t if there is one, or else another expression.
func (n *numbers) value(t string) string {
	if v := n.variable(t, false); v != "" {
		return v
	}
	if strings.HasPrefix(t, "[]") || t == "string" {
		return n.argument(t)
	}
	if t == "bool" {
		return "(p0 > 1)"
	}
	return t + "(p0)"
}

// expr returns an expression that does not panic.
func (n *numbers) expr(t string, depth int) string {
	x := n.value(t)
	if depth == 0 || n.IntN(4) == 0 {
		return x
	}
	y := func() string {
		if n.IntN(3) == 0 && t != "bool" {
			return fmt.Sprint(1 + n.IntN(100))
		}
		return n.expr(t, depth-1)
	}
	switch t {
	case "bool":
		u := pick(n.generator, numberTypes)
		ops := []string{"==", "!=", "<", "<=", ">", ">="}
		if u == "bool" {
			return n.one(func() string { return "!" + x }, func() string {
				return "(" + x + " && " + y() + ")"
			}, func() string { return "(" + x + " != " + y() + ")" })
		}
		right := n.expr(u, depth-1)
		if n.IntN(2) == 0 {
			right = fmt.Sprint(n.IntN(100))
		}
		return fmt.Sprintf("(%s %s %s)", n.value(u), pick(n.generator, ops), right)
	case "float32", "float64":
		return n.one(
			func() string {
				return fmt.Sprintf("(%s %s %s)", x, pick(n.generator, []string{"+", "-", "*", "/"}), y())
			},
			func() string { return "-" + x },
			func() string { return t + "(" + n.value(pick(n.generator, numberTypes[:12])) + ")" },
			func() string { return t + "(" + n.value(pick(n.generator, numberTypes[12:14])) + ")" },
		)
	}
	return n.one(
		func() string {
			return fmt.Sprintf("(%s %s %s)", x, pick(n.generator, []string{"+", "-", "*", "&", "|", "^", "&^"}), y())
		},
		func() string {
			return fmt.Sprintf("(%s %s %s)", y(), pick(n.generator, []string{"+", "-", "*", "&", "|", "^", "&^"}), x)
		},
		func() string {
			return fmt.Sprintf("(%s %s %d)", x, pick(n.generator, []string{"/", "%", "<<", ">>"}), 1+n.IntN(9))
		},
		func() string {
			return fmt.Sprintf("(%s %s %s)", x, pick(n.generator, []string{"<<", ">>"}), n.value("uint8"))
		},
		func() string { return "(" + pick(n.generator, []string{"-", "^"}) + x + ")" },
		func() string { return t + "(" + n.value(pick(n.generator, numberTypes[:12])) + ")" },
		func() string {
			return fmt.Sprintf("%s(%s, %s)", pick(n.generator, []string{"min", "max"}), x, n.expr(t, depth-1))
		},
		func() string {
			if v := n.list(); v != "" {
				return t + "(len(" + v + "))"
			}
			return x
		},
	)
}

// list returns a string, slice or array variable, or "".
func (n *numbers) list() string {
	var list []string
	for _, v := range n.names {
		if t := n.of[v]; t == "string" || t[0] == '[' {
			list = append(list, v)
		}
	}
	if len(list) == 0 {
		return ""
	}
	return pick(n.generator, list)
}

func (n *numbers) block(count, depth int) {
	names := len(n.names)
	for range count {
		n.statement(depth)
	}
	n.names = n.names[:names]
}

func (n *numbers) statement(depth int) {
	if n.anyStatement && n.IntN(3) > 0 {
		n.loopStatement()
		return
	}

	t := pick(n.generator, numberTypes)
	if depth > 0 && n.IntN(2) == 0 {
		n.nested(depth - 1)
		return
	}
	v, name := n.variable(t, true), n.name("v")
	if v == "" || n.IntN(4) == 0 {
		switch n.IntN(5) {
		case 0:
			n.p("var %s [%d]%s\n_ = %[1]s", name, 1+n.IntN(6), t)
			n.declare(name, "[0]"+t)
		case 1:
			n.p("%s := make([]%s, %s&7)\n_ = %[1]s", name, t, n.value("int"))
			n.declare(name, "[]"+t)
		default:
			n.p("%s := %s\n_ = %[1]s", name, n.expr(t, 3))
			n.declare(name, t)
		}
		return
	}
	list := n.list()
	elem := ""
	if list != "" {
		elem = n.of[list][strings.IndexByte(n.of[list], ']')+1:]
		if elem == "string" {
			elem = "uint8"
		}
	}
	switch k := n.IntN(10); {
	case k < 2 && list != "" && n.of[list] != "string" && strings.HasPrefix(list, "v"):
		// only those that it has allocated
		n.p("%s[%s&3] = %s", list, n.value("int"), n.expr(elem, 2))
	case k < 4 && list != "":
		if w := n.variable(elem, true); w != "" {
			n.p("%s = %s[%s]", w, list,
				pick(n.generator, []string{n.value("int") + "&1", n.value("uint8") + "%5", n.value("int")}))
		}
	case k == 4 && list != "" && n.of[list][:2] != "[0" && !n.fixed[list]:
		n.p("if len(%s) > 0 {\n%[1]s = %[1]s[%s]\n}",
			list, pick(n.generator, []string{"1:", ":len(" + list + ")-1", "len(" + list + ")/2:", ":1"}))
	case k == 5 && t != "bool" && !isFloat(t):
		n.p("%s %s= %s", v, pick(n.generator, []string{"/", "%"}), n.value(t))
	case k == 6 && t != "bool" && !isFloat(t):
		n.p("%s %s= %s", v, pick(n.generator, []string{"<<", ">>"}), n.value("int"))
	case k == 7 && t != "bool":
		n.p("%s%s", v, pick(n.generator, []string{"++", "--"}))
	case k == 8:
		if w := n.variable(t, true); w != v {
			n.p("%s, %s = %[2]s, %s", v, w, n.expr(t, 1))
		}
	default:
		n.p("%s = %s", v, n.expr(t, 3))
	}
}

// nested writes a compound statement.
func (n *numbers) nested(depth int) {
	k := n.IntN(6)
	if n.loops == 2 && k > 0 {
		k = 0
	}
	if k == 0 {
		n.p("if %s {", n.expr("bool", 2))
		n.block(1+n.IntN(2), depth)
		switch {
		case n.loops > 0 && n.IntN(3) == 0:
			n.p("%s", pick(n.generator, []string{"break", "continue"}))
		case n.result != "" && n.IntN(4) == 0:
			n.p("return %s", n.expr(n.result, 1))
		case n.IntN(2) == 0:
			n.p("} else {")
			n.block(1, depth)
		}
		n.p("}")
		return
	}
	i, e, names := n.name("i"), n.name("e"), len(n.names)
	list := n.list()
	switch {
	case k == 1 && list != "" && n.of[list] == "string":
		n.p("for %s, %s := range %s {\n_, _ = %[1]s, %[2]s", i, e, list)
		n.declare(e, "int32")
	case k <= 2 && list != "" && n.of[list] != "string":
		n.p("for %s, %s := range %s {\n_, _ = %[1]s, %[2]s", i, e, list)
		n.declare(e, n.of[list][strings.IndexByte(n.of[list], ']')+1:])
	case k == 3 && list != "":
		n.p("for %s := 0; %[1]s < len(%s); %[1]s++ {", i, list)
	case k == 4:
		n.p("for %s := %d; %[1]s > %[3]s&3; %[1]s-- {", i, 1+n.IntN(6), n.value("int"))
	default:
		n.p("for %s := range %d {", i, 1+n.IntN(6))
	}
	n.p("_ = %s", i)
	n.declare(i, "int")
	n.fixed[i] = true
	n.loops++
	n.block(1+n.IntN(3), depth)
	n.loops--
	n.names = n.names[:names]
	n.p("}")
}
