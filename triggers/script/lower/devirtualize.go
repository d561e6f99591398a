package lower

import (
	"go/types"
	"slices"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/internal/optimization"
)

// Devirtualization. An interface method is normally called through a dispatch function that tries
// every type. If only a few script types have the method, the call site tests for them itself,
// which saves the dispatch call and often lets the method be inlined.

// maxCandidates limits the types that a call site tests for.
const maxCandidates = 3

// findConcrete lists the types that the script converts to interfaces.
func (l *lowerer) findConcrete() {
	seen := map[*ssa.Function]bool{}
	var visit func(fn *ssa.Function)
	visit = func(fn *ssa.Function) {
		if fn == nil || seen[fn] {
			return
		}
		seen[fn] = true
		for _, b := range fn.Blocks {
			for _, in := range b.Instrs {
				if m, ok := in.(*ssa.MakeInterface); ok && !slices.ContainsFunc(l.concrete, func(t types.Type) bool {
					return types.Identical(t, m.X.Type())
				}) {
					l.concrete = append(l.concrete, m.X.Type())
				}
			}
		}
		for _, f := range fn.AnonFuncs {
			visit(f)
		}
	}
	for _, p := range l.packages {
		for _, fn := range l.declared(p) {
			visit(fn)
		}
	}
}

// declared returns the functions of a package, the methods of its non-generic types, and its
// initializer.
func (l *lowerer) declared(p *ssa.Package) (list []*ssa.Function) {
	scope := p.Pkg.Scope()
	for _, name := range scope.Names() { // sorted
		switch o := scope.Lookup(name).(type) {
		case *types.Func:
			list = append(list, l.Program.FuncValue(o))
		case *types.TypeName:
			if n, ok := o.Type().(*types.Named); ok && !o.IsAlias() && n.TypeParams().Len() == 0 {
				for m := range n.Methods() {
					list = append(list, l.Program.FuncValue(m))
				}
			}
		}
	}
	return append(list, p.Func("init"))
}

// candidates returns the types that may implement an interface method call, or nil if there are too
// many.
func (f *body) candidates(c *ssa.CallCommon) (list []types.Type) {
	if !f.does(optimization.Devirtualize) || f.rep(c.Value.Type()) != f.any || isBoundInterface(c.Value) {
		return nil
	}
	v := &invoke{method: c.Method}
	for _, t := range f.concrete {
		fn := f.implementation(t, v)
		if fn == nil {
			continue
		}
		if slices.ContainsFunc(fn.Params, func(p *ssa.Parameter) bool { return hasFloat(p.Type()) }) {
			return nil // see negativeZeroGuard
		}
		list = append(list, t)
		if len(list) > maxCandidates {
			return nil
		}
	}
	return list
}

// devirtualize writes an interface method call as type tests for the candidates, with dynamic
// dispatch as the fallback.
func (f *body) devirtualize(i *ssa.Call, list []types.Type) {
	x := f.v(i.Call.Value)
	end := f.blockCount
	f.blockCount++
	var taken []variable
	take := func(typ string) string {
		v := f.take(typ)
		taken = append(taken, v)
		return v.name
	}
	ok := take("bool")
	for _, t := range list {
		fn := f.implementation(t, &invoke{method: i.Call.Method})
		name, box := f.dynamic(t)
		recv := take(name)
		f.p("%s, %s = %s.(%s)\nif %s {", recv, ok, x, name, ok)
		if box {
			inner := take(f.typ(t))
			f.p("%s = %s.V", inner, recv)
			recv = inner
		}
		f.callMethod(i, fn, recv)
		f.p("goto E%d\n}", end)
	}
	f.plainCall(i)
	f.p("E%d:", end)
	f.marked = 0
	f.release(taken)
}

// callMethod writes a direct call of a script's method on the receiver variable recv.
func (f *body) callMethod(i *ssa.Call, fn *ssa.Function, recv string) {
	if f.reserveInline(fn) {
		args := map[ssa.Value]ssa.Value{}
		for k, p := range fn.Params[1:] {
			args[p] = i.Call.Args[k]
		}
		f.expand(i, fn, args, map[ssa.Value]string{fn.Params[0]: recv}, f.resultsOf(i))
		return
	}
	c := callee{name: f.static(fn)}
	if f.recovers(fn) {
		c.args = append(c.args, f.passed())
	}
	c.args = append(c.args, recv)
	for _, a := range i.Call.Args {
		c.args = append(c.args, f.v(a))
	}
	f.noteSite(i, f.number(fn))
	f.p("%s%s", f.assigned(i), c)
}
