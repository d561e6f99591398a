// Package optimization names the optimizations of the script compiler. Tests switch them off, to
// find the pass that has changed a program's result, and to measure what each pass gains.
package optimization

// A Pass is one optimization. A script computes the same with any set of passes.
type Pass string

// The comments name the files below triggers/script.
const (
	Iterators       Pass = "iterators"        // iterators.go
	Heap            Pass = "heap"             // heap.go
	Inline          Pass = "inline"           // lower/inline.go
	Specialize      Pass = "specialize"       // lower/specialize.go
	Devirtualize    Pass = "devirtualize"     // lower/devirtualize.go
	TailCalls       Pass = "tail-calls"       // lower/tailcall.go
	StaticClosures  Pass = "static-closures"  // onlyStatic in lower/calls.go
	Sorting         Pass = "sorting"          // lower/sorting.go
	SharedVariables Pass = "shared-variables" // lower/regalloc.go
	Locals          Pass = "locals"           // lower/locals.go
	Cells           Pass = "cells"            // lower/cells.go
	FusedAddresses  Pass = "fused-addresses"  // fuse in lower/memory.go
	Nest            Pass = "nest"             // lower/nest.go
	Loads           Pass = "loads"            // lower/cse.go
	Appends         Pass = "appends"          // lower/append.go
	RangeLoops      Pass = "range-loops"      // lower/loops.go
	CountedLoops    Pass = "counted-loops"    // lower/loops.go
	BoundsChecks    Pass = "bounds-checks"    // lower/bounds.go
	NilChecks       Pass = "nil-checks"       // lower/nilcheck.go
	FunctionCode    Pass = "function-code"    // lower/calc.go
	LoopCode        Pass = "loop-code"        // lower/advance.go
)

// All returns every Pass.
func All() []Pass {
	return []Pass{
		Iterators, Heap, Inline, Specialize, Devirtualize, TailCalls, StaticClosures, Sorting, SharedVariables, Locals,
		Cells, FusedAddresses, Nest, Loads, Appends, RangeLoops, CountedLoops, BoundsChecks,
		NilChecks, FunctionCode, LoopCode,
	}
}
