package lower

import (
	"fmt"
	"go/ast"
	"go/constant"
	"go/token"
	"go/types"
	"math"
	"reflect"
	"slices"

	"golang.org/x/tools/go/ssa"

	"github.com/wakefs/wakefs/triggers/script/internal/flow"
	"github.com/wakefs/wakefs/triggers/script/object"
)

// instr writes one instruction of block b.
func (f *body) instr(in ssa.Instruction, b *ssa.BasicBlock) {
	if f.unwritten[in] != nil {
		return
	}
	if v, ok := in.(ssa.Value); ok && f.aliased[v] {
		return
	}
	if v, ok := in.(ssa.Value); ok && f.fused[v] {
		if x, ok := v.(*ssa.IndexAddr); ok {
			f.checkIndex(x.X, x.Index, x)
		}
		return
	}
	if v, ok := in.(ssa.Value); ok && f.nested[v] {
		switch x := v.(type) {
		case *ssa.UnOp:
			f.markNil(x.X, x)
		case *ssa.Call:
			if _, builtin := x.Call.Value.(*ssa.Builtin); !builtin {
				f.marked = 0
			}
		}
		return
	}
	switch i := in.(type) {
	case *ssa.DebugRef, *ssa.Phi, *ssa.Extract:
	case *ssa.Alloc, *ssa.Store, *ssa.FieldAddr, *ssa.IndexAddr, *ssa.Field, *ssa.Index, *ssa.Lookup, *ssa.MapUpdate,
		*ssa.MakeSlice, *ssa.MakeMap, *ssa.MakeChan:
		f.memory(in)
	case *ssa.UnOp:
		f.unop(i)
	case *ssa.BinOp:
		f.binop(i)
	case *ssa.Slice:
		f.slice(i)
	case *ssa.ChangeType:
		f.convert(i, i.X)
	case *ssa.Convert:
		f.convert(i, i.X)
	case *ssa.MultiConvert:
		f.convert(i, i.X)
	case *ssa.SliceToArrayPointer:
		f.mark(i.Pos())
		name := f.symbol(fmt.Sprint("A", f.id(i.X.Type()), "_", f.id(i.Type())),
			object.Symbol{Op: object.Array, Type: f.id(i.X.Type()), To: f.id(i.Type())})
		f.p("%s = %s(%s)", f.v(i), name, f.v(i.X))
	case *ssa.MakeInterface:
		f.makeInterface(i)
	case *ssa.ChangeInterface:
		f.convert(i, i.X)
	case *ssa.TypeAssert:
		f.typeAssert(i)
	case *ssa.Range:
		f.rangeOver(i)
	case *ssa.Next:
		f.next(i)
	case *ssa.Send:
		f.mark(i.Pos())
		f.p("rt.Send(%s, %s)", f.v(i.Chan), f.v(i.X))
	case *ssa.Select:
		f.selectStmt(i)
	case *ssa.MakeClosure:
		f.closure(i)
	case *ssa.Call:
		f.call(i)
	case *ssa.Go:
		f.goStmt(i)
	case *ssa.Defer:
		f.deferStmt(i)
	case *ssa.RunDefers:
		f.p("dd.RunAll()")
	case *ssa.Panic:
		f.mark(i.Pos())
		f.p("rt.Panic(%s)", f.v(i.X))
		f.ret(nil, true)
	case *ssa.Return:
		f.ret(i.Results, false)
	default:
		f.refuse(in.Pos(), "%T is not available to scripts", in)
	}
}

// memory writes the instructions that allocate, load and store.
func (f *body) memory(in ssa.Instruction) {
	switch i := in.(type) {
	case *ssa.Alloc:
		if f.cells[i] || isMakeSlice(i) {
			return
		}
		switch {
		case f.copies[i] != nil || f.locals[i] && setAtOnce(i):
		case f.locals[i]:
			f.p("%s = %s", f.v(i), f.zero(f.typ(elem(i))))
		default:
			f.p("%s = new(%s)", f.v(i), f.typ(elem(i)))
		}
	case *ssa.Store:
		if a, ok := i.Addr.(*ssa.Alloc); ok && f.cells[a] {
			f.p("%s = %s", f.names[a], f.lit(i.Val))
			return
		}
		if f.copies[i.Addr] != nil {
			return
		}
		f.markNil(i.Addr, i)
		if op, y, ok := f.updates(i); ok {
			f.p("%s %s= %s", f.place(i.Addr), op, y)
			return
		}
		f.p("%s = %s", f.place(i.Addr), f.lit(i.Val))
	case *ssa.FieldAddr:
		if f.isHidden(i) {
			f.p("%s = new(%s)", f.v(i), f.typ(elem(i)))
			return
		}
		f.markNil(i, i)
		f.p("%s = &%s", f.v(i), f.element(i))
	case *ssa.IndexAddr:
		f.markNil(i, i)
		f.checkIndex(i.X, i.Index, i)
		f.p("%s = &%s", f.v(i), f.element(i))
	case *ssa.Field:
		if f.isHidden(i) {
			f.p("%s = %s", f.v(i), f.zero(f.typ(i.Type())))
			return
		}
		f.p("%s = %s.%s", f.v(i), f.v(i.X), f.field(i.X.Type(), i.Field))
	case *ssa.Index:
		f.checkIndex(i.X, i.Index, i)
		numeral := ""
		if numeric(f.rep(i.Type())) {
			numeral = " - 0" // as in unop
		}
		f.p("%s = %s[%s]%s", f.v(i), f.v(i.X), f.index(i.X, i.Index), numeral)
	case *ssa.Lookup:
		f.lookup(i)
	case *ssa.MapUpdate:
		if _, made := i.Map.(*ssa.MakeMap); !made || f.rep(i.Key.Type()).kind == reflect.Interface {
			f.mark(i.Pos())
		}
		entry := f.v(i.Map) + "[" + f.v(i.Key) + "]"
		if sum, ok := i.Value.(*ssa.BinOp); ok && f.nested[sum] && f.nested[sum.X] && f.v(sum.X) == entry {
			f.p("%s %s= %s", entry, sum.Op, f.value(sum.Y, true))
			return
		}
		f.p("%s = %s", entry, f.v(i.Value))
	case *ssa.MakeSlice:
		f.mark(i.Pos())
		f.p("%s = make(%s, %s, %s)", f.v(i), f.typ(i.Type()), f.v(i.Len), f.v(i.Cap))
	case *ssa.MakeMap:
		f.p("%s = make(%s)", f.v(i), f.typ(i.Type()))
	case *ssa.MakeChan:
		f.makeChan(i)
	}
}

func (f *body) lookup(i *ssa.Lookup) {
	if !i.CommaOk {
		f.p("%s = %s[%s]", f.v(i), f.v(i.X), f.v(i.Index))
		return
	}
	v := f.v(i)
	// the interpreter keeps the old value if the key is missing
	f.p("%s_0 = %s", v, f.zero(f.typ(i.X.Type().Underlying().(*types.Map).Elem())))
	f.p("%s_0, %s_1 = %s[%s]", v, v, f.v(i.X), f.v(i.Index))
}

// place returns the addressable expression that x points to.
func (f *body) place(x ssa.Value) string {
	if f.fused[x] {
		return f.element(x)
	}
	if g, ok := x.(*ssa.Global); ok && !f.Interpreted(g.Pkg.Pkg) {
		return f.imported(g.Pkg.Pkg.Path(), g.Name())
	}
	if a, ok := x.(*ssa.Alloc); ok && f.locals[a] {
		return f.v(x)
	}
	return "*" + f.v(x)
}

// index returns an index expression for x. The interpreter rejects a literal that exceeds an array
// or an int, which a variable's constant value or an argument of an inlined call can do.
func (f *body) index(x, index ssa.Value) string {
	_, limit := f.length(x)
	if limit < 0 {
		limit = math.MaxInt64
	}
	if c := f.constantOf(index); c != nil && constant.Compare(c.Value, token.GEQ, constant.MakeInt64(limit)) {
		return f.v(index)
	}
	return f.lit(index)
}

// element returns the expression whose address a FieldAddr or IndexAddr takes.
func (f *body) element(x ssa.Value) string {
	switch x := x.(type) {
	case *ssa.FieldAddr:
		name := f.field(x.X.Type().Underlying().(*types.Pointer).Elem(), x.Field)
		if f.fused[x.X] {
			return f.element(x.X) + "." + name
		}
		return f.v(x.X) + "." + name
	case *ssa.IndexAddr:
		if _, ok := x.X.Type().Underlying().(*types.Pointer); ok {
			if f.fused[x.X] {
				return f.element(x.X) + "[" + f.index(x.X, x.Index) + "]"
			}
			if a, ok := x.X.(*ssa.Alloc); ok && f.locals[a] {
				return f.v(a) + "[" + f.index(x.X, x.Index) + "]"
			}
			// the interpreter rejects p[i]
			return "(*" + f.v(x.X) + ")[" + f.index(x.X, x.Index) + "]"
		}
		return f.v(x.X) + "[" + f.index(x.X, x.Index) + "]"
	}
	panic("no element")
}

// field returns the generated name of field i of a struct type.
func (f *body) field(t types.Type, i int) string {
	name := t.Underlying().(*types.Struct).Field(i).Name()
	if n, ok := types.Unalias(t).(*types.Named); ok && f.named(n) == nil {
		return name
	}
	return object.FieldName(name, i)
}

// isHidden reports whether x selects an unexported field of a compiled struct, which the
// interpreter cannot read. That happens when the field promotes a method, as in
// binary.NativeEndian. An empty field needs no reading, and any other is refused.
func (f *body) isHidden(x ssa.Value) bool {
	var t types.Type
	var index int
	switch x := x.(type) {
	case *ssa.Field:
		t, index = x.X.Type(), x.Field
	case *ssa.FieldAddr:
		t, index = elem(x.X), x.Field
	default:
		return false
	}

	field := t.Underlying().(*types.Struct).Field(index)
	if f.compiled(t) == nil || field.Exported() {
		return false
	}
	if !isEmpty(field.Type()) {
		f.refuse(x.Pos(), "scripts cannot use what %s has from its field %s", t, field.Name())
	}
	return true
}

// isEmpty reports whether the values of a type take no memory.
func isEmpty(t types.Type) bool { return types.SizesFor("gc", "amd64").Sizeof(t) == 0 }

func (f *body) makeChan(i *ssa.MakeChan) {
	f.mark(i.Pos())
	ch := i.Type().Underlying().(*types.Chan)
	if ch.Dir() == types.SendRecv {
		f.p("%s = make(%s, %s)", f.v(i), f.typ(i.Type()), f.v(i.Size))
		return
	}
	both := f.typ(types.NewChan(types.SendRecv, ch.Elem()))
	t := f.fresh(both)
	f.p("%s = make(%s, %s)\n%s = %s(%s)", t, both, f.v(i.Size), f.v(i), f.typ(i.Type()), t)
}

func (f *body) unop(i *ssa.UnOp) {
	switch i.Op {
	case token.MUL:
		f.markNil(i.X, i)
		place := f.place(i.X)
		if f.fused[i.X] && flow.IsBranchCond(i) {
			f.cond = place
			return
		}
		if numeric(f.rep(i.Type())) {
			// the interpreter stores an arithmetic result faster than it copies a value
			place += " - 0"
		}
		f.set(f.v(i), place)
	case token.ARROW:
		f.receive(i)
	default:
		f.p("%s = %s%s", f.v(i), i.Op, f.v(i.X))
	}
}

// fuse finds addresses that are used only by loads and stores. These are folded into the
// assignments instead of being computed.
func (f *body) fuse() {
	taken := explicitAddresses(f.fn)
	var ok func(x ssa.Value) bool
	ok = func(x ssa.Value) bool {
		switch x.(type) {
		case *ssa.FieldAddr, *ssa.IndexAddr:
		default:
			return false
		}
		if f.isHidden(x) || taken[x.Pos()] && mayBeOfNil(x) && !isUsedAtOnce(x) {
			return false
		}
		for _, r := range *x.Referrers() {
			// An access in another block may never happen, and the address itself must panic then.
			if r.Block() != x.(ssa.Instruction).Block() && mayBeOfNil(x) {
				return false
			}

			switch r := r.(type) {
			case *ssa.Store:
				if r.Addr != x || r.Val == x {
					return false
				}
			case *ssa.UnOp:
				if r.Op != token.MUL {
					return false
				}
			case *ssa.FieldAddr:
				if !ok(r) {
					return false
				}
			case *ssa.IndexAddr:
				if r.X != x || !ok(r) {
					return false
				}
			case *ssa.DebugRef:
			default:
				return false
			}
		}
		return true
	}
	for _, b := range f.fn.Blocks {
		for _, i := range b.Instrs {
			if v, isValue := i.(ssa.Value); isValue && ok(v) {
				f.fused[v] = true
			}
		}
	}
}

// explicitAddresses returns the positions that package ssa gives to the &x.f and &x[i] of a
// function. Such an expression panics at once if x is nil, whereas an assignment first evaluates
// its right side.
func explicitAddresses(fn *ssa.Function) map[token.Pos]bool {
	if fn.Syntax() == nil {
		return nil
	}

	found := map[token.Pos]bool{}
	for n := range ast.Preorder(fn.Syntax()) {
		if address, ok := n.(*ast.UnaryExpr); ok && address.Op == token.AND {
			switch x := ast.Unparen(address.X).(type) {
			case *ast.SelectorExpr:
				found[x.Sel.Pos()] = true
			case *ast.IndexExpr:
				found[x.Lbrack] = true
			}
		}
	}
	return found
}

// isUsedAtOnce reports whether an address is loaded from before anything else has an effect.
func isUsedAtOnce(addr ssa.Value) bool {
	in := addr.(ssa.Instruction)
	rest := in.Block().Instrs[slices.Index(in.Block().Instrs, in)+1:]
	return slices.ContainsFunc(*addr.Referrers(), func(r ssa.Instruction) bool {
		_, isLoad := r.(*ssa.UnOp)
		return isLoad && noWritesBefore(rest, r)
	})
}

// mayBeOfNil reports whether an address is computed from a pointer that may be nil.
func mayBeOfNil(addr ssa.Value) bool {
	switch x := addr.(type) {
	case *ssa.FieldAddr:
		return mayBeOfNil(x.X)
	case *ssa.IndexAddr:
		_, isPointer := x.X.Type().Underlying().(*types.Pointer)
		return isPointer && mayBeOfNil(x.X)
	}
	return !neverNil(addr)
}
