package lower

import (
	"fmt"
	"go/types"
	"reflect"
	"slices"
	"strings"
	"unicode"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/internal/optimization"
	"github.com/wakefs/wakefs/triggers/script/internal/flow"
	"github.com/wakefs/wakefs/triggers/script/object"
)

// closure writes the creation of a closure. One that is only called needs no value, because its
// free variables are passed as arguments.
func (f *body) closure(i *ssa.MakeClosure) {
	if f.onlyStatic(i) {
		return
	}
	var args []string
	for _, x := range i.Bindings {
		args = append(args, f.v(x))
	}
	f.p("%s = %s(%s)", f.v(i), f.makerFor(i, f.maker(i.Fn.(*ssa.Function)), i.Type()), strings.Join(args, ", "))
}

// makerFor returns the function that creates the closure i of type t. That is maker itself, or a
// variable that holds maker if i is a method value whose receiver may be -0; see negativeZeroGuard.
func (f *body) makerFor(i *ssa.MakeClosure, maker string, t types.Type) string {
	if !slices.ContainsFunc(i.Bindings, func(x ssa.Value) bool { return hasFloat(f.variableType(x)) }) {
		return maker
	}
	name := "v" + maker
	if f.once(name) {
		var params []*types.Var
		for _, x := range i.Bindings {
			params = append(params, types.NewParam(i.Pos(), nil, "", f.variableType(x)))
		}
		result := types.NewParam(i.Pos(), nil, "", t)
		f.global(name,
			f.typ(types.NewSignatureType(nil, nil, nil, types.NewTuple(params...), types.NewTuple(result), false)), maker)
	}
	return name
}

// onlyStatic reports whether a closure needs no value: it is only called, or passed to functions
// that are inlined or specialized for it.
func (f *body) onlyStatic(i *ssa.MakeClosure) bool {
	if !f.does(optimization.StaticClosures) {
		return false
	}

	for _, r := range *i.Referrers() {
		c, ok := r.(ssa.CallInstruction)
		if !ok {
			return false
		}
		call, _ := r.(*ssa.Call)
		for k, a := range c.Common().Args {
			if a != i || f.inlined[call] != nil || f.sorted[call] {
				continue
			}
			v := f.specialized[call]
			if v == nil {
				return false
			}
			if _, ok := v.known[v.fn.Params[k]]; !ok {
				return false
			}
		}
	}
	return true
}

// callee is a call as the generated program spells it.
type callee struct {
	name    string
	args    []string
	spread  bool // the last argument is followed by ...
	formats bool // a compiled function that formats its arguments
}

// String returns the call expression.
func (c callee) String() string {
	dots := ""
	if c.spread {
		dots = "..."
		if c.formats {
			last := len(c.args) - 1
			c.args = append(slices.Clone(c.args[:last]), "rt.Args("+c.args[last]+")")
		}
	}
	return c.name + "(" + strings.Join(c.args, ", ") + dots + ")"
}

// callee resolves a call. defers names the defer stack to pass to a function that recovers.
func (f *body) callee(c *ssa.CallCommon, defers string) callee {
	var args []string
	for _, a := range c.Args {
		args = append(args, f.v(a))
	}
	if c.IsInvoke() {
		if !f.isDispatched(c) {
			return f.method(f.v(c.Value), c.Method.Name(), c.Signature(), args)
		}
		name, args := f.dispatched(c, defers)
		return callee{name: name, args: args}
	}
	fn, free := f.target(c)
	if fn == nil {
		return callee{name: f.deferred(c.Value, defers), args: args}
	}
	if isCompiled(fn) {
		return f.compiledCallee(fn, args)
	}
	args = append(free, args...)
	if f.recovers(fn) {
		args = append([]string{defers}, args...)
	}
	return callee{name: f.static(fn), args: args}
}

func (f *body) compiledCallee(fn *ssa.Function, args []string) callee {
	variadic := fn.Signature.Variadic()
	recv := fn.Signature.Recv()
	switch {
	case f.Literals[fn.Object()] != nil:
		result := fn.Signature.Results().At(0).Type()
		return callee{name: f.symbol(fn.Name(), object.Symbol{Op: object.Table, Type: f.id(result), Data: f.Literals[fn.Object()]})}
	case fn.Origin() != nil:
		f.checkGeneric(fn)
		t := valueType(fn)
		return callee{
			name: f.symbol(fmt.Sprint("G", f.number(fn)),
				object.Symbol{Op: object.Generic, Type: f.id(t), Func: fn.Origin().String()}), args: args,
		}
	case recv != nil && object.Overlaid[fn.String()]:
		name := "O" + strings.Map(func(r rune) rune {
			if unicode.IsLetter(r) {
				return r
			}
			return '_'
		}, fn.String())
		return callee{f.symbol(name, object.Symbol{Op: object.Overlay, Func: fn.String()}), args, variadic, false}
	case recv != nil:
		return f.method(args[0], fn.Name(), fn.Signature, args[1:])
	case fn.Object() == nil || fn.Object().Pkg() == nil:
		f.refuse(fn.Pos(), "%s is not available to scripts", fn)
		return callee{name: "none"}
	case fn.Pkg != nil && fn.Pkg.Pkg.Path() == "maps" && fn.Name() == "clone":
		return callee{name: "rt.CloneMap", args: args}
	}
	path := fn.Object().Pkg().Path()
	return callee{f.imported(path, fn.Name()), args, variadic, path == "log/slog" && takesAny(fn.Signature)}
}

// method returns the call of a compiled method. For a method like fmt.Printf, it adapts the format
// to the representation of the arguments.
func (f *body) method(recv, name string, s *types.Signature, args []string) callee {
	formats, n := takesAny(s), len(args)
	if formats && strings.HasSuffix(name, "f") && n > 1 && f.rep(s.Params().At(n-2).Type()).kind == reflect.String {
		format, list := f.fresh("string"), f.fresh(f.typ(s.Params().At(n-1).Type()))
		f.p("%s, %s = rt.Format(%s, %s)", format, list, args[n-2], args[n-1])
		args, formats = append(slices.Clone(args[:n-2]), format, list), false
	}
	return callee{recv + "." + name, args, s.Variadic(), formats}
}

// takesAny reports whether the last parameter of s is ...any, as in fmt.Println.
func takesAny(s *types.Signature) bool {
	if !s.Variadic() {
		return false
	}
	list, ok := s.Params().At(s.Params().Len() - 1).Type().(*types.Slice)
	if !ok {
		return false
	}
	i, ok := list.Elem().Underlying().(*types.Interface)
	return ok && i.Empty()
}

func (f *body) call(i *ssa.Call) {
	if b, ok := i.Call.Value.(*ssa.Builtin); ok {
		f.builtin(i, b.Name(), i.Call.Args)
		return
	}
	if f.numeric[i] != 0 && (f.inlined[i] == nil || !flow.IsBranchCond(i)) {
		if fn, _ := f.target(&i.Call); !f.own(fn) {
			f.mark(i.Pos())
		}
		results := f.resultsOf(i)
		f.p("if on%d {\n%s\n} else {", f.numeric[i], f.calcCall(i, results))
		defer f.p("}")
	}
	if fn := f.inlined[i]; fn != nil {
		f.inline(i, fn)
		return
	}
	if list := f.devirtualized[i]; list != nil {
		f.devirtualize(i, list)
		return
	}
	if f.sorted[i] {
		f.sort(i)
		return
	}
	f.plainCall(i)
}

// plainCall writes a call that is not inlined.
func (f *body) plainCall(i *ssa.Call) {
	fn, _ := f.target(&i.Call)
	if fn == nil || isCompiled(fn) || !f.own(fn) {
		f.mark(i.Pos())
	}
	call := f.called(i)
	defer func() {
		if fn == nil || !isCompiled(fn) {
			f.marked = 0
		}
	}()
	v := f.assigned(i)
	if zero := f.negativeZeroGuard(fn, &i.Call); zero != "" {
		f.p("if %s {", zero)
		exact := f.asValue(fn, &i.Call, f.passed())
		f.p("%s%s\n} else {\n%s%s\n}", v, exact, v, call)
		return
	}
	f.p("%s%s", v, call)
}

// assigned returns the left side of the assignment of a call's results, or "".
func (f *body) assigned(i *ssa.Call) string {
	if list := f.resultsOf(i); len(list) > 0 {
		return strings.Join(list, ", ") + " = "
	}
	return ""
}

// called returns the text of a call, and records the call site if the callee may be interpreted.
func (f *body) called(i *ssa.Call) callee {
	if v := f.specialized[i]; v != nil {
		f.noteSite(i, v.n)
		return f.callSpecialized(&i.Call, v)
	}
	if fn, _ := f.target(&i.Call); fn == nil {
		f.noteSite(i, 0)
	} else if !isCompiled(fn) {
		f.noteSite(i, f.number(fn))
	}
	return f.callee(&i.Call, f.passed())
}

// noteSite records a call site for stack traces. fn is the number of the callee, or 0 if that is
// unknown.
func (f *body) noteSite(i *ssa.Call, fn int) {
	site := object.Site{Callee: fn, Line: f.at(i.Pos())}
	if site.Line == 0 {
		site.Line = f.from
	}
	if !slices.Contains(f.sites, site) {
		f.sites = append(f.sites, site)
	}
}

// negativeZeroGuard returns the condition that a floating-point argument of an interpreted function
// is zero, or "" if there is no such argument. The interpreter turns -0 into +0 in a direct call,
// but not in a call through a function value.
func (f *body) negativeZeroGuard(fn *ssa.Function, c *ssa.CallCommon) string {
	if fn == nil && !f.isDispatched(c) || fn != nil && isCompiled(fn) {
		return ""
	}
	var list []string
	for _, a := range c.Args {
		if _, ok := a.(*ssa.Const); ok || !hasFloat(a.Type()) {
			continue
		}
		list = append(list, f.isZero(f.v(a), a.Type()))
	}
	if mc, ok := c.Value.(*ssa.MakeClosure); ok {
		for _, x := range mc.Bindings {
			if t := f.variableType(x); hasFloat(t) {
				list = append(list, f.isZero(f.v(x), t))
			}
		}
	}
	return strings.Join(list, " || ")
}

// zeros is negativeZeroGuard for a method whose arguments are in the given variables.
func (l *lowerer) zeros(fn *ssa.Function, vars []string) string {
	var list []string
	for i, p := range fn.Params {
		if hasFloat(p.Type()) {
			list = append(list, l.isZero(vars[i], p.Type()))
		}
	}
	return strings.Join(list, " || ")
}

// isZero returns the condition that variable v of type t is zero, or "true" if t is not comparable.
func (l *lowerer) isZero(v string, t types.Type) string {
	switch {
	case l.rep(t).kind <= reflect.Complex128:
		return v + " == 0"
	case types.Comparable(t):
		return v + " == " + l.zero(l.typ(t))
	}
	return "true"
}

// hasFloat reports whether a value of type t directly contains a floating-point number.
func hasFloat(t types.Type) bool {
	switch u := t.Underlying().(type) {
	case *types.Basic:
		return u.Info()&(types.IsFloat|types.IsComplex) != 0
	case *types.Array:
		return hasFloat(u.Elem())
	case *types.Struct:
		for f := range u.Fields() {
			if hasFloat(f.Type()) {
				return true
			}
		}
	}
	return false
}

// asValue returns a call of an interpreted function through a variable that holds it.
func (f *body) asValue(fn *ssa.Function, c *ssa.CallCommon, defers string) callee {
	if c.IsInvoke() {
		name, args := f.dispatched(c, defers)
		return callee{name: f.dispatchValue(name, c.Method, len(args) > len(c.Args)+1), args: args}
	}
	var args []string
	if f.recovers(fn) {
		args = append(args, defers)
	}
	for _, a := range c.Args {
		args = append(args, f.v(a))
	}
	_, free := f.target(c)
	if free == nil {
		return callee{name: f.exact(fn), args: args}
	}
	maker := f.exactMaker(fn)
	if mc, ok := c.Value.(*ssa.MakeClosure); ok {
		maker = f.makerFor(mc, maker, f.exactType(fn))
	}
	t := f.fresh(f.typ(f.exactType(fn)))
	f.p("%s = %s(%s)", t, maker, strings.Join(free, ", "))
	return callee{name: t, args: args}
}

// builtin writes a call of a builtin function of Go or of package ssa.
func (f *body) builtin(i *ssa.Call, name string, args []ssa.Value) {
	a := func(k int) string { return f.v(args[k]) }
	switch name {
	case "append":
		f.appends(i, args)
	case "copy":
		f.p("%s = copy(%s, %s)", f.v(i), a(0), f.bytes(args[1]))
	case "len", "cap":
		if n, fixed := f.length(args[0]); fixed >= 0 {
			f.p("%s = %s", f.v(i), n)
			return
		}
		f.p("%s = %s(%s)", f.v(i), name, a(0))
	case "real", "imag":
		f.p("%s = %s(%s)", f.v(i), name, a(0))
	case "complex":
		f.p("%s = complex(%s, %s)", f.v(i), a(0), a(1))
	case "delete":
		f.p("delete(%s, %s)", a(0), a(1))
	case "close":
		f.mark(i.Pos())
		f.p("rt.Close(%s)", a(0))
	case "clear":
		f.p("rt.Clear(%s)", a(0))
	case "min", "max":
		f.minMax(i, map[string]string{"min": "<", "max": ">"}[name], args)
	case "recover":
		f.p("%s = dp.Recover()", f.v(i))
	case "ssa:deferstack":
		f.p("%s = dd", f.v(i))
	case "ssa:wrapnilchk":
		f.p("%s = %s", f.v(i), a(0))
		f.fail(f.v(i)+" == nil", i.Pos(), fmt.Sprintf("rt.PanicWrap(%s, %s)", a(1), a(2)))
	case "panic":
		f.mark(i.Pos())
		f.p("rt.Panic(%s)", a(0))
	case "print", "println":
		f.print(name == "println", args)
	default:
		f.refuse(i.Pos(), "%s is not available to scripts", name)
	}
}

// bytes returns x as a slice, converting a string that is appended or copied.
func (f *body) bytes(x ssa.Value) string {
	if f.rep(x.Type()).kind != reflect.String {
		return f.v(x)
	}
	list := f.typ(types.NewSlice(types.Typ[types.Byte]))
	t := f.fresh(list)
	f.p("%s = %s(%s)", t, list, f.v(x))
	return t
}

func (f *body) appends(i *ssa.Call, args []ssa.Value) {
	if len(args) == 1 {
		f.p("%s = %s", f.v(i), f.v(args[0]))
		return
	}
	if list := f.appended[i]; list != nil {
		var elements []string
		for _, x := range list {
			elements = append(elements, f.v(x))
		}
		f.p("%s = append(%s, %s)", f.v(i), f.v(args[0]), strings.Join(elements, ", "))
		return
	}
	f.p("%s = append(%s, %s...)", f.v(i), f.v(args[0]), f.bytes(args[1]))
}

// minMax writes min or max. The result is NaN if any argument is, and -0 is less than +0.
func (f *body) minMax(i *ssa.Call, op string, args []ssa.Value) {
	v := f.v(i)
	f.p("%s = %s", v, f.v(args[0]))
	kind := f.rep(i.Type()).kind
	for _, x := range args[1:] {
		a := f.v(x)
		if kind != reflect.Float64 && kind != reflect.Float32 {
			f.p("if %s %s %s {\n%s = %s\n}", a, op, v, v, a)
			continue
		}

		zeros := "%[1]s += %[2]s"
		if op == "<" {
			zeros = "%[1]s = -%[1]s\n%[1]s -= %[2]s\n%[1]s = -%[1]s"
		}
		f.p("if %[2]s == %[1]s {\nif %[2]s == 0 {\n"+zeros+"\n}\n}", v, a)
		f.p("if %[2]s %[3]s %[1]s || %[2]s != %[2]s {\n%[1]s = %[2]s\n}", v, a, op)
	}
}

func (f *body) print(line bool, args []ssa.Value) {
	list := []string{fmt.Sprint(line)}
	for _, x := range args {
		if types.IsInterface(x.Type()) {
			list = append(list, f.v(x))
			continue
		}
		t := f.fresh(f.spell(f.any))
		f.p("%s = %s", t, f.v(x))
		list = append(list, t)
	}
	f.p("rt.Print(%s)", strings.Join(list, ", "))
}
