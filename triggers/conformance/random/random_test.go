package random

import (
	"errors"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"strings"
	"testing"
)

// TestPrograms checks that generated programs compile, and that a seed determines the program.
func TestPrograms(t *testing.T) {
	fset := token.NewFileSet()
	imp := importer.ForCompiler(fset, "source", nil)
	for seed := range uint64(60) {
		text, err := Program(seed, "x")
		if err != nil {
			t.Errorf("seed %d: %v", seed, err)
			continue
		}
		if again, _ := Program(seed, "x"); again != text {
			t.Errorf("seed %d generated two different programs", seed)
		}
		f, err := parser.ParseFile(fset, "program.go", text, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		_, err = (&types.Config{Importer: imp}).Check("main", fset, []*ast.File{f}, nil)
		if bad := (types.Error{}); errors.As(err, &bad) {
			t.Errorf("seed %d: %v\n%s", seed, err, strings.Split(text, "\n")[fset.Position(bad.Pos).Line-1])
		}
	}
}
