package lower

import (
	"fmt"
	"go/types"
	"slices"
	"strings"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/internal/optimization"
)

// Specialization. Calling a function value costs the interpreter three times as much as a direct
// call. A higher-order function such as slices.SortFunc is therefore cloned for each function that
// is passed to it. In the clone the calls are direct, and can be inlined.

const (
	maxSpecializations = 6   // per function
	maxSpecializedSize = 300 // instructions in a specialized function
)

// closure is a statically known function value and the variables that it captures.
type closure struct {
	fn   *ssa.Function
	free []string
}

// specialization is one generated copy of a function.
type specialization struct {
	fn    *ssa.Function
	n     int                   // its number
	known map[ssa.Value]closure // parameters bound to a known function
}

// plain returns the unspecialized copy of fn.
func (l *lowerer) plain(fn *ssa.Function) *specialization {
	return &specialization{fn: fn, n: l.number(fn)}
}

// closureOf returns the function that x refers to, if that is known statically.
func (f *body) closureOf(x ssa.Value) (c closure, ok bool) {
	for f.args[x] != nil {
		f, x = f.caller, f.args[x]
	}
	if c, ok := f.given[x]; ok {
		return c, true
	}
	switch x := x.(type) {
	case *ssa.Function:
		return closure{fn: x}, true
	case *ssa.MakeClosure:
		c.fn = x.Fn.(*ssa.Function)
		for _, b := range x.Bindings {
			c.free = append(c.free, f.v(b))
		}
		return c, true
	}
	return closure{}, false
}

// specializationFor returns the specialization of fn to use for call c, or nil to use the plain
// copy.
func (f *body) specializationFor(c *ssa.CallCommon, fn *ssa.Function) *specialization {
	if !f.does(optimization.Specialize) || isCompiled(fn) || f.recovers(fn) || size(fn) > maxSpecializedSize {
		return nil
	}
	key := fmt.Sprint(f.number(fn))
	known := map[ssa.Value]closure{}
	for i, p := range fn.Params {
		if _, ok := p.Type().Underlying().(*types.Signature); !ok {
			continue
		}
		if c, ok := f.closureOf(c.Args[i]); ok && !isCompiled(c.fn) && !f.recovers(c.fn) {
			var free []string
			for k := range c.fn.FreeVars {
				free = append(free, fmt.Sprintf("q%d_%d", i, k))
			}
			known[p] = closure{c.fn, free}
			key += fmt.Sprintf(" %d:%d", i, f.number(c.fn))
		}
	}
	if len(known) == 0 {
		return nil
	}
	if v := f.specializations[key]; v != nil {
		return v
	}
	if f.specializationCount[fn] == maxSpecializations {
		return nil
	}
	f.specializationCount[fn]++
	f.numbered++
	v := &specialization{fn, f.numbered, known}
	f.specializations[key] = v
	f.queue = append(f.queue, v)
	return v
}

// callSpecialized returns the call of a specialization.
func (f *body) callSpecialized(c *ssa.CallCommon, v *specialization) callee {
	_, args := f.target(c)
	args = slices.Clone(args)
	for i, p := range v.fn.Params {
		if _, ok := v.known[p]; ok {
			known, _ := f.closureOf(c.Args[i])
			args = append(args, known.free...)
		} else {
			args = append(args, f.v(c.Args[i]))
		}
	}
	return callee{name: fmt.Sprint("f", v.n), args: args}
}

// parameters names the parameters of a specialization and returns their declarations.
func (f *body) parameters(v *specialization) (list []string) {
	for i, p := range v.fn.Params {
		known, ok := v.known[p]
		if !ok {
			f.names[p] = fmt.Sprint("p", i)
			list = append(list, fmt.Sprintf("p%d %s", i, f.typ(p.Type())))
			continue
		}
		for k, free := range known.fn.FreeVars {
			list = append(list, known.free[k]+" "+f.typ(f.variableType(free)))
		}
	}
	return list
}

// closureValue returns a known function as a value.
func (f *body) closureValue(c closure) string {
	if len(c.fn.FreeVars) == 0 {
		return f.funcValue(c.fn)
	}
	return f.maker(c.fn) + "(" + strings.Join(c.free, ", ") + ")"
}
