package lower

import (
	"cmp"
	"fmt"
	"go/types"
	"strings"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/script/internal/varcheck"
)

// A function with defer statements runs its body inside rt.Defers.Run. The call in a defer or go
// statement becomes a thunk: a function without parameters that captures the current values of the
// arguments.

func (f *body) goStmt(i *ssa.Go) {
	f.checkMethod(&i.Call)
	f.mark(i.Pos())
	f.p("rt.Go(%s)", f.thunk(&i.Call, "none"))
}

func (f *body) deferStmt(i *ssa.Defer) {
	f.checkMethod(&i.Call)
	d := "dd"
	if i.DeferStack != nil { // that of the function enclosing a range-over-func body
		d = f.v(i.DeferStack)
	}

	recovers := d
	if b, ok := i.Call.Value.(*ssa.Builtin); ok && b.Name() == "recover" {
		recovers = "dp" // as if this function called it, so it does not stop this function's own panic
	}
	f.p("%s.Add(%s)", d, f.thunk(&i.Call, recovers))
}

// checkMethod writes the nil check for a go or defer statement that calls an interface method.
func (f *body) checkMethod(c *ssa.CallCommon) {
	if c.IsInvoke() {
		f.fail(f.v(c.Value)+" == nil", c.Pos(), "rt.PanicNil()")
	}
}

// thunk returns an expression of type func() that performs c with the current values of its
// arguments.
func (f *body) thunk(c *ssa.CallCommon, defers string) string {
	f.thunks++
	name := fmt.Sprint("th", f.thunks)
	t := f.newBody(f.fn)
	t.params = map[ssa.Value]bool{}
	params, args := []string{"dp rt.DP"}, []string{defers}
	add := func(x ssa.Value) {
		switch x.(type) {
		case *ssa.Const, *ssa.Function, *ssa.Builtin, *ssa.Global, nil:
			return
		}
		if t.params[x] {
			return
		}
		t.params[x] = true
		name, typ, arg := fmt.Sprint("a", len(params)), f.variableType(x), f.v(x)
		t.names[x] = name
		if hasFloat(typ) { // see negativeZeroGuard
			t.names[x] = "(*" + name + ")"
			copied := f.fresh(f.typ(types.NewPointer(typ)))
			f.p("%s = new(%s)\n*%s = %s", copied, f.typ(typ), copied, arg)
			typ, arg = types.NewPointer(typ), copied
		}
		params = append(params, name+" "+f.typ(typ))
		args = append(args, arg)
	}
	if mc, ok := c.Value.(*ssa.MakeClosure); ok && c.StaticCallee() != nil {
		for _, b := range mc.Bindings {
			add(b)
		}
	} else {
		add(c.Value)
	}
	for _, a := range c.Args {
		add(a)
	}
	t.thunkCall(c)
	f.fault = cmp.Or(f.fault, varcheck.Check(t.b.String()))
	fmt.Fprintf(&f.out, "func %s(%s) %s {\n\treturn func() {\n%s%s\t}\n}\n\n",
		name, strings.Join(params, ", "), f.typ(emptySignature), t.declarations(), varcheck.Plain(t.b.String()))
	return fmt.Sprintf("%s(%s)", name, strings.Join(args, ", "))
}

func (f *body) thunkCall(c *ssa.CallCommon) {
	f.mark(c.Pos())
	b, ok := c.Value.(*ssa.Builtin)
	switch {
	case !ok:
		call := f.callee(c, "dp")
		if f.negativeZeroGuard(c.StaticCallee(), c) != "" {
			call = f.asValue(c.StaticCallee(), c, "dp")
		}
		f.p("%s", call)
	case b.Name() == "recover":
		f.p("dp.Recover()")
	default:
		call := &ssa.Call{Call: *c}
		f.names[call] = "_"
		f.builtin(call, b.Name(), c.Args)
	}
}
