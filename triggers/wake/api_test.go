package wake_test

import (
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var release = flag.String("release", "", "write what scripts and their tests may use now to testdata/released/NAME.txt")

// TestReleasedAPI checks that everything a release offered to scripts and their tests still exists.
// Functions that users saved then must keep compiling, with the same meaning.
//
// To record a release, run: go test ./triggers/wake -run ReleasedAPI -release NAME
func TestReleasedAPI(t *testing.T) {
	now := append(api(t, "."), api(t, "waketest")...)
	if *release != "" {
		if err := os.WriteFile(filepath.Join("testdata/released", *release+".txt"), []byte(strings.Join(now, "\n")+"\n"),
			0o644); err != nil {
			t.Fatal(err)
		}
	}
	lists, err := filepath.Glob("testdata/released/*.txt")
	if err != nil || len(lists) == 0 {
		t.Fatal(lists, err)
	}
	for _, list := range lists {
		b, err := os.ReadFile(list)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.SplitSeq(strings.TrimSpace(string(b)), "\n") {
			if !slices.Contains(now, line) {
				t.Errorf("%s: removed or changed: %s", strings.TrimSuffix(filepath.Base(list), ".txt"), line)
			}
		}
	}
}

// api lists a package's exported names, methods and fields, one per line, with types but without
// parameter names.
func api(t *testing.T, dir string) (lines []string) {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil || len(names) == 0 {
		t.Fatal(names, err)
	}
	pkg := ""
	add := func(format string, args ...any) { lines = append(lines, pkg+": "+fmt.Sprintf(format, args...)) }
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		f, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		pkg = f.Name.Name
		ast.Inspect(f, func(n ast.Node) bool {
			if typ, ok := n.(*ast.FuncType); ok {
				unname(typ.Params)
				unname(typ.Results)
			}
			return true
		})
		for _, d := range f.Decls {
			switch d := d.(type) {
			case *ast.FuncDecl:
				sign := d.Name.Name + strings.TrimPrefix(types.ExprString(d.Type), "func")
				if d.Recv == nil && d.Name.IsExported() {
					add("func %s", sign)
				} else if d.Recv != nil && d.Name.IsExported() {
					if on := types.ExprString(d.Recv.List[0].Type); ast.IsExported(strings.TrimPrefix(on, "*")) {
						add("method (%s) %s", on, sign)
					}
				}
			case *ast.GenDecl:
				general(d, add)
			}
		}
	}
	slices.Sort(lines)
	return lines
}

// unname removes parameter names, which do not matter to callers.
func unname(list *ast.FieldList) {
	if list == nil {
		return
	}
	var out []*ast.Field
	for _, f := range list.List {
		for range max(1, len(f.Names)) {
			out = append(out, &ast.Field{Type: f.Type})
		}
	}
	list.List = out
}

// general lists types, constants and variables.
func general(d *ast.GenDecl, add func(string, ...any)) {
	typ, value := "", "" // inherited by a constant that declares neither
	for i, spec := range d.Specs {
		switch s := spec.(type) {
		case *ast.TypeSpec:
			if s.Name.IsExported() {
				typeAPI(s, add)
			}
		case *ast.ValueSpec:
			if len(s.Values) > 0 || s.Type != nil {
				typ, value = "", ""
				if s.Type != nil {
					typ = " " + types.ExprString(s.Type)
				}
				if len(s.Values) > 0 {
					value = " = " + types.ExprString(s.Values[0])
				}
			}
			if name := s.Names[0]; name.IsExported() {
				at := ""
				if d.Tok == token.CONST && typ == "" {
					value = "" // a limit, which may be raised
				}
				if strings.Contains(value, "iota") {
					at = fmt.Sprintf(" with iota %d", i)
				}
				add("%s %s%s%s%s", d.Tok, name, typ, value, at)
			}
		}
	}
}

func typeAPI(s *ast.TypeSpec, add func(string, ...any)) {
	var kind string
	var members *ast.FieldList
	switch typ := s.Type.(type) {
	case *ast.StructType:
		kind, members = "struct", typ.Fields
	case *ast.InterfaceType:
		kind, members = "interface", typ.Methods
	default:
		add("type %s %s", s.Name, types.ExprString(s.Type))
		return
	}
	add("type %s %s", s.Name, kind)
	for _, m := range members.List {
		typ := types.ExprString(m.Type)
		if len(m.Names) == 0 {
			add("type %s %s, %s", s.Name, kind, typ)
		}
		for _, name := range m.Names {
			if name.IsExported() {
				add("type %s %s, %s %s", s.Name, kind, name, typ)
			}
		}
	}
}

// TestImports keeps the dependencies of package wake small: users download them to test a function,
// and should not need a database.
func TestImports(t *testing.T) {
	allowed := []string{
		"github.com/bmatcuk/doublestar/v4", "github.com/wakefs/wakefs/triggers/wake",
		"golang.org/x/image", "golang.org/x/text",
	}
	// Package waketest shares the rules for results with the node. These packages are checked too.
	plain := []string{
		"github.com/wakefs/wakefs/fs", "github.com/wakefs/wakefs/fs/acl", "github.com/wakefs/wakefs/fs/glob",
		"github.com/wakefs/wakefs/triggers/internal/filenames", "github.com/wakefs/wakefs/triggers/internal/wholefile",
		"github.com/wakefs/wakefs/triggers/internal/result", "github.com/wakefs/wakefs/triggers/internal/memfs",
	}
	for _, pattern := range []string{
		"*.go", "waketest/*.go", "../internal/result/*.go", "../internal/memfs/*.go", "../../fs/acl/*.go", "../../fs/*.go",
		"../internal/filenames/*.go", "../internal/wholefile/*.go", "../../fs/glob/*.go",
	} {
		names, err := filepath.Glob(pattern)
		if err != nil || len(names) == 0 {
			t.Fatal(names, err)
		}
		for _, name := range names {
			f, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ImportsOnly)
			if err != nil {
				t.Fatal(err)
			}
			for _, i := range f.Imports {
				path := strings.Trim(i.Path.Value, `"`)
				module := slices.Contains(plain, path) || slices.ContainsFunc(allowed, func(m string) bool {
					return path == m || strings.HasPrefix(path, m+"/")
				})
				if strings.Contains(path, ".") && !module && !strings.HasSuffix(name, "_test.go") {
					t.Errorf("%s imports %s, which every user who tests a function would have to download", name, path)
				}
			}
		}
	}
}
