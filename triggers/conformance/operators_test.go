package conformance

import (
	"fmt"
	"math"
	"strings"
	"testing"
)

// basic is a basic type, with the edge-case values of its operators.
type basic struct {
	name   string
	values []string
	kind   byte // i: signed, u: unsigned, f: float, c: complex, s: string
}

func basics() []basic {
	var all []basic
	for _, t := range []struct {
		name string
		bits int
	}{{"int", 64}, {"int8", 8}, {"int16", 16}, {"int32", 32}, {"int64", 64}} {
		values := []string{"0", "1", "2", "3", "7", "-1", "-2", "-5", "100"}
		values = append(values, fmt.Sprint(int64(math.MinInt64)>>(64-t.bits)), fmt.Sprint(int64(math.MaxInt64)>>(64-t.bits)))
		all = append(all, basic{t.name, values, 'i'})
	}
	for _, t := range []struct {
		name string
		bits int
	}{{"uint", 64}, {"uint8", 8}, {"uint16", 16}, {"uint32", 32}, {"uint64", 64}, {"uintptr", 64}} {
		values := []string{
			"0", "1", "2", "3", "7", "100", fmt.Sprint(uint64(math.MaxUint64) >> (64 - t.bits)),
			fmt.Sprint(uint64(1) << (t.bits - 1)),
		}
		all = append(all, basic{t.name, values, 'u'})
	}
	for _, name := range []string{"float32", "float64"} {
		all = append(all, basic{name, []string{"0", "1", "2.5", "-3.75", "100", "1e10", "-0.5"}, 'f'})
	}
	for _, name := range []string{"complex64", "complex128"} {
		all = append(all, basic{name, []string{"0", "1", "2i", "-1.5+3i"}, 'c'})
	}
	return append(all, basic{"string", []string{`""`, `"a"`, `"ab"`, `"b"`, `"é\xff"`}, 's'})
}

// operators returns the type's operators: those that always work, those that need a nonzero
// divisor, and comparisons.
func (b *basic) operators() (plain, divide, compare []string) {
	compare = []string{"==", "!=", "<", "<=", ">", ">="}
	switch b.kind {
	case 's':
		return []string{"+"}, nil, compare
	case 'f':
		return []string{"+", "-", "*"}, []string{"/"}, compare
	case 'c':
		return []string{"+", "-", "*"}, []string{"/"}, compare[:2]
	}
	return []string{"+", "-", "*", "&", "|", "^", "&^"}, []string{"/", "%"}, compare
}

// program returns a program that applies every operator to the type, or to a named type based on
// it: between variables, with a constant on either side, in an assignment and in a condition. It
// also has shifts, and conversions to all types in to.
func (b *basic) program(named bool, to []basic) string {
	var w strings.Builder
	p := func(format string, a ...any) { fmt.Fprintf(&w, format+"\n", a...) }
	p("package main\n\nimport \"fmt\"\n")
	declared := b.name
	if named {
		declared = "N"
		p("type N %s\n", b.name)
	}
	p("var vs = []%s{%s}\n\nfunc main() {", declared, strings.Join(b.values, ", "))
	plain, divide, compare := b.operators()
	pairs := func(body string) {
		p("\tfor _, x := range vs {\n\t\tfor _, y := range vs {\n\t\t\t%s\n\t\t}\n\t}\n\tfmt.Println()", body)
	}
	for _, op := range plain {
		pairs(fmt.Sprintf(`r := x %s y; x %[1]s= y; fmt.Print(r, r == x, " ")`, op))
	}
	for _, op := range divide {
		pairs(fmt.Sprintf(`if y != 0 { r := x %s y; x %[1]s= y; fmt.Print(r, r == x, " ") }`, op))
	}
	for _, op := range compare {
		pairs(fmt.Sprintf(`r := x %s y; if x %[1]s y { fmt.Print(r, "t ") } else { fmt.Print(r, "f ") }`, op))
	}
	p("\tfor _, x := range vs {")
	for _, c := range b.values[1:] {
		for _, op := range plain {
			p("\t\tfmt.Print(x %s %s, %[2]s %[1]s x, \" \")", op, c)
		}
		for _, op := range divide {
			p("\t\tfmt.Print(x %s %s, \" \")\n\t\tif x != 0 { fmt.Print(%[2]s %[1]s x, \" \") }", op, c)
		}
		for _, op := range compare {
			p("\t\tif x %s %s { fmt.Print(%[2]s %[1]s x, \" \") }", op, c)
		}
	}
	p("\t\tfmt.Println()\n\t}")
	if b.kind == 'i' || b.kind == 'u' {
		p("\tfor _, x := range vs {\n\t\tz := x; z++; x--; fmt.Print(-x, ^x, +x, z, x, x^1&^3, \" \")")
		p("\t\tfor _, n := range []uint{0, 1, 3, 7, 8, 31, 63, 64, 200} { y := x; y <<= n; fmt.Print(x<<n, x>>n, y, 1<<n|x, \" \") }")
		p("\t\tfor _, n := range []uint8{0, 1, 9} { fmt.Print(x<<n, x>>n, \" \") }\n\t\tfor _, n := range []int{0, 2, 65} { fmt.Print(x<<n, x>>n, \" \") }")
		p("\t\tfmt.Println(x<<1, x>>2, x<<5>>3, x>>70, 1<<(x&7), min(x, 2), max(x, 2))\n\t}")
	}
	for _, u := range to {
		vs := "vs"
		switch {
		case (b.kind == 'c') != (u.kind == 'c') || b.kind == 's' && u.kind != 's' || b.kind == 'f' && u.kind == 's':
			continue
		case b.kind == 'f' && u.kind != 'f':
			vs = "vs[1:3]" // converting an out-of-range value is implementation-defined
		}
		p("\tfor _, x := range %s { y := %s(x); fmt.Printf(\"%%v %%T \", y, y) }\n\tfmt.Println()", vs, u.name)
	}
	p("}")
	return w.String()
}

// TestOperators runs every operator and conversion on every basic type, and on a named type based
// on each.
func TestOperators(t *testing.T) {
	var all []Program
	for _, b := range basics() {
		all = append(all, Program{Name: b.name, Text: b.program(false, basics()), Entry: "main"},
			Program{Name: "declared_" + b.name, Text: b.program(true, basics()), Entry: "main"})
	}
	compare(t, all)
}
