package random

import "fmt"

// The theme of loops and numbers at the limits of their types, and of constants that need rounding.

// integerLimits has a type and its extreme values. Most loops count with an int.
var integerLimits = [][3]string{
	{"int", "math.MinInt", "math.MaxInt"}, {"int", "math.MinInt", "math.MaxInt"}, {"int", "math.MinInt", "math.MaxInt"},
	{"int8", "math.MinInt8", "math.MaxInt8"}, {"int32", "math.MinInt32", "math.MaxInt32"},
	{"int64", "math.MinInt64", "math.MaxInt64"}, {"uint", "0", "math.MaxUint"}, {"uint8", "0", "math.MaxUint8"},
	{"uint16", "0", "math.MaxUint16"}, {"uint64", "0", "math.MaxUint64"},
}

// limitHeads begin loops with the variable i. top and bottom are variables with the values MAX and
// MIN.
var limitHeads = []string{
	"for i := TYPE(0); i < top; i++", "for i := TYPE(0); i < MAX; i++", "for i := range top", "for i := range TYPE(MAX)",
	"for i := TYPE(0); i < bottom; i++", "for i := range bottom", "for i := TYPE(0); i < top-NUM; i++",
	"for i := top - NUM; i <= top; i++", "for i := TYPE(MAX - NUM); ; i++", "for i := bottom + NUM; i >= bottom; i--",
	"for i := TYPE(0); i < top+NUM; i++", "for i := TYPE(0); i < TYPE(len(list))*top; i++",
	"for i := TYPE(1); i != 0; i += top/4",
}

// limitBodies may panic.
var limitBodies = []string{
	"sum += int(i)", "sum += int(i)", "sum ^= int(i + top)", "sum += int(i / (bottom | 1))", "sum += 1 << i",
	"sum += int(i) >> (i + 1)", "if n == 20 { sum += n << minus }", "sum += list[i]",
	"if i < 4 { sum += list[i] }", "if i+1 < TYPE(len(list)) { sum += list[i] }",
	"if i > 0 && i-1 < 4 { sum += list[i+1] }", "if i-1 < 4 { sum += len(list[i-1:]) }",
	"sum += int(min(i, top, bottom+NUM) + max(i, NUM, bottom))",
}

// roundings print the bits of floating-point numbers. BIG is an integer that lies just beside the
// middle between two floats.
var roundings = []string{
	"for _, x := range []int64{BIG, -(BIG)} { fmt.Println(math.Float32bits(float32(x)), float64(x)) }",
	"for _, x := range []uint64{BIG, 2 * (BIG)} { fmt.Println(math.Float32bits(float32(x)), float64(x)) }",
	"{\nvar x int = BIG\nfmt.Println(math.Float32bits(float32(x)), math.Float32bits(float32(time.Duration(x))))\n}",
	"fmt.Println(math.Float32bits(BIG), math.Float64bits(BIG), math.Float32bits((BIG)/1024.0))",
	"{\nvar x float32\nfor range 30 { x += (BIG) / 0x1p60 }\nfmt.Println(math.Float32bits(x), x == BIG)\n}",
	"fmt.Println([]float32{BIG, 0.NUM, 1.0 / 3}, complex64(complex(BIG, 0.NUM)))",
	"{\nx := []float64{0, math.Copysign(0, -1), NUM, math.NaN()}\nvar bits uint64\nfor i := range 40 {\n" +
		"a, b := min(x[i%3], x[i%2], 0), max(x[i%4], x[1])\nif b == b { bits = bits*3 + math.Float64bits(b)>>50 }\n" +
		"bits = bits*3 + math.Float64bits(a)>>50\n}\nfmt.Println(bits, min(x[0], x[1]), max(x[1], x[0]))\n}",
}

func (g *generator) limits() {
	for range 3 {
		t := pick(g, integerLimits)
		g.own(`tryQQ("limit", func() {
top, bottom, list, minus := sameQQ[TYPE](MAX), sameQQ[TYPE](MIN), []int{3, 1, 4, 1}, -1
_, _, _, _ = top, bottom, list, minus
n, sum := 0, 0
`+pick(g, limitHeads)+` {
n++
if n > 40 { break }
_ = i
`+pick(g, limitBodies)+`
}
fmt.Println(n, sum)
})`, "TYPE", t[0], "MIN", t[1], "MAX", t[2], "NUM", g.small(30))
	}

	exponent := 54 + g.IntN(8)
	big := fmt.Sprintf("1<<%d + %d<<%d + %d", exponent, 1+2*g.IntN(4), exponent-24, g.IntN(3)-1)
	g.own(pick(g, roundings), "BIG", big, "NUM", g.small(1000))
}
