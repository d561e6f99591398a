package random

import (
	"fmt"
	"slices"
	"strings"
)

// statements writes n statements in a new scope, with blocks nested up to depth.
func (g *generator) statements(n, depth int) {
	vars, scope := len(g.vars), g.scope
	g.scope = vars
	for range n {
		g.cost += g.mult
		g.statement(depth)
	}
	g.vars, g.scope = g.vars[:vars], scope
}

func (g *generator) statement(depth int) {
	simple := []func(){g.declare, g.declare, g.declare, g.assign, g.assign, g.change, g.grow}
	if !g.pure {
		simple = append(simple, g.print, g.print, g.print, g.effect, g.effect, g.risk)
	}
	if depth <= 0 || g.cost > maxCost/2 {
		pick(g, simple)()
		return
	}
	blocks := []func(int){g.branch, g.branch, g.count, g.rangeOver, g.rangeOver, g.choose, g.typeSwitch, g.labelled}
	if !g.pure {
		if g.reflects {
			blocks = append(blocks, g.reflected, g.reflected, g.reflected)
		}
		blocks = append(blocks, g.closures, g.deferred, g.concurrent, g.selected, g.pointers, g.generic, g.errors,
			g.iterate, g.sorted, g.mapped, g.values, g.copies, g.changed)
	}
	if g.IntN(5) < 2 {
		pick(g, blocks)(depth)
		return
	}
	pick(g, simple)()
}

func (g *generator) block(n, depth int) {
	g.statements(1+g.IntN(n), depth-1)
}

// times writes statements that run n times.
func (g *generator) times(n int, body func()) {
	mult := g.mult
	g.mult *= n
	g.loop++
	body()
	g.loop--
	g.mult = mult
}

func (g *generator) declare() {
	t := pick(g, g.types)
	v := &variable{name: g.name("v"), t: t}
	value := g.expr(t, 3)
	if outer := g.vars[:g.scope]; len(outer) > 0 && g.IntN(8) == 0 {
		if o := pick(g, outer); o.name[0] == 'v' &&
			!slices.ContainsFunc(g.vars[g.scope:], func(u *variable) bool { return u.name == o.name }) {
			v.name = o.name // shadows it
		}
	}
	switch {
	case t.kind == sliceKind && g.IntN(2) == 0:
		v.grows = true
		g.p("var %s %s", v.name, t.name)
	case t.kind == sliceKind || t.kind == mapKind:
		v.own = true
		g.p("%s := %s", v.name, g.literal(t, 2))
	case g.IntN(4) == 0 && t.kind != pointerKind && t.kind != interfaceKind:
		g.p("var %s %s", v.name, t.name)
	default:
		g.p("var %s %s = %s", v.name, t.name, value)
	}
	g.p("_ = %s", v.name)
	g.vars = append(g.vars, v)
}

// assignable reports whether the current function may assign to v. A pure function may assign only
// to variables that no other can see.
func (g *generator) assignable(v *variable) bool {
	return v.t != nil && !v.fixed && !v.grows && (!g.pure || strings.HasPrefix(v.name, "v"))
}

func (g *generator) assign() {
	list := g.where(g.assignable)
	if len(list) == 0 {
		return
	}
	v := pick(g, list)
	if w := pick(g, list); g.IntN(4) == 0 && v != w {
		g.p("%s, %s = %s, %s", v.name, w.name, g.expr(v.t, 2), g.expr(w.t, 2))
		return
	}
	if v.t.kind == sliceKind || v.t.kind == mapKind {
		v.own = false
	}
	g.p("%s = %s", v.name, g.expr(v.t, 3))
}

// change assigns to part of a variable, or uses an assignment operator.
func (g *generator) change() {
	list := g.where(g.assignable)
	if len(list) == 0 {
		return
	}
	v := pick(g, list)
	t, name := v.t, v.name
	if t.kind == pointerKind && !g.pure {
		t, name = t.elem, "(*"+name+")"
	}
	switch t.kind {
	case structKind:
		f := pick(g, t.fields)
		t, name = f.t, name+"."+f.name
	case arrayKind:
		t, name = t.elem, fmt.Sprintf("%s[%d]", name, g.IntN(t.n))
	case mapKind:
		if !v.own {
			return
		}
		t, name = t.elem, fmt.Sprintf("%s[%s]", name, g.expr(t.key, 1))
	case sliceKind:
		if !v.own {
			return
		}
		g.p("if len(%s) > 0 { %s[len(%s)-1] = %s }", name, name, name, g.expr(t.elem, 2))
		return
	}
	switch {
	case (t.kind == intKind || t.kind == uintKind) && g.IntN(2) == 0:
		g.p("%s %s %s", name, pick(g, []string{"+=", "-=", "*=", "|=", "&=", "^=", "&^="}), g.expr(t, 2))
	case (t.kind == intKind || t.kind == uintKind) && g.IntN(3) == 0:
		g.p("%s %s %d", name, pick(g, []string{"<<=", ">>=", "/=", "%="}), 1+g.IntN(6))
	case t.number() && g.IntN(2) == 0:
		g.p("%s%s", name, pick(g, []string{"++", "--"}))
	case t.kind == stringKind && g.IntN(2) == 0:
		g.p("%s += %s", name, g.literal(t, 0))
	default:
		g.p("%s = %s", name, g.expr(t, 2))
	}
}

func (g *generator) grow() {
	list := g.where(func(v *variable) bool { return v.grows })
	if len(list) == 0 {
		return
	}
	v := pick(g, list)
	if g.IntN(3) == 0 {
		g.p("%s = append(%s, %s, %s)", v.name, v.name, g.expr(v.t.elem, 1), g.expr(v.t.elem, 1))
		return
	}
	g.p("%s = append(%s, %s)", v.name, v.name, g.expr(v.t.elem, 2))
}

func (g *generator) print() {
	switch g.IntN(8) {
	case 0:
		t := g.printableType()
		g.p("fmt.Printf(\"%s\\n\", %s)", pick(g,
			[]string{"%+v", "%#v", "%T", "%v|%[1]T", "%6v|", "%s", "%q", "%x", "%d", "%05d", "%.2f"}), g.expr(t, 2))
	case 1:
		if list := g.where(func(v *variable) bool {
			return v.t != nil && v.t.kind == pointerKind && v.t.elem.kind >= structKind && v.t.elem.kind <= mapKind &&
				v.t.elem.printable()
		}); len(list) > 0 {
			g.p("fmt.Println(%s)", pick(g, list).name)
			return
		}
		fallthrough
	default:
		var args []string
		for range 1 + g.IntN(3) {
			args = append(args, g.expr(g.printableType(), 3))
		}
		g.p("fmt.Println(%s)", strings.Join(args, ", "))
	}
}

// effect calls a function that may have side effects.
func (g *generator) effect() {
	var list []*function
	for _, f := range g.funcs {
		if !f.pure && g.affords(f) {
			list = append(list, f)
		}
	}
	if len(list) == 0 {
		return
	}
	f := pick(g, list)
	g.pay(f)
	var names []string
	for _, t := range f.results {
		v := &variable{name: g.name("v"), t: t}
		names = append(names, v.name)
		defer func() { g.vars = append(g.vars, v) }()
	}
	call := f.name
	if f.recv != nil {
		recv := g.variable(f.recv, 0)
		if f.recv.kind == pointerKind && strings.Contains(recv, "(") {
			recv = "(" + recv + ")"
		}
		call = recv + "." + f.name
	}
	g.p("%s := %s(%s)", strings.Join(names, ", "), call, strings.Join(g.args(f, 2), ", "))
	g.p("%s = %s", strings.TrimSuffix(strings.Repeat("_, ", len(names)), ", "), strings.Join(names, ", "))
}

// risk writes a statement whose only operation may panic.
func (g *generator) risk() {
	if g.IntN(3) > 0 {
		return
	}
	i := g.name("v")
	g.p("%s := %s", i, g.variable(intType, 1))
	g.p("_ = %s", i)
	t := pick(g, g.types)
	statement := g.one(
		func() string { return fmt.Sprintf("s := %s; fmt.Println(len(s[%s:]))", g.literal(sliceOf(t), 1), i) },
		func() string { return fmt.Sprintf("s := %s; s[%s] = s[0]", g.literal(sliceOf(t), 1), i) },
		func() string { return fmt.Sprintf("s := %s; fmt.Println(s[:%s])", g.variable(stringType, 1), i) },
		func() string { return fmt.Sprintf("z := %s %% 3; fmt.Println(10 / z, 10 %% z)", i) },
		func() string { return fmt.Sprintf("var m map[int]int; m[%s]++", i) },
		func() string { return fmt.Sprintf("var x any = %s; fmt.Println(x.(string))", i) },
		func() string { return fmt.Sprintf("var p *pair%s[int, int]; fmt.Println(p.Val, %s)", g.suffix, i) },
		func() string { return fmt.Sprintf("panic(fmt.Sprint(\"own \", %s))", i) },
		func() string { return fmt.Sprintf("panic(code%s(%s))", g.suffix, i) },
	)
	g.p("try%s(%q, func() { %s })", g.suffix, i, statement)
}

func (g *generator) branch(depth int) {
	if g.IntN(3) == 0 {
		v := &variable{name: g.name("v"), t: pick(g, basicTypes)}
		g.p("if %s := %s; (%s) {", v.name, g.varying(v.t, 2), g.conditionWith(v))
		g.vars = append(g.vars, v)
		g.block(3, depth)
		g.vars = g.vars[:len(g.vars)-1]
	} else {
		g.p("if (%s) {", g.expr(boolType, 3))
		g.block(3, depth)
	}
	if g.loop > 0 && g.IntN(3) == 0 {
		g.p("%s", pick(g, []string{"break", "continue"}))
	} else if g.results != nil && g.IntN(4) == 0 {
		// a new block, because the previous one may shadow variables
		g.p("}\nif (%s) {", g.expr(boolType, 1))
		g.returns()
	}
	switch g.IntN(4) {
	case 0:
		g.p("} else {")
		g.block(3, depth)
	case 1:
		g.p("} else if (%s) {", g.expr(boolType, 2))
		g.block(2, depth)
	}
	g.p("}")
}

func (g *generator) conditionWith(v *variable) string {
	g.vars = append(g.vars, v)
	defer func() { g.vars = g.vars[:len(g.vars)-1] }()
	return fmt.Sprintf("%s == %s || %s", v.name, v.name, g.expr(boolType, 2))
}

func (g *generator) count(depth int) {
	n := 1 + g.IntN(5)
	v := &variable{name: g.name("v"), t: intType, fixed: true}
	switch g.IntN(5) {
	case 0:
		g.p("for %s := range %d {", v.name, n)
	case 4:
		v.t = pick(g, basicTypes[19:22])
		g.p("for %s := range %s(%d) {\ntyped%s(%[1]s, %[2]q)", v.name, v.t.name, n, g.suffix)
	case 1:
		g.p("for %s, z := %d, 0; %s > 0; %s, z = %s-1, z+1 {", v.name, n, v.name, v.name, v.name)
		g.p("_ = z")
	case 2:
		v.t = pick(g, slices.Concat(basicTypes[8:16], basicTypes[19:22]))
		g.p("for %s := %s(0); %s < %d; %s++ {\ntyped%s(%[1]s, %[2]q)", v.name, v.t.name, v.name, n, v.name, g.suffix)
	default:
		g.p("for %s := 0; %s < %d; %s++ {", v.name, v.name, n, v.name)
	}
	g.p("_ = %s", v.name)
	g.vars = append(g.vars, v)
	g.times(n, func() { g.block(4, depth) })
	g.vars = g.vars[:len(g.vars)-1]
	g.p("}")
}

func (g *generator) rangeOver(depth int) {
	k, v := &variable{name: g.name("v"), t: intType}, &variable{name: g.name("v")}
	over := pick(g, g.types)
	switch over.kind {
	case sliceKind, arrayKind:
		v.t = over.elem
	default:
		if over.kind != stringKind || over.coded {
			over = stringType
		}
		v.t = basicTypes[17]
	}
	value := "(" + g.literal(over, 3) + ")"
	if g.IntN(2) == 0 {
		value = g.variable(over, 1)
		if over.kind == stringKind { // the loop may lengthen it on every run
			value = fmt.Sprintf("%s(short%s(string(%s)))", over.name, g.suffix, value)
		}
	}
	switch g.IntN(4) {
	case 0:
		g.p("for %s := range %s {", k.name, value)
		v = k
	case 1:
		g.p("for _, %s := range %s {", v.name, value)
		k = v
	default:
		g.p("for %s, %s := range %s {", k.name, v.name, value)
	}
	g.p("_, _ = %s, %s", k.name, v.name)
	g.vars = append(g.vars, k, v)
	g.times(4, func() { g.block(4, depth) })
	g.vars = g.vars[:len(g.vars)-2]
	g.p("}")
}

func (g *generator) choose(depth int) {
	t := pick(g, basicTypes[1:])
	tag := g.varying(t, 2)
	if t.kind == floatKind || g.IntN(3) == 0 {
		g.p("switch {")
		for range 1 + g.IntN(3) {
			g.p("case %s:", g.expr(boolType, 2))
			g.block(2, depth)
		}
	} else {
		if t.kind != stringKind && g.IntN(2) == 0 {
			tag += " % 4"
		}
		g.p("switch (%s) {", tag)
		for i := range 1 + g.IntN(4) {
			g.p("case %s, %s:", g.caseOf(t, 2*i), g.caseOf(t, 2*i+1))
			g.block(2, depth)
			if g.IntN(5) == 0 {
				g.p("fallthrough\ncase %s:", g.caseOf(t, 50+i))
				g.block(2, depth)
			}
		}
	}
	if g.IntN(2) == 0 {
		g.p("default:")
		g.block(2, depth)
	}
	g.p("}")
}

func (g *generator) caseOf(t *typ, i int) string {
	if t.kind == stringKind {
		if i < len(words) {
			return fmt.Sprintf("%q", words[i])
		}
		return fmt.Sprintf("%q", fmt.Sprint("case", i))
	}
	return fmt.Sprint(i)
}

func (g *generator) typeSwitch(depth int) {
	x := g.name("v")
	g.p("switch %s := any(%s).(type) {", x, g.variable(pick(g, g.types), 2))
	seen := map[string]bool{}
	for range 1 + g.IntN(4) {
		t := pick(g, g.types)
		if seen[alias(t.name)] || t.kind == anyKind {
			continue
		}
		seen[alias(t.name)] = true
		g.p("case %s:\n_ = %s\n{", t.name, x)
		g.vars = append(g.vars, &variable{name: x, t: t})
		g.block(2, depth)
		g.p("}")
		g.vars = g.vars[:len(g.vars)-1]
	}
	g.p("case nil, error:\n_ = %s\ndefault:\n_ = %s", x, x)
	g.block(2, depth)
	g.p("}")
}

func (g *generator) labelled(depth int) {
	l, i, j := g.name("l"), g.name("v"), g.name("v")
	n := 1 + g.IntN(3)
	g.p("%s:\nfor %s := range %d {\nfor %s := range 3 {\n_, _ = %s, %s", l, i, n, j, i, j)
	g.vars = append(g.vars, &variable{name: i, t: intType}, &variable{name: j, t: intType})
	g.times(3*n, func() {
		g.p("{")
		g.block(2, depth-1)
		g.p("}\nif (%s) { %s %s }", g.expr(boolType, 2), pick(g, []string{"continue", "break"}), l)
		g.block(2, depth-1)
	})
	g.vars = g.vars[:len(g.vars)-2]
	g.p("}\n}")
}
