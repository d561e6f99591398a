package script

import (
	_ "embed"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"reflect"
	"strings"

	"golang.org/x/tools/go/ast/astutil"
)

// A range over an iterator of slices, maps or strings becomes a plain loop. The new loop is a
// single statement, so that break, continue and labels keep their meaning.

const (
	plainPath = "iter/plain"
	plainName = "$plain"
)

//go:embed internal/plain/plain.go
var plainSource []byte

// The templates of loops. The function start of package plain has the iterator's name, and its
// first call gets the iterator's arguments. The last statement stands for the assignment to the
// loop's variables, and for the loop's body. A leading _ stands for $.
const (
	backwardLoop = `for _list, _i := start(); _i >= 0; _i-- { yield(_i, _list[_i]) }`

	chunkLoop = `for _rest, _n := start(); len(_rest) > 0; {
		_end := min(_n, len(_rest))
		_chunk := _rest[:_end:_end]
		_rest = _rest[_end:]
		yield(_chunk)
	}`

	textLoop = `for _batch, _rest, _sep, _i := start(); ; _i++ {
		if _i == len(_batch) {
			if len(_rest) == 0 {
				break
			}
			_batch, _rest, _sep, _ = start(_rest, _sep)
			_i = -1
			continue
		}
		yield(_batch[_i])
	}`
)

var loopTemplates = map[string]string{
	"slices.Backward": backwardLoop, "slices.Chunk": chunkLoop, "strings.Lines": textLoop,
	"strings.FieldsSeq": textLoop, "strings.SplitSeq": textLoop, "strings.SplitAfterSeq": textLoop,
}

// replaceIterator replaces a range over an iterator that it knows.
func (c *checked) replaceIterator(at *astutil.Cursor) bool {
	loop, ok := at.Node().(*ast.RangeStmt)
	if !ok {
		return false
	}
	call, fn := c.callee(ast.Unparen(loop.X))
	if fn == nil {
		return false
	}

	switch name := fn.FullName(); name {
	case "slices.All", "maps.All", "maps.Keys":
		loop.X = call.Args[0]
	case "slices.Values", "maps.Values":
		loop.X = call.Args[0]
		if loop.Key != nil {
			loop.Key, loop.Value = &ast.Ident{NamePos: loop.For, Name: "_"}, loop.Key
		}
	default:
		if loopTemplates[name] == "" || c.shadows(loop, "len") || c.shadows(loop, "min") {
			return false
		}
		at.Replace(plainLoop(loop, call, fn))
	}
	return true
}

// shadows reports whether a builtin has another meaning where a loop begins.
func (c *checked) shadows(loop *ast.RangeStmt, builtin string) bool {
	scope, _ := c.info.Scopes[loop].Parent().LookupParent(builtin, loop.For)
	return scope != types.Universe
}

// plainLoop fills the template for a range over a call of fn.
func plainLoop(loop *ast.RangeStmt, call *ast.CallExpr, fn *types.Func) *ast.ForStmt {
	plain := parseLoop(loopTemplates[fn.FullName()], fn.Name(), loop.For)

	start := plain.Init.(*ast.AssignStmt).Rhs[0].(*ast.CallExpr)
	start.Args = call.Args
	if fn.Pkg().Path() == "strings" && fn.Signature().Params().Len() == 1 {
		start.Args = append(start.Args, &ast.BasicLit{ValuePos: call.Rparen, Kind: token.STRING, Value: `""`})
	}

	last := len(plain.Body.List) - 1
	values := plain.Body.List[last].(*ast.ExprStmt).X.(*ast.CallExpr).Args
	plain.Body.List = plain.Body.List[:last]
	if loop.Key != nil {
		variables := []ast.Expr{loop.Key}
		if loop.Value != nil {
			variables = append(variables, loop.Value)
		}
		assign := &ast.AssignStmt{Lhs: variables, TokPos: loop.TokPos, Tok: loop.Tok, Rhs: values[:len(variables)]}
		plain.Body.List = append(plain.Body.List, assign)
	}

	plain.Body.List, plain.Body.Rbrace = append(plain.Body.List, loop.Body), loop.Body.Rbrace
	return plain
}

// parseLoop returns the syntax of a template, all of it at the given position.
func parseLoop(template, start string, pos token.Pos) *ast.ForStmt {
	fn, err := parser.ParseExpr("func() {" + template + "}")
	if err != nil {
		panic(err) // the templates are constants
	}
	loop := fn.(*ast.FuncLit).Body.List[0].(*ast.ForStmt)

	for n := range ast.Preorder(loop) {
		for _, field := range reflect.ValueOf(n).Elem().Fields() {
			if at, ok := field.Addr().Interface().(*token.Pos); ok && at.IsValid() {
				*at = pos
			}
		}

		switch n := n.(type) {
		case *ast.Ident:
			if name, ok := strings.CutPrefix(n.Name, "_"); ok && name != "" {
				n.Name = "$" + name
			}
		case *ast.CallExpr:
			if n.Fun.(*ast.Ident).Name == "start" {
				n.Fun = qualified(plainName, start, pos)
			}
		}
	}
	return loop
}
