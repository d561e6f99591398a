package script

import (
	"fmt"
	"go/token"
	"go/types"
	"io"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/internal/optimization"
	"github.com/wakefs/wakefs/triggers/script/lower"
	"github.com/wakefs/wakefs/triggers/script/object"
)

// Program is a compiled script in the form that package worker runs.
type Program struct {
	Spec  *Spec
	Image []byte // an encoded object.File, or the values of a compiled function
	// Files has the files that Spec.Files selects, by their paths relative to the script.
	Files map[string]string
	// Executable is the code of a compiled function for this machine, as a *worker.Executable. The
	// caller of Compile sets it.
	Executable io.Closer
}

// Compile parses, checks and compiles a script. If it rejects the script, the error is of type
// Errors.
func Compile(name string, files map[string]string) (*Program, error) {
	return compileScript(name, files, false)
}

func compileScript(name string, files map[string]string, stored bool) (*Program, error) {
	if IsCompiled(name, files) {
		return loadCompiled(name, files)
	}

	var spec *Spec
	file, err := compile(name, files, nil, func(s *source) *Spec {
		s.stored = stored
		spec = s.parseDirectives()
		return spec
	})
	if err != nil {
		return nil, err
	}
	return &Program{Spec: spec, Image: file.Encode(), Files: declaredFiles(spec.Files, files)}, nil
}

// CompileMain compiles an ordinary Go program with a func main, which may import the same packages
// as scripts. It exists for tests of the compiler.
func CompileMain(name string, files map[string]string) (*object.File, error) {
	return Variant{Main: true}.Compile(name, files)
}

// A Variant is a way in which tests run the compiler.
type Variant struct {
	Main    bool // the files are an ordinary program, as for CompileMain
	Without []optimization.Pass
}

// Compile compiles a script or a program.
func (v Variant) Compile(name string, files map[string]string) (*object.File, error) {
	head := (*source).parseDirectives
	if v.Main {
		head = func(*source) *Spec { return nil }
	}
	return compile(name, files, v.Without, head)
}

// compile compiles the files of a script. head parses their directives, or returns nil for an
// ordinary program.
func compile(
	name string, files map[string]string, without []optimization.Pass, head func(*source) *Spec,
) (file *object.File, err error) {
	if err := shared.open(); err != nil {
		return nil, err
	}
	defer shared.mu.Unlock()
	s, err := parseFiles(shared.fset, name, files)
	if s != nil {
		defer shared.removeFiles(s.files)
	}
	if err != nil {
		return nil, err
	}
	defer func() {
		// A compiler bug must not crash the node.
		if r := recover(); r != nil {
			file, err = nil, funcapi.ScriptErrors{{File: name, Msg: fmt.Sprint("internal compiler error (a bug in wakefs): ", r)}}
		}
	}()
	spec, entry := head(s), "main"
	if spec != nil {
		entry = spec.Handler()
	}
	if err := s.err(); err != nil {
		return nil, err
	}
	im := newImporter(s, &shared)
	defer im.close()
	packages := im.check(spec, without)
	if err := s.err(); err != nil {
		return nil, err
	}
	tables := newLiteralTables()
	for _, c := range packages {
		c.ranges()
		c.order()
		c.literals(tables)
		c.conversions()
	}
	ssaProg, own := shared.program(packages, tables.pkg)
	last := len(own) - 1
	file = lower.Program(lower.Script{
		Program: ssaProg, Main: own[last], Imported: own[:last], Entry: entry, Literals: tables.values,
		Interpreted: func(p *types.Package) bool {
			return p == own[last].Pkg || im.packages[p.Path()] != nil || shared.interpreted(p)
		},
		Vendored: im.isVendored, Callback: im.isCallback, Without: without,
		Refuse: func(pos token.Pos, why string) { s.errorf(pos, "%s", why) },
	})
	return file, s.err()
}
