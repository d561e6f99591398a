package calcgen

import (
	"go/types"
	"slices"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/script/calc"
	"github.com/wakefs/wakefs/triggers/script/internal/flow"
)

// Instruction selection for allocations, addresses, loads and stores.

// allocateArrays allocates the unit's arrays once, ahead of its loops. It skips arrays that are
// sliced, because a slice from an earlier iteration may still refer to one.
func (u *unit) allocateArrays() {
	for in := range u.fastInstructions {
		if a, ok := in.(*ssa.Alloc); ok && !u.inRegisters(a) && !isSliced(a) {
			u.makeArray(a)
		}
	}
}

func isSliced(a *ssa.Alloc) bool {
	return slices.ContainsFunc(*a.Referrers(), func(r ssa.Instruction) bool { _, ok := r.(*ssa.Slice); return ok })
}

func (u *unit) makeArray(a *ssa.Alloc) {
	array := arrayOf(a.Type())
	u.emit(calc.Make, u.register(a), u.constant(array.Len()), 0, u.sizeOf(array.Elem()))
}

func (u *unit) alloc(a *ssa.Alloc) {
	switch {
	case u.inRegisters(a):
		u.zero(u.variable(a), pointee(a))
	case isSliced(a):
		u.makeArray(a)
	case a.Block().Index > 0: // it may have been used before
		u.emit(calc.Clear, 0, u.register(a), 0, u.sizeOf(elementOf(a.Type())))
	}
}

func (u *unit) makeSlice(i *ssa.MakeSlice) {
	to, n := u.register(i), u.register(i.Len)
	u.emit(calc.Make, to, n, 0, u.sizeOf(elementOf(i.Type())))
	u.emit(calc.MoveNumber, to+1, to, 0, 0)
}

// variable returns the first register of an address that is inRegisters.
func (u *unit) variable(addr ssa.Value) int {
	if f, ok := addr.(*ssa.FieldAddr); ok {
		return u.variable(f.X) + u.registerOfField(pointee(f.X), f.Field)
	}

	if _, known := u.registers[addr]; !known {
		u.registers[addr] = u.fresh(u.width(pointee(addr)))
	}
	return u.registers[addr]
}

// isFolded reports whether an address needs no instruction, because its loads and stores compute
// it. They are in its block, so they also make its checks.
func (u *unit) isFolded(addr ssa.Value) bool {
	switch x := addr.(type) {
	case *ssa.FieldAddr:
		return onlyAccessed(x, x.Block())
	case *ssa.IndexAddr:
		isStored := slices.ContainsFunc(*x.Referrers(), func(r ssa.Instruction) bool { _, ok := r.(*ssa.Store); return ok })
		needsUndo := isStored && !u.isPrivate(x.X, map[ssa.Value]bool{})
		return u.calculable(pointee(x)) && onlyAccessed(x, x.Block()) && !needsUndo
	}
	return false
}

// address returns a register with a pointer, and the offset from it to addr.
func (u *unit) address(addr ssa.Value) (base int, offset int64) {
	f, ok := addr.(*ssa.FieldAddr)
	if !ok || !u.isFolded(f) {
		return u.register(addr), 0
	}
	return u.addressOfField(f)
}

func (u *unit) addressOfField(f *ssa.FieldAddr) (base int, offset int64) {
	base, offset = u.address(f.X)
	usage := u.shape(pointee(f.X)).structs[0]
	add(&u.structs, usage)
	return base, offset + usage.Offsets[f.Field]
}

func (u *unit) fieldAddr(i *ssa.FieldAddr) {
	if !u.inRegisters(i) && !u.isFolded(i) {
		base, offset := u.addressOfField(i)
		u.emit(calc.Offset, u.register(i), base, 0, offset)
	}
}

func (u *unit) indexAddr(i *ssa.IndexAddr) {
	if !u.isFolded(i) {
		list, index := u.list(i.X), u.register(i.Index)
		u.emit(calc.Element, u.register(i), list, index, u.sizeOf(pointee(i)))
	}
}

// list returns a register that holds x as a list. For an array, that is its pointer, beside which
// list sets the length.
func (u *unit) list(x ssa.Value) int {
	r := u.register(x)
	array := arrayOf(x.Type())
	if array == nil {
		return r
	}

	switch x.(type) {
	case *ssa.Alloc:
		if !u.isOutside(x) { // calc.Make has set it
			return r
		}
	case *ssa.Global, *ssa.FieldAddr, *ssa.IndexAddr:
	default:
		u.emit(calc.Offset, r, r, 0, 0) // it may be nil
	}
	u.emit(calc.Set, r, 0, 0, array.Len())
	return r
}

func (u *unit) index(i *ssa.Index) {
	list, index := u.list(i.X), u.register(i.Index)
	if u.calculable(i.Type()) {
		u.emit(calc.At(u.config.Kind(i.Type())), u.register(i), list, index, 0)
		return
	}

	at := u.fresh(1)
	u.emit(calc.Element, at, list, index, u.sizeOf(i.Type()))
	u.load(u.register(i), i.Type(), at, 0)
}

func (u *unit) dereference(i *ssa.UnOp) {
	to := u.register(i)
	element, isElement := i.X.(*ssa.IndexAddr)
	_, isGlobal := i.X.(*ssa.Global)

	switch {
	case u.inRegisters(i.X):
		u.copy(to, u.variable(i.X), i.Type())
	case isElement && u.isFolded(element):
		list, index := u.list(element.X), u.register(element.Index)
		u.emit(calc.At(u.config.Kind(i.Type())), to, list, index, 0)
	case isGlobal && u.width(i.Type()) == 0: // such as binary.LittleEndian
	default:
		base, offset := u.address(i.X)
		u.load(to, i.Type(), base, offset)
	}
}

func (u *unit) assign(i *ssa.Store) {
	from := u.register(i.Val)
	element, isElement := i.Addr.(*ssa.IndexAddr)

	switch {
	case u.inRegisters(i.Addr):
		u.copy(u.variable(i.Addr), from, i.Val.Type())
	case isElement && u.isFolded(element):
		do, _ := calc.SetAt(u.config.Kind(i.Val.Type()))
		list, index := u.list(element.X), u.register(element.Index)
		u.emit(do, from, list, index, 0)
	default:
		u.stores = true
		base, offset := u.address(i.Addr)
		u.store(from, i.Val.Type(), base, offset)
	}
}

// load emits the load of a value of type t.
func (u *unit) load(to int, t types.Type, base int, offset int64) {
	for _, w := range u.wordsAt(t, base) {
		u.emit(calc.Load(w.kind), to+w.register, base, 0, offset+w.offset)
	}
}

// store emits the store of a value of type t.
func (u *unit) store(from int, t types.Type, base int, offset int64) {
	for _, w := range u.wordsAt(t, base) {
		u.emit(calc.Store(w.kind), from+w.register, base, 0, offset+w.offset)
	}
}

// wordsAt returns the words of a type. If it has none, it emits the check of the pointer in base.
func (u *unit) wordsAt(t types.Type, base int) []word {
	words := u.inMemory(t).words
	if len(words) == 0 {
		u.emit(calc.Offset, base, base, 0, 0)
	}
	return words
}

func (u *unit) slice(i *ssa.Slice) {
	x := u.list(i.X)
	if arrayOf(i.X.Type()) != nil {
		whole := u.fresh(2)
		u.emit(calc.Move, whole, x, 0, 0)
		u.emit(calc.MoveNumber, whole+1, x, 0, 0)
		x = whole
	}

	if i.Max != nil {
		limited, zero, limit := u.fresh(2), u.constant(0), u.register(i.Max)
		at := u.emit(calc.Reslice, limited, x, zero, u.sizeOf(elementOf(i.Type())))
		u.code[at].To = int32(limit)
		u.emit(calc.MoveNumber, limited+1, limited, 0, 0)
		x = limited
	}

	low, high := 0, x // the number of a list is its length
	if i.High != nil {
		high = u.register(i.High)
	}
	if i.Low != nil {
		low = u.register(i.Low)
	} else {
		low = u.constant(0)
	}

	do := calc.Reslice
	if isString(i.Type()) {
		do = calc.Part
	}
	u.code[u.emit(do, u.register(i), x, low, u.sizeOf(elementOf(i.Type())))].To = int32(high)
}

// append emits an append within the capacity. The interpreter grows the slice.
func (u *unit) append(i *ssa.Call) {
	u.partial, u.stores = true, true
	stores := flow.Appended(i)
	to, list := u.register(i), u.register(i.Call.Args[0])
	elem := elementOf(i.Type())

	index, at := u.fresh(1), u.fresh(1)
	u.emit(calc.AddK, index, list, 0, int64(len(stores)))
	u.code[u.emit(calc.Reslice, to, list, u.constant(0), u.sizeOf(elem))].To = int32(index)

	for k, s := range stores {
		u.emit(calc.AddK, index, list, 0, int64(k))
		u.emit(calc.Element, at, to, index, u.sizeOf(elem))
		u.store(u.register(s.Val), elem, at, 0)
	}
}
