package lower

import (
	"encoding/json"
	"fmt"
	"go/token"
	"go/types"
	"reflect"
	"strings"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/internal/optimization"
	"github.com/wakefs/wakefs/triggers/script/internal/calcgen"
	"github.com/wakefs/wakefs/triggers/script/object"
)

// Bytecode advances the loops of a script by whole iterations; see calcgen.Loop. The generated loop
// stays as it is, and calls the bytecode with the header's variables when its counter has run out:
//
//	wait1 -= 1
//	if wait1 < 0 {
//		wait1 = rt.Loop1(&v1, &v2, v3)
//	}
//
// The result keeps a loop in the interpreter for a while if the call has not paid. A steady loop
// needs that check only on entry, and any other in each iteration, unless it is a range statement.

// An advancer is the call of one loop's bytecode.
type advancer struct {
	*calcgen.Loop
	wait, symbol string
}

const (
	// minTrips is the number of iterations from which a steady loop may be worth the call.
	minTrips = 8
	// assumedTrips is what the entry of a steady loop of unknown length takes from its counter.
	assumedTrips = 16
)

// advancerOf returns the advancer of the loop with header h, or nil.
func (f *body) advancerOf(h *ssa.BasicBlock) *advancer {
	if len(h.Preds) < 2 || !f.does(optimization.LoopCode) {
		return nil
	}
	if f.advancers == nil {
		f.advancers = map[*ssa.BasicBlock]*advancer{}
	}

	a, known := f.advancers[h]
	if !known {
		a = f.newAdvancer(h)
		f.advancers[h] = a
	}
	return a
}

func (f *body) newAdvancer(h *ssa.BasicBlock) *advancer {
	if !f.own(f.fn) || f.inLibrary() || f.isNumeric(f.fn) {
		return nil
	}
	loop := f.calc.Loop(h)
	if loop == nil || (loop.Steady && f.isShort(f.loops[h])) {
		return nil
	}

	var data object.Loop
	var params []*types.Var
	for _, in := range loop.Inputs {
		params = append(params, types.NewParam(token.NoPos, nil, "", in.Type()))
		data.Registers = append(data.Registers, in.Register)
	}
	data.Begin, data.End = loop.Entry()
	encoded, _ := json.Marshal(data) // plain numbers cannot fail

	f.advances++
	wait := fmt.Sprint("wait", f.advances)
	f.global(wait, "int", "0")
	result := types.NewTuple(types.NewParam(token.NoPos, nil, "", types.Typ[types.Int]))
	t := types.NewSignatureType(nil, nil, nil, types.NewTuple(params...), result, false)
	symbol := f.symbol(fmt.Sprint("Loop", f.advances), object.Symbol{Op: object.Advance, Type: f.id(t), Data: encoded})
	return &advancer{loop, wait, symbol}
}

// inLibrary reports whether the function belongs to a vendored library, whose code is kept small.
func (f *body) inLibrary() bool {
	fn := f.fn
	for fn.Parent() != nil {
		fn = fn.Parent()
	}
	return f.vendored(fn.Object())
}

// isShort reports whether l, which may be nil, counts to a small constant.
func (f *body) isShort(l *rangeLoop) bool {
	if l == nil || l.count == nil {
		return false
	}
	c := f.constantOf(l.count)
	return c != nil && c.Int64() < minTrips
}

// advanceCall returns the statement that calls the bytecode. index is the variable for the phi
// that a range statement has replaced.
func (f *body) advanceCall(a *advancer, index string) string {
	var args []string
	for _, in := range a.Inputs {
		args = append(args, f.input(in, index))
	}
	return fmt.Sprintf("%s = %s(%s)", a.wait, a.symbol, strings.Join(args, ", "))
}

// input returns the argument for an input. Each is used in the loop, so its variable is live.
func (f *body) input(in calcgen.Input, index string) string {
	x := in.Value
	switch v := x.(type) {
	case *ssa.Range:
		return "&" + f.iterations[v].index
	case *ssa.Phi:
		if f.aliased[v] && in.ByAddress {
			return "&" + index
		}
	case *ssa.Call:
		if f.aliased[v] { // the length that a range statement takes by itself
			return "len(" + f.v(v.Call.Args[0]) + ")"
		}
	}

	switch {
	case f.fused[x]:
		return "&" + f.element(x)
	case in.ByAddress || f.variableType(x) != x.Type():
		return "&" + f.v(x)
	}
	return f.v(x)
}

// advanceAtEntry writes the check of a steady loop that is no range statement, on an edge.
func (f *body) advanceAtEntry(from, to *ssa.BasicBlock) {
	if f.loops[to] != nil || to.Dominates(from) {
		return
	}
	if a := f.advancerOf(to); a != nil && a.Steady {
		f.p("%s -= %d\nif %[1]s < 0 {\n%[3]s\n}", a.wait, assumedTrips, f.advanceCall(a, ""))
	}
}

// advanceAtHeader writes the check of any other loop that is no range statement.
func (f *body) advanceAtHeader(h *ssa.BasicBlock) {
	if f.loops[h] != nil {
		return
	}
	if a := f.advancerOf(h); a != nil && !a.Steady {
		f.p("%s -= 1\nif %[1]s < 0 {\n%s\n}", a.wait, f.advanceCall(a, ""))
	}
}

// The code around a range statement that bytecode advances. A range cannot skip iterations, so it
// goes over the REST of its operand. Every step outside the conditions delays short loops.
const (
	steadyRange = `if len(REST) >= MIN {
WAIT -= len(REST)
if WAIT < 0 {
SKIPPED = 0
ADVANCE
REST = REST[SKIPPED:]
}
}`

	// Any other loop runs in pieces, with a call between them. Another goroutine may have lowered
	// WAIT meanwhile.
	piecewiseRange = `MORE = false
WAIT -= len(REST)
if WAIT >= 0 {
goto RANGE
}
SKIPPED = 0
CALL:
ADVANCE
PIECE = WAIT + 1
REST = OVER
REST = REST[SKIPPED:]
if PIECE < 1 {
PIECE = 1
}
MORE = PIECE < len(REST)
if MORE {
REST = REST[:PIECE]
}
RANGE:`
	nextPiece = `if MORE {
SKIPPED += PIECE
goto CALL
}`
)

// advancedRange writes a range statement that bytecode advances.
func (f *body) advancedRange(l *rangeLoop, a *advancer, over string) {
	rest, skipped, index := over, f.fresh("int"), l.index+"r"
	if !a.Steady || !f.ownsOperand(l) {
		rest = f.fresh(f.typ(f.rangeType(l)))
		f.p("%s = %s", rest, over)
	}

	advance := f.advanceCall(a, skipped)
	if l.over != nil { // the phi of such a loop has the previous index
		advance = fmt.Sprintf("%s -= 1\n%s\n%[1]s += 1", skipped, advance)
	}

	before, after := steadyRange, ""
	names := []string{
		"REST", rest, "OVER", over, "MIN", fmt.Sprint(minTrips), "WAIT", a.wait, "SKIPPED", skipped, "ADVANCE", advance,
	}
	if !a.Steady {
		label := fmt.Sprint(f.base + l.header.Index)
		before, after = piecewiseRange, nextPiece
		names = append(names, "MORE", f.fresh("bool"), "PIECE", f.fresh("int"), "RANGE", "R"+label, "CALL", "A"+label)
	}
	fill := strings.NewReplacer(names...).Replace

	body := f.textOf(func() { f.rangeBody(l) })
	if mentions(body, l.index) {
		f.declare(l.index, "int")
		f.p("%s = 0", skipped)
		body = fmt.Sprintf("\t%s = %s + %s\n%s", l.index, index, skipped, body)
	}
	f.p("%s\nfor %s := range %s {\n%s%s", fill(before), l.variables(index), l.noted(rest), body, fill(after))
}

// ownsOperand reports whether the variable of a range statement's operand is set on each entry, and
// is read by nothing else. The statement may then shorten the operand in place.
func (f *body) ownsOperand(l *rangeLoop) bool {
	var set ssa.Instruction
	switch x := l.over.(type) {
	case *ssa.UnOp:
		set = x
	case *ssa.Slice:
		set = x
	default:
		return false
	}

	x := l.over
	isSetOnEntry := set.Block() == l.header.Idom() // which is the only block that enters the loop
	isShared := f.same[x] != nil || len(f.again[x]) > 0 || f.aliased[x] || f.nested[x]
	onlyRanged := l.value != "" && len(*x.Referrers()) == 2 // for its length and its element
	return isSetOnEntry && !isShared && onlyRanged
}

// textOf returns what write writes, in place of adding it to the function.
func (f *body) textOf(write func()) string {
	head := f.b.Len()
	write()

	text := f.b.String()
	f.b.Reset()
	f.b.WriteString(text[:head])
	return text[head:]
}

// rangeType returns the type of a loop's rangeOperand.
func (f *body) rangeType(l *rangeLoop) types.Type {
	switch {
	case l.over != nil:
		return l.over.Type()
	case l.length != nil && f.rep(l.length.Type()).kind == reflect.Slice:
		return l.length.Type()
	}
	return endlessType
}
