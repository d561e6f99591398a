package build

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/wakefs/wakefs/fs/funcapi"
)

// checkEmbedded refuses a //go:embed that takes more files in the author's folder than the version
// has, since the compiler would leave those out silently. folder may be empty.
func checkEmbedded(sources map[string]string, folder string) error {
	if folder == "" {
		return nil
	}

	for _, name := range slices.Sorted(maps.Keys(sources)) {
		if path.Ext(name) != ".go" || !strings.Contains(sources[name], "//go:embed") {
			continue
		}
		positions := token.NewFileSet()
		for _, pattern := range embedPatterns(positions, name, sources[name]) {
			if err := checkPattern(os.DirFS(folder), path.Dir(name), pattern.Arg, sources); err != nil {
				at := positions.Position(pattern.Pos)
				return funcapi.ScriptErrors{{File: name, Line: at.Line, Col: at.Column, Msg: err.Error()}}
			}
		}
	}
	return nil
}

// embedPatterns returns the patterns of a Go file. It leaves errors of syntax to the compiler.
func embedPatterns(positions *token.FileSet, name, text string) (patterns []ast.DirectiveArg) {
	f, err := parser.ParseFile(positions, name, text, parser.ParseComments)
	if err != nil {
		return nil
	}

	for _, group := range f.Comments {
		for _, comment := range group.List {
			d, ok := ast.ParseDirective(comment.Pos(), comment.Text)
			if !ok || d.Tool != "go" || d.Name != "embed" {
				continue
			}
			if args, err := d.ParseArgs(); err == nil {
				patterns = append(patterns, args...)
			}
		}
	}
	return patterns
}

// checkPattern checks one pattern of the package in dir, by the rules of package embed.
func checkPattern(folder fs.FS, dir, pattern string, sources map[string]string) error {
	pattern, withHidden := strings.CutPrefix(pattern, "all:")
	matches, err := fs.Glob(folder, path.Join(dir, pattern))
	if err != nil {
		return err
	}

	for _, match := range matches {
		err := fs.WalkDir(folder, match, func(p string, e fs.DirEntry, err error) error {
			if err != nil {
				return err
			}

			skipped := p != match && !withHidden && strings.ContainsAny(e.Name()[:1], "._")
			_, declared := sources[p]
			switch {
			case skipped && e.IsDir():
				return fs.SkipDir
			case skipped, declared, !e.Type().IsRegular():
				return nil
			}
			return notDeclared(folder, p)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// notDeclared returns the error for an embedded file that the version lacks.
func notDeclared(folder fs.FS, name string) error {
	content, err := fs.ReadFile(folder, name)
	if err != nil {
		return err
	}
	if !utf8.Valid(content) {
		return fmt.Errorf("this embeds %q, but a function's own files must be text; "+
			"keep it in wakefs and read it with c.ReadFile, or embed it in a library", name)
	}
	return fmt.Errorf("this embeds %q, which is not among the function's files; "+
		"declare it with //wake:files, or narrow the pattern", name)
}
