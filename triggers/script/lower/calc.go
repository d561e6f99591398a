package lower

import (
	"fmt"
	"go/token"
	"go/types"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/internal/optimization"
	"github.com/wakefs/wakefs/triggers/script/object"
)

// A numeric function that loops or recurses is also compiled to bytecode for package calc. Entering
// the calc machine costs about as much as sixty interpreted operations, so a call site uses it only
// while package rt finds that profitable, and otherwise calls the interpreted version. Blocks that
// end in a panic are left to the interpreter.

// isNumeric reports whether fn has bytecode for whole calls.
func (l *lowerer) isNumeric(fn *ssa.Function) bool {
	return l.does(optimization.FunctionCode) && l.calc.IsNumeric(fn)
}

// declareCalc declares two variables for the call sites of a numeric function: numN, which runs the
// bytecode and reports when that has become unprofitable, and onN, which is true until then.
func (l *lowerer) declareCalc(fn *ssa.Function) {
	n := l.number(fn)
	name := fmt.Sprint("num", n)
	if !l.once(name) {
		return
	}

	entry := l.calc.Entry(fn)
	otherwise := ""
	if slices.ContainsFunc(fn.Params, func(p *ssa.Parameter) bool { return hasFloat(p.Type()) }) {
		otherwise = l.funcValue(fn) // see negativeZeroGuard
	} else {
		otherwise = l.forwarder(fn)
	}
	s := valueType(fn).(*types.Signature)
	results := append(slices.Collect(s.Results().Variables()), types.NewParam(token.NoPos, nil, "", types.Typ[types.Bool]))
	t := types.NewSignatureType(nil, nil, nil, s.Params(), types.NewTuple(results...), false)
	l.global(name, l.typ(t), l.symbol(fmt.Sprint("Calc", n),
		object.Symbol{
			Op: object.Calculate, Type: l.id(s), To: l.id(t), Data: []byte(strconv.Itoa(entry)),
		})+"("+otherwise+")")
	l.global(fmt.Sprint("on", n), "bool", "true")
}

// calcCall returns the statements that run a call on the calc machine.
func (f *body) calcCall(i *ssa.Call, results []string) string {
	n := f.numeric[i]
	f.noteSite(i, n)
	var args []string
	for _, a := range i.Call.Args {
		args = append(args, f.v(a))
	}
	unprofitable := f.take("bool")
	defer f.release([]variable{unprofitable})
	return fmt.Sprintf("%s, %s = num%d(%s)\nif %[2]s {\non%[3]d = false\n}",
		strings.Join(results, ", "), unprofitable.name, n, strings.Join(args, ", "))
}

// forwarder returns a function value that only calls fn, so that the body of fn is written once.
func (l *lowerer) forwarder(fn *ssa.Function) string {
	name := fmt.Sprint("calc", l.number(fn))
	var params, args, results []string
	for i, p := range fn.Params {
		args = append(args, fmt.Sprint("p", i))
		params = append(params, fmt.Sprintf("p%d %s", i, l.typ(p.Type())))
	}
	fmt.Fprintf(&l.out, "func %s() %s {\n\treturn func(%s)%s {\n",
		name, l.typ(valueType(fn)), strings.Join(params, ", "), l.resultTypes(fn.Signature))
	for r := range fn.Signature.Results().Variables() {
		results = append(results, fmt.Sprint("r", len(results)))
		fmt.Fprintf(&l.out, "\tvar %s %s\n", results[len(results)-1], l.typ(r.Type()))
	}
	list := strings.Join(results, ", ")
	fmt.Fprintf(&l.out, "\t%s = %s(%s)\n\treturn %s\n}\n}\n\n", list, l.static(fn), strings.Join(args, ", "), list)
	return name + "()"
}

// usesCalc reports whether a call of fn from here may run on the calc machine. The interpreted
// version of a function with bytecode runs only when the machine failed or was unprofitable, so its
// own calls stay in the interpreter.
func (f *body) usesCalc(fn *ssa.Function) bool {
	if !f.isNumeric(fn) || f.isFallback() {
		return false
	}
	f.declareCalc(fn)
	return true
}

// isFallback reports whether f is, or is inlined into, a numeric function.
func (f *body) isFallback() bool {
	root := f
	for root.caller != nil {
		root = root.caller
	}
	return f.isNumeric(root.fn)
}

// isEligible reports whether a function may have bytecode.
func (l *lowerer) isEligible(fn *ssa.Function) bool {
	return l.isSimple(fn) && !slices.ContainsFunc(fn.FreeVars, func(v *ssa.FreeVar) bool { return isBoundInterface(v) })
}

// isAddressable reports whether bytecode may use a package-level variable. Of the compiled
// packages, it needs only the colors and byte orders.
func (l *lowerer) isAddressable(g *ssa.Global) bool {
	path := g.Pkg.Pkg.Path()
	return l.Interpreted(g.Pkg.Pkg) || path == "image/color" || path == "encoding/binary"
}

// linkCalc adds the finished bytecode to file, and gives it its variables. That may add types.
func (l *lowerer) linkCalc(file *object.File) {
	p := l.calc.Program()
	file.Calc = p.Code.Encode()
	for _, s := range p.Strings {
		file.CalcStrings = append(file.CalcStrings, []byte(s))
	}
	for _, s := range p.Structs {
		file.CalcLayouts = append(file.CalcLayouts, object.Layout{Type: l.id(s.Type), Size: s.Size, Offsets: s.Offsets})
	}

	for _, g := range p.Globals {
		address := l.variable(g)
		fmt.Fprintf(&l.setup, "\trt.AddGlobal(%s)\n", address)
	}
}
