//go:build lint

package fs_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf8"
)

func parseFile(t *testing.T, name string) (*ast.File, *token.FileSet) {
	t.Helper()
	fset := token.NewFileSet()
	f, err := parser.ParseFile(fset, name, nil, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	return f, fset
}

// TestCommentWidth checks that comments wrap at 100 columns. Directives and indented examples,
// which cannot be wrapped, are exempt.
func TestCommentWidth(t *testing.T) {
	for _, p := range packages(t) {
		names, err := filepath.Glob(p.Dir + "/*.go")
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			f, fset := parseFile(t, name)
			if ast.IsGenerated(f) {
				continue
			}
			for _, group := range f.Comments {
				for _, c := range group.List {
					at := fset.Position(c.Pos())
					if strings.HasPrefix(c.Text, "// ") && at.Column-1+utf8.RuneCountInString(c.Text) > 100 {
						t.Errorf("%s: the comment passes column 100", at)
					}
				}
			}
		}
	}
}

// TestHeadersHaveNoSideEffects checks that the header of an if or a switch only declares variables,
// or assigns the err or ok that it goes on to test.
func TestHeadersHaveNoSideEffects(t *testing.T) {
	for _, p := range packages(t) {
		names, err := filepath.Glob(p.Dir + "/*.go")
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			f, fset := parseFile(t, name)
			if ast.IsGenerated(f) {
				continue
			}
			for n := range ast.Preorder(f) {
				if s := header(n); s != nil && !isPlainHeader(s) {
					t.Errorf("%s: put this statement on a line of its own", fset.Position(s.Pos()))
				}
			}
		}
	}
}

// header returns the statement before the condition of an if or a switch, or nil.
func header(n ast.Node) ast.Stmt {
	switch s := n.(type) {
	case *ast.IfStmt:
		return s.Init
	case *ast.SwitchStmt:
		return s.Init
	case *ast.TypeSwitchStmt:
		return s.Init
	}
	return nil
}

func isPlainHeader(s ast.Stmt) bool {
	a, ok := s.(*ast.AssignStmt)
	if !ok {
		return false
	}
	if a.Tok == token.DEFINE {
		return true
	}
	last, ok := a.Lhs[len(a.Lhs)-1].(*ast.Ident)
	return ok && a.Tok == token.ASSIGN && (last.Name == "err" || last.Name == "ok")
}
