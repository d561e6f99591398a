package random

import (
	"fmt"
	"strings"
)

// A theme is a function whose statements all concern one part of the language. Dense combinations
// of few features find faults that the general statements reach too rarely.

// themeImports are the packages that only the themes use.
const themeImports = "\"container/heap\"\n\"io\"\n\"maps\"\n\"slices\"\n"

// declareThemes writes a function for each theme, and returns the statements that call them.
func (g *generator) declareThemes() (calls string) {
	g.own(functionHelpers + interfaceHelpers + sliceHelpers + iteratorHelpers + genericHelpers)

	for _, theme := range []func(){g.functionValues, g.conversions, g.sharedArrays, g.limits, g.iterators} {
		name := g.name("theme")
		g.p("func %s() {", name)
		theme()
		g.p("}\n")
		calls += fmt.Sprintf("try%s(%q, %[2]s)\n", g.suffix, name)
	}
	return calls + g.declareGeneric()
}

// own writes a template, in which QQ stands for the program's suffix. The other arguments are pairs
// of a placeholder and its text.
func (g *generator) own(template string, pairs ...string) {
	text := strings.NewReplacer(pairs...).Replace(template)
	g.p("%s", strings.ReplaceAll(text, "QQ", g.suffix))
}

// small returns a literal from 0 to n-1.
func (g *generator) small(n int) string { return fmt.Sprint(g.IntN(n)) }
