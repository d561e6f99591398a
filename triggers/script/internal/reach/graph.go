package reach

import (
	"go/ast"
	"go/token"
	"go/types"
	"slices"
)

// A decl is a function, a method, a type, a line of variables, or a group of constants, whose
// values depend on their order.
type decl struct {
	references
	pkg  *Package
	node ast.Node
	name string
	root bool

	receiver *decl // only for a method, like shape
	shape    Shape

	reached bool
	from    *decl  // what reached it first; nil for a root
	lacks   string // something unavailable that it needs, itself or through those that it names
}

// references are what a piece of code refers to.
type references struct {
	names []*decl
	calls []Shape // through interfaces
	uses  []Use
}

type graph struct {
	Rules
	decls    []*decl // in source order
	byObject map[types.Object]*decl
}

func newGraph(packages []*Package, rules Rules) *graph {
	g := &graph{Rules: rules, byObject: map[types.Object]*decl{}}
	for _, p := range packages {
		for _, f := range p.Files {
			for _, d := range f.Decls {
				for _, node := range split(d) {
					g.declare(p, node)
				}
			}
		}
	}
	for _, d := range g.decls {
		d.references = g.references(d.pkg, d.node)
		if fn, ok := d.node.(*ast.FuncDecl); ok {
			g.findReceiver(d, fn)
		}
	}
	return g
}

// split returns the nodes of the decls in d.
func split(d ast.Decl) (nodes []ast.Node) {
	group, ok := d.(*ast.GenDecl)
	switch {
	case ok && group.Tok == token.IMPORT:
		return nil
	case !ok || group.Tok == token.CONST || !group.Lparen.IsValid():
		return []ast.Node{d}
	}
	for _, spec := range group.Specs {
		nodes = append(nodes, spec)
	}
	return nodes
}

func (g *graph) declare(p *Package, node ast.Node) {
	d := &decl{pkg: p, node: node, root: !p.Library}
	g.decls = append(g.decls, d)
	define := func(names ...*ast.Ident) {
		for _, id := range names {
			if obj := p.Info.Defs[id]; obj != nil {
				d.name, g.byObject[obj] = id.Name, d
			}
		}
	}
	ast.Inspect(node, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.GenDecl:
			return true
		case *ast.FuncDecl:
			define(n.Name)
			d.root = d.root || n.Recv == nil && n.Name.Name == "init"
		case *ast.TypeSpec:
			define(n.Name)
		case *ast.ValueSpec:
			define(n.Names...)
			_, variable := p.Info.Defs[n.Names[0]].(*types.Var)
			d.root = d.root || variable && slices.ContainsFunc(n.Values, p.hasEffects)
		}
		return false
	})
}

// hasEffects reports whether the evaluation of e calls a function or receives from a channel.
func (p *Package) hasEffects(e ast.Expr) (found bool) {
	ast.Inspect(e, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncLit:
			return false
		case *ast.CallExpr:
			found = found || !p.onlyMakesValue(n)
		case *ast.UnaryExpr:
			found = found || n.Op == token.ARROW
		}
		return !found
	})
	return found
}

// onlyMakesValue reports whether a call is a conversion, or one of make or new.
func (p *Package) onlyMakesValue(call *ast.CallExpr) bool {
	id, _ := call.Fun.(*ast.Ident)
	if builtin, ok := p.Info.Uses[id].(*types.Builtin); ok {
		return builtin.Name() == "make" || builtin.Name() == "new"
	}
	return p.Info.Types[call.Fun].IsType()
}

func (g *graph) findReceiver(d *decl, fn *ast.FuncDecl) {
	m, ok := d.pkg.Info.Defs[fn.Name].(*types.Func)
	if !ok || m.Signature().Recv() == nil {
		return
	}
	t := types.Unalias(m.Signature().Recv().Type())
	if pointer, ok := t.(*types.Pointer); ok {
		t = types.Unalias(pointer.Elem())
	}
	if named, ok := t.(*types.Named); ok {
		d.receiver, d.shape = g.byObject[named.Obj()], ShapeOf(m)
		d.name = named.Obj().Name() + "." + d.name
	}
}

func (g *graph) references(p *Package, node ast.Node) (r references) {
	for n := range ast.Preorder(node) {
		if what := g.Unavailable(p.Info, n); what != "" && p.Library {
			r.uses = append(r.uses, Use{Pos: n.Pos(), What: what, Package: p.Types.Path()})
		}
		id, ok := n.(*ast.Ident)
		if !ok {
			continue
		}
		obj := p.Info.Uses[id]
		if fn, ok := obj.(*types.Func); ok {
			obj = fn.Origin()
			if recv := fn.Signature().Recv(); recv != nil && types.IsInterface(recv.Type()) {
				r.calls = append(r.calls, ShapeOf(fn))
			}
		}
		if named := g.byObject[obj]; named != nil {
			r.names = append(r.names, named)
		}
	}
	return r
}
