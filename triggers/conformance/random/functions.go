package random

import "fmt"

// The theme of closures and method values that are stored, passed, deferred and started with go.

const functionHelpers = `type meterQQ struct{ n, step int }

func (m meterQQ) scaled(x int) int { return m.n*x + m.step }
func (m *meterQQ) add(x int) int   { m.n += x; return m.n }

type adderQQ interface{ add(int) int }

type hookQQ struct{ call func(int) int }

var hookedQQ hookQQ

func onceQQ(f func(int) int, x int) int { return f(x) }

func twiceQQ(f, g func(int) int) int { x := f(1); return g(x) }

func relayQQ(f func(int) int) int { return onceQQ(f, 2) }

func keepQQ(f func(int) int) int { hookedQQ.call = f; return f(3) }

func composeQQ(f, g func(int) int) func(int) int { return func(x int) int { y := f(x); return g(y) } }

func guardedQQ(f func(int) int) (n int) {
	defer func() { n += f(5) }()
	return 1
}

func descendQQ(f func(int) int, n int) int {
	if n == 0 {
		return 0
	}
	x := f(n)
	return x + descendQQ(f, n-1)
}

func signalQQ(f func(int) int, done chan int) { done <- f(6) }

`

// functionMakers declare a variable VAR, and then the function value NEW that refers to VAR. OLD is
// an earlier function value, and NUM a number.
var functionMakers = []string{
	"VAR := NUM\nNEW := func(x int) int { return x + VAR }",
	"VAR := NUM\nNEW := func(x int) int { VAR += x; return VAR }",
	"VAR := NUM\nVAR++\nNEW := func(x int) int { return x * VAR }",
	"VAR := NUM.5\nNEW := func(x int) int { return int(float64(x%100) * VAR) }",
	"VAR := \"aNUM\"\nNEW := func(x int) int { VAR += \"b\"; return x + len(VAR) }",
	"VAR := []int{NUM, 2}\nNEW := func(x int) int { VAR[1] += x; return VAR[0] + VAR[1] }",
	"VAR := NUM\nNEW := func(x int) int { VAR++; y := OLD(x); return y - VAR }",
	"VAR := meterQQ{NUM, 1}\nNEW := VAR.scaled\nVAR.n++",
	"VAR := meterQQ{NUM, 1}\nNEW := VAR.add",
	"VAR := &meterQQ{NUM, 2}\nNEW := VAR.scaled\nVAR.add(1)",
	"var VAR adderQQ = &meterQQ{NUM, 3}\nNEW := VAR.add",
	"VAR := NUM\nNEW := composeQQ(OLD, func(x int) int { VAR--; return x ^ VAR })",
}

// functionUses use the function values ONE and TWO.
var functionUses = []string{
	"fmt.Println(ONE(NUM))",
	"kept = append(kept, ONE)",
	"named[\"NUM\"] = ONE",
	"hookedQQ = hookQQ{ONE}",
	"fmt.Println(onceQQ(ONE, NUM))",
	"fmt.Println(twiceQQ(ONE, TWO))",
	"fmt.Println(relayQQ(ONE))",
	"fmt.Println(keepQQ(ONE))",
	"fmt.Println(guardedQQ(ONE))",
	"fmt.Println(descendQQ(ONE, 3))",
	"fmt.Println(mapQQ(mapQQ([]int{NUM, 1}, ONE), TWO))",
	"fmt.Println(slices.IndexFunc([]int{1, 2, 3}, func(x int) bool { return ONE(x) > NUM }))",
	"for i := range 10 { total += ONE(i) }",
	"go signalQQ(ONE, done)\nfmt.Println(<-done)",
	"go func() { done <- ONE(NUM) }()\nfmt.Println(<-done)",
	"if total%2 == 0 { fmt.Println(ONE(1)) } else { fmt.Println(TWO(2)) }",
	"{\nf := ONE\nif total%3 == 1 { f = TWO }\ntotal += f(NUM)\n}",
}

// deferredUses are left out of half of the functions, because a defer statement prevents some
// optimizations.
var deferredUses = []string{"defer ONE(NUM)", "defer func() { fmt.Println(ONE(NUM)) }()", "defer keepQQ(ONE)"}

func (g *generator) functionValues() {
	g.own("var kept []func(int) int\nnamed, done, total := map[string]func(int) int{}, make(chan int), 0")
	g.own("first := func(x int) int { return x + 1 }\nhookedQQ.call, _ = first, done")

	uses := functionUses
	if g.IntN(2) == 0 {
		uses = append(deferredUses[:len(deferredUses):len(deferredUses)], uses...)
	}
	g.functionSteps([]string{"first"}, uses, 1)

	g.own("for _, f := range kept { fmt.Println(f(1)) }")
	g.own("for _, k := range slices.Sorted(maps.Keys(named)) { fmt.Println(named[k](1)) }")
	g.own("fmt.Println(hookedQQ.call(1), total)")
}

// functionSteps adds function values to the known ones, and uses them.
func (g *generator) functionSteps(known, uses []string, depth int) {
	for range 2 + g.IntN(3) {
		name := g.name("fn")
		g.own(pick(g, functionMakers), "NEW", name, "VAR", g.name("v"), "OLD", pick(g, known), "NUM", g.small(9))
		known = append(known[:len(known):len(known)], name)

		for one, n := name, 1+g.IntN(4); n > 0; one, n = pick(g, known), n-1 {
			g.own(pick(g, uses), "ONE", one, "TWO", pick(g, known), "NUM", g.small(9))
		}
		if depth > 0 && g.IntN(4) == 0 {
			g.p("%s {", pick(g, []string{"for range 2", fmt.Sprintf("if total%%5 != %d", g.IntN(5))}))
			g.functionSteps(known, uses, depth-1)
			g.p("}")
		}
	}
}
