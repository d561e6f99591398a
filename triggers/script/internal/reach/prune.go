package reach

import (
	"fmt"
	"go/ast"
	"go/token"
	"slices"
	"strconv"
)

// prune removes the declarations that lack something, none of which is reached.
func (g *graph) prune(packages []*Package) {
	removed := map[ast.Node]bool{}
	for _, d := range g.lacking() {
		for n := range ast.Preorder(d.node) {
			if comments, ok := n.(*ast.CommentGroup); ok { // they may be directives
				removed[comments] = true
			}
		}
		if d.receiver != nil && d.receiver.lacks == "" {
			g.stub(d)
		} else {
			removed[d.node] = true
		}
	}
	for _, p := range packages {
		for _, f := range p.Files {
			f.Comments, f.Decls = without(f.Comments, removed), without(f.Decls, removed)
			for _, d := range f.Decls {
				if group, ok := d.(*ast.GenDecl); ok {
					group.Specs = without(group.Specs, removed)
				}
			}
		}
	}
}

func without[N ast.Node](nodes []N, removed map[ast.Node]bool) []N {
	return slices.DeleteFunc(nodes, func(n N) bool { return removed[n] })
}

// lacking sets decl.lacks, and returns the declarations that have it.
func (g *graph) lacking() (list []*decl) {
	namedBy := map[*decl][]*decl{}
	for _, d := range g.decls {
		for _, named := range d.names {
			namedBy[named] = append(namedBy[named], d)
		}
		if len(d.uses) > 0 {
			d.lacks = d.uses[0].What
			list = append(list, d)
		}
	}
	for i := 0; i < len(list); i++ {
		for _, d := range namedBy[list[i]] {
			if d.lacks == "" {
				d.lacks = list[i].lacks
				list = append(list, d)
			}
		}
	}
	return list
}

// stub makes a method panic. Without the method, its type would implement other interfaces. Only a
// template can call it, by a name that is unknown until the script runs.
func (g *graph) stub(d *decl) {
	fn := d.node.(*ast.FuncDecl)
	pos := fn.Pos()
	fields := fn.Type.Params.List
	if fn.Type.Results != nil {
		fields = slices.Concat(fields, fn.Type.Results.List)
	}
	for _, field := range fields {
		r := g.references(d.pkg, field.Type)
		if len(r.uses) > 0 || slices.ContainsFunc(r.names, func(d *decl) bool { return d.lacks != "" }) {
			field.Type = placeholder(pos)
		}
	}
	text := fmt.Sprintf("%s of library %s needs %s, which is not available to scripts", d.name, d.pkg.Types.Path(), d.lacks)
	call := &ast.CallExpr{
		Fun: &ast.Ident{NamePos: pos, Name: "panic"}, Lparen: pos, Rparen: pos,
		Args: []ast.Expr{&ast.BasicLit{ValuePos: pos, Kind: token.STRING, Value: strconv.Quote(text)}},
	}
	fn.Body = &ast.BlockStmt{Lbrace: pos, List: []ast.Stmt{&ast.ExprStmt{X: call}}, Rbrace: fn.End() - 1}
}

// placeholder returns interface{ unavailable() }, which stands for an unavailable type.
func placeholder(pos token.Pos) ast.Expr {
	method := &ast.Field{
		Names: []*ast.Ident{{NamePos: pos, Name: "unavailable"}},
		Type:  &ast.FuncType{Func: pos, Params: &ast.FieldList{}},
	}
	return &ast.InterfaceType{Interface: pos, Methods: &ast.FieldList{List: []*ast.Field{method}}}
}
