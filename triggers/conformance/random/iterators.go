package random

import "strconv"

// The theme of the library's iterators and heaps, which the compiler replaces with plain loops.

const iteratorHelpers = `type queueQQ []cellQQ

func (q queueQQ) Len() int           { return len(q) }
func (q queueQQ) Less(i, j int) bool { return q[i].n < q[j].n }
func (q queueQQ) Swap(i, j int)      { q[i], q[j] = q[j], q[i] }
func (q *queueQQ) Push(x any)        { *q = append(*q, x.(cellQQ)) }
func (q *queueQQ) Pop() any          { x := (*q)[len(*q)-1]; *q = (*q)[:len(*q)-1]; return x }

`

// iteratorHeads begin loops, and define the number x.
var iteratorHeads = []string{
	"for x := range slices.Values(list) {", "for range slices.Values(list) {\nx := 1",
	"for i, v := range slices.All(list) {\nx := i * v", "for x := range slices.All(list[NUM:]) {",
	"for i, v := range slices.Backward(list) {\nx := i - v", "for _, x := range slices.Backward(list[:NUM]) {",
	"for outer = range slices.Backward(list) {\nx := outer", "for outer = range slices.Values(list) {\nx := outer",
	"for part := range slices.Chunk(list, NUM) {\nx := len(part)*cap(part) + part[0]",
	"for x := range maps.Keys(map[int]int{NUM: 1}) {", "for x := range maps.Values(map[int]int{1: NUM}) {",
	"for k, v := range maps.All(map[int]int{NUM: 2}) {\nx := k - v",
	"for s := range strings.Lines(text) {\nx := len(s)", "for s := range strings.FieldsSeq(text) {\nx := len(s)",
	"for s := range strings.SplitSeq(text, SEP) {\nx := len(s)",
	"for s := range strings.SplitAfterSeq(text, SEP) {\nx := len(s)",
}

var iteratorBodies = []string{
	"", "", "if n%3 == 0 { continue }", "if n > NUM { break }", "if n == 7 { return }", "list[n%len(list)] += x",
	"list, text = list[:len(list)-n%2*min(n/9, 1)*min(len(list)/12, 1)], text[:len(text)/2]",
	"if n < 4 { later = append(later, func() int { x++; return x }) }",
	"if n < 3 { defer func() { fmt.Println(x) }() }",
}

var heapSteps = []string{
	"heap.Push(q, cellQQ{NUM, \"late\"})", "fmt.Println(heap.Pop(q))", "fmt.Println(heap.Remove(q, NUM))",
	"(*q)[NUM].n = 2\nheap.Fix(q, NUM)", "defer heap.Push(q, cellQQ{})", "fmt.Println(heap.Pop(heap.Interface(q)))",
}

func (g *generator) iterators() {
	for range 3 {
		text := ""
		for range g.IntN(8) {
			text += pick(g, []string{"a", "aa", ",", " ", "\n", "é", "\xff", "\u2003", "word"})
		}

		g.own(`tryQQ("iterator", func() {
list, text := []int{5, 3, 8, 1, 9, 2, 7, 4, 6, 0, 5, 3}, strings.Repeat(TEXT, TIMES)
var later []func() int
n, sum, outer := 0, 0, -1
defer func() { for _, f := range later { sum += f() }; fmt.Println(n, sum, outer, list, len(text)) }()
`+pick(g, iteratorHeads)+`
n++
`+pick(g, iteratorBodies)+`
sum = sum*3 + x
}
})`, "TEXT", strconv.Quote(text), "TIMES", pick(g, []string{"1", "3", "700"}), "NUM", g.small(10),
			"SEP", pick(g, []string{`""`, `","`, `"aa"`, `"é"`}))
	}

	g.own("q := &queueQQ{}\nfor i := range 20 { *q = append(*q, cellQQ{i * NUM % 5, fmt.Sprint(i)}) }\nheap.Init(q)",
		"NUM", g.small(9))
	for range 4 {
		g.own(pick(g, heapSteps), "NUM", g.small(9))
	}
	g.own("fmt.Println(*q)")
}
