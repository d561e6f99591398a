package lower

import (
	"go/types"
	"reflect"
	"slices"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/script/internal/flow"
)

// Register allocation, with the interpreter's variables as registers. The interpreter allocates
// every variable of a function on each call, and each copy costs it a step. So phis are first
// coalesced with their operands, and then values whose live ranges do not overlap share a variable.
//
// A value is live from the instruction that defines it to its last use. The program points are the
// instructions and the entry of each block, where phis are defined.

// liveSet is a bit set of program points.
type liveSet []uint64

func (s liveSet) add(point int) { s[point/64] |= 1 << (point % 64) }

func (s liveSet) overlaps(o liveSet) bool {
	for i, w := range s {
		if w&o[i] != 0 {
			return true
		}
	}
	return false
}

func (s liveSet) join(o liveSet) {
	for i, w := range o {
		s[i] |= w
	}
}

// group is a set of coalesced values.
type group struct {
	live   liveSet
	typ    string
	values []ssa.Value
}

// allocator assigns variables to the values of a function.
type allocator struct {
	*body
	points map[ssa.Instruction]int
	entry  map[*ssa.BasicBlock]int
	size   int // of a liveSet, in words
	groups map[ssa.Value]*group
	order  []*group
}

// allocateVariables assigns a variable to every value that needs one.
func (f *body) allocateVariables() {
	s := &allocator{
		body: f, points: map[ssa.Instruction]int{}, entry: map[*ssa.BasicBlock]int{}, groups: map[ssa.Value]*group{},
	}
	n := 0
	for _, b := range f.fn.Blocks {
		s.entry[b] = n
		n++
		for _, in := range b.Instrs {
			s.points[in] = n
			n++
		}
	}
	s.size = (n + 63) / 64
	for _, b := range f.fn.Blocks {
		for _, in := range b.Instrs {
			if x, ok := in.(ssa.Value); ok && s.hasVariable(x) {
				g := &group{s.liveRange(x), s.variableKey(x), []ssa.Value{x}}
				s.groups[x] = g
				s.order = append(s.order, g)
			}
		}
	}
	s.coalescePhis()
	s.assign()
}

// hasVariable reports whether x is kept in a variable that may be shared.
func (s *allocator) hasVariable(x ssa.Value) bool {
	if s.fused[x] || s.nested[x] || s.names[x] != "" || s.copies[x] != nil || s.aliased[x] || x.Referrers() == nil {
		return false
	}
	switch x := x.(type) {
	case *ssa.Extract, *ssa.Range:
		return false
	case *ssa.MakeClosure:
		return false
	case *ssa.BinOp, *ssa.UnOp:
		if flow.IsBranchCond(x) {
			return false
		}
	case *ssa.Call:
		if t, ok := x.Type().(*types.Tuple); ok && t.Len() == 0 || s.inlined[x] != nil && flow.IsBranchCond(x) {
			return false
		}
	}
	return s.variableKey(x) != ""
}

// variableKey returns a key that is equal for values that may share a variable. It returns "" if x
// needs its own, because the interpreter rebinds function variables instead of assigning to them.
func (s *allocator) variableKey(x ssa.Value) string {
	t, ok := x.Type().(*types.Tuple)
	if !ok {
		if s.rep(x.Type()).kind == reflect.Func {
			return ""
		}
		return s.typ(s.variableType(x))
	}
	key := "("
	for v := range t.Variables() {
		if v.Type() == types.Typ[types.Invalid] {
			key += "_,"
			continue
		}
		if s.rep(v.Type()).kind == reflect.Func {
			return ""
		}
		key += s.typ(v.Type()) + ","
	}
	return key
}

// liveRange returns the points at which x is live.
func (s *allocator) liveRange(x ssa.Value) liveSet {
	a := make(liveSet, s.size)
	in := x.(ssa.Instruction)
	home, begin := in.Block(), s.points[in]
	if _, ok := x.(*ssa.Phi); ok {
		begin = s.entry[home]
	}
	a.add(begin)
	left := map[*ssa.BasicBlock]bool{} // blocks where x is live on exit
	var reach func(b *ssa.BasicBlock, end int)
	reach = func(b *ssa.BasicBlock, end int) {
		from := s.entry[b]
		if b == home {
			from = begin
		}
		for p := from; p <= end; p++ {
			a.add(p)
		}
		if b == home {
			return
		}
		for _, p := range b.Preds {
			if !left[p] {
				left[p] = true
				reach(p, s.end(p))
			}
		}
	}
	uses := s.usesOf(x)
	for u := range uses.by {
		if u.Block() == s.fn.Recover {
			for i := range a {
				a[i] = ^uint64(0)
			}
			return a
		}
		if phi, ok := u.(*ssa.Phi); ok {
			for k, e := range phi.Edges {
				if p := phi.Block().Preds[k]; uses.as[s.canonical(e)] && !left[p] {
					left[p] = true
					reach(p, s.end(p))
				}
			}
			continue
		}
		end := s.points[u]
		if readsFirst(u) {
			end--
		}
		reach(u.Block(), end)
	}
	return a
}

// end returns the last point of a block.
func (s *allocator) end(b *ssa.BasicBlock) int { return s.entry[b] + len(b.Instrs) }

// readsFirst reports whether the code for an instruction reads all operands before it assigns the
// result, which may then share an operand's variable.
func readsFirst(in ssa.Instruction) bool {
	switch i := in.(type) {
	case *ssa.BinOp, *ssa.UnOp, *ssa.Convert, *ssa.ChangeType, *ssa.Field, *ssa.Index, *ssa.Slice, *ssa.FieldAddr,
		*ssa.IndexAddr, *ssa.Store, *ssa.MapUpdate:
		return true
	case *ssa.Call:
		if _, ok := i.Type().(*types.Tuple); ok {
			return false
		}
		b, ok := i.Call.Value.(*ssa.Builtin)
		return !ok || b.Name() != "min" && b.Name() != "max"
	}
	return false
}

// coalescePhis merges each phi with its operands where possible, which saves the moves. Back edges
// go first, because their moves run in every iteration.
func (s *allocator) coalescePhis() {
	for _, back := range []bool{true, false} {
		for _, b := range s.fn.Blocks {
			for _, in := range b.Instrs {
				phi, ok := in.(*ssa.Phi)
				if !ok {
					break
				}
				for k, e := range phi.Edges {
					if b.Dominates(b.Preds[k]) == back {
						s.join(phi, s.canonical(e))
					}
				}
			}
		}
	}
}

func (s *allocator) join(x, y ssa.Value) {
	g, h := s.groups[x], s.groups[y]
	if g == nil || h == nil || g == h || g.typ != h.typ || g.live.overlaps(h.live) {
		return
	}
	g.live.join(h.live)
	g.values = append(g.values, h.values...)
	for _, v := range h.values {
		s.groups[v] = g
	}
	h.values = nil
}

// assign gives each group a variable.
func (s *allocator) assign() {
	type slot struct {
		name  string
		alive liveSet
	}
	slots := map[string][]*slot{}
	for _, g := range s.order {
		if len(g.values) == 0 {
			continue
		}
		i := slices.IndexFunc(slots[g.typ], func(v *slot) bool { return !v.alive.overlaps(g.live) })
		if i < 0 {
			i = len(slots[g.typ])
			slots[g.typ] = append(slots[g.typ], &slot{s.name(g.values[0]), make(liveSet, s.size)})
		}
		v := slots[g.typ][i]
		v.alive.join(g.live)
		for _, x := range g.values {
			s.names[x] = s.label(v.name)
		}
	}
}

// usage describes where a variable is read.
type usage struct {
	by map[ssa.Instruction]bool
	as map[ssa.Value]bool // the value itself, and nested values and components derived from it
}

// usesOf returns the instructions that read the variable of x. A fused address counts where it is
// used.
func (f *body) usesOf(x ssa.Value) usage {
	u := usage{map[ssa.Instruction]bool{}, map[ssa.Value]bool{}}
	f.uses(x, u)
	return u
}

func (f *body) uses(x ssa.Value, all usage) {
	all.as[x] = true
	for _, y := range f.again[x] {
		f.uses(y, all)
	}
	for _, r := range *x.Referrers() {
		all.by[r] = true
		if call := f.unwritten[r]; call != nil {
			all.by[call] = true
		}
		if s, ok := r.(*ssa.Store); ok && s.Val == x && f.copies[s.Addr] != nil {
			f.uses(s.Addr, all)
		}
		v, ok := r.(ssa.Value)
		if !ok {
			continue
		}
		later := f.fused[v] || f.nested[v]
		switch v := v.(type) {
		case *ssa.Extract, *ssa.Range: // a Next reads the operand of its Range
			later = true
		case *ssa.MakeClosure: // a direct call passes the bindings, even if the closure also has a value
			later = true
		case *ssa.Call: // len(x) for a range loop, which reads x itself
			later = later || f.aliased[v]
		}
		if later {
			f.uses(v, all)
		}
	}
}
