// Package lower translates a script from SSA form to a small subset of Go that the interpreter
// executes correctly. The interpreter silently miscomputes much of the full language.
//
// # The subset
//
// A generated program has functions, variables, assignments of simple expressions, calls, if, goto,
// return, and range over a slice. It declares no types: the worker creates each one with package
// reflect, and the interpreter sees it as a compiled type such as rt.T5. There are no methods,
// interfaces, struct literals, switches, selects or defers.
//
//	func f12(p0 rt.T5, p1 int) string {
//		var v1, v2 int
//		v1 = p0.X_count
//		if v1 < p1 {
//			goto L2
//		}
//		…
//
// "Compiled" in this package means compiled into the worker by the Go compiler, as most of the
// standard library is; everything else is "interpreted".
//
// # Representation of values
//
// A variable of the script's type T has T's representation type, its [rep]. An interface of the
// script is an any that holds the rep, or a box around it if the rep alone does not identify T; see
// typeTable.identifies. To convert to an interface of a compiled package, such as error or
// io.Reader, package rt wraps that any in a value with the required methods, and unwraps it on the
// way back. Compiled code can store and return an any unchanged. For packages that inspect values,
// such as fmt, package rt supplies what they would see in a compiled program.
//
// # Optimizations
//
// The interpreter executes each operation as a closure call of 5 to 20 ns. A copy costs as much as
// an addition, and a bounds check twice that. A call costs forty additions, plus forty for each
// variable of the callee. The passes therefore minimize operations, variables and calls:
//
//   - Calls: inlining (inline.go), specialization for function arguments (specialize.go),
//     devirtualization (devirtualize.go) and tail-call elimination (tailcall.go).
//   - Variables: register allocation and coalescing (regalloc.go), escape analysis (locals.go),
//     capture by value (cells.go), nesting of expressions (nest.go), common subexpression
//     elimination for loads (cse.go), and append without a temporary array (append.go).
//   - Loops: range statements (loops.go).
//   - Checks: bounds-check elimination (bounds.go) and nil-check elimination (nilcheck.go).
//   - Numeric functions (calc.go) and loops (advance.go) also run as bytecode, which package
//     calcgen generates.
//
// Tests can switch off each pass; see package optimization. BenchmarkPasses in package engine
// measures them, and a pass must gain a tenth on some benchmark. Package varcheck verifies the
// variables of every function, and a function that fails is generated again without shared ones.
//
// # Code generation
//
// types.go maps types to representations, and methods.go builds the method tables for compiled
// code. values.go writes constants, globals and function values; function.go a function, frame.go
// its variables, and blocks.go its control flow. Each family of instructions has a file: memory.go,
// operators.go, interfaces.go, channels.go (with ranges over maps and strings), calls.go,
// sorting.go, defers.go and recover.go.
package lower

import (
	"fmt"
	"go/token"
	"go/types"
	"maps"
	"reflect"
	"slices"
	"strings"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/internal/optimization"
	"github.com/wakefs/wakefs/triggers/script/internal/calcgen"
	"github.com/wakefs/wakefs/triggers/script/object"
)

// Script is the input of [Program].
type Script struct {
	Program *ssa.Program // built with ssa.BareInits
	Main    *ssa.Package
	// the script's other packages, in the order of their initialization
	Imported []*ssa.Package
	Entry    string // name of the entry function
	// reports whether a package's function bodies are in Program
	Interpreted func(*types.Package) bool
	Refuse      func(pos token.Pos, why string)
	// the values of functions without a body that stand for large literals
	Literals map[types.Object]object.Literal
	// reports whether a package is a vendored library, whose code is kept small; may be nil
	Vendored func(*types.Package) bool
	// reports whether compiled code may call a method of such a library
	Callback func(*types.Func) bool
	Without  []optimization.Pass // switched off, by a test
}

// lowerer generates the program for one script.
type lowerer struct {
	*typeTable
	Script
	packages            []*ssa.Package         // Imported, then Main
	globals             map[*ssa.Global]string // see variable
	out                 strings.Builder        // functions
	decls               strings.Builder        // variables
	setup               strings.Builder        // statements that initialize the variables
	imports             map[string]string
	symbols             []object.Symbol
	known               map[string]bool // see once
	funcs               map[*ssa.Function]int
	queue               []*specialization
	numbered            int // functions
	specializations     map[string]*specialization
	specializationCount map[*ssa.Function]int
	thunks              int
	konsts              map[string]string // names of constants
	invokes             []*invoke
	files               []string // source files that positions refer to
	current             *ssa.Function
	places              map[int]object.Function // by number
	byValue             map[*ssa.FreeVar]bool   // free variables captured by value; see findCells

	inlinables map[*ssa.Function]bool // see inlinable
	concrete   []types.Type           // see findConcrete
	inlines    []object.Inlined

	calc     *calcgen.Compiler
	advances int // see advancer

	rejected []string // see object.File.Rejected

	recovering map[*ssa.Function]bool // caches the results of recovers
	recoverers map[string]bool        // see recoveringMethod
}

// Program lowers a script to the form that the worker loads. It reports unsupported constructs to
// s.Refuse.
func Program(s Script) *object.File {
	l := &lowerer{
		typeTable: newTypeTable(s.Main.Pkg, s.Interpreted), Script: s, packages: append(slices.Clone(s.Imported), s.Main),
		globals: map[*ssa.Global]string{}, imports: map[string]string{}, known: map[string]bool{},
		konsts: map[string]string{}, places: map[int]object.Function{}, byValue: map[*ssa.FreeVar]bool{},
		funcs:      map[*ssa.Function]int{},
		inlinables: map[*ssa.Function]bool{}, specializations: map[string]*specialization{},
		specializationCount: map[*ssa.Function]int{}, recovering: map[*ssa.Function]bool{},
	}
	l.calc = calcgen.New(calcgen.Config{
		Kind:     func(t types.Type) reflect.Kind { return l.rep(t).kind },
		Eligible: l.isEligible, Addressable: l.isAddressable,
	})
	l.findConcrete()
	begin := ""
	for _, p := range l.packages {
		begin += "\t" + l.static(p.Func("init")) + "()\n"
	}
	entry := s.Main.Func(s.Entry)
	run := l.funcValue(entry)
	dispatch := l.functions()
	file := new(object.File)
	l.linkCalc(file)
	file.Types = l.table(l.methodsOf)
	var text strings.Builder
	text.WriteString("package main\n\nimport (\n\trt \"rt\"\n")
	for _, path := range slices.Sorted(maps.Keys(l.imports)) {
		// the interpreter special-cases standard import paths
		fmt.Fprintf(&text, "\t%s %q\n", l.imports[path], "x/"+path)
	}
	fmt.Fprintf(&text, ")\n\nvar at int\n\nvar none rt.DP\n%s\nfunc At() int { return at }\n\n"+
		"func Setup() {\n%s}\n\nfunc Init() {\n%s}\n\nfunc Entry() %s {\n\treturn %s\n}\n\n",
		&l.decls, &l.setup, begin, l.typ(entry.Signature), run)
	text.WriteString(l.out.String())
	text.WriteString(dispatch)
	file.Text, file.Imports, file.Symbols = text.String(), slices.Sorted(maps.Keys(l.imports)), l.symbols
	file.Files, file.Functions, file.Inlined = l.files, l.places, l.inlines
	file.Rejected = l.rejected
	return file
}

// functions writes every reachable function and returns the dispatch functions. It iterates to a
// fixed point, because dispatch depends on which types are converted to interfaces, and that
// depends on the reachable functions.
func (l *lowerer) functions() (dispatch string) {
	for {
		for len(l.queue) > 0 {
			v := l.queue[0]
			l.queue = l.queue[1:]
			l.writeFunc(v, false)
		}
		made, called := len(l.order), len(l.invokes)
		dispatch = ""
		for i := 0; i < len(l.invokes); i++ {
			dispatch += l.writeDispatch(l.invokes[i])
		}
		registered := map[object.ID]bool{} // anew, because further methods may be dispatched by now
		for i := 0; i < len(l.order); i++ {
			l.register(l.types[l.order[i]], registered)
		}
		if len(l.queue) == 0 && len(l.order) == made && len(l.invokes) == called {
			return dispatch
		}
	}
}

// Kind returns the reflect.Kind of t.
func Kind(t types.Type) reflect.Kind { return kindOf(t) }

// does reports whether an optimization is switched on.
func (l *lowerer) does(pass optimization.Pass) bool { return !slices.Contains(l.Without, pass) }

// refuse reports an unsupported construct.
func (l *lowerer) refuse(pos token.Pos, format string, args ...any) {
	if !pos.IsValid() && l.current != nil {
		pos = l.current.Pos()
	}
	l.Refuse(pos, fmt.Sprintf(format, args...))
}

// once reports whether this is the first call with that name.
func (l *lowerer) once(name string) bool {
	if l.known[name] {
		return false
	}
	l.known[name] = true
	return true
}

// symbol asks the worker to create a symbol, and returns its qualified name. Symbols with the same
// name are identical.
func (l *lowerer) symbol(name string, s object.Symbol) string {
	if l.once("rt." + name) {
		s.Name = name
		l.symbols = append(l.symbols, s)
	}
	return "rt." + name
}

// typ returns how the program spells the representation of t.
func (l *lowerer) typ(t types.Type) string { return l.spell(l.rep(t)) }

func (l *lowerer) spell(r *rep) string {
	if r.name == "" {
		switch {
		case r == l.any:
			r.name = "rt.A"
		default:
			id := l.id(r.t)
			r.name = l.symbol(fmt.Sprint("T", id), object.Symbol{Op: object.Named, Type: id})
		}
	}
	return r.name
}

// boxType returns how the program spells the type of t's box.
func (l *lowerer) boxType(t types.Type) string {
	id := l.id(t)
	return l.symbol(fmt.Sprint("B", id), object.Symbol{Op: object.Box, Type: id})
}

// dynamic returns the dynamic type of an interface that holds a value of type t, and whether that
// is a box.
func (l *lowerer) dynamic(t types.Type) (name string, box bool) {
	if l.identifies(t) {
		return l.typ(t), false
	}
	return l.boxType(t), true
}

// imported returns how the program spells a name of a compiled package.
func (l *lowerer) imported(path, name string) string {
	if l.imports[path] == "" {
		l.imports[path] = "i_" + strings.NewReplacer("/", "_", ".", "_", "-", "_").Replace(path)
	}
	return l.imports[path] + "." + name
}

// own reports whether fn is declared in one of the script's packages, rather than in a generic
// package of the library.
func (l *lowerer) own(fn *ssa.Function) bool {
	for fn.Parent() != nil {
		fn = fn.Parent()
	}
	if fn.Origin() != nil {
		fn = fn.Origin()
	}
	return slices.Contains(l.packages, fn.Pkg)
}

// vendored reports whether a library declares obj, which may be nil.
func (l *lowerer) vendored(obj types.Object) bool {
	return l.Vendored != nil && obj != nil && obj.Pkg() != nil && l.Vendored(obj.Pkg())
}

// isInitializer reports whether fn initializes a package's variables and calls its init functions.
func isInitializer(fn *ssa.Function) bool { return fn.Pkg != nil && fn == fn.Pkg.Func("init") }

// line encodes a position for the variable at: the file, counted from 1, and the line. It returns 0
// outside the script's own files, where the caller's position is more useful.
func (l *lowerer) line(fn *ssa.Function, pos token.Pos) int {
	if !pos.IsValid() || !l.own(fn) {
		return 0
	}
	p := l.Program.Fset.Position(pos)
	file, line := p.Filename, p.Line
	if isInitializer(fn) {
		file, line = fmt.Sprint(file, ":", line), p.Column
	}
	i := slices.Index(l.files, file)
	if i < 0 {
		i = len(l.files)
		l.files = append(l.files, file)
	}
	return (i+1)<<object.LineBits | line
}
