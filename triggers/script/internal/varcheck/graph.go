package varcheck

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strings"
)

// builder builds the control-flow graph of a function in the subset of Go that package lower
// generates.
type builder struct {
	source string
	labels map[token.Pos]string // by the position of the variable
	steps  []*step
	named  map[string]*step // the targets of goto
	loop   *step            // the target of continue
	err    error
}

// parse returns the steps of a function's body. The first step is the entry.
func parse(body string) ([]*step, error) {
	b := &builder{labels: map[token.Pos]string{}, named: map[string]*step{}}
	b.extractLabels("package p\nfunc f() {\n" + body + "}\n")

	file, err := parser.ParseFile(token.NewFileSet(), "", b.source, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	b.statement(file.Decls[0].(*ast.FuncDecl).Body, b.add(nil))
	return b.steps, b.err
}

// firstPosition is that of the first byte in a new token.FileSet.
const firstPosition = 1

// extractLabels turns text into Go source, in which the notes are ordinary code.
func (b *builder) extractLabels(text string) {
	text = strings.NewReplacer(noteBegin, "", noteEnd, "").Replace(text)

	var source strings.Builder
	for text != "" {
		before, rest, _ := strings.Cut(text, labelBegin)
		source.WriteString(before)
		b.labels[token.Pos(firstPosition+source.Len())], text, _ = strings.Cut(rest, labelEnd)
	}
	b.source = source.String()
}

// add returns a new step that follows the given ones. A nil step stands for unreachable code.
func (b *builder) add(before ...*step) *step {
	s := &step{}
	b.steps = append(b.steps, s)
	for _, from := range before {
		link(from, s)
	}
	return s
}

func link(from, to *step) {
	if from != nil {
		from.next, to.before = append(from.next, to), append(to.before, from)
	}
}

func (b *builder) target(name *ast.Ident) *step {
	if b.named[name.Name] == nil {
		b.named[name.Name] = b.add()
	}
	return b.named[name.Name]
}

// statement adds a statement that follows the step at. It returns the statement's last step, or nil
// if the statement jumps away.
func (b *builder) statement(stmt ast.Stmt, at *step) *step {
	switch s := stmt.(type) {
	case nil, *ast.EmptyStmt:
		return at
	case *ast.BlockStmt:
		for _, inner := range s.List {
			at = b.statement(inner, at)
		}
		return at
	case *ast.LabeledStmt:
		link(at, b.target(s.Label))
		return b.statement(s.Stmt, b.target(s.Label))
	case *ast.BranchStmt:
		to := b.loop
		if s.Tok == token.GOTO {
			to = b.target(s.Label)
		}
		link(at, to)
		return nil
	case *ast.IfStmt:
		cond := b.reading(s.Cond, at, s.Cond)
		return b.add(b.statement(s.Body, cond), b.statement(s.Else, cond))
	case *ast.RangeStmt:
		return b.rangeLoop(s, at)
	case *ast.ReturnStmt:
		b.reading(s, at, s.Results...)
		return nil
	case *ast.AssignStmt:
		return b.assignment(s, at)
	case *ast.ExprStmt:
		return b.call(s, at)
	}

	b.err = fmt.Errorf("%q is not in the subset of Go that can be checked", b.textOf(stmt))
	return nil
}

func (b *builder) rangeLoop(s *ast.RangeStmt, at *step) *step {
	begin, again := b.reading(s.X, at, s.X), b.add()

	outer := b.loop
	b.loop = again
	link(b.statement(s.Body, b.add(begin, again)), again)
	b.loop = outer

	if argumentsOf(s.X, nonEmpty) != nil {
		return b.add(again)
	}
	return b.add(begin, again)
}

func (b *builder) assignment(s *ast.AssignStmt, at *step) *step {
	assign := b.reading(s, at, s.Rhs...)
	for _, left := range s.Lhs {
		variable, isWhole := left.(*ast.Ident)
		if !isWhole || s.Tok != token.ASSIGN {
			b.read(assign, left)
		}
		if isWhole {
			assign.writes = append(assign.writes, b.contentOf(variable))
		}
	}
	return assign
}

func (b *builder) call(s *ast.ExprStmt, at *step) *step {
	if argumentsOf(s.X, recovered) != nil {
		recovery := b.add(slices.Clone(b.steps)...)
		recovery.recovers = true
		return recovery
	}

	args := argumentsOf(s.X, holds)
	if args == nil {
		return b.reading(s, at, s.X)
	}

	omitted := b.reading(s, at, args[1])
	if to, ok := args[0].(*ast.Ident); ok {
		omitted.renames = b.contentOf(to)
	}
	if b.textOf(args[0]) != b.textOf(args[1]) {
		b.err = fmt.Errorf("%q omits an assignment between two variables", omitted.text)
	}
	return omitted
}

// argumentsOf returns the arguments if e is the call of a note with that name, or else nil.
func argumentsOf(e ast.Expr, name string) []ast.Expr {
	call, ok := e.(*ast.CallExpr)
	if !ok {
		return nil
	}
	if fn, ok := call.Fun.(*ast.Ident); !ok || fn.Name != name {
		return nil
	}
	return append([]ast.Expr{}, call.Args...)
}

// reading adds the step for a node, which follows the step at and evaluates some expressions.
func (b *builder) reading(node ast.Node, at *step, list ...ast.Expr) *step {
	s := b.add(at)
	s.text = b.textOf(node)
	for _, e := range list {
		b.read(s, e)
	}
	return s
}

// read adds the labeled variables of an expression to a step. Bytecode also assigns to a variable
// whose address it gets.
func (b *builder) read(s *step, e ast.Expr) {
	ast.Inspect(e, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.Ident:
			if c := b.contentOf(n); c.label != "" {
				s.reads = append(s.reads, c)
			}
		case *ast.UnaryExpr:
			if variable, ok := n.X.(*ast.Ident); ok && n.Op == token.AND {
				s.writes = append(s.writes, b.contentOf(variable))
			}
		}
		return true
	})
}

func (b *builder) contentOf(variable *ast.Ident) content {
	return content{variable.Name, b.labels[variable.Pos()]}
}

func (b *builder) textOf(n ast.Node) string {
	return b.source[n.Pos()-firstPosition : n.End()-firstPosition]
}
