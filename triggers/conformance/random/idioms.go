package random

import "fmt"

// Each idiom is a common pattern of statements, with random expressions in it.

// closures creates closures in a loop and calls them afterward.
func (g *generator) closures(depth int) {
	fs, i, t := g.name("v"), g.name("v"), pick(g, basicTypes)
	sum := &variable{name: g.name("v"), t: t}
	g.p("var %s []func(%s) %s", fs, t.name, t.name)
	g.p("%s := %s", sum.name, g.variable(t, 1))
	g.p("for %s := range 3 {\n_ = %s", i, i)
	g.vars = append(g.vars, &variable{name: i, t: intType}, sum)
	g.times(3, func() {
		loop := g.loop
		g.loop = 0 // break and continue cannot leave the closure
		results := g.results
		g.results = []*typ{t}
		g.p("%s = append(%s, func(y %s) %s {", fs, fs, t.name, t.name)
		g.vars = append(g.vars, &variable{name: "y", t: t})
		g.p("{")
		g.block(3, depth-1)
		g.p("}\n%s = %s", sum.name, g.expr(t, 2))
		g.p("return %s\n})", g.expr(t, 2))
		g.vars = g.vars[:len(g.vars)-1]
		g.loop, g.results = loop, results
	})
	g.vars = g.vars[:len(g.vars)-2]
	g.p("}\nfor _, f := range %s {\nr := f(%s)\nfmt.Println(r, %s)\n}", fs, g.expr(t, 1), sum.name)
	g.vars = append(g.vars, sum)
}

// deferred defers calls in a loop that modify a named result.
func (g *generator) deferred(depth int) {
	t := pick(g, basicTypes)
	i, r := g.name("v"), &variable{name: g.name("v"), t: t}
	g.p("fmt.Println(func() (%s %s) {", r.name, t.name)
	g.vars = append(g.vars, r, &variable{name: i, t: intType})
	g.p("for %s := range 3 {\ndefer func(x %s) {\nif e := recover(); e != nil { fmt.Println(\"recovered\", e) }\n%s = %s\nfmt.Println(%s, x)\n}(%s)",
		i, t.name, r.name, g.expr(t, 2), i, g.expr(t, 2))
	loop, results := g.loop, g.results
	g.times(3, func() {
		g.loop, g.results = 0, nil
		g.block(2, depth-1)
	})
	g.loop, g.results = loop, results
	g.p("}")
	g.vars = g.vars[:len(g.vars)-1]
	if g.IntN(2) == 0 {
		g.p("if (%s) { panic(%s) }", g.expr(boolType, 1), g.expr(stringType, 1))
	}
	g.p("return %s\n}())", g.expr(t, 2))
	g.vars = g.vars[:len(g.vars)-1]
}

// concurrent starts goroutines that each write their own element.
func (g *generator) concurrent(int) {
	out, i, t := g.name("v"), g.name("v"), g.printableType()
	g.p("%s := make([]%s, 4)\nvar wg%s sync.WaitGroup\nfor %s := range %s {", out, t.name, out, i, out)
	g.vars = append(g.vars, &variable{name: i, t: intType})
	g.p("wg%s.Add(1)\ngo func() {\ndefer wg%s.Done()\ndefer func() { recover() }()\n%s[%s] = %s\n}()\n}\nwg%s.Wait()\nfmt.Println(%s)", out, out, out, i, g.expr(t, 2), out, out)
	g.vars = g.vars[:len(g.vars)-1]
}

// selected sends on a channel and selects with exactly one case ready.
func (g *generator) selected(int) {
	c, t := g.name("v"), g.printableType()
	g.p("%s, quit%s := make(chan %s, %d), make(chan struct{})\ngo func() {\ndefer func() {\nrecover()\nclose(%s)\n<-quit%s\n}()\nfor range 3 { %s <- %s }\n}()",
		c, c, t.name, g.IntN(3), c, c, c, g.expr(t, 2))
	g.p("for n := 0; ; n++ {\nvar none chan int\nselect {\ncase x, ok := <-%s:\nfmt.Println(n, x, ok)\nif ok { continue }\ncase <-none:\nfmt.Println(\"never\")\n}\nbreak\n}\nclose(quit%s)", c, c)
}

// pointers modifies variables through pointers.
func (g *generator) pointers(int) {
	t := pick(g, g.types)
	v := &variable{name: g.name("v"), t: t}
	p := &variable{name: g.name("v"), t: pointerTo(t)}
	g.p("%s := %s\n%s := &%s\n*%s = %s", v.name, g.variable(t, 2), p.name, v.name, p.name, g.expr(t, 2))
	if t.printable() {
		g.p("fmt.Println(%s, *%s, %s == &%s)", v.name, p.name, p.name, v.name)
	}
	g.p("_ = %s", p.name)
	if t.kind != sliceKind && t.kind != mapKind {
		g.vars = append(g.vars, v, p)
	}
}

// generic uses the generic types and functions of the helpers.
func (g *generator) generic(int) {
	s, t, u := g.name("v"), g.printableType(), g.printableType()
	g.p("var %s stack%s[pair%s[string, %s]]", s, g.suffix, g.suffix, t.name)
	for range 1 + g.IntN(3) {
		g.p("%s.push(pair%s[string, %s]{%s, %s})", s, g.suffix, t.name, g.expr(stringType, 1), g.expr(t, 2))
	}
	g.p("for i, x := range %s.all {\nif (%s) { break }\nfmt.Println(i, x.Key, x.Val)\n}", s, g.expr(boolType, 1))
	g.p("fmt.Println(map%s(%s, func(item %s) %s { _ = item; return %s }))",
		g.suffix, g.literal(sliceOf(t), 2), t.name, u.name, g.expr(u, 2))
}

// values stores functions and method values in a map and defers them. Some recover.
func (g *generator) values(int) {
	t, m, s := pick(g, basicTypes), g.name("v"), g.name("v")
	g.p("%s := stack%s[%s]{}\n%s := map[string]func(%s){\"push\": %s.push, \"guard\": guard%s[%s](%q),",
		s, g.suffix, t.name, m, t.name, s, g.suffix, t.name, m)
	g.vars = append(g.vars, &variable{name: "x", t: t})
	g.p("\"own\": func(x %s) { _ = x; fmt.Println(%s, %s, recover()) },\n}", t.name, g.expr(t, 2), g.expr(t, 1))
	g.vars = g.vars[:len(g.vars)-1]
	for range 2 + g.IntN(2) {
		g.p("func() {")
		for range 1 + g.IntN(3) {
			g.p("defer %s[%q](%s)", m, pick(g, []string{"push", "guard", "own"}), g.expr(t, 2))
		}
		g.p("defer guard%s[%s](\"last\")(%s)", g.suffix, t.name, g.expr(t, 1))
		if g.IntN(2) == 0 {
			g.p("panic(%s)", g.expr(pick(g, basicTypes), 1))
		}
		g.p("}()")
	}
	g.p("(*stack%s[%s]).push(&%s, %s)\nfmt.Println(%s.items)", g.suffix, t.name, s, g.expr(t, 1), s)
}

// changed reads a variable in statements whose calls modify it. The variable must not be converted
// to an interface there, because the time of that copy depends on the Go compiler's inlining.
func (g *generator) changed(int) {
	t, v, set := g.printableType(), g.name("v"), g.name("v")
	g.p("%s := %s\n%s := func() int { %s = %s; return %d }", v, g.literalOf(t, 2), set, v, g.literalOf(t, 2), g.IntN(9))
	a, b, c := g.name("v"), g.name("v"), g.name("v")
	g.p("%s, %s, %s := %s, %s(), %s\nfmt.Println(%s, %s, %s)\n%s = %s", a, b, c, v, set, v, a, b, c, v, g.literalOf(t, 2))
	g.p("fmt.Println(func() (%s, int) { return %s, %s() }())\n%s = %s", t.name, v, set, v, g.literalOf(t, 2))
	g.p("%s = len([]%s{%s}) + %s()\nfmt.Println(%s, %s, %s)", b, t.name, v, set, a, b, c)
}

// copies modifies copies of structs, arrays and subslices.
func (g *generator) copies(int) {
	t, u := pick(g, basicTypes), pick(g, basicTypes)
	x, y, z, s, part := g.name("v"), g.name("v"), g.name("v"), g.name("v"), g.name("v")
	g.p("{\ntype local struct {\nA %s\nB [2]%s\n}", t.name, u.name)
	g.p("%s := struct {\nA %s\nB [2]%s\n}{%s, [2]%s{%s, %s}}",
		x, t.name, u.name, g.expr(t, 2), u.name, g.expr(u, 1), g.expr(u, 2))
	g.p("%s := local(%s)\n%s := %s\n%s.B[%d] = %s", y, x, z, y, z, g.IntN(2), g.expr(u, 2))
	g.p("fmt.Println(%s, %s, %s, %s == %s, %s == %s, %s.B == %s.B)", x, y, z, x, y, y, z, y, z)
	g.p("%s := []%s{%s, %s, %s, %s}", s, t.name, g.expr(t, 1), g.expr(t, 1), g.expr(t, 2), g.expr(t, 1))
	g.p("%s := %s[1:2:%d]\n%s = append(%s, %s)\n%s[0] = %s",
		part, s, 2+g.IntN(3), part, part, g.expr(t, 1), part, g.expr(t, 2))
	g.p("fmt.Println(copy(%s[%d:], %s), %s, %s, len(%s))\n}", s, g.IntN(4), s, s, part, part)
}

// errors wraps errors in a loop and searches the chain.
func (g *generator) errors(int) {
	e := g.name("v")
	g.p("var %s error = code%s(%s)\nbase%s := %s", e, g.suffix, g.variable(intType, 1), e, e)
	g.p("for i := range %d { %s = fmt.Errorf(\"step %%d: %%w\", i, %s) }", 1+g.IntN(3), e, e)
	if g.IntN(2) == 0 {
		g.p("%s = errors.Join(%s, errors.New(%s))", e, e, g.expr(stringType, 1))
	}
	g.p("var c%s code%s\nfmt.Println(%s, errors.Is(%s, base%s), errors.As(%s, &c%s), int(c%s))",
		e, g.suffix, e, e, e, e, e, e)
}

// iterate ranges over a function, and may exit early.
func (g *generator) iterate(depth int) {
	seq, t := g.name("v"), pick(g, basicTypes)
	g.p("%s := func(yield func(int, %s) bool) {\nfor i := range 4 {\nif !yield(i, %s) { fmt.Println(\"left\"); return }\n}\n}", seq, t.name, g.expr(t, 2))
	k, v := g.name("v"), g.name("v")
	g.p("for %s, %s := range %s {\n_, _ = %s, %s", k, v, seq, k, v)
	g.vars = append(g.vars, &variable{name: k, t: intType}, &variable{name: v, t: t})
	g.times(4, func() { g.block(3, depth) })
	g.vars = g.vars[:len(g.vars)-2]
	g.p("}")
}

// sorted sorts structs by a field, sometimes with side effects in the comparison.
func (g *generator) sorted(depth int) {
	s, t := g.name("v"), pick(g, basicTypes[1:])
	if t.kind == floatKind {
		t = intType
	}
	g.p("%s := []pair%s[%s, int]{", s, g.suffix, t.name)
	for i := range 4 {
		g.p("{%s, %d},", g.expr(t, 2), i)
	}
	n := 2 + g.IntN(20) // longer slices use a different algorithm
	g.p("}\nfor i := range %d { %s = append(%s, pair%s[%s, int]{%s[i*7%%4].Key, i}) }", n, s, s, g.suffix, t.name, s)
	g.p("sort.%s(%s, func(i, j int) bool {", pick(g, []string{"Slice", "SliceStable"}), s)
	if g.IntN(2) == 0 {
		loop, results := g.loop, g.results
		g.vars = append(g.vars, &variable{name: "i", t: intType}, &variable{name: "j", t: intType})
		g.times(4*n, func() {
			g.loop, g.results = 0, []*typ{boolType}
			g.block(2, depth-1)
		})
		g.vars = g.vars[:len(g.vars)-2]
		g.loop, g.results = loop, results
	}
	g.p("return uint(i) < %d && uint(j) < %d && %s[i].Key %s %s[j].Key\n})\nfmt.Println(%s)",
		n, n, s, pick(g, []string{"<", ">"}), s, s)
}

// mapped groups values in a map and ranges over it in key order.
func (g *generator) mapped(int) {
	m, t := g.name("v"), g.printableType()
	g.p("%s := map[string][]%s{}\nfor i, w := range strings.Fields(%q) {\n_ = i",
		m, t.name, pick(g, []string{"a b a c b a", "x y", "go is go"}))
	g.vars = append(g.vars, &variable{name: "i", t: intType, fixed: true}, &variable{name: "w", t: stringType, fixed: true})
	g.p("%s[w] = append(%s[w], %s)\n}", m, m, g.expr(t, 2))
	g.vars = g.vars[:len(g.vars)-2]
	keys := fmt.Sprint("keys", m)
	g.p("var %s []string\nfor k, l := range %s {\nif len(l) > 2 { delete(%s, k); continue }\n%s = append(%s, k)\n}\nsort.Strings(%s)", keys, m, m, keys, keys, keys)
	g.p("for _, k := range %s {\nif l, ok := %s[k]; ok { fmt.Println(k, len(l), l) }\n}", keys, m)
}

var verbs = []string{"d", "s", "q", "x", "X", "5v", "-9v", "08d", "t", "g", "8.3f", "c", "U", "#x", "+q", " x", "e", "o"}

// reflected passes a value to a package that inspects it by reflection.
func (g *generator) reflected(int) {
	t := g.printableType()
	v := g.literalOf(t, 2)
	if g.IntN(2) == 0 {
		v = g.variable(t, 2)
	}
	switch g.IntN(9) {
	case 0, 1:
		g.p("json%s(%s)", g.suffix, v)
	case 4, 5:
		g.p("{\nvar x any = %s\nfmt.Printf(\"%%T %%v %%+v %%#v %%%s %%%s\\n\", x, x, x, x, x, x)\n}",
			v, pick(g, verbs), pick(g, verbs))
	case 6, 7: // usually an error
		other := g.printableType()
		g.p("{\nx, y := %s, %s\nb, _ := json.Marshal(map[string]any{%q: y})\nfmt.Println(json.Unmarshal(b, &x), x)\n",
			v, g.literalOf(other, 2), pick(g, []string{"F0", "f1", "a"}))
		g.p("b, _ = json.Marshal(y)\nfmt.Println(json.Unmarshal(b, &x), x)\n}")
	case 2:
		g.p("log%s(%s)", g.suffix, v)
	case 3:
		g.p("{\nvar x %s\nb, _ := json.Marshal(%s)\nfmt.Println(json.Unmarshal(b, &x), x)\n}", t.name, v)
	default:
		text := "{{.}} {{printf \"%v\" .}}"
		switch t.kind {
		case structKind:
			text += " {{." + pick(g, t.fields).name + "}}"
		case sliceKind, arrayKind, mapKind:
			text += " {{range $k, $v := .}}{{$k}}={{$v}} {{else}}none{{end}}{{len .}}"
		default:
			text += " {{if .}}yes{{else}}no{{end}}"
		}
		g.p("template%s(%q, %s)", g.suffix, text, v)
	}
}
