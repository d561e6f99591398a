package calcgen

import (
	"slices"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/script/calc"
)

// maxLength limits the bytecode of one unit, in instructions.
const maxLength = 5000

// unitKey identifies the unit of a function.
type unitKey struct {
	fn       *ssa.Function
	undoable bool // a loop calls it, so it may have slow blocks, and checks the iteration's length
}

// A unit is the bytecode of one function or one loop. Its jumps and its numbers of data are
// relative to the unit until it is linked.
type unit struct {
	*Compiler
	unitKey
	loop *Loop // nil for a function

	traits
	finished bool
	unusable bool // its code is a single Fail
	fast     map[*ssa.BasicBlock]bool
	cycles   map[*ssa.BasicBlock]bool // each cycle of fast blocks has one of these

	code    calc.Program
	calls   []callOf
	strings []string
	globals []*ssa.Global
	structs []*StructUsage

	linked   bool
	position int

	allocation
	layout
}

type callOf struct {
	at     int
	callee *unit
}

// traits say what a unit's code may do.
type traits struct {
	partial bool // it may fail without a panic
	cyclic  bool // it loops or recurses; for a loop, within an iteration
	stores  bool // it modifies memory that it has not allocated
}

// allTraits returns the traits of a unit together with those of its callees.
func (u *unit) allTraits() (all traits) {
	active := map[*unit]bool{} // false once it is finished
	var visit func(u *unit)
	visit = func(u *unit) {
		if recurses, seen := active[u]; seen {
			all.cyclic = all.cyclic || recurses
			return
		}

		all = traits{all.partial || u.partial, all.cyclic || u.cyclic, all.stores || u.stores}
		active[u] = true
		for _, call := range u.calls {
			visit(call.callee)
		}
		active[u] = false
	}

	visit(u)
	return all
}

func (c *Compiler) newUnit(key unitKey) *unit {
	return &unit{
		Compiler: c, unitKey: key, fast: map[*ssa.BasicBlock]bool{}, cycles: map[*ssa.BasicBlock]bool{},
		allocation: allocation{registers: map[ssa.Value]int{}},
		layout:     layout{starts: map[*ssa.BasicBlock]int{}},
	}
}

// function returns the unit of a function. During a recursion it is unfinished, and looks usable.
func (c *Compiler) function(fn *ssa.Function, undoable bool) *unit {
	key := unitKey{fn, undoable}
	if u := c.units[key]; u != nil {
		return u
	}
	u := c.newUnit(key)
	c.units[key] = u

	if !u.writeFunction() {
		u.unusable, u.partial = true, true
		u.code, u.calls, u.structs = calc.Program{{Do: calc.Fail}}, nil, nil
	}
	u.finished = true
	return u
}

func (u *unit) writeFunction() bool {
	if !u.config.Eligible(u.fn) || u.width(u.fn.Signature.Results()) < 0 {
		return false
	}
	for _, p := range parameters(u.fn) {
		if u.width(p.Type()) < 0 {
			return false
		}
		u.register(p)
	}
	u.n = max(u.n, u.width(u.fn.Signature.Results()))

	u.findFast(u.fn.Blocks[0], map[*ssa.BasicBlock]bool{})
	canReturn := slices.ContainsFunc(u.fn.Blocks, func(b *ssa.BasicBlock) bool { return u.fast[b] && len(b.Succs) == 0 })
	if !canReturn || (u.partial && !u.undoable) {
		return false
	}
	u.cyclic = len(u.cycles) > 0

	u.coalescePhis()
	u.allocateArrays()
	u.layOut(u.fn.Blocks[0])
	return u.finish()
}

// parameters returns what a call passes to fn.
func parameters(fn *ssa.Function) (list []ssa.Value) {
	for _, v := range fn.FreeVars {
		list = append(list, v)
	}
	for _, p := range fn.Params {
		if !isPassedOn(p) {
			list = append(list, p)
		}
	}
	return list
}

// findFast finds the fast blocks that b leads to. active has the blocks visited so far, and is true
// for those on the path to b.
func (u *unit) findFast(b *ssa.BasicBlock, active map[*ssa.BasicBlock]bool) {
	if onPath, seen := active[b]; seen {
		if onPath {
			u.cycles[b] = true
		}
		return
	}
	active[b] = false

	if panics(b) || (u.loop != nil && !u.loop.blocks[b]) {
		return
	}
	if slices.ContainsFunc(b.Instrs, func(in ssa.Instruction) bool { return !u.supports(in) }) {
		u.partial = true
		return
	}

	u.fast[b], active[b] = true, true
	for _, s := range b.Succs {
		u.findFast(s, active)
	}
	active[b] = false
}

// panics reports whether a block ends in a panic.
func panics(b *ssa.BasicBlock) bool {
	_, ok := b.Instrs[len(b.Instrs)-1].(*ssa.Panic)
	return ok
}

// fastInstructions iterates over the instructions of the fast blocks, in a fixed order.
func (u *unit) fastInstructions(yield func(ssa.Instruction) bool) {
	for _, b := range u.fn.Blocks {
		for _, in := range b.Instrs {
			if u.fast[b] && !yield(in) {
				return
			}
		}
	}
}

// finish resolves the jumps and the callees' window, and reports whether the unit fits the machine.
func (u *unit) finish() bool {
	failure := u.emit(calc.Fail, 0, 0, 0, 0)
	for _, j := range u.jumps {
		start, isFast := u.starts[j.to]
		if !isFast {
			start = failure
		}
		u.code[j.at].To = int32(start)
	}

	for _, use := range u.windows {
		i := &u.code[use.at]
		*[]*uint8{&i.A, &i.B, &i.C}[use.operand] += uint8(u.n)
	}
	return !u.full && u.n < calc.MaxWindow-maxArgs && len(u.code) <= maxLength
}
