// Package flow analyzes the control flow of functions in SSA form: edges, dominance,
// natural loops and branch conditions. Both code generators, lower and calcgen, use it. It has no
// state.
package flow

import (
	"go/token"
	"slices"

	"golang.org/x/tools/go/ssa"
)

// Edge returns the index in to.Preds of the nth edge that comes from the block from, or -1 if there
// is none.
func Edge(from, to *ssa.BasicBlock, nth int) int {
	for i, p := range to.Preds {
		if p == from {
			if nth == 0 {
				return i
			}
			nth--
		}
	}
	return -1
}

// Dominates reports whether instruction a dominates instruction b.
func Dominates(a, b ssa.Instruction) bool {
	if a.Block() != b.Block() {
		return a.Block().Dominates(b.Block())
	}
	return slices.Index(a.Block().Instrs, a) < slices.Index(a.Block().Instrs, b)
}

// IsBranchCond reports whether i is used only as the condition of the branch that directly follows
// it.
func IsBranchCond(i ssa.Value) bool {
	b := i.(ssa.Instruction).Block()
	n := len(b.Instrs)
	if len(*i.Referrers()) != 1 || n < 2 || b.Instrs[n-2] != i.(ssa.Instruction) {
		return false
	}
	c, ok := b.Instrs[n-1].(*ssa.If)
	return ok && c.Cond == i
}

// NaturalLoop returns the blocks and the preheader of the natural loop with header h. It returns
// nil unless h heads a loop with a single entry edge.
func NaturalLoop(h *ssa.BasicBlock) (blocks map[*ssa.BasicBlock]bool, preheader *ssa.BasicBlock) {
	blocks = map[*ssa.BasicBlock]bool{h: true}
	entries := 0
	for _, p := range h.Preds {
		if h.Dominates(p) {
			addLoop(blocks, p)
		} else {
			entries++
			preheader = p
		}
	}
	if entries != 1 || len(h.Preds) == 1 {
		return nil, nil
	}
	return blocks, preheader
}

// addLoop adds b and its transitive predecessors to blocks, stopping at those already present.
func addLoop(blocks map[*ssa.BasicBlock]bool, b *ssa.BasicBlock) {
	if blocks[b] {
		return
	}
	blocks[b] = true
	for _, p := range b.Preds {
		addLoop(blocks, p)
	}
}

// Opposite maps an integer comparison to its negation. token.EQL has no entry.
var Opposite = map[token.Token]token.Token{
	token.LSS: token.GEQ, token.GEQ: token.LSS, token.GTR: token.LEQ, token.LEQ: token.GTR, token.NEQ: token.EQL,
}

// Mirrored maps a numeric operator to the one that gives the same result with the operands swapped,
// if there is one.
var Mirrored = map[token.Token]token.Token{
	token.ADD: token.ADD, token.MUL: token.MUL, token.AND: token.AND, token.OR: token.OR, token.XOR: token.XOR,
	token.EQL: token.EQL, token.NEQ: token.NEQ,
	token.LSS: token.GTR, token.LEQ: token.GEQ, token.GTR: token.LSS, token.GEQ: token.LEQ,
}
