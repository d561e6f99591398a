package random

import (
	"fmt"
	"strings"
)

// The theme of slices that share an array. No slice outgrows the array, so the language specifies
// each result.

const sliceHelpers = `type cellQQ struct {
	n    int
	name string
}

`

// element is a type of elements. In value, NUM is a number. In measure, ONE is an element.
type element struct{ typ, value, measure string }

var elements = []element{
	{"int", "NUM", "ONE"},
	{"string", `strings.Repeat("x", NUM)`, "len(ONE)"},
	{"[]int", "make([]int, NUM)", "len(ONE)"},
	{"[]int", "[]int{NUM, 1}", "ONE[0]"},
	{"cellQQ", `cellQQ{NUM, "c"}`, "ONE.n"},
	{"*cellQQ", `&cellQQ{NUM, "p"}`, "ONE.n"},
	{"[2]int", "[2]int{NUM, 1}", "ONE[0]"},
	{"any", "any(NUM)", "ONE.(int)"},
}

// window is a slice of the shared array.
type window struct {
	name          string
	start, length int
}

const sharedLength = 4

// sharedArrays prints only at the end, because a call makes the compiler forget what it has loaded.
func (g *generator) sharedArrays() {
	e := pick(g, elements)
	values := func(n int) string {
		var list []string
		for range n {
			list = append(list, strings.ReplaceAll(e.value, "NUM", g.small(50)))
		}
		return strings.Join(list, ", ")
	}
	g.own("shared := []TYPE{VALUES}\nsum := 0", "TYPE", e.typ, "VALUES", values(sharedLength))

	windows := []window{{"shared", 0, sharedLength}}
	for range 3 + g.IntN(4) {
		read := pick(g, windows)
		one := fmt.Sprintf("%s[%d]", read.name, g.IntN(read.length))
		measure := "sum = sum*31 + " + strings.ReplaceAll(e.measure, "ONE", one)

		loops := g.IntN(4) == 0
		g.own(measure)
		if loops {
			g.p("for range %d {", 2+g.IntN(20))
		}
		added := g.changeWindow(pick(g, windows), values)
		g.own(measure)
		if loops {
			g.p("}")
		} else {
			windows = append(windows, added)
		}
	}

	g.own("for _, x := range shared { fmt.Print(MEASURE, \" \") }\nfmt.Println(sum)",
		"MEASURE", strings.ReplaceAll(e.measure, "ONE", "x"))
}

// changeWindow writes to the array through w, and returns a new window.
func (g *generator) changeWindow(w window, values func(n int) string) window {
	name, kept := g.name("w"), g.IntN(w.length)
	added := 1 + g.IntN(min(2, sharedLength-w.start-kept))

	g.own(pick(g, []string{
		"NEW := append(OLD[:KEPT], VALUES)",
		"NEW := append(OLD[:KEPT], VALUES)",
		"NEW := append(OLD[:KEPT], shared[:ADDED]...)",
		"NEW := OLD[:KEPT+ADDED]\ncopy(NEW[KEPT:], shared)",
		"NEW := OLD[:KEPT+ADDED]\nNEW[KEPT] = VALUE",
		"NEW := OLD[:KEPT+ADDED]\n*(&NEW[KEPT]), NEW[0] = NEW[0], VALUE",
	})+"\n_ = NEW", "NEW", name, "OLD", w.name, "KEPT", fmt.Sprint(kept), "ADDED", fmt.Sprint(added),
		"VALUES", values(added), "VALUE", values(1))

	if kept > 0 && g.IntN(2) == 0 {
		g.p("%s = %[1]s[1:]", name)
		return window{name, w.start + 1, kept + added - 1}
	}
	return window{name, w.start, kept + added}
}
