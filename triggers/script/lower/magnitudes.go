package lower

import (
	"go/constant"
	"go/token"
	"go/types"
	"reflect"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/internal/optimization"
)

// What is known of an integer's sign and size. An operation that may overflow proves nothing.

const (
	// No memory has more than 2^lengthBits elements, and no loop runs more often.
	lengthBits = 48
	// maxDepth limits how many definitions are followed.
	maxDepth = 4
)

// widths has the bits of the integer kinds that have fewer than 64.
var widths = map[reflect.Kind]int{
	reflect.Int8: 8, reflect.Int16: 16, reflect.Int32: 32, reflect.Uint8: 8, reflect.Uint16: 16, reflect.Uint32: 32,
}

// bits returns a number n for which the absolute value of an integer is below 2^n.
func (f *body) bits(x ssa.Value, depth int) int {
	if width, isNarrow := widths[f.rep(x.Type()).kind]; isNarrow {
		return width
	}
	if c, ok := x.(*ssa.Const); ok {
		return constant.BitLen(constant.ToInt(c.Value))
	}
	if depth > maxDepth || f.rep(x.Type()).kind >= reflect.Uint {
		return 64
	}

	switch x := x.(type) {
	case *ssa.BinOp:
		return min(64, f.bitsOfResult(x, depth+1))
	case *ssa.Phi:
		return min(64, f.bitsOfPhi(x, depth+1))
	case *ssa.Convert:
		if f.rep(x.X.Type()).kind <= reflect.Uintptr {
			return f.bits(x.X, depth+1)
		}
	}

	if isLength(x) {
		return lengthBits
	}
	return 64
}

func (f *body) bitsOfResult(x *ssa.BinOp, depth int) int {
	switch x.Op {
	case token.ADD, token.SUB:
		return max(f.bits(x.X, depth), f.bits(x.Y, depth)) + 1
	case token.MUL:
		return f.bits(x.X, depth) + f.bits(x.Y, depth)
	case token.QUO, token.SHR:
		return f.bits(x.X, depth)
	case token.REM:
		return f.bits(x.Y, depth)
	}
	return 64
}

// bitsOfPhi adds the steps of a counter to the largest of its other values.
func (f *body) bitsOfPhi(x *ssa.Phi, depth int) (n int) {
	for _, e := range x.Edges {
		if step := stepOf(x, e); step != nil {
			n = max(n, lengthBits+f.bits(step.Y, depth))
		} else if e != x {
			n = max(n, f.bits(e, depth))
		}
	}
	return n + 1
}

// stepOf returns next if it is the counter plus or minus a number, or else nil.
func stepOf(counter *ssa.Phi, next ssa.Value) *ssa.BinOp {
	if step, ok := next.(*ssa.BinOp); ok && step.X == counter && (step.Op == token.ADD || step.Op == token.SUB) {
		return step
	}
	return nil
}

// isExact reports whether x is signed, and no overflow has gone into it.
func (f *body) isExact(x ssa.Value) bool {
	kind := f.rep(x.Type()).kind
	return (kind == reflect.Int || kind == reflect.Int64) && f.bits(x, 0) < 64
}

// isLength reports whether x counts elements that take memory, or is an offset in a string.
func isLength(x ssa.Value) bool {
	if part, ok := x.(*ssa.Extract); ok {
		n, ok := part.Tuple.(*ssa.Next)
		return ok && n.IsString && part.Index == 1
	}

	call, ok := x.(*ssa.Call)
	if !ok {
		return false
	}
	if b, ok := call.Call.Value.(*ssa.Builtin); !ok || b.Name() != "len" && b.Name() != "cap" && b.Name() != "copy" {
		return false
	}
	list, isSlice := call.Call.Args[0].Type().Underlying().(*types.Slice)
	return !isSlice || !isEmpty(list.Elem())
}

// nonNegative reports whether an integer is known to be at least 0.
func (f *body) nonNegative(x ssa.Value, depth int) bool {
	if k := f.rep(x.Type()).kind; k >= reflect.Uint && k <= reflect.Uintptr {
		return true
	}
	if c, ok := x.(*ssa.Const); ok {
		return constant.Sign(c.Value) >= 0
	}
	if depth > maxDepth || !f.does(optimization.BoundsChecks) {
		return false
	}

	switch x := x.(type) {
	case *ssa.BinOp:
		switch x.Op {
		case token.ADD, token.MUL:
			return isRangeIndex(x) || f.isExact(x) && f.nonNegative(x.X, depth+1) && f.nonNegative(x.Y, depth+1)
		case token.QUO, token.SHR, token.OR:
			return f.nonNegative(x.X, depth+1) && f.nonNegative(x.Y, depth+1)
		case token.REM:
			return f.nonNegative(x.X, depth+1)
		case token.AND:
			return f.nonNegative(x.X, depth+1) || f.nonNegative(x.Y, depth+1)
		}
	case *ssa.Phi:
		for _, e := range x.Edges {
			step := stepOf(x, e)
			countsUp := step != nil && step.Op == token.ADD && f.isExact(x) && f.nonNegative(step.Y, depth+1)
			if !countsUp && !f.nonNegative(e, depth+1) {
				return false
			}
		}
		return true
	}
	return isLength(x)
}

// isRangeIndex reports whether x is the index of a range loop, which starts at -1 and is
// incremented before it is used. The header of such a loop has no other sum.
func isRangeIndex(x *ssa.BinOp) bool {
	phi, ok := x.X.(*ssa.Phi)
	return ok && x.Op == token.ADD && x.Block().Comment == "rangeindex.loop" && phi.Block() == x.Block()
}
