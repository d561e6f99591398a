// Package calcgen compiles numeric functions from SSA form to the bytecode of package calc.
//
// A [Compiler] builds one program for all such functions of a script. Package lower asks it for
// each function that the script calls, and generates interpreted code as well, which runs whenever
// the bytecode fails. A block that ends in a panic therefore compiles to a single Fail instruction.
//
// supported.go decides which functions qualify, registers.go allocates registers, blocks.go lays
// out the control flow, and operators.go selects instructions.
package calcgen

import (
	"go/types"
	"reflect"
	"slices"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/script/calc"
)

// Config describes the script to a Compiler.
type Config struct {
	// Kind returns the kind of a type's representation in the worker.
	Kind func(types.Type) reflect.Kind
	// Eligible reports whether a function has a body and neither defers calls nor recovers.
	Eligible func(*ssa.Function) bool
}

// Compiler compiles the functions of one script. It is not safe for concurrent use.
type Compiler struct {
	config    Config
	code      calc.Program
	begins    map[*ssa.Function]int  // entry points, as indexes into code
	supported map[*ssa.Function]bool // caches the results of Supported
	compiled  map[*ssa.Function]bool // caches the results of Compile
	calls     []callOf

	// State of the function being compiled.
	registers map[ssa.Value]int
	n         int // registers allocated so far
	starts    map[*ssa.BasicBlock]int
	jumps     []jumpTo
	windows   []windowUse
	pending   []*ssa.BasicBlock
	next      *ssa.BasicBlock // the block laid out after the current one
	full      bool            // the function needs too many registers
	again     bool            // a loop header is being duplicated
}

type callOf struct {
	at int
	fn *ssa.Function
}

type jumpTo struct {
	at int
	to *ssa.BasicBlock
}

// New returns a Compiler with an empty program.
func New(config Config) *Compiler {
	return &Compiler{
		config:    config,
		begins:    map[*ssa.Function]int{},
		supported: map[*ssa.Function]bool{},
		compiled:  map[*ssa.Function]bool{},
	}
}

// Compile adds fn and its callees to the program, unless it has tried before, and returns the entry
// point of fn. It reports false if fn is unsupported or too simple to be worth running as bytecode.
func (w *Compiler) Compile(fn *ssa.Function) (entry int, ok bool) {
	ok, known := w.compiled[fn]
	if !known {
		ok = w.write(fn)
		w.compiled[fn] = ok
	}
	return w.begins[fn], ok
}

// Program returns the bytecode of all functions compiled so far.
func (w *Compiler) Program() calc.Program { return w.code }

// maxLength limits the bytecode of one function, in instructions.
const maxLength = 5000

// write compiles fn and its callees, if all of them are supported and at least one loops or
// recurses.
func (w *Compiler) write(fn *ssa.Function) bool {
	var all []*ssa.Function
	profitable := false
	for next := []*ssa.Function{fn}; len(next) > 0; next = next[1:] {
		if !w.Supported(next[0]) {
			return false
		}
		if slices.Contains(all, next[0]) {
			continue
		}
		all = append(all, next[0])
		profitable = profitable || loopsOrRecurs(next[0])
		next = append(next, callees(next[0])...)
	}
	if !profitable {
		return false
	}
	code, calls := len(w.code), len(w.calls)
	var written []*ssa.Function
	for _, fn := range all {
		if _, ok := w.begins[fn]; ok {
			continue
		}
		written = append(written, fn)
		if begin := len(w.code); !w.function(fn) || len(w.code)-begin > maxLength {
			for _, fn := range written {
				delete(w.begins, fn)
			}
			w.code, w.calls = w.code[:code], w.calls[:calls]
			return false
		}
	}
	for _, c := range w.calls[calls:] {
		w.code[c.at].To = int32(w.begins[c.fn])
	}
	return true
}

// callees returns the static callees of fn, except those in blocks that panic.
func callees(fn *ssa.Function) (list []*ssa.Function) {
	for _, b := range fn.Blocks {
		if panics(b) {
			continue
		}
		for _, in := range b.Instrs {
			if c, ok := in.(*ssa.Call); ok && c.Call.StaticCallee() != nil {
				list = append(list, c.Call.StaticCallee())
			}
		}
	}
	return list
}

// loopsOrRecurs reports whether fn has a loop or is recursive, directly or indirectly.
func loopsOrRecurs(fn *ssa.Function) bool {
	for _, b := range fn.Blocks {
		for _, s := range b.Succs {
			if s.Dominates(b) {
				return true
			}
		}
	}
	seen := callees(fn)
	for i := 0; i < len(seen); i++ {
		if seen[i] == fn {
			return true
		}
		for _, c := range callees(seen[i]) {
			if !slices.Contains(seen, c) {
				seen = append(seen, c)
			}
		}
	}
	return false
}

func (w *Compiler) function(fn *ssa.Function) bool {
	w.begins[fn] = len(w.code)
	w.registers, w.n, w.starts, w.jumps, w.windows, w.full = map[ssa.Value]int{}, 0, map[*ssa.BasicBlock]int{},
		nil, nil, false
	for _, p := range fn.Params {
		if !isFunc(p.Type()) {
			w.registers[p] = w.fresh()
		}
	}
	w.n = max(w.n, fn.Signature.Results().Len())
	w.coalescePhis(fn)
	w.arrays(fn)
	w.pending = []*ssa.BasicBlock{fn.Blocks[0]}
	for len(w.pending) > 0 {
		b := w.pending[len(w.pending)-1]
		w.pending = w.pending[:len(w.pending)-1]
		for b != nil {
			if _, written := w.starts[b]; written {
				break
			}
			w.choose(b)
			w.block(b)
			b = w.next
		}
	}
	for _, j := range w.jumps {
		w.code[j.at].To = int32(w.starts[j.to])
	}
	for _, u := range w.windows {
		i := &w.code[u.at]
		*[]*uint8{&i.A, &i.B, &i.C}[u.operand] += uint8(w.n)
	}
	return !w.full && w.n < calc.MaxWindow-maxArgs
}
