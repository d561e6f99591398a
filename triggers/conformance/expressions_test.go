package conformance

import (
	"fmt"
	"strings"
	"testing"
)

// conditions are boolean expressions over the variables of conditionHead.
var conditions = []string{
	`false`, `true`, `!true`, `!(!(false))`, `!(!false)`, `a || false`, `false || a`, `a && true`, `true && a`,
	`a || true`, `true || a`, `a && false`, `false && a`, `a || debug`, `debug || a`, `!debug && a`, `a && !debug`,
	`debug && quiet`, `quiet || debug`, `1 < 2`, `"a" == "b"`, `1 < 2 && a`, `a || 1 > 2`, `(a || b) && !debug`, `a == true`,
	`a != true`, `false == a`, `!a == false`, `a == b`, `(a) || (false)`, `!(a || false)`, `!(true && a)`,
	`a || (b && false)`, `n > 3 || false`, `n > 3 && true`, `false || n > 3`, `n > 3 || debug`, `debug || n > 3`,
	`len(s) > 0 && true`, `s != "" || false`, `f() || false`, `false || f()`, `true && f()`, `f() && debug`,
	`(1 < 2) == (2 < 1)`, `a && (1 < 2) && b`, `a || b || false`, `false || a || b`, `a && b && true`, `!(n > 3) || false`,
	`quiet && a && n > 3`, `n == 5 && quiet`, `big > 3`, `big > 3 && a`, `p == nil || false`, `p != nil && true`,
	`ok || false`, `!ok`, `m["x"] > 0 || false`, `v == 3 || false`, `v == nil`,
}

// conditionPlaces are statements with a condition %s. Each records the outcome in c.
var conditionPlaces = map[string]string{
	"if":       `if %s { c++ } else { c-- }`,
	"else_if":  `if n > 100 { c = 3 } else if %s { c = 1 } else { c = 2 }`,
	"for":      `for i := 0; %s; i++ { c++; if i > 2 { break } }`,
	"case":     `switch { case %s, n > 100: c = 1; default: c = 2 }`,
	"tag":      `switch %s { case true: c = 1; case false: c = 2 }`,
	"any":      `var y any; y = %s; if y == true { c = 1 }`,
	"return":   `if (func() bool { return %s })() { c = 1 }`,
	"argument": `if id(%s) { c = 1 }`,
	"element":  `if []bool{false, %s}[1] { c = 1 }`,
	"key":      `c = map[bool]int{true: 1, false: 2}[%s]`,
	"deferred": `func() { defer func(x bool) { if x { c = 1 } }(%s) }()`,
	"sent":     `ch := make(chan bool, 1); ch <- %s; if <-ch { c = 1 }`,
}

const conditionHead = `package main

import "fmt"

const debug, quiet = false, true
const big = 10

func id(b bool) bool { return b }
func f() bool        { fmt.Print("f "); return true }

func main() {
	a, b, n, s, ok := true, false, 5, "ab", true
	var p *int
	var v any = 3
	m := map[string]int{"x": 1}
	c := 0
	_, _, _, _, _, _, _, _ = a, b, n, s, ok, p, v, m
`

// values are expressions of many types over the variables of valueHead.
var values = []string{
	`a < b`, `a == b`, `!t`, `t && u`, `t || a > b`, `a + b`, `a << 1`, `-a`, `s + s`, `^a`, `x * 2`, `s < "z"`,
	`!(a == b)`, `5 != 0`, `!(5 != 0)`, `v == w`, `p == nil`, `len(s)`, `a+b > 2 && !u`, `(a < b)`, `x / 3`, `r + 1`,
	`s[0]`, `xs[0] + xs[1]`, `q.x + q.y`, `int64(a) * 2`, `&a == nil`, `q`, `pt{a, b}`, `[2]int{a, b}`, `uint8(300 - a)`,
	`named(a) + 2`, `'a'`, `1 << 3`, `1.0`, `s[1:]`, `float32(x)`, `complex(x, 1)`, `min(a, b, 0)`, `w`,
}

// valuePlaces are statements that store a value %s in v, which has type any.
var valuePlaces = map[string]string{
	"assigned":        `v = %s`,
	"declared":        `var z any = %s; v = z`,
	"element":         `as[1] = %s; v = as[1]`,
	"literal":         `v = []any{0, %s}[1]`,
	"field":           `st.f = %s; v = st.f`,
	"field_literal":   `v = box{%s}.f`,
	"map":             `v = map[string]any{"k": %s}["k"]`,
	"key":             `for k := range map[any]int{%s: 1} { v = k }`,
	"returned":        `v = func() any { return %s }()`,
	"returned_of_two": `v, _ = func() (any, error) { return %s, nil }()`,
	"argument":        `v = id(%s)`,
	"variadic":        `v = last(0, 1, %s)`,
	"sent":            `ch <- %s; v = <-ch`,
	"deferred":        `func() { defer func(x any) { v = x }(%s) }()`,
	"panicked":        `func() { defer func() { v = recover() }(); panic(%s) }()`,
	"captured":        `y := %s; v = func() any { return y }()`,
	"generic":         `v = same(%s)`,
}

const valueHead = `package main

import "fmt"

type box struct{ f any }
type pt struct{ x, y int }
type named int

func id(v any) any             { return v }
func same[T any](v T) T        { return v }
func last(n int, v ...any) any { return v[len(v)-1] }

func main() {
	a, b, t, u, s, x, r := 1, 2, true, false, "ab", 1.5, 'x'
	var p *pt
	q := pt{3, 4}
	xs := []int{5, 6}
	var st box
	as := []any{0, 0}
	ch := make(chan any, 1)
	_, _, _, _, _, _, _, _, _, _, _, _, _ = a, b, t, u, s, x, r, p, q, xs, st, as, ch
`

// TestExpressions generates one program per context, with all expressions in that context.
func TestExpressions(t *testing.T) {
	var all []Program
	for name, place := range conditionPlaces {
		b := new(strings.Builder)
		b.WriteString(conditionHead)
		for i, e := range conditions {
			fmt.Fprintf(b, "\tc = 0\n\t{\n\t\t%s\n\t}\n\tfmt.Println(%d, %q, c)\n", fmt.Sprintf(place, e), i, e)
		}
		b.WriteString("}\n")
		all = append(all, Program{Name: "condition_" + name, Text: b.String(), Entry: "main"})
	}
	for name, place := range valuePlaces {
		b := new(strings.Builder)
		b.WriteString(valueHead)
		for i, e := range values {
			fmt.Fprintf(b,
				"\t{\n\t\tvar v, w any = 1, 2\n\t\t_, _ = v, w\n\t\t%s\n\t\tfmt.Printf(\"%d %%v %%T\\n\", v, v)\n\t}\n",
				fmt.Sprintf(place, e), i)
		}
		b.WriteString("}\n")
		all = append(all, Program{Name: "value_" + name, Text: b.String(), Entry: "main"})
	}
	compare(t, all)
}
