package lower

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"slices"
	"strings"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/script/object"
)

// Only the function that a defer statement calls directly can recover. A function that calls
// recover therefore gets an extra parameter, dp: the defer stack of the function that deferred it,
// or none. As a value, such a function has the type that the script declared, without dp. When the
// value is deferred, package rt maps it back to the underlying function.

// deferStack is the type of dp.
var deferStack = types.NewNamed(types.NewTypeName(token.NoPos, types.NewPackage("$ssa", "ssa"), "deferStack", nil),
	types.Typ[types.UnsafePointer], nil)

// recovers reports whether a function has the parameter dp: it calls recover, or it is a wrapper
// around a method that does.
func (l *lowerer) recovers(fn *ssa.Function) bool {
	yes, known := l.recovering[fn]
	if known {
		return yes
	}
	yes = calls(fn, "recover")
	if c := wrapped(fn); c != nil {
		if callee := c.StaticCallee(); callee != nil {
			yes = l.recovers(callee)
		} else if c.IsInvoke() {
			yes = l.recoveringMethod(c.Method.Name())
		}
	}
	l.recovering[fn] = yes
	return yes
}

// wrapped returns the call inside fn if fn is a method wrapper that package ssa generated, or else
// nil.
func wrapped(fn *ssa.Function) *ssa.CallCommon {
	if !strings.Contains(fn.Synthetic, "wrapper for ") && !strings.Contains(fn.Synthetic, "thunk for ") {
		return nil
	}
	for _, b := range fn.Blocks {
		for _, i := range b.Instrs {
			if c, ok := i.(*ssa.Call); ok {
				if _, builtin := c.Call.Value.(*ssa.Builtin); !builtin {
					return &c.Call
				}
			}
		}
	}
	return nil
}

// passed returns the dp argument for an ordinary call in this function. A wrapper forwards its own.
func (f *body) passed() string {
	if wrapped(f.fn) != nil && f.recovers(f.fn) {
		return "dp"
	}
	return "none"
}

// recoveringMethod reports whether a type of the script may have a method of that name which calls
// recover.
func (l *lowerer) recoveringMethod(name string) bool {
	if l.recoverers == nil {
		l.recoverers = map[string]bool{}
		for _, p := range l.packages {
			l.findRecoverers(p)
		}
	}
	return l.recoverers[name]
}

// findRecoverers notes the names of the methods in a package that mention recover.
func (l *lowerer) findRecoverers(p *ssa.Package) {
	for _, m := range p.Members {
		t, ok := m.Type().(*types.Named)
		if _, isType := m.(*ssa.Type); !ok || !isType {
			continue
		}
		for m := range t.Methods() {
			if fn := l.Program.FuncValue(m); fn != nil && fn.Syntax() != nil {
				ast.Inspect(fn.Syntax(), func(n ast.Node) bool {
					id, ok := n.(*ast.Ident)
					l.recoverers[m.Name()] = l.recoverers[m.Name()] || ok && id.Name == "recover"
					return true
				})
			}
		}
	}
}

// deferred returns the function value fn bound to the defer stack in the variable defers, for a
// defer statement to call.
func (f *body) deferred(fn ssa.Value, defers string) string {
	if defers == "none" {
		return f.v(fn)
	}
	id := f.id(f.rep(fn.Type()).t)
	t := f.fresh(f.typ(fn.Type()))
	f.p("%s = %s(%s, %s)", t, f.symbol(fmt.Sprint("DF", id), object.Symbol{Op: object.Deferred, Type: id}), defers, f.v(fn))
	return t
}

// exactType returns the type of fn with all its parameters: valueType, preceded by dp if fn
// recovers.
func (l *lowerer) exactType(fn *ssa.Function) types.Type {
	t := valueType(fn).(*types.Signature)
	if !l.recovers(fn) {
		return t
	}
	params := slices.Insert(slices.Collect(t.Params().Variables()), 0, types.NewParam(token.NoPos, nil, "", deferStack))
	return types.NewSignatureType(nil, nil, nil, types.NewTuple(params...), t.Results(), t.Variadic())
}

// exactMaker returns the name of a constructor that takes the free variables of fn and returns fn
// as a value of its exact type.
func (l *lowerer) exactMaker(fn *ssa.Function) string {
	name := fmt.Sprint("mk", l.number(fn))
	if l.once(name) {
		l.writeFunc(l.plain(fn), true)
	}
	return name
}

// exact returns a variable that holds fn with its exact type.
func (l *lowerer) exact(fn *ssa.Function) string {
	if !l.recovers(fn) {
		return l.funcValue(fn)
	}
	name := fmt.Sprint("xv", l.number(fn))
	if l.once(name) {
		l.global(name, l.typ(l.exactType(fn)), l.exactMaker(fn)+"()")
	}
	return name
}

// maker returns the name of a constructor that takes the free variables of fn and returns fn as a
// value.
func (l *lowerer) maker(fn *ssa.Function) string {
	exact := l.exactMaker(fn)
	if !l.recovers(fn) {
		return exact
	}
	name := fmt.Sprint("rk", l.number(fn))
	if !l.once(name) {
		return name
	}
	var params, args []string
	f := l.newBody(fn)
	for i, v := range fn.FreeVars {
		arg := fmt.Sprint("c", i)
		args = append(args, arg)
		params = append(params, arg+" "+l.typ(f.variableType(v)))
	}
	from, to := l.id(l.rep(l.exactType(fn)).t), l.id(l.rep(valueType(fn)).t)
	value := l.symbol(fmt.Sprint("RF", from, "_", to), object.Symbol{Op: object.Recovers, Type: from, To: to})
	fmt.Fprintf(&l.out, "func %s(%s) %s {\n\tvar v %s\n\tvar r %s\n\tv = %s(%s)\n\tr = %s(v)\n\treturn r\n}\n\n",
		name, strings.Join(params, ", "), l.typ(valueType(fn)), l.typ(l.exactType(fn)), l.typ(valueType(fn)), exact,
		strings.Join(args, ", "), value)
	return name
}
