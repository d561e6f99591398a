package random

import (
	"fmt"
	"strings"
)

// The theme of type parameters with constants and conversions. T(0.1) is not a constant, so each
// further conversion rounds, truncates or wraps around at run time.

const genericHelpers = `type ratioQQ float32

type levelQQ int8

func lengthQQ[A [3]int | [300]int]() (a A) { return a }

`

// A family is a constraint, with constants that all its types can represent.
type family struct {
	constraint string
	types      []string
	constants  []string
}

var (
	floatFamily = family{
		"~float32 | ~float64", []string{"float32", "float32", "float64", "ratioQQ"},
		[]string{"0.1", "2.5", "1.0 / 3", "99.999999999", "7", "'a'", "1e-46", "1 + 0x1p-24 + 0x1p-60"},
	}
	integerFamilies = []family{
		{"~int8 | ~int32 | ~int", []string{"int8", "levelQQ", "int32", "int"}, []string{"-128", "-1", "127", "2.0", "'a'"}},
		{"~uint8 | ~uint16 | ~uint64", []string{"uint8", "uint16", "uint64"}, []string{"1", "200", "255", "1e2"}},
		{"~int64 | ~uint32", []string{"int64", "uint32", "time.Duration"}, []string{"300", "1<<24 + 1", "1<<32 - 1"}},
	}
)

// genericUses print the expression EXPR of the type TYPE. Some also put it in a loop that runs as
// bytecode.
var genericUses = []string{
	"fmt.Println(EXPR)",
	"fmt.Println(EXPR, float64(EXPR))",
	"fmt.Printf(\"%T %[1]v\\n\", any(EXPR))",
	"{\nx := EXPR\nfmt.Println(x, float64(x), x == EXPR)\n}",
	"{\nvar sum TYPE\nfor range 30 { sum += EXPR }\nfmt.Println(sum)\n}",
	"fmt.Println([]TYPE{EXPR, 1}, max(EXPR, 1), EXPR > 1)",
	"fmt.Println(func() TYPE { return EXPR }(), sameQQ(EXPR))",
}

// declareGeneric writes a generic function, and returns statements that call some instances.
func (g *generator) declareGeneric() (calls string) {
	name, integers := g.name("generic"), pick(g, integerFamilies)
	g.p("func %s[F %s, I %s]() {", name, floatFamily.constraint, integers.constraint)
	for range 6 {
		expr, typ := g.convertedConstant(integers)
		g.own(pick(g, genericUses), "EXPR", expr, "TYPE", typ)
	}
	g.p("}\n")

	for range 2 {
		calls += fmt.Sprintf("tryQQ(%q, %[1]s[%s, %s])\n", name, pick(g, floatFamily.types), pick(g, integers.types))
	}
	return strings.ReplaceAll(calls, "QQ", g.suffix)
}

// convertedConstant returns conversions of a constant, and the type of the last one. Go does not
// specify the conversion of a float that is out of range, so only small floats become integers.
func (g *generator) convertedConstant(integers family) (expr, typ string) {
	floats := []string{"F", "float32", "float64", "ratioQQ"}
	numbers := append([]string{"I", "I", "int8", "uint8", "int32", "uint64", "levelQQ"}, floats...)

	isSmall := false
	switch g.IntN(5) {
	case 0, 1:
		expr, isSmall = "F("+pick(g, floatFamily.constants)+")", true
	case 2, 3:
		expr = "I(" + pick(g, integers.constants) + ")"
	default:
		expr = "len(lengthQQ[[300]int]())"
	}

	targets := numbers
	for range 1 + g.IntN(3) {
		typ = pick(g, targets)
		expr = fmt.Sprintf(pick(g, []string{"%s(%s)", "%s(%s)", "%s((%s))", "%s(+%s)"}), typ, expr)
		if !isSmall && (typ == "F" || typ == "ratioQQ" || isFloat(typ)) {
			targets = floats
		}
	}
	return strings.ReplaceAll(expr, "QQ", g.suffix), strings.ReplaceAll(typ, "QQ", g.suffix)
}
