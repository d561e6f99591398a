package script

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/token"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/wakefs/wakefs/fs/funcapi"
)

// startPath is the package that runs a compiled function.
const startPath = "github.com/wakefs/wakefs/triggers/worker/start"

// MainPackage returns the files of a compiled function as a main package for the Go compiler. Its
// parameters get their values when it starts, so a new value needs no build. Line numbers stay as
// they are. The warnings name its uses of the machine, which compile, but will fail.
func MainPackage(name string, files map[string]string) (out map[string]string, warnings funcapi.ScriptErrors, err error) {
	files = maps.Clone(WithoutBuild(name, files))
	delete(files, ParamsFile(name))
	withValues, err := WithPlaceholders(name, files)
	if err != nil {
		return nil, nil, err
	}
	spec, err := Parse(name, withValues)
	if err != nil {
		return nil, nil, err
	}

	s, err := parseFiles(token.NewFileSet(), name, files)
	if err != nil {
		return nil, nil, err
	}
	s.declareParams()
	var edits []edit
	for _, p := range s.params {
		edits = append(edits, edit{p.decl, fmt.Sprintf("%s = wakefsParam[%s](%[1]q)", p.Name, p.Type)})
	}

	var handler *ast.FuncDecl
	for _, f := range s.files {
		edits = append(edits, edit{f.Name, "main"})
		for _, decl := range f.Decls {
			fn, _ := decl.(*ast.FuncDecl)
			isFunc := fn != nil && fn.Recv == nil
			if isFunc && fn.Name.Name == "main" { // its author may run it in a terminal too
				edits = append(edits, edit{fn.Name, "wakefsOwnMain"})
				continue
			}
			if isFunc && fn.Name.Name == spec.Handler() {
				handler = fn
			}
			s.warnOfMachine(f, decl)
		}
	}
	if handler == nil {
		return nil, nil, funcapi.ScriptErrors{{File: name + ".go", Msg: "the script declares no function " + spec.Handler()}}
	}

	s.applyEdits(files, edits)
	serve := "Events"
	if spec.Batch > 0 {
		serve = "Batches"
	}
	at := s.fset.Position(handler.Name.Pos())
	files["wakefs_main.go"] = fmt.Sprintf(mainText, startPath, serve, at.Filename, at.Line, at.Column, spec.Handler())
	return files, s.errs, nil
}

// mainText is the generated file. An error in the handler's type is reported at its declaration.
const mainText = `package main

import wakefsStart %q

func wakefsParam[T any](name string) T { return wakefsStart.Param[T](name) }

func main() { wakefsStart.%s(/*line %s:%d:%d*/%s) }
`

// An edit replaces the text of a node.
type edit struct {
	node ast.Node
	text string
}

func (s *source) applyEdits(files map[string]string, edits []edit) {
	lastFirst := func(a, b edit) int { return cmp.Compare(b.node.Pos(), a.node.Pos()) }
	for _, e := range slices.SortedFunc(slices.Values(edits), lastFirst) {
		from, to := s.fset.PositionFor(e.node.Pos(), false), s.fset.PositionFor(e.node.End(), false)
		was := files[from.Filename]
		files[from.Filename] = was[:from.Offset] + e.text + strings.Repeat("\n", to.Line-from.Line) + was[to.Offset:]
	}
}

// usesMachine lists the names that need the machine's files, environment or network.
var usesMachine = map[string]string{
	"os": `ReadFile WriteFile Open Create OpenFile CreateTemp MkdirTemp Stat Lstat ReadDir DirFS OpenRoot Mkdir MkdirAll
		Remove RemoveAll Rename Link Symlink Readlink Truncate Chmod Chown Chtimes Getenv LookupEnv Stdin Exit`,
	"io/ioutil":     "ReadFile WriteFile ReadDir TempFile TempDir",
	"path/filepath": "Walk WalkDir Glob EvalSymlinks",
	"os/exec":       "Command CommandContext LookPath",
	"net/http":      "Get Head Post PostForm DefaultClient ListenAndServe",
	"net":           "Dial DialTimeout Listen",
	"archive/zip":   "OpenReader",
}

// warnOfMachine adds the uses of those names in a declaration to s.errs.
func (s *source) warnOfMachine(f *ast.File, decl ast.Decl) {
	imported := map[string]string{} // by name
	for _, spec := range f.Imports {
		p, _ := strconv.Unquote(spec.Path.Value) // it has been parsed
		name := path.Base(p)
		if spec.Name != nil {
			name = spec.Name.Name
		}
		imported[name] = p
	}

	for n := range ast.Preorder(decl) {
		use, ok := n.(*ast.SelectorExpr)
		if !ok {
			continue
		}
		qualifier, _ := use.X.(*ast.Ident)
		p := imported[qualifier.String()]
		if slices.Contains(strings.Fields(usesMachine[p]), use.Sel.Name) {
			s.errorf(use.Pos(), "%s.%s does not work in a function: %s",
				path.Base(p), use.Sel.Name, cmp.Or(replacement(p, use.Sel.Name), alternatives[p]))
		}
	}
}
