package script

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
)

// Evaluation order. The language does not specify when a variable is read in a statement whose
// calls may modify it, as in
//
//	return n, c.EachLine(name, func(string) error { n++; return nil })
//
// Package ssa reads it in source order. The Go compiler reads it after all calls, and programs rely
// on that. In such a statement, each call is therefore hoisted into a statement of its own. Values
// that the Go compiler copies early, mostly for conversion to an interface, are hoisted too.

type orderer struct {
	*checked
	// locals that a call may modify: captured, or with their address taken
	shared  map[types.Object]bool
	results map[*ast.ReturnStmt]*types.Tuple
	hazard  bool       // a call follows a read that it may invalidate
	before  []ast.Stmt // calls and copies hoisted from the current statement
	n       int        // numbers the temporaries
}

// order rewrites the statements in which a call follows a read that it may invalidate.
func (c *checked) order() {
	o := &orderer{checked: c, shared: map[types.Object]bool{}, results: map[*ast.ReturnStmt]*types.Tuple{}}
	for _, f := range c.files {
		for _, d := range f.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok && fn.Body != nil {
				o.survey(fn, fn.Body, c.info.Defs[fn.Name].Type().(*types.Signature))
			}
		}
	}
	for _, f := range c.files {
		ast.Inspect(f, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.BlockStmt:
				n.List = o.list(n.List)
			case *ast.CaseClause:
				n.Body = o.list(n.Body)
			case *ast.CommClause:
				n.Body = o.list(n.Body)
			case *ast.ForStmt:
				o.loop(n)
			case *ast.IfStmt:
				if other, ok := n.Else.(*ast.IfStmt); ok && o.hasHazard(other.Cond) {
					n.Else = &ast.BlockStmt{Lbrace: other.Pos(), List: []ast.Stmt{other}, Rbrace: other.End()}
				}
			}
			return true
		})
	}
}

// survey finds the shared variables and the return statements of a function.
func (o *orderer) survey(fn ast.Node, body *ast.BlockStmt, s *types.Signature) {
	share := func(e ast.Expr) {
		for {
			switch x := ast.Unparen(e).(type) {
			case *ast.SelectorExpr:
				e = x.X
				continue
			case *ast.IndexExpr:
				e = x.X
				continue
			case *ast.Ident:
				o.shared[o.info.Uses[x]] = true
			}
			return
		}
	}
	ast.Inspect(body, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.FuncLit:
			o.survey(n, n.Body, o.info.TypeOf(n).(*types.Signature))
			return false
		case *ast.Ident:
			if v, ok := o.info.Uses[n].(*types.Var); ok && (v.Pos() < fn.Pos() || v.Pos() >= fn.End()) {
				o.shared[v] = true
			}
		case *ast.UnaryExpr:
			if n.Op == token.AND {
				share(n.X)
			}
		case *ast.SliceExpr:
			share(n.X)
		case *ast.SelectorExpr:
			if sel := o.info.Selections[n]; sel != nil && sel.Kind() == types.MethodVal {
				share(n.X) // the method may take its address
			}
		case *ast.ReturnStmt:
			o.results[n] = s.Results()
		}
		return true
	})
}

func (o *orderer) list(stmts []ast.Stmt) []ast.Stmt {
	all := make([]ast.Stmt, 0, len(stmts))
	for _, s := range stmts {
		if l, ok := s.(*ast.LabeledStmt); ok {
			switch l.Stmt.(type) {
			case *ast.AssignStmt, *ast.ExprStmt, *ast.IfStmt, *ast.SendStmt, *ast.ReturnStmt:
				// the label must precede the hoisted code
				all = append(all, l)
				s, l.Stmt = l.Stmt, &ast.EmptyStmt{Semicolon: l.Colon}
			}
		}
		o.before = nil
		s = o.statement(s)
		all = append(append(all, o.before...), s)
	}
	return all
}

// statement hoists the calls out of s if necessary, and returns its replacement.
func (o *orderer) statement(s ast.Stmt) ast.Stmt {
	switch s := s.(type) {
	case *ast.ExprStmt:
		if o.hasHazard(s.X) {
			o.hoist(&s.X, true)
		}
	case *ast.DeferStmt:
		if o.hasHazard(s.Call) {
			o.operands(s.Call)
		}
	case *ast.GoStmt:
		if o.hasHazard(s.Call) {
			o.operands(s.Call)
		}
	case *ast.SendStmt:
		if o.hasHazard(s.Chan, s.Value) {
			o.hoist(&s.Chan, false)
			o.hoist(&s.Value, false)
		}
	case *ast.ReturnStmt:
		if o.hasHazard(s.Results...) {
			for i := range s.Results {
				o.hoist(&s.Results[i], len(s.Results) == 1)
				if t := o.results[s]; t.Len() == len(s.Results) {
					o.convert(&s.Results[i], t.At(i).Type())
				}
			}
		}
	case *ast.AssignStmt:
		o.assignment(s)
	case *ast.RangeStmt:
		if o.hasHazard(s.X) {
			o.hoist(&s.X, true)
		}
	case *ast.IfStmt:
		if o.hasHazard(s.Cond) {
			return o.hoistHeader(s, &s.Init, &s.Cond)
		}
	case *ast.SwitchStmt:
		if s.Tag != nil && o.hasHazard(s.Tag) {
			return o.hoistHeader(s, &s.Init, &s.Tag)
		}
	}
	return s
}

// loop moves the condition of a loop to the beginning of its body.
func (o *orderer) loop(s *ast.ForStmt) {
	if s.Cond == nil || !o.hasHazard(s.Cond) {
		return
	}
	o.before = nil
	o.hoist(&s.Cond, true)
	leave := &ast.IfStmt{
		If: s.Cond.Pos(), Cond: o.not(s.Cond),
		Body: &ast.BlockStmt{List: []ast.Stmt{&ast.BranchStmt{TokPos: s.Cond.Pos(), Tok: token.BREAK}}},
	}
	s.Body.List = append(append(o.before, leave), s.Body.List...)
	s.Cond, o.before = nil, nil
}

func (o *orderer) not(e ast.Expr) ast.Expr {
	n := &ast.UnaryExpr{OpPos: e.Pos(), Op: token.NOT, X: e}
	o.info.Types[n] = o.info.Types[e]
	return n
}

// hoistHeader hoists the calls out of the expression of an if or switch, and places them after its
// init statement.
func (o *orderer) hoistHeader(s ast.Stmt, init *ast.Stmt, e *ast.Expr) ast.Stmt {
	o.hoist(e, true)
	if *init == nil {
		return s
	}
	block := &ast.BlockStmt{Lbrace: s.Pos(), List: append(append([]ast.Stmt{*init}, o.before...), s), Rbrace: s.End()}
	*init, o.before = nil, nil
	return block
}

func (o *orderer) assignment(s *ast.AssignStmt) {
	var places []ast.Expr // left sides whose evaluation reads memory
	if s.Tok != token.DEFINE {
		for _, l := range s.Lhs {
			if _, ok := ast.Unparen(l).(*ast.Ident); !ok {
				places = append(places, l)
			}
		}
	}
	if !o.hasHazard(append(places, s.Rhs...)...) {
		return
	}
	for _, l := range places {
		o.operands(l)
	}
	if len(s.Lhs) != len(s.Rhs) {
		o.hoist(&s.Rhs[0], true)
		if places != nil {
			o.split(s)
		}
		return
	}
	for i := range s.Rhs {
		o.hoist(&s.Rhs[i], places == nil && len(s.Rhs) == 1)
		if t := o.info.TypeOf(s.Lhs[i]); t != nil && len(s.Rhs) > 1 {
			o.convert(&s.Rhs[i], t)
		}
	}
}

// hasHazard reports whether, in expressions evaluated from left to right, a call may modify
// something that was read before it.
func (o *orderer) hasHazard(list ...ast.Expr) bool {
	o.hazard = false
	read := false
	for _, e := range list {
		read = o.reads(e, read)
	}
	return o.hazard
}

// reads reports whether, after e, a value that a call may modify has been read but not yet used.
// read gives that state before e.
func (o *orderer) reads(e ast.Expr, read bool) bool {
	all := func(list ...ast.Expr) bool {
		now := read
		for _, x := range list {
			if x != nil {
				now = o.reads(x, now)
			}
		}
		return now
	}
	switch x := e.(type) {
	case *ast.Ident:
		v, ok := o.info.Uses[x].(*types.Var)
		return read || ok && (o.shared[v] || isPackageLevel(v))
	case *ast.CallExpr:
		now := all(append([]ast.Expr{x.Fun}, x.Args...)...)
		switch o.timing(x) {
		case onUse:
			return now
		case inOrder:
			o.hazard = o.hazard || read
		}
		return read
	case *ast.BinaryExpr:
		now := all(x.X, x.Y)
		if x.Op == token.LAND || x.Op == token.LOR {
			return read // a single value, like the result of a call
		}
		return now
	case *ast.UnaryExpr:
		now := all(x.X)
		if x.Op == token.ARROW {
			o.hazard = o.hazard || read
			return read
		}
		return now
	case *ast.SelectorExpr:
		if sel := o.info.Selections[x]; sel != nil {
			return all(x.X) || sel.Indirect()
		}
		return all(x.Sel)
	case *ast.StarExpr:
		all(x.X)
		return true
	case *ast.IndexExpr:
		if tv := o.info.Types[x.Index]; tv.IsType() {
			return read
		}
		all(x.X, x.Index)
		return true
	case *ast.SliceExpr:
		return all(x.X, x.Low, x.High, x.Max)
	case *ast.TypeAssertExpr:
		return all(x.X)
	case *ast.ParenExpr:
		return all(x.X)
	case *ast.KeyValueExpr:
		return all(x.Key, x.Value)
	case *ast.CompositeLit:
		return all(x.Elts...)
	}
	return read
}

func isPackageLevel(v *types.Var) bool { return v.Pkg() != nil && v.Parent() == v.Pkg().Scope() }

// timing says when the Go compiler evaluates a call expression.
type timing int

const (
	inOrder timing = iota
	pure           // in order, without side effects
	onUse          // when the result is used
)

func (o *orderer) timing(x *ast.CallExpr) timing {
	if o.info.Types[x.Fun].IsType() {
		if _, ok := o.info.TypeOf(x).Underlying().(*types.Slice); ok && isText(o.info.TypeOf(x.Args[0])) {
			return pure
		}
		return onUse
	}
	id, ok := ast.Unparen(x.Fun).(*ast.Ident)
	if !ok || !o.info.Types[id].IsBuiltin() {
		return inOrder
	}
	switch id.Name {
	case "len", "cap", "min", "max", "real", "imag", "complex":
		return pure
	}
	return inOrder
}

func isText(t types.Type) bool {
	b, ok := t.Underlying().(*types.Basic)
	return ok && b.Info()&types.IsString != 0
}

// hoist moves the calls in an expression into temporaries, in order. Unless stays is set, that
// includes the expression itself.
func (o *orderer) hoist(p *ast.Expr, stays bool) {
	o.operands(*p)
	switch x := ast.Unparen(*p).(type) {
	case *ast.CallExpr:
		stays = stays || o.timing(x) == onUse
	case *ast.BinaryExpr:
		if logical := x.Op == token.LAND ||
			x.Op == token.LOR; logical && o.info.Types[x.X].Value == nil && o.hasHazard(x.Y) {
			o.branch(p, x)
			return
		} else if !logical {
			return
		}
	case *ast.UnaryExpr:
		stays = stays || x.Op != token.ARROW
	case *ast.TypeAssertExpr:
		stays = stays || isDirect(o.info.TypeOf(x))
	case *ast.SliceExpr:
	default:
		return
	}
	if !stays {
		o.spill(p)
	}
}

// branch stores x && y or x || y in a temporary. It evaluates y in an if statement, inside which
// the calls of y can be hoisted.
func (o *orderer) branch(p *ast.Expr, x *ast.BinaryExpr) {
	o.spill(&x.X)
	v := x.X.(*ast.Ident)
	cond := ast.Expr(v)
	if x.Op == token.LOR {
		cond = o.not(v)
	}
	outside := o.before
	o.before = nil
	o.hoist(&x.Y, true)
	set := &ast.AssignStmt{Lhs: []ast.Expr{v}, TokPos: x.OpPos, Tok: token.ASSIGN, Rhs: []ast.Expr{x.Y}}
	o.before = append(outside, &ast.IfStmt{If: x.OpPos, Cond: cond, Body: &ast.BlockStmt{List: append(o.before, set)}})
	*p = v
}

// operands hoists the calls out of the operands of e.
func (o *orderer) operands(e ast.Expr) {
	switch x := e.(type) {
	case *ast.ParenExpr:
		o.hoist(&x.X, true)
	case *ast.CallExpr:
		o.call(x)
	case *ast.BinaryExpr:
		o.hoist(&x.X, false)
		if x.Op != token.LAND && x.Op != token.LOR { // otherwise the right side is conditional
			o.hoist(&x.Y, false)
		}
	case *ast.UnaryExpr:
		if _, literal := ast.Unparen(x.X).(*ast.CompositeLit); literal || x.Op != token.AND {
			o.hoist(&x.X, false)
		} else {
			o.operands(x.X)
		}
	case *ast.StarExpr:
		o.hoist(&x.X, false)
	case *ast.SelectorExpr:
		if o.info.Selections[x] != nil {
			o.hoist(&x.X, false)
		}
	case *ast.IndexExpr:
		if !o.info.Types[x.Index].IsType() {
			o.hoist(&x.X, false)
			o.hoist(&x.Index, false)
		}
	case *ast.SliceExpr:
		o.operands(x.X)
		for _, bound := range []*ast.Expr{&x.Low, &x.High, &x.Max} {
			if *bound != nil {
				o.hoist(bound, false)
			}
		}
	case *ast.TypeAssertExpr:
		o.hoist(&x.X, false)
	case *ast.CompositeLit:
		o.elements(x)
	}
}

func (o *orderer) call(x *ast.CallExpr) {
	if o.info.Types[x.Fun].IsType() {
		o.hoist(&x.Args[0], false)
		return
	}
	if fn := ast.Unparen(x.Fun); !o.info.Types[fn].IsBuiltin() {
		o.operands(fn)
	}
	s, _ := o.info.TypeOf(x.Fun).Underlying().(*types.Signature)
	for i := range x.Args {
		if o.info.Types[x.Args[i]].IsType() {
			continue
		}
		o.hoist(&x.Args[i], len(x.Args) == 1)
		switch {
		case s == nil || x.Ellipsis.IsValid() || s.Params().Len() == 0:
		case s.Variadic() && i >= s.Params().Len()-1:
			if list, ok := s.Params().At(s.Params().Len() - 1).Type().(*types.Slice); ok {
				o.convert(&x.Args[i], list.Elem())
			}
		default:
			o.convert(&x.Args[i], s.Params().At(i).Type())
		}
	}
}

func (o *orderer) elements(x *ast.CompositeLit) {
	var elem types.Type
	if t, ok := o.info.TypeOf(x).Underlying().(interface{ Elem() types.Type }); ok {
		elem = t.Elem()
	}
	for i := range x.Elts {
		p := &x.Elts[i]
		if kv, ok := (*p).(*ast.KeyValueExpr); ok {
			// entries are evaluated one at a time
			if _, isMap := o.info.TypeOf(x).Underlying().(*types.Map); isMap {
				if _, ok := kv.Key.(*ast.CompositeLit); !ok {
					o.hoist(&kv.Key, true)
					o.spill(&kv.Key)
				}
				if _, ok := kv.Value.(*ast.CompositeLit); !ok {
					o.hoist(&kv.Value, true)
					o.spill(&kv.Value)
				}
			}
			p = &kv.Value
		}
		if lit, ok := (*p).(*ast.CompositeLit); ok {
			o.elements(lit) // its type may be elided
			continue
		}
		o.hoist(p, false)
		if elem != nil {
			o.convert(p, elem)
		}
	}
}

// split assigns the results of a multi-valued expression to temporaries first.
func (o *orderer) split(s *ast.AssignStmt) {
	tv := o.info.Types[s.Rhs[0]]
	results, ok := tv.Type.(*types.Tuple)
	if !ok {
		return
	}
	first := &ast.AssignStmt{TokPos: s.TokPos, Tok: token.DEFINE, Rhs: s.Rhs}
	s.Rhs = nil
	for r := range results.Variables() {
		tv.Type = r.Type()
		def, use := o.variable(first.Rhs[0], tv)
		first.Lhs, s.Rhs = append(first.Lhs, def), append(s.Rhs, use)
	}
	o.before = append(o.before, first)
}

// variable declares a temporary for the value of e, and returns identifiers that define and use it.
func (o *orderer) variable(e ast.Expr, tv types.TypeAndValue) (def, use *ast.Ident) {
	tv.Type = types.Default(tv.Type)
	o.n++
	name := fmt.Sprint("order", o.n)
	def, use = &ast.Ident{NamePos: e.Pos(), Name: name}, &ast.Ident{NamePos: e.Pos(), Name: name}
	v := types.NewVar(e.Pos(), o.pkg, name, tv.Type)
	o.info.Defs[def], o.info.Uses[use], o.info.Types[use] = v, v, tv
	return def, use
}

// spill evaluates an expression into a temporary before the statement.
func (o *orderer) spill(p *ast.Expr) {
	e := *p
	tv := o.info.Types[e]
	if _, several := tv.Type.(*types.Tuple); several || !tv.IsValue() || tv.Value != nil || tv.IsNil() {
		return
	}
	def, use := o.variable(e, tv)
	o.before = append(o.before,
		&ast.AssignStmt{Lhs: []ast.Expr{def}, TokPos: e.Pos(), Tok: token.DEFINE, Rhs: []ast.Expr{e}})
	*p = use
}

// convert spills a value that is converted to an interface, if the Go compiler copies it early.
func (o *orderer) convert(p *ast.Expr, to types.Type) {
	tv := o.info.Types[*p]
	if tv.IsValue() && !tv.IsNil() && tv.Value == nil && types.IsInterface(to) && !types.IsInterface(tv.Type) &&
		o.isCopied(*p, tv.Type) {
		o.spill(p)
	}
}
