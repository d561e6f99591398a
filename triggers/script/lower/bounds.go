package lower

import (
	"go/constant"
	"go/token"
	"go/types"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/internal/optimization"
	"github.com/wakefs/wakefs/triggers/script/internal/flow"
)

// Bounds-check elimination. An explicit check costs as much as the access that it guards, so it is
// omitted where a dominating comparison or a loop's induction variable proves the index in range.
// The proofs compute only with sums that cannot overflow; see magnitudes.go.

// linear is the expression base + offset. The base is an integer, the length of a slice or string,
// or nil for 0.
type linear struct {
	base   ssa.Value
	length bool // base stands for len(base)
	offset int64
}

func (l linear) plus(n int64) linear { l.offset += n; return l }

func (l linear) sameBase(o linear) bool { return l.base == o.base && l.length == o.length }

// linearOf returns an integer value as a linear expression.
func (f *body) linearOf(x ssa.Value) linear {
	x = f.canonical(x)
	switch x := x.(type) {
	case *ssa.Const:
		if v := constant.ToInt(x.Value); v.Kind() == constant.Int {
			if n, ok := constant.Int64Val(v); ok && constant.BitLen(v) <= lengthBits {
				return linear{offset: n}
			}
		}
	case *ssa.BinOp:
		if c, ok := x.Y.(*ssa.Const); ok && (x.Op == token.ADD || x.Op == token.SUB) {
			n := f.linearOf(c)
			if n.base != nil || !f.isExact(x) {
				break
			}
			if x.Op == token.SUB {
				n.offset = -n.offset
			}
			return f.linearOf(x.X).plus(n.offset)
		}
	case *ssa.Call:
		if b, ok := x.Call.Value.(*ssa.Builtin); ok && b.Name() == "len" && hasFixedLength(x.Call.Args[0]) {
			return f.lengthOf(x.Call.Args[0])
		}
	}
	return linear{base: x}
}

// hasFixedLength reports whether each len(x) is the same.
func hasFixedLength(x ssa.Value) bool {
	switch x.Type().Underlying().(type) {
	case *types.Map, *types.Chan:
		return false
	}
	return true
}

// lengthOf returns the length of a slice, string, array or pointer to an array.
func (f *body) lengthOf(x ssa.Value) linear {
	x = f.canonical(x)
	t := x.Type().Underlying()
	if p, ok := t.(*types.Pointer); ok {
		t = p.Elem().Underlying()
	}
	if a, ok := t.(*types.Array); ok {
		return linear{offset: a.Len()}
	}
	switch x := x.(type) {
	case *ssa.Const:
		if x.Value != nil && x.Value.Kind() == constant.String {
			return linear{offset: int64(len(constant.StringVal(x.Value)))}
		}
	case *ssa.Convert:
		if isBytes(x.Type()) && isBytes(x.X.Type()) {
			return f.lengthOf(x.X)
		}
	case *ssa.MakeSlice:
		return f.linearOf(x.Len)
	case *ssa.Slice:
		high := f.lengthOf(x.X)
		if x.High != nil {
			high = f.linearOf(x.High)
		}
		if x.Low == nil {
			return high
		}
		if low := f.linearOf(x.Low); low.base == nil {
			return high.plus(-low.offset)
		}
	}
	return linear{base: x, length: true}
}

// isBytes reports whether t is a string or a slice of bytes.
func isBytes(t types.Type) bool {
	switch u := t.Underlying().(type) {
	case *types.Basic:
		return u.Info()&types.IsString != 0
	case *types.Slice:
		b, ok := u.Elem().Underlying().(*types.Basic)
		return ok && b.Kind() == types.Byte
	}
	return false
}

// maxProof limits the search for a proof, in steps.
const maxProof = 100

// proof is the search for a proof that one integer is less than another before an instruction.
type proof struct {
	f       *body
	before  ssa.Instruction
	steps   int
	assumed map[*ssa.Phi]bool
}

// less reports whether a < b is known before an instruction.
func (f *body) less(a, b linear, in ssa.Instruction) bool {
	if !f.does(optimization.BoundsChecks) {
		return false
	}

	p := proof{f: f, before: in, steps: maxProof, assumed: map[*ssa.Phi]bool{}}
	return p.less(a, b, in.Block())
}

// less reports whether a < b is known in a block.
func (p *proof) less(a, b linear, at *ssa.BasicBlock) bool {
	if a.sameBase(b) {
		return a.offset < b.offset
	}
	if a.base == nil && a.offset < b.offset && (b.length || p.f.nonNegative(b.base, 0)) {
		return true
	}
	p.steps--
	if p.steps < 0 {
		return false
	}
	for d := at; d != nil; d = d.Idom() {
		if up := d.Idom(); up != nil && len(d.Preds) == 1 && d.Preds[0] == up && p.branch(a, b, up, d) {
			return true
		}
	}
	for _, i := range p.f.indexed {
		if at == p.before.Block() && (i == p.before || !flow.Dominates(i, p.before)) || !i.Block().Dominates(at) {
			continue
		}
		x, index := indexing(i)
		if p.follows(a, b, p.f.linearOf(index), p.f.lengthOf(x), at) ||
			p.follows(a, b, linear{offset: -1}, p.f.linearOf(index), at) {
			return true
		}
	}
	return p.byInduction(a, b)
}

// findIndexed lists the indexing instructions. After each of them, its index is known to be in
// range.
func (f *body) findIndexed() {
	for _, b := range f.fn.Blocks {
		for _, in := range b.Instrs {
			if x, _ := indexing(in); x != nil {
				f.indexed = append(f.indexed, in)
			}
		}
	}
}

// indexing returns the operand and the index of an indexing instruction, or nil for any other.
func indexing(in ssa.Instruction) (x, index ssa.Value) {
	switch i := in.(type) {
	case *ssa.IndexAddr:
		return i.X, i.Index
	case *ssa.Index:
		return i.X, i.Index
	}
	return nil, nil
}

// branch reports whether the condition on the edge between two blocks implies a < b.
func (p *proof) branch(a, b linear, from, to *ssa.BasicBlock) bool {
	i, ok := from.Instrs[len(from.Instrs)-1].(*ssa.If)
	if !ok || from.Succs[0] == from.Succs[1] {
		return false
	}
	cond, ok := i.Cond.(*ssa.BinOp)
	if !ok {
		return false
	}
	if basic, ok := cond.X.Type().Underlying().(*types.Basic); !ok || basic.Info()&types.IsInteger == 0 {
		return false
	}
	x, y, op := p.f.linearOf(cond.X), p.f.linearOf(cond.Y), cond.Op
	if from.Succs[0] != to {
		op = flow.Opposite[op]
	}
	switch op {
	case token.LSS:
		return p.follows(a, b, x, y, from)
	case token.LEQ:
		return p.follows(a, b, x, y.plus(1), from)
	case token.GTR:
		return p.follows(a, b, y, x, from)
	case token.GEQ:
		return p.follows(a, b, y, x.plus(1), from)
	case token.EQL:
		return p.follows(a, b, x, y.plus(1), from) || p.follows(a, b, y, x.plus(1), from)
	}
	return false
}

// follows reports whether x < y implies a < b.
func (p *proof) follows(a, b, x, y linear, at *ssa.BasicBlock) bool {
	if a.base != nil && a.sameBase(x) && p.less(y.plus(a.offset-x.offset-1), b, at) {
		return true
	}
	return b.base != nil && b.sameBase(y) && p.less(a, x.plus(b.offset-y.offset+1), at)
}

// byInduction reports whether a < b holds for every value that the loop variable in a can take.
func (p *proof) byInduction(a, b linear) bool {
	phi, ok := a.base.(*ssa.Phi)
	if !ok || a.length || p.assumed[phi] {
		return false
	}
	if in, ok := b.base.(ssa.Instruction); ok && (in.Block() == phi.Block() || !in.Block().Dominates(phi.Block())) {
		return false // b may change with a
	}
	p.assumed[phi] = true
	defer delete(p.assumed, phi)
	for k, e := range phi.Edges {
		x := p.f.linearOf(e)
		if x.base == phi && !x.length && x.offset <= 0 {
			continue
		}
		x = x.plus(a.offset)
		if from := phi.Block().Preds[k]; !p.branch(x, b, from, phi.Block()) && !p.less(x, b, from) {
			return false
		}
	}
	return true
}
