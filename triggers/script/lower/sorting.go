package lower

import (
	"go/types"
	"slices"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/internal/optimization"
)

// When compiled code calls an interpreted function, the interpreter builds a new frame, which takes
// longer than comparing two elements. So sort.Slice runs as a coroutine of its caller and requests
// each comparison from a loop that is generated at the call site.

// sorting reports whether c calls sort.Slice or sort.SliceStable with a statically known less
// function.
func (f *body) sorting(c *ssa.CallCommon) bool {
	if !f.does(optimization.Sorting) {
		return false
	}

	fn, _ := f.target(c)
	if fn == nil || !isCompiled(fn) || fn.Pkg == nil || fn.Pkg.Pkg.Path() != "sort" ||
		fn.Name() != "Slice" && fn.Name() != "SliceStable" {
		return false
	}
	m, ok := c.Args[0].(*ssa.MakeInterface)
	if !ok {
		return false
	}
	if _, ok := m.X.Type().Underlying().(*types.Slice); !ok {
		return false
	}
	less, ok := f.closureOf(c.Args[1])
	if !ok || isCompiled(less.fn) || f.recovers(less.fn) {
		return false
	}
	// see negativeZeroGuard
	return !slices.ContainsFunc(less.fn.FreeVars, func(v *ssa.FreeVar) bool { return hasFloat(f.variableType(v)) })
}

// sort writes the comparison loop for a call that sorting accepted.
func (f *body) sort(i *ssa.Call) {
	fn, _ := f.target(&i.Call)
	less, _ := f.closureOf(i.Call.Args[1])
	f.mark(i.Pos())
	s, first, second, result := f.take("rt.OP"), f.take("int"), f.take("int"), f.take("bool")
	loop := f.blockCount
	f.blockCount++
	f.p("%s = rt.NewSorting(%s, %t)", s.name, f.v(i.Call.Args[0]), fn.Name() == "SliceStable")
	f.p("L%d:\n\trt.Ask(%s)\n\tif %s.Done {\ngoto E%d\n}", loop, s.name, s.name, loop)
	f.p("%s = %s.I\n\t%s = %s.J", first.name, s.name, second.name, s.name)
	f.marked = 0
	if f.reserveInline(less.fn) {
		names := map[ssa.Value]string{less.fn.Params[0]: first.name, less.fn.Params[1]: second.name}
		for k, v := range less.fn.FreeVars {
			names[v] = less.free[k]
		}
		f.expand(i, less.fn, nil, names, []string{result.name})
	} else {
		f.noteSite(i, f.number(less.fn))
		f.p("%s = %s", result.name, callee{name: f.static(less.fn), args: append(less.free, first.name, second.name)})
	}
	f.p("%s.Less = %s\n\tgoto L%d\nE%d:", s.name, result.name, loop, loop)
	f.marked = 0
	f.release([]variable{s, first, second, result})
}
