package script

import (
	"fmt"
	"go/types"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/funcapi"
)

// TestRefusalsNameTheReplacement checks that each use is refused at its line, all at once.
func TestRefusalsNameTheReplacement(t *testing.T) {
	for imports, uses := range map[string][][2]string{
		`"io/ioutil"; "net"; web "net/http"; "os"; "path/filepath"`: {
			{"os.ReadFile", "use c.ReadFile"}, {"ioutil.WriteFile", "use c.WriteFile"}, {"os.Getenv", "//wake:param"},
			{"os.Stderr", "use c.Logf"}, {"filepath.WalkDir", "use c.Walk"}, {"web.DefaultClient", "use c.HTTP"},
			{"net.Dial", "use c.Dial"}, {"os.Getpagesize", "use the methods of wake.Context"},
			{`os.ModePerm + ""`, "mismatched types"},
		},
		`run "os/exec"; "reflect"`: {{"run.Command", "use c.Command"}, {"reflect.DeepEqual", "slices.Equal"}},
	} {
		src := "package main\nimport (" + imports + ")\nfunc main() {}\n"
		for _, use := range uses {
			src += "var _ = " + use[0] + "\n"
		}
		_, err := CompileMain("s", one(src))
		errs, _ := err.(funcapi.ScriptErrors)
		for i, use := range uses {
			if !slices.ContainsFunc(errs, func(e funcapi.ScriptError) bool { return e.Line == i+4 && strings.Contains(e.Msg, use[1]) }) {
				t.Errorf("%s is not refused with %q:\n%v", use[0], use[1], err)
			}
		}
	}
}

func openLibrary(t *testing.T) *library {
	lib := new(library)
	if err := lib.open(); err != nil {
		t.Fatal(err)
	}
	return lib
}

func importFrom(t *testing.T, lib *library, path string) *types.Package {
	pkg, err := lib.Import(path)
	if err != nil {
		t.Fatal(err)
	}
	return pkg
}

func TestListedNamesExist(t *testing.T) {
	lib := openLibrary(t)
	for _, path := range Packages() {
		names := slices.Concat(Only(path), Hidden(path))
		for _, r := range replacements[path] {
			for name := range strings.FieldsSeq(r.names) {
				names = append(names, name)
				if !isHidden(path, name) {
					t.Errorf("%s.%s has a replacement, but is allowed", path, name)
				}
			}
		}
		for _, name := range names {
			if typ, _, _ := strings.Cut(name, "."); importFrom(t, lib, path).Scope().Lookup(typ) == nil {
				t.Errorf("there is no %s.%s", path, name)
			}
		}
	}
}

// TestNoAllowedNameLeadsOutside follows the fields and methods of all that scripts may name. None
// may yield a type such as os.File, whose methods neither the compiler nor a template would refuse.
func TestNoAllowedNameLeadsOutside(t *testing.T) {
	seen := map[types.Type]bool{}
	var follow func(typ types.Type, way string)
	follow = func(typ types.Type, way string) {
		typ = types.Unalias(typ)
		if seen[typ] {
			return
		}
		seen[typ] = true

		switch typ := typ.(type) {
		case *types.Named:
			if pkg := typ.Obj().Pkg(); pkg != nil {
				system := Within(pkg.Path(), "os") || pkg.Path() == "net" || Within(pkg.Path(), "net/http")
				if system && !slices.Contains(only[pkg.Path()], typ.Obj().Name()) {
					t.Errorf("%s leads to %s", way, typ)
					return
				}
			}
			for m := range typ.Methods() {
				if m.Exported() {
					follow(m.Type(), way+"."+m.Name())
				}
			}
			follow(typ.Underlying(), way)
		case *types.Struct:
			for f := range typ.Fields() {
				if f.Exported() || f.Embedded() {
					follow(f.Type(), way+"."+f.Name())
				}
			}
		case *types.Interface:
			for m := range typ.Methods() {
				follow(m.Type(), way+"."+m.Name())
			}
		case *types.Signature:
			for _, v := range slices.Concat(slices.Collect(typ.Params().Variables()), slices.Collect(typ.Results().Variables())) {
				follow(v.Type(), way)
			}
		case *types.Map:
			follow(typ.Key(), way)
			follow(typ.Elem(), way)
		case interface{ Elem() types.Type }:
			follow(typ.Elem(), way)
		}
	}

	lib := openLibrary(t)
	for _, path := range Packages() {
		scope := importFrom(t, lib, path).Scope()
		for _, name := range scope.Names() {
			if obj := scope.Lookup(name); obj.Exported() && !isHidden(path, name) {
				follow(obj.Type(), fmt.Sprint(path, ".", name))
			}
		}
	}
}
