package lower

import (
	"fmt"
	"go/token"
	"go/types"
	"strings"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/internal/optimization"
	"github.com/wakefs/wakefs/triggers/script/internal/flow"
	"github.com/wakefs/wakefs/triggers/script/object"
)

// Inlining. A call costs the interpreter as much as forty operations, so short functions are
// inlined. The variables that hold the arguments serve as their parameters.

const (
	maxInline      = 40  // instructions in an inlined function
	maxInlined     = 400 // instructions inlined into one function, in total
	maxInlineDepth = 5   // nesting depth

	// Replaces maxInline for the functions of libraries, which have many callers that rarely run.
	// It halves the memory of goldmark; see make libraries.
	maxVendoredInline = 10
)

// inlineState describes how the calls of a function are lowered, and its own call site if it is
// inlined.
type inlineState struct {
	caller   *body                   // the function that fn is inlined into, or nil
	site     *ssa.Call               // the inlined call
	args     map[ssa.Value]ssa.Value // its arguments, by parameter
	from     int                     // its position
	instance int                     // its number in File.Inlined, or 0
	base     int                     // label number of the first block
	branches bool                    // the result is only a branch condition; see inlinedReturn
	given    map[ssa.Value]closure   // parameters bound to a known function; see specialization

	inlined map[*ssa.Call]*ssa.Function // calls to inline
	// label number of the branch targets of the last inlined call
	decided     int
	specialized map[*ssa.Call]*specialization // calls of specialized functions
	// interface method calls, with their candidate types
	devirtualized map[*ssa.Call][]types.Type
	sorted        map[*ssa.Call]bool // see sorting
	// numbers of callees that have bytecode; see declareCalc
	numeric map[*ssa.Call]int
}

// inlinable reports whether calls of fn may be inlined.
func (l *lowerer) inlinable(fn *ssa.Function) bool {
	known, ok := l.inlinables[fn]
	if !ok {
		known = l.isSmall(fn)
		l.inlinables[fn] = known
	}
	return known
}

// isSimple reports whether fn is interpreted and neither defers calls nor recovers.
func (l *lowerer) isSimple(fn *ssa.Function) bool {
	return !isCompiled(fn) && fn.Recover == nil && !hasDefers(fn) && !l.recovers(fn)
}

func (l *lowerer) isSmall(fn *ssa.Function) bool {
	limit := maxInline
	if l.vendored(fn.Object()) {
		limit = maxVendoredInline
	}
	if !l.does(optimization.Inline) || !l.isSimple(fn) || size(fn) > limit {
		return false
	}
	for _, b := range fn.Blocks {
		for _, in := range b.Instrs {
			switch in.(type) {
			case *ssa.Select, *ssa.Go:
				return false
			}
		}
	}
	return true
}

// size counts the instructions of fn that generate code.
func size(fn *ssa.Function) int {
	n := 0
	for _, b := range fn.Blocks {
		for _, in := range b.Instrs {
			switch in.(type) {
			case *ssa.DebugRef, *ssa.Phi, *ssa.FieldAddr, *ssa.IndexAddr, *ssa.Extract, *ssa.Jump, *ssa.Return:
			default:
				n++
			}
		}
	}
	return n
}

// findInlined decides for each call whether it is inlined, specialized, devirtualized or run as
// bytecode.
func (f *body) findInlined() {
	f.inlined, f.specialized, f.devirtualized = map[*ssa.Call]*ssa.Function{}, map[*ssa.Call]*specialization{},
		map[*ssa.Call][]types.Type{}
	f.sorted, f.numeric = map[*ssa.Call]bool{}, map[*ssa.Call]int{}
	for _, b := range f.fn.Blocks {
		for _, in := range b.Instrs {
			call, ok := in.(*ssa.Call)
			if !ok || f.aliased[call] {
				continue
			}
			if call.Call.IsInvoke() {
				f.devirtualized[call] = f.candidates(&call.Call)
				continue
			}
			fn, _ := f.target(&call.Call)
			if fn == nil {
				continue
			}
			if f.sorting(&call.Call) {
				f.sorted[call] = true
				continue
			}
			if f.usesCalc(fn) {
				f.numeric[call] = f.number(fn)
			}
			if f.reserveInline(fn) {
				f.inlined[call] = fn
			} else if v := f.specializationFor(&call.Call, fn); v != nil {
				f.specialized[call] = v
			}
		}
	}
}

// reserveInline reports whether fn can be inlined here. If so, it charges the inlining budget, and
// the caller must inline fn.
func (f *body) reserveInline(fn *ssa.Function) bool {
	again := fn == f.fn && f.caller == nil // inlining a recursive function once halves its calls
	if !f.inlinable(fn) || f.recursiveOrDeep(fn) && !again || f.inlineSize+size(fn) > maxInlined {
		return false
	}
	f.inlineSize += size(fn)
	return true
}

// recursiveOrDeep reports whether inlining fn here would be recursive or nest too deeply.
func (f *body) recursiveOrDeep(fn *ssa.Function) bool {
	deep := 0
	for c := f; c != nil; c = c.caller {
		deep++
		if c.fn == fn || deep > maxInlineDepth {
			return true
		}
	}
	return false
}

// target returns the callee, if it is known statically, and the variables that it captures.
func (f *body) target(c *ssa.CallCommon) (fn *ssa.Function, free []string) {
	if c.IsInvoke() {
		return nil, nil
	}
	known, _ := f.closureOf(c.Value)
	return known.fn, known.free
}

// inline writes the body of fn in place of call i.
func (f *body) inline(i *ssa.Call, fn *ssa.Function) {
	args, names := map[ssa.Value]ssa.Value{}, map[ssa.Value]string{}
	for k, p := range fn.Params {
		args[p] = i.Call.Args[k]
	}
	_, free := f.target(&i.Call)
	for k, v := range fn.FreeVars {
		names[v] = free[k]
	}
	var results []string
	if !flow.IsBranchCond(i) {
		results = f.resultsOf(i)
	}
	f.expand(i, fn, args, names, results)
}

// expand writes the body of fn in place of call i. args binds parameters to values of the caller,
// names binds parameters and free variables to variables, and results receives the results.
func (f *body) expand(
	i *ssa.Call, fn *ssa.Function, args map[ssa.Value]ssa.Value, names map[ssa.Value]string, results []string,
) {
	was := f.current
	defer func() { f.current = was }()
	f.current = fn
	if !f.own(fn) {
		f.mark(i.Pos())
	}
	g := f.newBody(fn)
	g.frame, g.caller, g.site, g.args, g.names, g.marked = f.frame, f, i, args, names, f.marked
	g.from = f.at(i.Pos())
	if g.from == 0 {
		g.from = f.from
	}
	if f.own(fn) {
		f.inlines = append(f.inlines, object.Inlined{Name: f.nameOf(fn), Call: g.from})
		g.instance = len(f.inlines)
	}
	g.branches = f.inlined[i] != nil && flow.IsBranchCond(i)
	if !g.branches {
		g.results = results
	}
	g.prepare()
	if n := f.numeric[i]; n != 0 && g.branches {
		v := f.take("bool")
		f.p("if on%d {\n%s\nif %s {\ngoto T%d\n}\ngoto F%d\n}", n, f.calcCall(i, []string{v.name}), v.name, g.base, g.base)
		f.release([]variable{v})
	}
	g.blocks()
	end := fmt.Sprint("E", g.base)
	jump := "\tgoto " + end + "\n"
	text := strings.TrimSuffix(g.b.String(), jump)
	if strings.Contains(text, jump) {
		text += end + ":\n"
	}
	f.b.WriteString(text)
	f.marked = 0
	f.decided = g.base
	f.release(g.taken)
}

// resultsOf returns the variables that receive the results of a call.
func (f *body) resultsOf(i *ssa.Call) (list []string) {
	t, ok := i.Type().(*types.Tuple)
	if !ok {
		return []string{f.v(i)}
	}
	for k := range t.Len() {
		list = append(list, fmt.Sprintf("%s_%d", f.v(i), k))
	}
	return list
}

// inlinedReturn writes a return from an inlined function. If the result is a branch condition, it
// jumps directly to the branch's label T or F.
func (f *body) inlinedReturn(results []ssa.Value) {
	if f.branches {
		cond := "false" // after a panic
		if len(results) > 0 {
			cond = f.lit(results[0])
		}
		switch cond {
		case "true":
			f.p("goto T%d", f.base)
		case "false":
			f.p("goto F%d", f.base)
		default:
			f.p("if %s {\ngoto T%d\n}\ngoto F%d", cond, f.base, f.base)
		}
		return
	}
	for i, x := range results {
		if b, ok := x.(*ssa.BinOp); ok && f.nested[b] && b.Op.Precedence() > token.LSS.Precedence() {
			f.compute(f.results[i], b)
		} else {
			f.set(f.results[i], f.lit(x))
		}
	}
	f.p("goto E%d", f.base)
}

// nameOf returns the name of fn in stack traces.
func (l *lowerer) nameOf(fn *ssa.Function) string {
	return strings.ReplaceAll(fn.RelString(l.Main.Pkg), "$", ".func")
}
