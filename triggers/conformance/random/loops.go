package random

import (
	"fmt"
	"strings"
)

// Bytecode also advances the loops of any other function, and leaves single iterations to the
// interpreter. This file generates such functions. Their loops mix what the bytecode can do with
// what it cannot, on memory that has aliases, and the caller prints that memory even after a panic.

const loopImports = `"bytes"
"encoding/binary"
"image"
"image/color"
"image/draw"
"math"
"math/bits"
"unicode"
`

// loopHelpers are declared in every program.
const loopHelpers = `type innerQQ struct {
	U uint8
	F float64
	S string
}

type recordQQ struct {
	A    int8
	In   innerQQ
	N    int
	List []int
	Err  error
}

type tableQQ struct {
	Flag bool
	Bins [8]uint16
	Rec  recordQQ
	Next *recordQQ
	Grid [4][]int32
	Call func()
}

var (
	countQQ  int
	lookupQQ = [8]uint32{7, 1, 1 << 31, 9, 0, 5, 77, 3}
	wordsQQ  = []string{"12", " 7 ", "-3", "x1", "", "0.5", "é世\xffb", "ACGTTGCAACGT"}
)

func (r *recordQQ) add(n int) int {
	r.N += n
	r.List = append(r.List, n)
	return len(r.List)
}

func (r innerQQ) scaled(k uint8) (innerQQ, bool) {
	r.U *= k
	return r, r.U > 99
}

func checkedQQ(n int) (int, error) {
	if n%7 == 3 {
		return -n, fmt.Errorf("%d is odd enough", n)
	}
	countQQ++
	return n * 3, nil
}

// spreadQQ takes long enough to exceed an iteration's limit if n is large.
func spreadQQ(list []int, n int) {
	for i := range n {
		list[i%len(list)] += i
	}
}

func depthQQ(r *recordQQ, n int) int {
	if n <= 0 {
		return r.N
	}
	r.A++
	return depthQQ(r, n-1) ^ n
}

// shadeQQ is a color and an image of the script.
type shadeQQ uint8

func (s shadeQQ) RGBA() (r, g, b, a uint32) {
	countQQ++
	return uint32(s) << 8, 9, 99, 0xffff
}
func (s shadeQQ) At(x, y int) color.Color { return s + shadeQQ(x*y) }
func (shadeQQ) Bounds() image.Rectangle   { return image.Rect(0, 0, 4, 4) }
func (shadeQQ) ColorModel() color.Model   { return color.RGBAModel }

func sourceQQ(kind int) image.Image {
	if kind == 0 {
		return shadeQQ(40)
	}
	bounds := image.Rect(-1, 0, 6, 7)
	img := []draw.Image{image.NewGray(bounds), image.NewNRGBA(bounds), image.NewGray16(bounds)}[kind%3]
	for i := range 49 {
		img.Set(i%7-1, i/7, color.NRGBA{uint8(i * 37), uint8(i * 11), uint8(i), uint8(255 - i)})
	}
	return img
}

var _, _, _, _, _ = binary.BigEndian, bits.Len, bytes.Equal, math.Abs, unicode.IsUpper

`

// loopVariables begins each function. p0 and p1 are parameters.
const loopVariables = `var vr, vq recordQQ
var vp = &vt.Rec
var verr error
var vbox image.Rectangle
var vlocal [5]int
var vc color.Color = color.White
vm, vo, vs := map[int]int{}, make([]int, 0, p0), wordsQQ[p0&7]+wordsQQ[6]
vi, vu, vf, vok := p1, uint8(p1), 0.5, false
vg, vw := float32(0.1), []float32{0.3, -2, 1e7, 0}
vh, vcaptured := vl[len(vl)/2:], p1
bump := func(n int) int { vcaptured += n; return vcaptured + len(vl) }
_, _, _, _ = vp, vs, vh, bump
`

// loopResults are what a function prints at its end.
const loopResults = `vr, vq, verr, vbox, vlocal, vc, vm, vo, vs, vi, vu, vf, vg, vw, vok, vh, vcaptured, vp == &vt.Rec`

// loopOperands are the operands of generated expressions, with their types. Some are aliases.
var loopOperands = [][2]string{
	{"p0", "int"}, {"p1", "int"}, {"vi", "int"}, {"vu", "uint8"}, {"vf", "float64"}, {"vok", "bool"},
	{"vcaptured", "int"}, {"countQQ", "int"}, {"vr.N", "int"}, {"vr.A", "int8"}, {"vr.In.U", "uint8"},
	{"vq.In.F", "float64"}, {"vp.N", "int"}, {"vp.A", "int8"}, {"vt.Rec.N", "int"}, {"vt.Flag", "bool"},
	{"vt.Bins[2]", "uint16"}, {"lookupQQ[3]", "uint32"}, {"vbox.Max.X", "int"},
	{"vl", "[]int"}, {"vh", "[]int"}, {"vb", "[]uint8"}, {"vs", "string"}, {"vt.Bins", "[0]uint16"},
	{"vg", "float32"}, {"vw[1]", "float32"}, {"vw", "[]float32"},
	{"vlocal", "[0]int"}, {"lookupQQ", "[0]uint32"},
}

// loopStatements are templates. A type in angle brackets stands for an expression of that type.
var loopStatements = []string{
	// The interpreter runs these.
	"if <int>%5 == 0 { fmt.Println(<int>, <uint8>, vr.N, vl) }",
	"if <bool> { vm[<int>&3]++ }",
	"if <int>&7 == 1 { verr = errors.New(vs) }",
	"if <int>&15 == 2 { vp = &recordQQ{N: <int>} }",

	// These may panic.
	"if <int>&7 == 0 { vt.Next.N++ }",
	"if <int>&7 == 0 { x := &vt.Next.In; if vok { x.U++ } }",
	"if <int>&31 == 9 { panic(<int>) }",
	"if <int>&15 == 3 { vi += len(vh[1:<int>&15]) }",
	"if <int>&15 == 4 { vu = vc.(color.Gray).Y }",

	// Memory.
	"vl[<uint>%uint(len(vl))] += <int>",
	"vb[<uint8>%32] ^= <uint8>",
	"vt.Bins[<uint8>&7]++",
	"vlocal[<uint>%5] -= <int>",
	"vi += int(lookupQQ[<int>&7] >> 3)",
	"vt.Grid[<int>&3][<int>&1] += <int32>",
	"vt.Grid[<int>&3], vt.Grid[1] = vt.Grid[1], vt.Grid[<int>&3]",
	"vr, vq = vq, vr",
	"vrs[<int>&3] = vr",
	"vq = vrs[<int>&3]",
	"vrs[<int>&3].In.U += <uint8>",
	"vp = &vrs[<int>&3]",
	"vt.Next = vp",
	"*vp = recordQQ{A: <int8>, In: innerQQ{S: vs}, Err: verr}",
	"{ x := vq; x.N += <int>; x.In.U++; vr = x }",
	"{ x := &vrs[<int>&3]; for k := range <int>&15 { x.N += k } }",
	"{ x := &vl[1]; vi++; *x += vi }",
	"{ var x [4]int; x[<int>&3] = <int>; vi += x[1] }",
	"{ x := make([]int, 3); x[1] = <int>; vh = x }",
	"vh = vl[<int>&1:]",
	"vh = vl[:1][:<uint>%uint(cap(vl))]",
	"vo = append(vo, <int>)",
	"vo = append(vo[:len(vo)/2], <int>, vi)",
	"vrs = append(vrs[:<int>&3+4], vq)",
	"if vt.Next != nil && vp != vt.Next && vr.List == nil { vi++ }",
	"if verr != nil { vr.Err, verr = verr, nil }",

	// Calls.
	"vi = vp.add(<int>)",
	"vq.In, vok = vr.In.scaled(<uint8>)",
	"vi, verr = checkedQQ(<int>)",
	"vi = bump(<int>)",
	"vi = depthQQ(vp, <int>&3)",
	"if <int>&15 == 5 { spreadQQ(vl, <int>&1*2500+3) }",

	// Text.
	"vs = wordsQQ[<int>&7]",
	"vr.In.S = vs[:len(vs)/2]",
	`vok = vs < wordsQQ[<int>&7] || vs == "12"`,
	`if vs >= vq.In.S != (vs <= "7") || vs > "x" { vu += "ACGT"[<int>&3] }`,
	"vs = string(vb[<int>&7:9])",
	"vi, verr = strconv.Atoi(strings.TrimSpace(wordsQQ[<int>&7]))",
	"vf, verr = strconv.ParseFloat(wordsQQ[<int>&7], 64)",
	"vok = strings.HasPrefix(vs, wordsQQ[<int>&7]) || bytes.IndexByte(vb, <uint8>) > 9",
	"for _, r := range vs { if unicode.IsLetter(r) { vi += int(unicode.ToUpper(r)) } }",

	// Numbers.
	"vf = math.Max(vf, math.Abs(<float64>))",
	"vw[<int>&3] += <float32>",
	"if x := <float32>; x > vg { vg = x }",
	"vi += int(math.Float32bits(float32(<int>)) >> 20)",
	"vf = math.Floor(math.Sqrt(float64(<uint16>)))",
	"vi += bits.OnesCount32(bits.RotateLeft32(<uint32>, <int>))",
	"vi += int(int16(binary.LittleEndian.Uint16(vb[<int>&15:])))",
	"binary.BigEndian.PutUint32(vb[<int>&15:], <uint32>)",

	// Images.
	"vc = vsrc.At(<int>&7, <int>&7)",
	"vu = color.GrayModel.Convert(vsrc.At(<int>&7, 2)).(color.Gray).Y",
	"{ r, g, _, a := vc.RGBA(); vi += int(r>>8 + g ^ a) }",
	"vgray.SetGray(<int>&7, <int>&3, color.Gray{Y: vgray.GrayAt(1, 1).Y + <uint8>})",
	"vgray.Set(<int>&3, 1, color.Black)",
	"vrgba.Set(<int>&3, <int>&3, vc)",
	"vrgba.SetRGBA(1, 1, color.RGBA{vrgba.RGBAAt(1, 1).R + 1, <uint8>, 3, 255})",
	"vgray.Pix[vgray.PixOffset(<int>&3, 1)]++",
	"vbox = vbox.Union(image.Rect(<int>&15, 3, <int>&7, <int>&7))",
	"if image.Pt(<int>&7, 1).In(vsrc.Bounds()) { vi += vbox.Dx() }",
}

// loopHeads are the forms of a loop. I is a new variable, and N the number of iterations.
var loopHeads = []string{
	"for I := range N {", "for I := 0; I < N; I++ {", "for I := N; I > 0; I -= 2 {", "for I := 0; I < len(vb); I++ {",
	"for I := range p0 {", "for I := 0; I < p0-9; I++ {", "for I := range vb {",
	"for I, e := range vl {\nvi += e", "for I, e := range vb[:N%32] {\nvu ^= e", "for I, e := range vrs {\nvr.N += e.N",
	"for I, e := range vt.Bins {\nvi += int(e)", "for I, e := range wordsQQ[7] + vs {\nvi += int(e)",
	"for I := 0; ; I++ {\nif I >= N { break }",
}

// declareLoops writes functions with loops, and returns the statements that call them.
func (g *generator) declareLoops() (calls string) {
	var b strings.Builder
	for range 2 {
		name := g.name("l")
		g.writeLoops(name)

		fmt.Fprintf(&b, `{
t, l, b := new(tableQQ), make([]int, %d), []byte("the quick brown fox jumps over the lazy dog")
rs, src := make([]recordQQ, 8), sourceQQ(%d)
gray, rgba := image.NewGray(image.Rect(0, 0, 5, 4)), image.NewRGBA(image.Rect(1, 1, 3, 3))
t.Grid = [4][]int32{{1, 2}, {3, 4}, {5, 6}, {7, 8}}
for _, n := range []int{%d, %d, %d} {
tryQQ(%q, func() { %[6]s(n, n*n-77, t, l, b, rs, src, gray, rgba) })
fmt.Println(t.Flag, t.Bins, t.Rec, t.Next, t.Grid, l, b, rs, gray.Pix, rgba.Pix, countQQ, lookupQQ)
}
}
`, 2+g.IntN(30), g.IntN(5), g.IntN(40), g.IntN(40), g.IntN(40), name)
	}
	return strings.ReplaceAll(b.String(), "QQ", g.suffix)
}

func (g *generator) writeLoops(name string) {
	own := func(text string) string { return strings.ReplaceAll(text, "QQ", g.suffix) }
	n := &numbers{generator: g, of: map[string]string{}, fixed: map[string]bool{"p0": true}, anyStatement: true}
	for _, operand := range loopOperands {
		n.declare(own(operand[0]), operand[1])
	}
	n.fixed["vl"], n.fixed["vb"], n.fixed["vw"] = true, true, true

	n.p(own(`func %s(p0, p1 int, vt *tableQQ, vl []int, vb []byte, vrs []recordQQ, vsrc image.Image,
vgray *image.Gray, vrgba *image.RGBA) {`), name)
	n.p("%s", own(loopVariables))

	// A closure moves the variables from registers to memory.
	if n.IntN(4) == 0 {
		n.p("defer func() { fmt.Println(%s) }()", loopResults)
	}
	for range 2 + n.IntN(3) {
		n.hotLoop(2)
	}
	n.p("fmt.Println(%s)\n}\n", loopResults)
}

// hotLoop writes a loop with enough iterations for the bytecode.
func (n *numbers) hotLoop(depth int) {
	i, label, names := n.name("i"), n.name("outer"), len(n.names)
	head := strings.NewReplacer("I ", i+" ", "I,", i+",", "I+", i+"+", "N;", fmt.Sprint(n.IntN(30), ";"),
		"N {", fmt.Sprint(n.IntN(30), " {"), "N%", fmt.Sprint(n.IntN(30), "%"), "QQ", n.suffix).Replace(pick(n.generator, loopHeads))
	nests := depth > 1 && n.IntN(3) == 0
	if nests {
		n.p("%s:", label)
	}
	n.p("%s\n_ = %s", head, i)

	// Operands are chosen evenly, and most should differ between iterations.
	for range 8 {
		n.declare(i, "int")
	}
	n.fixed[i] = true
	n.loops++
	n.block(1+n.IntN(4), n.IntN(2))
	if nests {
		n.leaves = label
		n.hotLoop(depth - 1)
		n.block(n.IntN(2), 0)
	} else if n.leaves != "" {
		n.p("if %s&15 == 7 { %s %s }", n.expr("int", 1), pick(n.generator, []string{"break", "continue"}), n.leaves)
		n.leaves = ""
	}

	n.loops--
	n.names = n.names[:names]
	n.p("}")
}

// loopStatement writes one of loopStatements.
func (n *numbers) loopStatement() {
	text := strings.ReplaceAll(pick(n.generator, loopStatements), "QQ", n.suffix)
	for _, t := range numberTypes {
		for strings.Contains(text, "<"+t+">") {
			text = strings.Replace(text, "<"+t+">", "("+n.expr(t, 1)+")", 1)
		}
	}
	n.p("%s", text)
}
