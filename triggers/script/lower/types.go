package lower

import (
	"fmt"
	"go/types"
	"reflect"
	"strings"

	"golang.org/x/tools/go/types/typeutil"

	"github.com/wakefs/wakefs/triggers/script/object"
)

// rep is the representation of a Go type in the generated program. Values of types with the same
// rep are assignable to each other there. Package rt builds the reflect.Type of a rep from the type
// table; see typeTable.table.
type rep struct {
	n    int
	kind reflect.Kind
	t    types.Type // one of the types with this rep
	name string     // its name in the program, or "" until first used
}

// basic reports whether the rep is a predeclared type.
func (r *rep) basic() bool { return r.name != "" && !strings.Contains(r.name, ".") }

// typeTable numbers the types of one script and maps them to representations.
type typeTable struct {
	main *types.Package // has the entry function
	// reports whether a package's functions are in the program
	interpreted func(*types.Package) bool

	ids   typeutil.Map // types.Type -> object.ID
	types []types.Type // by ID
	reps  typeutil.Map // types.Type -> *rep
	byKey map[string]*rep
	any   *rep
	made  map[object.ID]bool // types that are converted to interfaces
	order []object.ID        // the keys of made, in order of insertion
}

func newTypeTable(main *types.Package, interpreted func(*types.Package) bool) *typeTable {
	w := &typeTable{
		main: main, interpreted: interpreted, types: make([]types.Type, 1), byKey: map[string]*rep{},
		made: map[object.ID]bool{},
	}
	w.any = w.rep(types.NewInterfaceType(nil, nil))
	return w
}

// id returns the number of a type, adding it to the table if needed.
func (w *typeTable) id(t types.Type) object.ID {
	t = types.Unalias(t)
	if v := w.ids.At(t); v != nil {
		return v.(object.ID)
	}
	n := object.ID(len(w.types))
	w.types = append(w.types, t)
	w.ids.Set(t, n)
	return n
}

// named returns t as a declared type of the script, or nil.
func (w *typeTable) named(t types.Type) *types.Named {
	if n, ok := types.Unalias(t).(*types.Named); ok && n.Obj().Pkg() != nil && w.interpreted(n.Obj().Pkg()) {
		return n
	}
	return nil
}

// compiled returns t if it is a non-generic named type of a compiled package, or else nil.
func (w *typeTable) compiled(t types.Type) *types.Named {
	n, ok := types.Unalias(t).(*types.Named)
	if !ok || n.TypeArgs().Len() > 0 || n.Obj().Pkg() != nil && w.interpreted(n.Obj().Pkg()) {
		return nil
	}
	return n
}

func (w *typeTable) rep(t types.Type) *rep {
	t = types.Unalias(t)
	if r := w.reps.At(t); r != nil {
		return r.(*rep)
	}
	key := w.key(t)
	r := w.byKey[key]
	if r == nil {
		r = &rep{n: len(w.byKey), kind: kindOf(t), t: t}
		if key == r.kind.String() {
			r.name = key
		}
		w.byKey[key] = r
	}
	w.reps.Set(t, r)
	return r
}

// key returns a key that is equal for types with the same rep.
func (w *typeTable) key(t types.Type) string {
	switch t := t.(type) {
	case *types.Basic:
		return basicName(t)
	case *types.Named:
		if name, ok := special(t); ok {
			return name
		}
		if c := w.compiled(t); c != nil {
			return typePath(c)
		}
		if w.named(t) != nil {
			if _, ok := t.Underlying().(*types.Struct); ok || w.recursive(t) {
				return fmt.Sprint("own ", w.id(t))
			}
		}
		return w.key(t.Underlying())
	case *types.Struct:
		var b strings.Builder
		for i := range t.NumFields() {
			f := t.Field(i)
			fmt.Fprintf(&b, "%s %d %q;", object.FieldName(f.Name(), i), w.rep(f.Type()).n, t.Tag(i))
		}
		return "struct{" + b.String() + "}"
	case *types.Pointer:
		return fmt.Sprint("*", w.rep(t.Elem()).n)
	case *types.Slice:
		return fmt.Sprint("[]", w.rep(t.Elem()).n)
	case *types.Array:
		return fmt.Sprint("[", t.Len(), "]", w.rep(t.Elem()).n)
	case *types.Map:
		return fmt.Sprint("map ", w.rep(t.Key()).n, " ", w.rep(t.Elem()).n)
	case *types.Chan:
		return fmt.Sprint("chan ", t.Dir(), " ", w.rep(t.Elem()).n)
	case *types.Signature:
		s := "func("
		for v := range t.Params().Variables() {
			s += fmt.Sprint(w.rep(v.Type()).n, ",")
		}
		s += ")"
		for v := range t.Results().Variables() {
			s += fmt.Sprint(w.rep(v.Type()).n, ",")
		}
		return s
	case *types.Interface:
		return "any"
	}
	panic(fmt.Sprintf("no representation for %T %v", t, t))
}

// special returns the name under which package rt knows n, if that differs from its own.
func special(n *types.Named) (string, bool) {
	o := n.Obj()
	switch {
	case o.Pkg() == nil && o.Name() == "error":
		return "error", true
	case o.Pkg() == nil:
		return "any", true
	case o.Pkg().Path() == "$ssa" && o.Name() == "deferStack":
		return "rt.Defers", true
	case o.Pkg().Path() == "sync/atomic" && o.Name() == "Pointer":
		return "rt.AtomicPointer", true
	}
	return "", false
}

func typePath(n *types.Named) string { return n.Obj().Pkg().Path() + "." + n.Obj().Name() }

// recursive reports whether a named type refers to itself without passing through a named struct,
// as in type F func() F.
func (w *typeTable) recursive(n *types.Named) bool {
	seen := map[types.Type]bool{}
	var leads func(t types.Type) bool
	leads = func(t types.Type) bool {
		t = types.Unalias(t)
		if t == types.Type(n) {
			return true
		}
		if seen[t] {
			return false
		}
		seen[t] = true
		if d, ok := t.(*types.Named); ok {
			if _, isStruct := d.Underlying().(*types.Struct); isStruct || w.named(d) == nil && d.TypeArgs().Len() == 0 {
				return false
			}
			return leads(d.Underlying())
		}
		found := false
		parts(t, func(p types.Type) { found = found || leads(p) })
		return found
	}
	return leads(n.Underlying())
}

// parts calls f for the component types of t, except those in an interface's methods.
func parts(t types.Type, f func(types.Type)) {
	switch t := t.(type) {
	case *types.Map:
		f(t.Key())
		f(t.Elem())
	case *types.Signature:
		for v := range t.Params().Variables() {
			f(v.Type())
		}
		for v := range t.Results().Variables() {
			f(v.Type())
		}
	case *types.Struct:
		for v := range t.Fields() {
			f(v.Type())
		}
	case interface{ Elem() types.Type }:
		f(t.Elem())
	}
}

// identifies reports whether the representation of t distinguishes it from all other Go types. If
// not, its values are boxed in interfaces.
func (w *typeTable) identifies(t types.Type) bool {
	seen := map[types.Type]bool{}
	var identifies func(t types.Type) bool
	identifies = func(t types.Type) bool {
		t = types.Unalias(t)
		if seen[t] {
			return true
		}
		seen[t] = true
		switch t := t.(type) {
		case *types.Basic:
			return true
		case *types.Named:
			if w.compiled(t) != nil {
				return true
			}
			st, ok := t.Underlying().(*types.Struct)
			return ok && st.NumFields() > 0 && w.named(t) != nil
		case *types.Struct:
			if t.NumFields() == 0 { // the interpreter cannot assert it
				return false
			}
			for f := range t.Fields() {
				// The same fields make another type in another package, with the same rep.
				if !f.Exported() && f.Pkg() != w.main && w.interpreted(f.Pkg()) {
					return false
				}
			}
		case *types.Signature:
			if t.Variadic() {
				return false
			}
		case *types.Interface:
			return t.NumMethods() == 0
		}
		all := true
		parts(t, func(p types.Type) { all = all && identifies(p) })
		return all
	}
	return identifies(t)
}

// kindOf returns the reflect.Kind of t.
func kindOf(t types.Type) reflect.Kind {
	switch u := t.Underlying().(type) {
	case *types.Basic:
		return basicKinds[types.Default(u).(*types.Basic).Kind()]
	case *types.Struct:
		return reflect.Struct
	case *types.Pointer:
		return reflect.Pointer
	case *types.Slice:
		return reflect.Slice
	case *types.Array:
		return reflect.Array
	case *types.Map:
		return reflect.Map
	case *types.Chan:
		return reflect.Chan
	case *types.Signature:
		return reflect.Func
	}
	return reflect.Interface
}

func basicName(t *types.Basic) string {
	if t.Kind() == types.UntypedNil {
		return "any"
	}
	return kindOf(t).String()
}

var basicKinds = map[types.BasicKind]reflect.Kind{
	types.Bool: reflect.Bool, types.Int: reflect.Int, types.Int8: reflect.Int8, types.Int16: reflect.Int16,
	types.Int32: reflect.Int32,
	types.Int64: reflect.Int64, types.Uint: reflect.Uint, types.Uint8: reflect.Uint8, types.Uint16: reflect.Uint16,
	types.Uint32: reflect.Uint32,
	types.Uint64: reflect.Uint64, types.Uintptr: reflect.Uintptr, types.Float32: reflect.Float32,
	types.Float64:   reflect.Float64,
	types.Complex64: reflect.Complex64, types.Complex128: reflect.Complex128, types.String: reflect.String,
	types.UnsafePointer: reflect.UnsafePointer, types.UntypedNil: reflect.Interface,
}

// table describes all numbered types and their components.
func (w *typeTable) table(methods func(types.Type) []object.Method) []object.Type {
	table := make([]object.Type, 1, len(w.types))
	for i := 1; i < len(w.types); i++ { // entry may add types
		t := w.types[i]
		e := w.entry(t)
		e.Made = w.made[object.ID(i)]
		e.Boxed = !types.IsInterface(t) && !w.identifies(t)
		if !types.IsInterface(t) {
			e.Methods = methods(t)
		}
		table = append(table, e)
	}
	return table
}

func (w *typeTable) entry(t types.Type) object.Type {
	e := object.Type{Kind: kindOf(t)}
	if n, ok := t.(*types.Named); ok {
		name, isSpecial := special(n)
		switch {
		case isSpecial:
			e.Name, e.Path = name, "rt"
			e.Methods = w.interfaceMethods(t)
			return e
		case w.compiled(n) != nil:
			e.Name, e.Path = n.Obj().Pkg().Name()+"."+n.Obj().Name(), n.Obj().Pkg().Path()
			e.Methods = w.interfaceMethods(t)
			return e
		}
		e.Name, e.Pkg = w.name(n), n.Obj().Pkg().Path()
		st, isStruct := n.Underlying().(*types.Struct)
		e.Own = isStruct || w.recursive(n)
		if isStruct {
			e.Base = w.base(st)
		}
	}
	switch u := t.Underlying().(type) {
	case *types.Struct:
		for i := range u.NumFields() {
			f := u.Field(i)
			e.Fields = append(e.Fields,
				object.Field{Name: f.Name(), Type: w.id(f.Type()), Tag: u.Tag(i), Embedded: f.Embedded()})
		}
	case *types.Map:
		e.Key, e.Elem = w.id(u.Key()), w.id(u.Elem())
	case *types.Array:
		e.Len, e.Elem = int(u.Len()), w.id(u.Elem())
	case *types.Chan:
		e.Dir, e.Elem = map[types.ChanDir]reflect.ChanDir{
			types.SendRecv: reflect.BothDir, types.SendOnly: reflect.SendDir, types.RecvOnly: reflect.RecvDir,
		}[u.Dir()], w.id(u.Elem())
	case *types.Signature:
		e.Variadic = u.Variadic()
		for v := range u.Params().Variables() {
			e.In = append(e.In, w.id(v.Type()))
		}
		for v := range u.Results().Variables() {
			e.Out = append(e.Out, w.id(v.Type()))
		}
	case *types.Interface:
		e.Methods = w.interfaceMethods(t)
	case interface{ Elem() types.Type }: // slice, pointer
		e.Elem = w.id(u.Elem())
	}
	return e
}

// name returns the name of a type as %T prints it. Type arguments have the paths of their packages.
func (w *typeTable) name(n *types.Named) string {
	qualifier := func(p *types.Package) string {
		if p == w.main {
			return p.Name()
		}
		return p.Path()
	}
	pkg := n.Obj().Pkg()
	return pkg.Name() + strings.TrimPrefix(types.TypeString(n, qualifier), qualifier(pkg))
}

// base returns the compiled type whose fields a struct has, as in type Stamp time.Time, or 0.
func (w *typeTable) base(s *types.Struct) object.ID {
	if s.NumFields() == 0 || w.interpreted(s.Field(0).Pkg()) {
		return 0
	}
	scope := s.Field(0).Pkg().Scope()
	for _, name := range scope.Names() {
		if t, ok := scope.Lookup(name).(*types.TypeName); ok && t.Type().Underlying() == types.Type(s) {
			return w.id(t.Type())
		}
	}
	return 0
}

func (w *typeTable) interfaceMethods(t types.Type) []object.Method {
	i, ok := t.Underlying().(*types.Interface)
	if !ok {
		return nil
	}
	var list []object.Method
	for m := range i.Methods() {
		list = append(list, w.method(m))
	}
	return list
}

func (w *typeTable) method(m *types.Func) object.Method {
	pkg := ""
	if !m.Exported() {
		pkg = m.Pkg().Path()
	}
	s := m.Signature()
	return object.Method{
		Name: m.Name(), Pkg: pkg, Type: w.id(types.NewSignatureType(nil, nil, nil, s.Params(), s.Results(), s.Variadic())),
	}
}
