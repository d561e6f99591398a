// Package script compiles trigger scripts: it parses their directives and translates their Go code
// into a form that a worker can run.
//
// [Parse] reads the directives into a [Spec], which is plain data. [Compile] also compiles the
// code, and returns the [Program] that package worker runs. Neither needs a Go installation: the
// types of the packages that scripts may import are embedded, as is the source of the generic ones.
// All functions are safe for concurrent use and do no I/O.
//
// A rejected script yields [Errors], each with a file, line and column.
//
// # Pipeline
//
//	go/parser        parses the files; directive.go parses the directives in their comments
//	reach            removes the code of libraries that cannot run and is not reached (vendored.go)
//	go/types         checks types (check.go) against the allowed packages (allowed.go, partial.go,
//	                 library.go); instead.go has the advice for all else
//	iterators, heap  replace slow uses of the library, after which the types are checked again
//	ranges, order    rewrite the syntax tree where package ssa would differ from the Go compiler
//	x/tools/go/ssa   builds SSA form (library.go), which resolves generics, promoted methods,
//	                 loop variables and deferred closures
//	lower            emits an object.File: a program in a small subset of Go, tables of types and
//	                 constants, and calc bytecode for numeric functions and loops
//	varcheck         verifies the variables of each function in that program
//	worker/rt        creates the types and functions of the tables, in the worker
//	yaegi            interprets the program
//
// Package lower describes how values are represented along the way.
package script

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"go/ast"
	"go/parser"
	"go/scanner"
	"go/token"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/wakefs/wakefs/fs/funcapi"
)

// MaxSource limits the total size of a script's files, in bytes.
const MaxSource = 1 << 20

// maxErrors limits the errors reported for one script.
const maxErrors = 20

// source is a parsed script.
type source struct {
	name  string
	fset  *token.FileSet
	files []*ast.File // the Go files of the script's own package, by name
	names []string    // of all files, sorted
	text  map[string]string
	errs  funcapi.ScriptErrors

	params []*param

	stored bool // already deployed, so useless rules and calls that must fail are tolerated
}

func (s *source) errorf(pos token.Pos, format string, args ...any) {
	p := s.fset.Position(pos)
	s.errs = append(s.errs, funcapi.ScriptError{File: p.Filename, Line: p.Line, Col: p.Column, Msg: fmt.Sprintf(format, args...)})
}

// err returns the errors so far, sorted and limited to maxErrors, or nil.
func (s *source) err() error {
	if len(s.errs) == 0 {
		return nil
	}
	slices.SortStableFunc(s.errs, func(a, b funcapi.ScriptError) int {
		if c := strings.Compare(a.File, b.File); c != 0 {
			return c
		}
		if a.Line != b.Line {
			return a.Line - b.Line
		}
		return a.Col - b.Col
	})
	s.errs = slices.Compact(s.errs)
	return s.errs[:min(len(s.errs), maxErrors)]
}

// parseFiles takes in the files of a script, by their paths relative to it, and parses those of its
// own package. It skips those that end in _test.go.
func parseFiles(fset *token.FileSet, name string, files map[string]string) (*source, error) {
	s := &source{name: name, fset: fset, text: map[string]string{}}
	whole := func(format string, args ...any) (*source, error) {
		return nil, funcapi.ScriptErrors{{File: name, Msg: fmt.Sprintf(format, args...)}}
	}
	total := 0
	for _, file := range slices.Sorted(maps.Keys(files)) {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		if !fs.ValidPath(file) || file == "." {
			return whole("%q is not the name of a file beside or below the script", file)
		}
		total += len(files[file])
		if total > MaxSource {
			return whole("the source is larger than %d bytes, which includes the packages that it imports", MaxSource)
		}
		s.names = append(s.names, file)
		s.text[file] = files[file]
		if path.Base(file) != file || path.Ext(file) != ".go" {
			if !utf8.ValidString(files[file]) {
				return whole("%q is not UTF-8 text; keep it in an ordinary folder, and give the function its path", file)
			}
			continue
		}
		f, err := parser.ParseFile(s.fset, file, files[file], parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			s.addSyntax(file, err)
		}
		if f != nil {
			s.files = append(s.files, f)
		}
	}
	if len(s.files) == 0 && len(s.errs) == 0 {
		return whole("there is no Go file")
	}
	if len(s.names) > 1 && s.text[name+".go"] == "" {
		return whole("%s.go is missing; it must hold the directives", name)
	}
	return s, s.err()
}

func (s *source) addSyntax(file string, err error) {
	list, ok := err.(scanner.ErrorList)
	if !ok {
		s.errs = append(s.errs, funcapi.ScriptError{File: file, Msg: err.Error()})
		return
	}
	for _, e := range list {
		s.errs = append(s.errs, funcapi.ScriptError{File: e.Pos.Filename, Line: e.Pos.Line, Col: e.Pos.Column, Msg: e.Msg})
	}
}

// version returns the content hash that identifies a version of a script: the hexadecimal SHA-256
// of the names and contents of its files.
func (s *source) version() string { return VersionOf(s.text) }

// VersionOf returns the Spec.Version of a script with these files.
func VersionOf(files map[string]string) string {
	h := sha256.New()
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if !strings.HasSuffix(name, "_test.go") {
			fmt.Fprintf(h, "%d %s %d\n%s", len(name), name, len(files[name]), files[name])
		}
	}
	return hex.EncodeToString(h.Sum(nil))
}
