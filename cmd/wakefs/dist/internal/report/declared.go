package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
)

var testName = regexp.MustCompile(`^(Test|Fuzz)([^a-z]|$)`)

// declaredTests returns the tests in the source of some packages, with those of the simulation.
// Tests with any other build tag belong to lint or to a long target.
func declaredTests(packages ...string) ([]testID, error) {
	list := exec.Command("go", "list", "-tags=sim", "-json=ImportPath,Dir,TestGoFiles,XTestGoFiles")
	list.Args = append(list.Args, packages...)
	list.Stderr = os.Stderr
	out, err := list.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w", err)
	}

	var tests []testID
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); {
		var p struct {
			ImportPath, Dir           string
			TestGoFiles, XTestGoFiles []string
		}
		if err := d.Decode(&p); err != nil {
			return nil, err
		}

		for _, name := range slices.Concat(p.TestGoFiles, p.XTestGoFiles) {
			file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			if err != nil {
				return nil, err
			}
			for _, decl := range file.Decls {
				if f, ok := decl.(*ast.FuncDecl); ok && isTest(f) {
					tests = append(tests, testID{p.ImportPath, f.Name.Name})
				}
			}
		}
	}
	return tests, nil
}

func isTest(f *ast.FuncDecl) bool {
	return f.Recv == nil && f.Name.Name != "TestMain" && testName.MatchString(f.Name.Name)
}
