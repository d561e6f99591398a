package lower

import (
	"cmp"
	"fmt"
	"go/token"
	"go/types"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/internal/optimization"
	"github.com/wakefs/wakefs/triggers/script/internal/varcheck"
	"github.com/wakefs/wakefs/triggers/script/object"
)

// body generates the code of one function, or of one inlined call.
type body struct {
	*lowerer
	fn *ssa.Function
	b  strings.Builder

	*frame
	names map[ssa.Value]string // variable names; see name
	taken []variable           // variables chosen by allocateVariables

	deferring  bool     // the function defers calls, so its body is wrapped in a closure
	results    []string // result variables, if deferring or inlined
	marked     int      // the current value of the variable at, or 0 if unknown
	cond       string   // the condition of the next branch
	iterations map[ssa.Value]iteration
	params     map[ssa.Value]bool // the parameters of a thunk; nil elsewhere
	reached    map[*ssa.BasicBlock]bool

	inlineState
	tails
	loopState
	memoryState
	cells map[*ssa.Alloc]bool // see findCells
	// values that need no code: dead, or held in another value's variable
	aliased map[ssa.Value]bool
	nested  map[ssa.Value]bool // values written as subexpressions of their user
	fused   map[ssa.Value]bool // addresses folded into their loads and stores
}

func (l *lowerer) newBody(fn *ssa.Function) *body {
	return &body{
		lowerer: l, fn: fn, names: map[ssa.Value]string{}, frame: newFrame(), iterations: map[ssa.Value]iteration{},
		cells: map[*ssa.Alloc]bool{}, aliased: map[ssa.Value]bool{}, nested: map[ssa.Value]bool{},
		fused: map[ssa.Value]bool{},
	}
}

func (f *body) p(format string, args ...any) { fmt.Fprintf(&f.b, "\t"+format+"\n", args...) }

// note writes a note for package varcheck.
func (f *body) note(text string) { f.b.WriteString(text) }

// set writes an assignment, unless both sides are the same variable.
func (f *body) set(to, from string) {
	if sameVariable(to, from) {
		f.note(varcheck.Holds(to, from))
		return
	}
	f.p("%s = %s", to, from)
}

// at encodes a position for the variable at, which holds the current source line. It returns 0 if
// there is none.
func (f *body) at(pos token.Pos) int {
	n := f.line(f.fn, pos)
	if n != 0 {
		n |= f.instance << object.InlineBits
	}
	return n
}

// mark records the current position, ahead of an operation that may panic.
func (f *body) mark(pos token.Pos) {
	if n := f.at(pos); n != 0 && n != f.marked {
		f.p("at = %d", n)
		f.marked = n
	}
}

// fail writes a check that panics with statement if cond, which is rarely true, holds.
func (f *body) fail(cond string, pos token.Pos, statement string) {
	at := ""
	if n := f.at(pos); n != 0 && n != f.marked {
		at = fmt.Sprintf("at = %d\n", n)
	}
	f.p("if %s {\n%s%s\n}", cond, at, statement)
}

// v returns a variable or an expression with the value of x.
func (f *body) v(x ssa.Value) string { return f.value(x, false) }

// lit is like v, but may return a literal.
func (f *body) lit(x ssa.Value) string { return f.value(x, true) }

func (f *body) value(x ssa.Value, inline bool) string {
	if f.params[x] {
		return f.names[x]
	}
	x = f.canonical(x)
	if a := f.args[x]; a != nil {
		return f.caller.value(a, inline)
	}
	if from := f.copies[x]; from != nil {
		return f.v(from)
	}
	if c, ok := f.given[x]; ok {
		return f.closureValue(c)
	}
	if c, ok := x.(*ssa.MakeClosure); ok && f.onlyStatic(c) {
		known, _ := f.closureOf(c)
		return f.closureValue(known)
	}
	if f.nested[x] {
		return f.expression(x)
	}
	switch x := x.(type) {
	case *ssa.Const:
		return f.constant(x, inline)
	case *ssa.Global:
		return f.variable(x)
	case *ssa.Function:
		return f.funcValue(x)
	case *ssa.Extract:
		return f.name(x.Tuple) + "_" + strconv.Itoa(x.Index)
	}
	return f.name(x)
}

// name returns the variable of x. The components of a tuple have the suffixes _0, _1 and so on.
func (f *body) name(x ssa.Value) string {
	if n, ok := f.names[x]; ok {
		return n
	}
	if t, ok := x.Type().(*types.Tuple); ok {
		f.n++
		n := fmt.Sprint("v", f.n)
		for i := range t.Len() {
			// an unused component of a Next is invalid
			if t.At(i).Type() != types.Typ[types.Invalid] {
				f.declare(fmt.Sprint(n, "_", i), f.typ(t.At(i).Type()))
			}
		}
		f.names[x] = f.label(n)
		return f.names[x]
	}
	typ := f.typ(f.variableType(x))
	// the interpreter rebinds such a variable instead of assigning to it
	if f.rep(x.Type()).kind == reflect.Func {
		f.names[x] = f.label(f.fresh(typ))
		return f.names[x]
	}
	v := f.take(typ)
	f.names[x] = v.name
	f.taken = append(f.taken, v)
	return f.names[x]
}

// writeFunc writes a function. With maker, it writes a constructor that returns the function as a
// value, because the interpreter needs a new frame for each closure.
func (l *lowerer) writeFunc(v *specialization, maker bool) {
	fn := v.fn
	was := l.current
	defer func() { l.current = was }()
	l.current = fn

	f, params, text := l.generate(v, l.does(optimization.SharedVariables))
	if f.fault != nil {
		l.rejected = append(l.rejected, fmt.Sprintf("%s: %v", fn, f.fault))
		f, params, text = l.generate(v, false)
	}

	var free []string
	for _, v := range fn.FreeVars {
		free = append(free, f.names[v]+" "+l.typ(f.variableType(v)))
	}
	if at := l.line(fn, fn.Pos()); at != 0 || isInitializer(fn) {
		l.places[v.n] = object.Function{Name: l.nameOf(fn), Line: at, Calls: f.sites}
	}
	result := l.resultTypes(fn.Signature)
	fmt.Fprintf(&l.out, "// %s\n", fn)
	var dp []string
	if l.recovers(fn) {
		dp = []string{"dp rt.DP"}
	}
	if maker {
		fmt.Fprintf(&l.out, "func mk%d(%s) %s {\n\treturn func(%s)%s {\n%s}\n}\n\n", v.n, strings.Join(free, ", "),
			l.typ(l.exactType(fn)), strings.Join(slices.Concat(dp, params), ", "), result, text)
		return
	}
	fmt.Fprintf(&l.out, "func f%d(%s)%s {\n%s}\n\n", v.n, strings.Join(slices.Concat(dp, free, params), ", "), result, text)
}

// generate returns the parameters and the body of a function. See frame.shares.
func (l *lowerer) generate(v *specialization, shares bool) (f *body, params []string, text string) {
	f = l.newBody(v.fn)
	f.given, f.shares, f.deferring = v.known, shares, hasDefers(v.fn)
	for i, free := range v.fn.FreeVars {
		f.names[free] = fmt.Sprint("c", i)
	}
	params = f.parameters(v)

	f.prepare()
	return f, params, f.text()
}

// prepare runs the optimization passes, which decide how each value is written.
func (f *body) prepare() {
	f.base = f.blockCount
	f.blockCount += len(f.fn.Blocks)
	run := func(pass optimization.Pass, do func()) {
		if f.does(pass) {
			do()
		}
	}

	run(optimization.Cells, f.findCells)
	run(optimization.FusedAddresses, f.fuse)
	run(optimization.TailCalls, f.findTails)
	run(optimization.Appends, f.findAppends)
	run(optimization.Locals, f.findLocals)
	run(optimization.BoundsChecks, f.findIndexed)
	f.findInlined()
	run(optimization.Loads, f.eliminateLoads)
	f.findLoops() // which must know all uses of a loop's variables
	run(optimization.NilChecks, f.findDerefs)
	run(optimization.Nest, f.nest)
	if f.shares {
		f.allocateVariables()
	}
	run(optimization.CountedLoops, f.countedLoops)
}

// text returns the body of the generated function.
func (f *body) text() string {
	if f.deferring {
		for v := range f.fn.Signature.Results().Variables() {
			f.results = append(f.results, f.fresh(f.typ(v.Type())))
		}
	}
	f.blocks()
	labeled := f.b.String()
	body, recovery := tidy(varcheck.Plain(labeled)), ""
	deferring := f.deferring
	if deferring && f.fn.Recover != nil {
		f.b.Reset()
		f.deferring = false
		for _, i := range f.fn.Recover.Instrs {
			f.instr(i, nil)
		}
		recovery = fmt.Sprintf("\tif recovered {\n%s\t}\n", varcheck.Plain(f.b.String()))
		labeled += varcheck.Recovered() + f.b.String()
	}
	f.fault = cmp.Or(f.fault, varcheck.Check(f.withTailPrologue(labeled)))

	var o strings.Builder
	if !deferring {
		body = separate(f.withTailPrologue(body))
		if f.types == nil {
			return body
		}
		// The interpreter allocates all variables on entry and again at their declarations, so jump
		// over the declarations.
		return "\tgoto BEGIN\n" + f.declarations() + separate("BEGIN:\n"+body)
	}
	o.WriteString(f.declarations())
	fmt.Fprintf(&o, "\tvar dd rt.DP\n\tvar recovered bool\n\tdd = rt.NewDefers()\n"+
		"\trecovered = dd.Run(func() {\n%s\t})\n%s", body, recovery)
	if len(f.results) > 0 {
		fmt.Fprintf(&o, "\treturn %s\n", strings.Join(f.results, ", "))
	}
	return o.String()
}

func (l *lowerer) resultTypes(s *types.Signature) string {
	var list []string
	for v := range s.Results().Variables() {
		list = append(list, l.typ(v.Type()))
	}
	if len(list) == 0 {
		return ""
	}
	return " (" + strings.Join(list, ", ") + ")"
}

// calls reports whether fn calls the named builtin of Go or of package ssa.
func calls(fn *ssa.Function, builtin string) bool {
	for _, b := range fn.Blocks {
		for _, i := range b.Instrs {
			if c, ok := i.(ssa.CallInstruction); ok {
				if b, ok := c.Common().Value.(*ssa.Builtin); ok && b.Name() == builtin {
					return true
				}
			}
		}
	}
	return false
}

func hasDefers(fn *ssa.Function) bool {
	for _, b := range fn.Blocks {
		for _, i := range b.Instrs {
			if _, ok := i.(*ssa.Defer); ok {
				return true
			}
		}
	}
	return calls(fn, "ssa:deferstack")
}

// onlyRangeFuncDefers reports whether all defer statements of fn are in range-over-func bodies.
// Package ssa then emits no RunDefers instruction.
func onlyRangeFuncDefers(fn *ssa.Function) bool {
	for _, b := range fn.Blocks {
		for _, i := range b.Instrs {
			if _, ok := i.(*ssa.RunDefers); ok {
				return false
			}
		}
	}
	return calls(fn, "ssa:deferstack")
}

// ret writes a return. A dead return follows a panic, where the interpreter requires one.
func (f *body) ret(results []ssa.Value, dead bool) {
	if dead {
		f.note(varcheck.Unreachable())
	}
	if f.caller != nil {
		f.inlinedReturn(results)
		return
	}
	var list []string
	for i := range f.fn.Signature.Results().Len() {
		if dead {
			list = append(list, f.zero(f.typ(f.fn.Signature.Results().At(i).Type())))
		} else {
			list = append(list, f.v(results[i]))
		}
	}
	if f.sum != "" && !dead {
		f.p("%s %s= %s", f.sum, f.op, f.lit(results[0]))
		list[0] = f.sum
	}
	if !f.deferring {
		f.p("return %s", strings.Join(list, ", "))
		return
	}
	if !dead {
		if onlyRangeFuncDefers(f.fn) {
			f.p("dd.RunAll()")
			for i, x := range results { // the deferred calls may have changed them
				if load, ok := x.(*ssa.UnOp); ok && load.Op == token.MUL {
					if a, ok := load.X.(*ssa.Alloc); ok && !f.cells[a] {
						list[i] = f.place(a)
					}
				}
			}
		}
		for i, v := range list {
			f.p("%s = %s", f.results[i], v)
		}
	}
	f.p("return")
}

// isInt reports whether the interpreter sees x as an int. Script types based on int qualify;
// compiled types such as time.Month do not.
func (f *body) isInt(x ssa.Value) bool {
	r := f.rep(x.Type())
	return r.basic() && r.kind == reflect.Int
}
