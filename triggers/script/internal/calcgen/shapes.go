package calcgen

import (
	"go/types"
	"reflect"
	"slices"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/script/calc"
)

// sizes is the layout of all 64-bit platforms. The worker checks each StructUsage against it.
var sizes = types.SizesFor("gc", "amd64")

const wordSize = 8

// A StructUsage is the layout that bytecode assumes for a struct, in bytes.
type StructUsage struct {
	Type    types.Type
	Size    int64
	Offsets []int64
}

// A shape says how the values of a type lie in registers and in memory.
type shape struct {
	width   int // registers, or -1 if the values do not fit in any
	words   []word
	structs []*StructUsage // the type itself first, if it is one, and then those that it contains
	sized   bool           // the worker's representation has the type's layout
}

// A word is a number or a pointer within a value.
type word struct {
	register int
	offset   int64
	kind     reflect.Kind // reflect.Pointer for the register's pointer
}

func (c *Compiler) shape(t types.Type) *shape {
	t = types.Default(types.Unalias(t))
	s, _ := c.shapes.At(t).(*shape)
	if s == nil {
		s = c.newShape(t)
		c.shapes.Set(t, s)
	}
	return s
}

func (c *Compiler) newShape(t types.Type) *shape {
	of := func(width int, words ...word) *shape { return &shape{width: width, words: words, sized: true} }
	pointer, length := word{0, 0, reflect.Pointer}, word{0, wordSize, reflect.Int}

	switch u := t.Underlying().(type) {
	case *types.Basic:
		switch {
		case isString(u):
			return of(1, pointer, length)
		case c.calculable(t):
			return of(1, word{0, 0, c.config.Kind(t)})
		}
		return of(-1)
	case *types.Pointer, *types.Map, *types.Chan:
		return of(1, pointer)
	case *types.Signature: // the interpreter's variables do not hold functions in place
		return of(-1)
	case *types.Slice:
		return of(2, pointer, length, word{1, 2 * wordSize, reflect.Int})
	case *types.Interface:
		return of(1, word{0, 0, reflect.Uintptr}, word{0, wordSize, reflect.Pointer})
	case *types.Array:
		elem := c.shape(u.Elem())
		return &shape{width: -1, structs: elem.structs, sized: elem.sized}
	case *types.Struct:
		return c.structShape(t, u)
	}
	return &shape{width: -1}
}

func (c *Compiler) structShape(t types.Type, st *types.Struct) *shape {
	if n, ok := t.(*types.Named); ok && n.TypeArgs().Len() > 0 && n.Obj().Pkg().Path() == "sync/atomic" {
		return &shape{width: -1} // package rt has its own Pointer
	}

	fields := slices.Collect(st.Fields())
	usage := &StructUsage{Type: t, Size: sizes.Sizeof(t), Offsets: sizes.Offsetsof(fields)}
	s := &shape{structs: []*StructUsage{usage}, sized: true}
	fits := true
	for i, f := range fields {
		field := c.shape(f.Type())
		for _, w := range field.words {
			s.words = append(s.words, word{s.width + w.register, usage.Offsets[i] + w.offset, w.kind})
		}
		if field.width >= 0 { // only a copy of the whole struct needs their layouts
			s.structs = append(s.structs, field.structs...)
		}
		s.width += field.width
		s.sized = s.sized && field.sized
		fits = fits && field.width >= 0 && s.width <= maxArgs
		if !fits {
			s.words, s.structs = nil, s.structs[:1]
		}
	}

	if !fits {
		s.width = -1
	}
	return s
}

// width returns the number of registers for a type or a tuple, or -1 if none can hold it.
func (c *Compiler) width(t types.Type) int {
	tuple, ok := t.(*types.Tuple)
	if !ok {
		return c.shape(t).width
	}

	n := 0
	for v := range tuple.Variables() {
		w := c.width(v.Type())
		if w < 0 {
			return -1
		}
		n += w
	}
	return n
}

// registerOfField returns the first register of a field, relative to that of its struct.
func (c *Compiler) registerOfField(t types.Type, field int) (r int) {
	for i := range field {
		r += c.width(t.Underlying().(*types.Struct).Field(i).Type())
	}
	return r
}

// inMemory returns the shape of a type, and notes that the unit depends on its layout.
func (u *unit) inMemory(t types.Type) *shape {
	s := u.shape(t)
	for _, usage := range s.structs {
		add(&u.structs, usage)
	}
	return s
}

func (u *unit) sizeOf(t types.Type) int64 {
	u.inMemory(t)
	return sizes.Sizeof(t)
}

// calculable reports whether t is a numeric type that the machine supports.
func (c *Compiler) calculable(t types.Type) bool {
	b, ok := types.Default(t).Underlying().(*types.Basic)
	return ok && b.Info()&types.IsUntyped == 0 && calc.Calculable(c.config.Kind(t))
}

// typeOf returns the type of x. A range over a string is its offset.
func typeOf(x ssa.Value) types.Type {
	if _, ok := x.(*ssa.Range); ok {
		return types.Typ[types.Int]
	}
	return x.Type()
}

func isString(t types.Type) bool {
	b, ok := t.Underlying().(*types.Basic)
	return ok && b.Info()&types.IsString != 0
}

func isArray(t types.Type) bool {
	_, ok := t.Underlying().(*types.Array)
	return ok
}

// pointee returns the type that a pointer points to.
func pointee(x ssa.Value) types.Type { return x.Type().Underlying().(*types.Pointer).Elem() }

// arrayOf returns the array that t is or points to, or nil.
func arrayOf(t types.Type) *types.Array {
	if p, ok := t.Underlying().(*types.Pointer); ok {
		t = p.Elem()
	}
	a, _ := t.Underlying().(*types.Array)
	return a
}

// elementOf returns the element type of whatever can be indexed by position, or nil.
func elementOf(t types.Type) types.Type {
	if s, ok := t.Underlying().(*types.Slice); ok {
		return s.Elem()
	}
	if a := arrayOf(t); a != nil {
		return a.Elem()
	}
	if isString(t) {
		return types.Typ[types.Byte]
	}
	return nil
}
