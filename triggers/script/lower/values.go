package lower

import (
	"fmt"
	"go/constant"
	"go/token"
	"go/types"
	"math"
	"reflect"
	"strconv"
	"strings"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/script/object"
)

// zero returns a read-only variable with the zero value of a type.
func (l *lowerer) zero(typ string) string {
	name := "z_" + strings.ReplaceAll(typ, ".", "_")
	if l.once(name) {
		fmt.Fprintf(&l.decls, "var %s %s\n", name, typ)
	}
	return name
}

// maxLiteral limits a string that is written as a literal, in bytes.
const maxLiteral = 1000

// constant returns a literal if inline is set and the interpreter handles that literal correctly,
// or else a variable.
func (l *lowerer) constant(c *ssa.Const, inline bool) string {
	r := l.rep(c.Type())
	if c.Value == nil {
		return l.zero(l.spell(r))
	}
	if inline && r.basic() {
		switch {
		case r.kind >= reflect.Int && r.kind <= reflect.Uintptr:
			if v := constant.ToInt(c.Value); v.Kind() == constant.Int && constant.Sign(v) >= 0 {
				return v.ExactString()
			}
		case r.kind == reflect.Bool:
			return c.Value.ExactString()
		case r.kind == reflect.String && c.Value.Kind() == constant.String:
			if s := constant.StringVal(c.Value); len(s) < maxLiteral {
				return strconv.Quote(s)
			}
		}
	}
	data := l.constantData(c, r.kind)
	key := fmt.Sprintf("const %s %s", l.spell(r), data)
	if l.once(key) {
		l.konsts[key] = fmt.Sprint("K", len(l.konsts))
		l.symbol(l.konsts[key], object.Symbol{Op: object.Const, Type: l.id(c.Type()), Data: data})
		l.global("k"+l.konsts[key], l.spell(r), "rt."+l.konsts[key]+"()")
	}
	return "k" + l.konsts[key]
}

func (l *lowerer) constantData(c *ssa.Const, kind reflect.Kind) []byte {
	bits := func(v constant.Value) string {
		f, _ := constant.Float64Val(constant.ToFloat(v))
		if kind == reflect.Float32 || kind == reflect.Complex64 { // it must be rounded only once
			short, _ := constant.Float32Val(constant.ToFloat(v))
			f = float64(short)
		}
		return strconv.FormatUint(math.Float64bits(f), 16)
	}

	switch kind {
	case reflect.Bool:
		return []byte(c.Value.ExactString())
	case reflect.String:
		if c.Value.Kind() == constant.Int {
			i, _ := constant.Int64Val(c.Value)
			return []byte(string(rune(i)))
		}
		return []byte(constant.StringVal(c.Value))
	case reflect.Float32, reflect.Float64:
		return []byte(bits(c.Value))
	case reflect.Complex64, reflect.Complex128:
		return []byte(bits(constant.Real(c.Value)) + " " + bits(constant.Imag(c.Value)))
	}
	return []byte(constant.ToInt(c.Value).ExactString())
}

// global declares a variable that is set before the program runs.
func (l *lowerer) global(name, typ, value string) {
	fmt.Fprintf(&l.decls, "var %s %s\n", name, typ)
	fmt.Fprintf(&l.setup, "\t%s = %s\n", name, value)
}

// variable returns a variable that holds the address of a package-level variable.
func (l *lowerer) variable(g *ssa.Global) string {
	if name := l.globals[g]; name != "" {
		return name
	}
	name := fmt.Sprint("g_", len(l.globals))
	l.globals[g] = name
	elem := g.Type().Underlying().(*types.Pointer).Elem()
	value := fmt.Sprintf("new(%s)", l.typ(elem))
	if !l.Interpreted(g.Pkg.Pkg) {
		s := object.Symbol{Op: object.Address, Type: l.id(elem), Path: g.Pkg.Pkg.Path(), Func: g.Name()}
		value = l.symbol("V_"+name, s) + "()"
	}
	l.global(name, l.typ(g.Type()), value)
	return name
}

// static returns the name of an interpreted function, and queues it for generation.
func (l *lowerer) static(fn *ssa.Function) string {
	n := l.number(fn)
	name := fmt.Sprint("f", n)
	if l.once(name) {
		l.queue = append(l.queue, l.plain(fn))
	}
	return name
}

func (l *lowerer) number(fn *ssa.Function) int {
	n, ok := l.funcs[fn]
	if !ok {
		l.numbered++
		n = l.numbered
		l.funcs[fn] = n
	}
	return n
}

// isCompiled reports whether fn is compiled into the worker rather than interpreted.
func isCompiled(fn *ssa.Function) bool { return len(fn.Blocks) == 0 }

// funcValue returns a variable that holds a function.
func (l *lowerer) funcValue(fn *ssa.Function) string {
	n := l.number(fn)
	name := fmt.Sprint("fv", n)
	if !l.once(name) {
		return name
	}
	t := valueType(fn)
	if !isCompiled(fn) {
		l.global(name, l.typ(t), l.maker(fn)+"()")
		return name
	}
	s := object.Symbol{Op: object.Func, Type: l.id(t), Func: fn.Name()}
	switch {
	case fn.Origin() != nil:
		l.checkGeneric(fn)
		s.Func = fn.Origin().String()
	case fn.Signature.Recv() != nil:
		s.To = l.id(fn.Signature.Recv().Type())
	case fn.Object() != nil:
		s.Path = fn.Object().Pkg().Path()
	default:
		l.refuse(fn.Pos(), "%s cannot be used as a value", fn.Name())
	}
	l.global(name, l.typ(t), l.symbol(fmt.Sprint("F", n), s)+"()")
	return name
}

// checkGeneric rejects an instance of a compiled generic function that the worker does not
// implement.
func (l *lowerer) checkGeneric(fn *ssa.Function) {
	if name := fn.Origin().String(); !object.Generics[name] {
		l.refuse(token.NoPos, "%s is not available to scripts", name)
	}
}

// valueType returns the type of fn as a value, with the receiver as the first parameter.
func valueType(fn *ssa.Function) types.Type {
	s := fn.Signature
	if s.Recv() == nil {
		return s
	}
	params := []*types.Var{types.NewParam(0, nil, "", s.Recv().Type())}
	for v := range s.Params().Variables() {
		params = append(params, v)
	}
	return types.NewSignatureType(nil, nil, nil, types.NewTuple(params...), s.Results(), s.Variadic())
}
