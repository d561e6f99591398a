package conformance

import (
	"cmp"
	"go/ast"
	"go/format"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"slices"
	"sort"
	"strings"
)

// Reduce minimizes a failing program. It passes up to twenty compilable candidates at a time to
// failing, which reports which of them fail like the original. After an error, Reduce returns the
// smallest program so far.
func Reduce(p Program, failing func([]Program) ([]bool, error)) (Program, error) {
	r := &reducer{fset: token.NewFileSet(), entry: p.Entry, failing: failing}
	r.imp = importer.ForCompiler(r.fset, "source", nil)
	for {
		before := len(p.Text)
		for _, edits := range []func(*source) []edit{(*source).removals, (*source).bodies, (*source).operands} {
			var err error
			if p, err = r.shrink(p, edits); err != nil {
				return p, err
			}
		}
		if len(p.Text) >= before {
			return p, nil
		}
	}
}

const reduceBatch = 20

type reducer struct {
	fset    *token.FileSet
	imp     types.Importer
	entry   string
	failing func([]Program) ([]bool, error)
}

// source is a program that compiles.
type source struct {
	text string
	file *ast.File
	info *types.Info
	base token.Pos
}

// An edit replaces a part of a text.
type edit struct {
	from, to int
	text     string
}

// compile returns nil if the text is not a valid program.
func (r *reducer) compile(text string) *source {
	f, err := parser.ParseFile(r.fset, "program.go", text+"\nvar _ = "+cmp.Or(r.entry, "Handle"),
		parser.SkipObjectResolution)
	if err != nil {
		return nil
	}
	info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}}
	if _, err := (&types.Config{Importer: r.imp}).Check("main", r.fset, []*ast.File{f}, info); err != nil {
		return nil
	}
	f.Decls = f.Decls[:len(f.Decls)-1] // the one that uses the entry
	return &source{text, f, info, f.FileStart}
}

// apply applies the edits that do not overlap an earlier one.
func apply(text string, edits []edit) string {
	edits = slices.Clone(edits)
	sort.SliceStable(edits, func(i, j int) bool { return edits[i].from < edits[j].from })
	var out []byte
	at := 0
	for _, e := range edits {
		if e.from >= at {
			out = append(append(out, text[at:e.from]...), e.text...)
			at = e.to
		}
	}
	text = withoutImports(string(append(out, text[at:]...)))
	if pretty, err := format.Source([]byte(text)); err == nil {
		return string(pretty)
	}
	return text
}

// withoutImports removes the imports that a program no longer uses.
func withoutImports(text string) string {
	fset := token.NewFileSet()
	f, err := parser.ParseFile(fset, "", text, parser.SkipObjectResolution)
	if err != nil {
		return text
	}
	used := map[string]bool{}
	ast.Inspect(f, func(n ast.Node) bool {
		if s, ok := n.(*ast.SelectorExpr); ok {
			if id, ok := s.X.(*ast.Ident); ok {
				used[id.Name] = true
			}
		}
		return true
	})
	for _, i := range slices.Backward(f.Imports) {
		if i.Name == nil && !used[path.Base(strings.Trim(i.Path.Value, `"`))] {
			text = text[:fset.Position(i.Pos()).Offset] + text[fset.Position(i.End()).Offset:]
		}
	}
	return text
}

// shrink applies groups of edits, moving to smaller groups when no larger one keeps the program
// failing.
func (r *reducer) shrink(p Program, edits func(*source) []edit) (Program, error) {
	src := r.compile(p.Text)
	if src == nil {
		return p, nil
	}
	all := edits(src)
	for size := max(len(all)/2, 1); ; size /= 2 {
		for from := 0; from < len(all); {
			var groups [][]edit
			var tries []Program
			for ; from < len(all) && len(tries) < reduceBatch; from += size {
				group := all[from:min(from+size, len(all))]
				q := p
				q.Text = apply(p.Text, group)
				if len(q.Text) < len(p.Text) && r.compile(q.Text) != nil {
					groups, tries = append(groups, group), append(tries, q)
				}
			}
			if len(tries) == 0 {
				continue
			}
			fail, err := r.failing(tries)
			if err != nil {
				return p, err
			}
			var good []edit
			for i, f := range fail {
				if f {
					good = append(good, groups[i]...)
				}
			}
			if len(good) == 0 {
				continue
			}
			q, err := r.combine(p, good, tries, fail)
			if err != nil {
				return p, err
			}
			return r.shrink(q, edits)
		}
		if size == 1 {
			return p, nil
		}
	}
}

// combine applies all edits together if the result still fails, or else the one that leaves the
// smallest program.
func (r *reducer) combine(p Program, good []edit, tries []Program, fail []bool) (Program, error) {
	q := p
	q.Text = apply(p.Text, good)
	if r.compile(q.Text) != nil {
		if fail, err := r.failing([]Program{q}); err != nil || fail[0] {
			return q, err
		}
	}
	best := p
	for i, f := range fail {
		if f && len(tries[i].Text) < len(best.Text) {
			best = tries[i]
		}
	}
	return best, nil
}

func (s *source) edit(from, to token.Pos, text string) edit {
	return edit{int(from - s.base), int(to - s.base), text}
}

func (s *source) of(n ast.Node) string { return s.text[n.Pos()-s.base : n.End()-s.base] }

// lists calls f for each list of statements.
func (s *source) lists(f func([]ast.Stmt)) {
	ast.Inspect(s.file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.BlockStmt:
			f(n.List)
		case *ast.CaseClause:
			f(n.Body)
		case *ast.CommClause:
			f(n.Body)
		}
		return true
	})
}

// removals returns edits that remove declarations and statements. A variable is removed together
// with the blank assignments that follow it.
func (s *source) removals() (list []edit) {
	for _, d := range s.file.Decls {
		list = append(list, s.edit(d.Pos(), d.End(), ""))
		if g, ok := d.(*ast.GenDecl); ok && len(g.Specs) > 1 {
			for _, spec := range g.Specs {
				list = append(list, s.edit(spec.Pos(), spec.End(), ""))
			}
		}
	}
	s.lists(func(stmts []ast.Stmt) {
		for i, stmt := range stmts {
			end := i
			for end+1 < len(stmts) && discards(stmts[end+1]) {
				end++
			}
			list = append(list, s.edit(stmt.Pos(), stmts[end].End(), ""))
			if end > i {
				list = append(list, s.edit(stmt.Pos(), stmt.End(), ""))
			}
		}
	})
	ast.Inspect(s.file, func(n ast.Node) bool {
		if c, ok := n.(*ast.CaseClause); ok {
			list = append(list, s.edit(c.Pos(), c.End(), ""))
		}
		return true
	})
	return list
}

func discards(s ast.Stmt) bool {
	a, ok := s.(*ast.AssignStmt)
	return ok && !slices.ContainsFunc(a.Lhs, func(e ast.Expr) bool {
		id, ok := e.(*ast.Ident)
		return !ok || id.Name != "_"
	})
}

// bodies returns edits that replace a statement with its body.
func (s *source) bodies() (list []edit) {
	add := func(stmt ast.Stmt, body *ast.BlockStmt) {
		list = append(list, s.edit(stmt.Pos(), stmt.End(), s.of(body)))
		if len(body.List) > 0 {
			list = append(list, s.edit(stmt.Pos(), stmt.End(), s.text[body.Lbrace+1-s.base:body.Rbrace-s.base]))
		}
	}
	s.lists(func(stmts []ast.Stmt) {
		for _, stmt := range stmts {
			switch x := stmt.(type) {
			case *ast.BlockStmt:
				add(x, x)
			case *ast.IfStmt:
				add(x, x.Body)
				if b, ok := x.Else.(*ast.BlockStmt); ok {
					add(x, b)
				}
			case *ast.ForStmt:
				add(x, x.Body)
			case *ast.RangeStmt:
				add(x, x.Body)
			case *ast.LabeledStmt:
				list = append(list, s.edit(x.Pos(), x.End(), s.of(x.Stmt)))
			case *ast.ExprStmt:
				if c, ok := x.X.(*ast.CallExpr); ok {
					for _, e := range append(c.Args, c.Fun) {
						if f, ok := e.(*ast.FuncLit); ok {
							add(x, f.Body)
						}
					}
				}
			}
		}
	})
	return list
}

// operands returns edits that replace an expression with an operand or a zero value, and that
// remove elements and arguments.
func (s *source) operands() (list []edit) {
	put := func(old ast.Node, by ast.Node) { list = append(list, s.edit(old.Pos(), old.End(), s.of(by))) }
	drop := func(exprs []ast.Expr) {
		for i, e := range exprs {
			end := e.End()
			if i+1 < len(exprs) {
				end = exprs[i+1].Pos()
			}
			list = append(list, s.edit(e.Pos(), end, ""))
		}
	}
	ast.Inspect(s.file, func(n ast.Node) bool {
		if e, ok := n.(ast.Expr); ok {
			if zero := s.zero(e); zero != "" && len(zero) < int(e.End()-e.Pos()) {
				list = append(list, s.edit(e.Pos(), e.End(), zero))
			}
		}
		switch x := n.(type) {
		case *ast.BinaryExpr:
			put(x, x.X)
			put(x, x.Y)
		case *ast.ParenExpr:
			put(x, x.X)
		case *ast.UnaryExpr:
			put(x, x.X)
		case *ast.CallExpr:
			for _, a := range x.Args {
				put(x, a)
			}
			drop(x.Args)
			if f, ok := x.Fun.(*ast.FuncLit); ok && len(f.Body.List) == 1 {
				if r, ok := f.Body.List[0].(*ast.ReturnStmt); ok && len(r.Results) == 1 {
					put(x, r.Results[0])
				}
			}
		case *ast.CompositeLit:
			drop(x.Elts)
		case *ast.FieldList:
			for _, f := range x.List {
				list = append(list, s.edit(f.Pos(), f.End(), ""))
			}
		}
		return true
	})
	return list
}

func (s *source) zero(e ast.Expr) string {
	tv := s.info.Types[e]
	if b, ok := tv.Type.(*types.Basic); ok && tv.IsValue() {
		switch {
		case b.Info()&types.IsString != 0:
			return `""`
		case b.Info()&types.IsBoolean != 0:
			return "false"
		case b.Kind() == types.Int || b.Kind() == types.UntypedInt:
			return "0"
		case b.Info()&types.IsNumeric != 0 && b.Info()&types.IsUntyped == 0:
			return b.Name() + "(0)"
		}
	}
	return ""
}
