// Package random generates random Go programs that are well typed, terminate quickly, and have
// output that the language specifies.
//
// [Program] is the only entry point. A program declares types, functions and methods that use each
// other, and calls them from a function Run, which prints the results. Unspecified behavior is
// avoided by construction. Expressions have no side effects and do not panic, so their evaluation
// order does not matter. Anything that has effects or may panic is a statement of its own. No slice
// is written to if an unspecified capacity decides whether it shares an array with another. Each
// function has a cost estimate, which keeps nested calls in loops bounded. themes.go adds functions
// that concentrate on one part of the language each.
package random

import (
	"fmt"
	"go/format"
	"math/rand/v2"
	"strings"
)

// Program returns a file of package main with the function RunSUFFIX. All its declarations end in
// the suffix, so that several programs can be compiled as one package. The same seed gives the same
// program.
func Program(seed uint64, suffix string) (string, error) {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, 0)), suffix: suffix, types: basicTypes, mult: 1}
	g.reflects = g.IntN(3) == 0
	more, reflecting := "", ""
	if g.reflects {
		more, reflecting = "\"encoding/json\"\n\"log/slog\"\n\"text/template\"\n", reflectingHelpers
	}
	g.p("package main\n\nimport (\n\"errors\"\n\"fmt\"\nhtml \"html/template\"\n\"io/fs\"\n\"sort\"\n\"strconv\"\n\"strings\"\n\"sync\"\n\"time\"\n%s)\n", more+loopImports+themeImports)
	g.p("%s", strings.ReplaceAll(helpers+loopHelpers+reflecting, "QQ", suffix))
	g.declareTypes()
	g.declareGlobals()
	for range 3 + g.IntN(5) {
		g.declareFunction(nil)
		if g.IntN(4) == 0 {
			g.declareRecursive()
		}
	}
	g.run(g.declareNumbers() + g.declareLoops() + g.declareThemes())
	text, err := format.Source([]byte(g.out.String()))
	if err != nil {
		return g.out.String(), err
	}
	return string(text), nil
}

// helpers are declared in every program.
const helpers = `var _, _, _, _, _ = errors.New, sort.Ints, strconv.Itoa, strings.ToUpper, sync.OnceFunc

var _, _, _ = time.January, fs.ModeDir, html.HTML("")

// typedQQ prints nothing as long as all is well: how often it is called may depend on the order of a map.
func typedQQ(v any, typ string) {
	if is := fmt.Sprintf("%T", v); is != typ {
		fmt.Println("a count is of type", is)
	}
}

func sameQQ[T any](v T) T { return v }

func refQQ[T any](v T) *T { return &v }

func shortQQ(s string) string { return s[:min(len(s), 24)] }

func atQQ[S ~[]E, E any](s S, i int) (e E) {
	if len(s) > 0 {
		e = s[uint(i)%uint(len(s))]
	}
	return e
}

func tryQQ(name string, f func()) {
	defer func() {
		if r := recover(); r != nil {
			fmt.Println(name, "panicked:", r)
		}
	}()
	f()
}

// guardQQ returns a function that recovers, to be deferred.
func guardQQ[T any](name string) func(T) {
	return func(v T) { fmt.Println(name, recover(), v) }
}

type stackQQ[T any] struct{ items []T }

func (s *stackQQ[T]) push(v T) { s.items = append(s.items, v) }
func (s *stackQQ[T]) all(yield func(int, T) bool) {
	for i := len(s.items) - 1; i >= 0; i-- {
		if !yield(i, s.items[i]) {
			return
		}
	}
}

type pairQQ[K comparable, V any] struct {
	Key K
	Val V
}

func mapQQ[T, U any](s []T, f func(T) U) []U {
	var out []U
	for _, v := range s {
		out = append(out, f(v))
	}
	return out
}

type codeQQ int

func (c codeQQ) Error() string { return "code " + strconv.Itoa(int(c)) }

`

// reflectingHelpers pass values to packages that inspect them by reflection.
const reflectingHelpers = `func jsonQQ(v any) {
	b, err := json.Marshal(v)
	fmt.Println(string(b), err)
}

func logQQ(v any) {
	var b strings.Builder
	options := &slog.HandlerOptions{ReplaceAttr: func(_ []string, a slog.Attr) slog.Attr {
		if a.Key == "time" {
			return slog.Attr{}
		}
		return a
	}}
	slog.New(slog.NewTextHandler(&b, options)).Info("m", "v", v)
	slog.New(slog.NewJSONHandler(&b, options)).Info("m", "v", v)
	fmt.Print(b.String())
}

func templateQQ(text string, v any) {
	var b strings.Builder
	t, err := template.New("t").Parse(text)
	if err == nil {
		err = t.Execute(&b, v)
	}
	fmt.Println(b.String(), err)
}

`

// variable is a name in scope.
type variable struct {
	name  string
	t     *typ
	fixed bool // must not be assigned, because it controls a loop
	grows bool // a slice that is appended to, and whose elements are never written
	own   bool // allocated here, so that what it refers to has no aliases
}

type generator struct {
	*rand.Rand
	suffix   string
	reflects bool // the program uses packages that inspect values
	out      strings.Builder
	types    []*typ // that a variable may have
	funcs    []*function
	consts   []string // untyped constants
	vars     []*variable
	scope    int // index in vars of the current block's first variable
	n        int // names generated so far

	// State of the function being generated.
	pure    bool
	results []*typ
	loop    int // depth of the loops that break and continue can refer to
	mult    int // roughly how often the current statement runs
	cost    int
}

func (g *generator) p(format string, a ...any) { fmt.Fprintf(&g.out, format+"\n", a...) }

func (g *generator) name(prefix string) string {
	g.n++
	return fmt.Sprint(prefix, g.n, g.suffix)
}

// maxCost limits the cost of a function, in executed statements.
const maxCost = 3000

func (g *generator) affords(f *function) bool { return g.cost+f.cost*g.mult < maxCost }

func (g *generator) pay(f *function) { g.cost += (f.cost + 1) * g.mult }

func (g *generator) declareTypes() {
	for range 2 + g.IntN(5) {
		switch g.IntN(7) {
		case 0, 1, 2:
			g.declareStruct()
		case 3:
			t := *pick(g, basicTypes)
			t.name = g.name("B")
			g.p("type %s %s\n", t.name, underlying(t))
			g.types = append(g.types, &t)
			g.stringer(&t)
		case 4:
			t := *sliceOf(pick(g, g.types))
			u := t.name
			t.name = g.name("L")
			g.p("type %s %s\n", t.name, u)
			g.types = append(g.types, &t)
			g.stringer(&t)
		case 5:
			t := *mapOf(g.keyType(), pick(g, g.types))
			u := t.name
			t.name = g.name("M")
			g.p("type %s %s\n", t.name, u)
			g.types = append(g.types, &t)
		case 6:
			g.declareInterface()
		}
	}
	for range 4 {
		t := pick(g, g.types)
		g.types = append(g.types, pick(g, []*typ{sliceOf(t), arrayOf(1+g.IntN(3), t), mapOf(g.keyType(), t), sliceOf(t)}))
	}
	for _, t := range g.types {
		if t.kind == structKind {
			g.types = append(g.types, pointerTo(t))
		}
	}
}

func underlying(t typ) string {
	for _, b := range basicTypes {
		if b.kind == t.kind && (b.n == t.n) && t.name != b.name {
			return b.name
		}
	}
	return "int"
}

func (g *generator) keyType() *typ {
	for {
		if t := pick(g, g.types); t.keyable() {
			return t
		}
	}
}

func (g *generator) declareStruct() {
	t := &typ{name: g.name("T"), kind: structKind}
	for i := range 1 + g.IntN(4) {
		ft := pick(g, g.types)
		f := field{name: fmt.Sprint(pick(g, []string{"F", "f"}), i), t: ft}
		if i == 0 && ft.kind == structKind && strings.HasPrefix(ft.name, "T") && g.IntN(2) == 0 {
			f.name, f.embedded = ft.name, true
			t.coded = ft.coded
		}
		t.fields = append(t.fields, f)
	}
	g.p("type %s struct {", t.name)
	for _, f := range t.fields {
		if f.embedded {
			g.p("%s", f.name)
		} else {
			g.p("%s %s %s", f.name, f.t.name, g.tag(&f))
		}
	}
	g.p("}\n")
	g.types = append(g.types, t)
	g.stringer(t)
	for range g.IntN(3) {
		g.declareFunction(t)
	}
}

// tag sometimes returns an encoding/json tag for a field.
func (g *generator) tag(f *field) string {
	if !g.reflects || f.name[0] != 'F' || g.IntN(3) != 0 {
		return ""
	}
	return "`json:\"" + pick(g,
		[]string{"a", "a,omitempty", ",omitzero", "-", ",string", "F0", "b,omitempty,string"}) + "\"`"
}

// stringer sometimes gives a type a String method for fmt, or a marshaling method.
func (g *generator) stringer(t *typ) {
	if g.reflects && g.IntN(5) == 0 {
		method, text := "MarshalText", "text of "
		if g.IntN(2) == 0 {
			method, text = "MarshalJSON", "{\"json\": 1}"
		}
		recv := pick(g, []string{"", "", "*"})
		t.coded = true
		g.p("func (x %s%s) %s() ([]byte, error) { return []byte(%q), nil }\n", recv, t.name, method, text)
	}
	if g.IntN(4) != 0 {
		return
	}
	g.begin(true, []*typ{stringType})
	switch t.kind {
	case structKind:
		g.p("func (x %s) String() string { return \"<%s \" + fmt.Sprint(x.%s) + \">\" }\n",
			t.name, strings.ToLower(t.name), g.printableField(t))
	case sliceKind, mapKind:
		g.p("func (x %s) String() string { return \"%s of \" + strconv.Itoa(len(x)) }\n", t.name, strings.ToLower(t.name))
	default:
		g.p("func (x %s) String() string { return fmt.Sprintf(\"%s(%%v)\", %s(x)) }\n",
			t.name, strings.ToLower(t.name), underlying(*t))
	}
	g.end()
}

func (g *generator) printableField(t *typ) string {
	for _, f := range t.fields {
		if f.t.printable() {
			return f.name
		}
	}
	return t.fields[0].name + " == x." + t.fields[0].name
}

// declareInterface declares an interface and the types that implement it.
func (g *generator) declareInterface() {
	t := &typ{name: g.name("I"), kind: interfaceKind}
	m := &function{
		name: g.name("Do"), recv: t, params: []*typ{pick(g, basicTypes)}, results: []*typ{pick(g, basicTypes)},
		pure: true, cost: 1,
	}
	g.p("type %s interface { %s(%s) %s }\n", t.name, m.name, m.params[0].name, m.results[0].name)
	for range 1 + g.IntN(3) {
		impl := &typ{name: g.name("T"), kind: structKind, fields: []field{{name: "V", t: pick(g, basicTypes)}}}
		if g.IntN(3) == 0 {
			b := *pick(g, basicTypes[1:4])
			b.name = g.name("B")
			impl = &b
			g.p("type %s %s\n", impl.name, underlying(b))
		} else {
			g.p("type %s struct { V %s }\n", impl.name, impl.fields[0].t.name)
		}
		g.types = append(g.types, impl)
		recv := impl
		if impl.kind == structKind && g.IntN(3) == 0 {
			recv = pointerTo(impl)
		}
		f := *m
		f.recv = recv
		g.function(&f, "self")
		m.cost = max(m.cost, f.cost)
		t.impl = append(t.impl, recv)
	}
	g.types = append(g.types, t)
	g.funcs = append(g.funcs, m)
}

func (g *generator) declareGlobals() {
	c := g.name("c")
	g.p("const (\n%s = iota * %d\n%s_b\n_\n%s_c\n)\n", c, 1+g.IntN(5), c, c)
	g.consts = []string{c, c + "_b", c + "_c"}
	for range 1 + g.IntN(4) {
		t := pick(g, g.types)
		v := &variable{name: g.name("g"), t: t}
		g.p("var %s %s = %s\n", v.name, t.name, g.literal(t, 2))
		g.vars = append(g.vars, v)
	}
}

// declareFunction writes a function or a method, which later ones may call.
func (g *generator) declareFunction(recv *typ) {
	f := &function{name: g.name("f"), pure: g.IntN(3) > 0, recv: recv}
	if recv != nil && g.IntN(3) == 0 {
		f.recv = pointerTo(recv)
	}
	for range g.IntN(4) {
		f.params = append(f.params, pick(g, g.types))
	}
	if g.IntN(5) == 0 {
		f.variadic, f.params = true, append(f.params, sliceOf(pick(g, g.types)))
	}
	f.results = []*typ{pick(g, g.types)}
	if !f.pure && g.IntN(2) == 0 {
		f.results = append(f.results, pick(g, g.types))
	}
	g.function(f, "self")
	g.funcs = append(g.funcs, f)
}

// declareRecursive writes a tail-recursive function, possibly with an accumulation.
func (g *generator) declareRecursive() {
	const deep = 12
	t, u := pick(g, basicTypes), pick(g, basicTypes)
	f := &function{name: g.name("f"), pure: true, params: []*typ{intType, t, u}, results: []*typ{t}}
	vars := len(g.vars)
	g.vars = append(g.vars, &variable{name: "n", t: intType, fixed: true}, &variable{name: "a", t: t},
		&variable{name: "b", t: u})
	g.p("func %s(n int, a %s, b %s) %s {", f.name, t.name, u.name, t.name)
	g.begin(true, f.results)
	again := func() string { return fmt.Sprintf("%s(n-1, %s, %s)", f.name, g.expr(t, 2), g.expr(u, 2)) }
	g.p("if n <= 0 || n > %d { return %s }", deep, g.expr(t, 2))
	g.p("if (%s) { return %s }", g.expr(boolType, 2), again())
	g.statements(1+g.IntN(2), 1)
	switch {
	case t.kind == boolKind:
		g.p("return %s", again())
	case g.IntN(2) == 0:
		g.p("return (%s) + %s", g.expr(t, 2), again())
	default:
		g.p("return %s + (%s)", again(), g.expr(t, 2))
	}
	f.cost = g.end() * deep
	g.p("}\n")
	g.vars = g.vars[:vars]
	g.funcs = append(g.funcs, f)
}

// function writes f and computes its cost.
func (g *generator) function(f *function, recv string) {
	vars := len(g.vars)
	head := "func "
	if f.recv != nil {
		head += fmt.Sprintf("(%s %s) ", recv, f.recv.name)
		g.vars = append(g.vars, &variable{name: recv, t: f.recv})
	}
	var params, results []string
	for i, p := range f.params {
		name := fmt.Sprint("p", i)
		t := p.name
		if f.variadic && i == len(f.params)-1 {
			t = "..." + p.elem.name
		}
		params = append(params, name+" "+t)
		g.vars = append(g.vars, &variable{name: name, t: p})
	}
	named := !f.pure && g.IntN(3) == 0
	for i, r := range f.results {
		if named {
			name := fmt.Sprint("r", i)
			g.vars = append(g.vars, &variable{name: name, t: r})
			results = append(results, name+" "+r.name)
		} else {
			results = append(results, r.name)
		}
	}
	g.p("%s%s(%s) (%s) {", head, f.name, strings.Join(params, ", "), strings.Join(results, ", "))
	g.begin(f.pure, f.results)
	if named && g.IntN(2) == 0 {
		v := g.vars[len(g.vars)-1]
		g.p("defer func() { if recover() != nil || %s { %s = %s } }()", g.expr(boolType, 2), v.name, g.expr(v.t, 2))
	}
	g.statements(1+g.IntN(5), 2)
	g.returns()
	f.cost = g.end()
	g.p("}\n")
	g.vars = g.vars[:vars]
}

func (g *generator) begin(pure bool, results []*typ) {
	g.pure, g.results, g.loop, g.mult, g.cost = pure, results, 0, 1, 1
}

func (g *generator) end() int {
	cost := g.cost
	g.begin(false, nil)
	return cost
}

func (g *generator) returns() {
	var list []string
	for _, r := range g.results {
		list = append(list, g.expr(r, 2))
	}
	g.p("return %s", strings.Join(list, ", "))
}

// run writes the function that calls the others, starting with the statements in first.
func (g *generator) run(first string) {
	g.p("func Run%s() {\n%s", g.suffix, first)
	if g.reflects {
		g.begin(false, nil)
		for range 10 {
			g.p("try%s(\"look\", func() {", g.suffix)
			g.reflected(0)
			g.p("})")
		}
	}
	for i := range 4 + g.IntN(4) {
		g.begin(false, nil)
		vars := len(g.vars)
		g.p("try%s(\"%d\", func() {", g.suffix, i)
		g.statements(3+g.IntN(6), 3)
		g.p("})")
		g.vars = g.vars[:vars]
	}
	g.p("}")
}
