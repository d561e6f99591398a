package lower

import (
	"fmt"
	"go/token"
	"go/types"
	"slices"
	"strings"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/script/object"
)

// boxed returns a variable with the value that an interface holds for x.
func (f *body) boxed(x ssa.Value) string {
	f.make(x.Type())
	name, box := f.dynamic(x.Type())
	if !box {
		return f.v(x)
	}
	t := f.fresh(name)
	f.p("%s.V = %s", t, f.v(x))
	return t
}

// make records that values of type t are converted to interfaces.
func (w *typeTable) make(t types.Type) {
	if id := w.id(t); !w.made[id] {
		w.made[id] = true
		w.order = append(w.order, id)
	}
}

func (f *body) makeInterface(i *ssa.MakeInterface) {
	to := f.rep(i.Type())
	switch {
	case to == f.any:
		f.p("%s = %s", f.v(i), f.boxed(i.X))
	case f.foreign(i.X.Type()):
		f.make(i.X.Type())
		f.p("%s = %s", f.v(i), f.v(i.X))
	default:
		f.p("%s = %s(%s)", f.v(i), f.wrap(i.Type()), f.boxed(i.X))
	}
}

// foreign reports whether t keeps its methods in the generated program: it is a type of a compiled
// package, or a pointer to one.
func (w *typeTable) foreign(t types.Type) bool {
	if p, ok := types.Unalias(t).(*types.Pointer); ok {
		t = p.Elem()
	}
	return w.compiled(t) != nil
}

// wrap returns the function that converts to an interface type of a compiled package.
func (f *body) wrap(to types.Type) string {
	id := f.id(f.rep(to).t)
	return f.symbol(fmt.Sprint("W", id), object.Symbol{Op: object.Wrap, Type: id})
}

// changeInterface returns an expression that converts variable v between two interface types. Those
// of the script and of compiled packages differ in their representations, whatever their methods.
func (f *body) changeInterface(to, from types.Type, v string) string {
	switch f.rep(to) {
	case f.rep(from):
		return v
	case f.any:
		return "rt.Unwrap(" + v + ")"
	}
	return f.wrap(to) + "(" + v + ")"
}

// isDispatched reports whether c calls a method through a dispatch function.
func (f *body) isDispatched(c *ssa.CallCommon) bool {
	return c.IsInvoke() && f.rep(f.variableType(c.Value)) == f.any
}

// isBoundInterface reports whether x is the receiver in a method value of an interface. Package ssa
// gives it the type that declares the method, but binds any interface that embeds that type.
func isBoundInterface(x ssa.Value) bool {
	v, ok := x.(*ssa.FreeVar)
	return ok && types.IsInterface(v.Type()) // a captured variable is a pointer
}

func (f *body) typeAssert(i *ssa.TypeAssert) {
	val, ok := f.v(i), ""
	if i.CommaOk {
		val, ok = val+"_0", val+"_1"
	} else {
		ok = f.fresh("bool")
	}
	to := i.AssertedType
	if isMethodCheck(i) {
		f.fail(f.v(i.X)+" == nil", i.Pos(), "rt.PanicNil()")
		return
	}
	if types.IsInterface(to) {
		name := f.symbol(fmt.Sprint("I", f.id(to)), object.Symbol{Op: object.Assert, Type: f.id(to)})
		f.p("%s, %s = %s(%s)", val, ok, name, f.v(i.X))
	} else {
		f.assertValue(i, val, ok)
	}
	if !i.CommaOk {
		f.fail("!"+ok, i.Pos(), fmt.Sprintf("rt.PanicAssert(%s, %d, %d)", f.v(i.X), f.id(i.X.Type()), f.id(to)))
	}
}

// isMethodCheck reports whether i is the nil check that package ssa inserts before it takes a
// method value of an interface, rather than an assertion in the script.
func isMethodCheck(i *ssa.TypeAssert) bool {
	if i.CommaOk || len(*i.Referrers()) > 0 || !types.AssignableTo(i.X.Type(), i.AssertedType) ||
		!types.IsInterface(i.AssertedType) {
		return false
	}
	if _, isNil := i.X.(*ssa.Const); isNil || !i.Pos().IsValid() {
		return true
	}
	return slices.ContainsFunc(*i.X.Referrers(), func(r ssa.Instruction) bool {
		c, ok := r.(*ssa.MakeClosure)
		return ok && c.Fn.(*ssa.Function).Synthetic != ""
	})
}

// assertValue writes an assertion to a concrete type. It clears the result first, because the
// interpreter keeps the old value on failure.
func (f *body) assertValue(i *ssa.TypeAssert, val, ok string) {
	x := f.v(i.X)
	if f.rep(i.X.Type()) != f.any {
		t := f.fresh(f.spell(f.any))
		f.p("%s = rt.Unwrap(%s)", t, x)
		x = t
	}
	name, box := f.dynamic(i.AssertedType)
	if !box {
		f.p("%s = %s\n%s, %s = %s.(%s)", val, f.zero(name), val, ok, x, name)
		return
	}
	t := f.fresh(name)
	f.p("%s = %s\n%s, %s = %s.(%s)\n%s = %s.V", t, f.zero(name), t, ok, x, name, val, t)
}

// invoke describes a dispatch function, which calls one method of the value in an interface.
type invoke struct {
	n        int
	method   *types.Func
	deferred bool // it has the parameter dp; see recover.go
	key      string
}

// dispatch returns the name of the dispatch function for m.
func (l *lowerer) dispatch(m *types.Func, deferred bool) string {
	o := l.method(m)
	key := fmt.Sprint(o.Pkg, ".", o.Name, " ", o.Type, deferred)
	for _, v := range l.invokes {
		if v.key == key {
			return fmt.Sprint("inv", v.n)
		}
	}
	l.invokes = append(l.invokes, &invoke{len(l.invokes) + 1, m, deferred, key})
	return fmt.Sprint("inv", len(l.invokes))
}

// dispatched returns the dispatch function and the arguments for an interface method call. defers
// is as for callee.
func (f *body) dispatched(c *ssa.CallCommon, defers string) (name string, args []string) {
	deferred := defers != "none" && f.recoveringMethod(c.Method.Name())
	if deferred {
		args = []string{defers}
	}
	args = append(args, f.v(c.Value))
	for _, a := range c.Args {
		args = append(args, f.v(a))
	}
	return f.dispatch(c.Method, deferred), args
}

// dispatchValue returns a variable that holds the named dispatch function.
func (l *lowerer) dispatchValue(name string, m *types.Func, deferred bool) string {
	if l.once("value " + name) {
		params := []*types.Var{types.NewParam(token.NoPos, nil, "", l.any.t)}
		if deferred {
			params = slices.Insert(params, 0, types.NewParam(token.NoPos, nil, "", deferStack))
		}
		s := m.Signature()
		params = slices.AppendSeq(params, s.Params().Variables())
		l.global("v"+name, l.typ(types.NewSignatureType(nil, nil, nil, types.NewTuple(params...), s.Results(), false)), name)
	}
	return "v" + name
}

// writeDispatch returns the text of a dispatch function. It tests for each type that is converted
// to an interface and has the method, and falls back to package rt for values of compiled types.
func (l *lowerer) writeDispatch(v *invoke) string {
	sig := v.method.Signature()
	var params, args, results []string
	var o strings.Builder
	for i := range sig.Params().Len() {
		params = append(params, fmt.Sprintf("p%d %s", i, l.typ(sig.Params().At(i).Type())))
		args = append(args, fmt.Sprint("p", i))
	}
	head, dp := "", "none"
	if v.deferred {
		head, dp = "dp rt.DP, ", "dp"
	}
	fmt.Fprintf(&o, "func inv%d(%s%s)%s {\n\tvar ok bool\n",
		v.n, head, strings.Join(append([]string{"r rt.A"}, params...), ", "), l.resultTypes(sig))
	for i := range sig.Results().Len() {
		results = append(results, fmt.Sprint("r", i))
		fmt.Fprintf(&o, "\tvar r%d %s\n", i, l.typ(sig.Results().At(i).Type()))
	}
	call := func(fn string, args []string) {
		list := strings.Join(results, ", ")
		if list == "" {
			fmt.Fprintf(&o, "\t\t%s(%s)\n\t\treturn\n", fn, strings.Join(args, ", "))
			return
		}
		fmt.Fprintf(&o, "\t\t%s = %s(%s)\n\t\treturn %s\n", list, fn, strings.Join(args, ", "), list)
	}
	for _, id := range l.order {
		t := l.types[id]
		fn := l.implementation(t, v)
		if fn == nil {
			continue
		}
		name, box := l.dynamic(t)
		fmt.Fprintf(&o, "\tvar t%d %s\n\tt%d, ok = r.(%s)\n\tif ok {\n", id, name, id, name)
		recv := fmt.Sprint("t", id)
		if box {
			fmt.Fprintf(&o, "\t\tvar u%d %s\n\t\tu%d = t%d.V\n", id, l.typ(t), id, id)
			recv = fmt.Sprint("u", id)
		}
		list := append([]string{recv}, args...)
		zero := l.zeros(fn, list)
		if l.recovers(fn) {
			list = append([]string{dp}, list...)
		}
		if zero != "" {
			fmt.Fprintf(&o, "\t\tif %s {\n", zero)
			call(l.exact(fn), list)
			o.WriteString("\t\t}\n")
		}
		call(l.static(fn), list)
		o.WriteString("\t}\n")
	}
	m := l.method(v.method)
	other := l.symbol(fmt.Sprint("D", v.n), object.Symbol{Op: object.Call, Type: m.Type, Func: m.Name, Path: m.Pkg})
	call(other, append([]string{"r"}, args...))
	o.WriteString("}\n\n")
	return o.String()
}

// implementation returns the interpreted method of t that v dispatches to, or nil.
func (l *lowerer) implementation(t types.Type, v *invoke) *ssa.Function {
	sel := l.Program.MethodSets.MethodSet(t).Lookup(v.method.Pkg(), v.method.Name())
	if l.foreign(t) || sel == nil || l.method(sel.Obj().(*types.Func)).Type != l.method(v.method).Type {
		return nil
	}
	return l.methodValue(sel)
}
