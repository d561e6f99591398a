// Unalias rewrites the API that `apidiff -m -w` has written, as if each type that a public package
// aliases from an internal one were declared in the public package. No program can tell the
// difference, but apidiff takes such a move for a change, and no longer compares the type's fields
// and methods.
//
//	go -C .ci/tools run ./unalias FROM.api TO.api
package main

import (
	"archive/zip"
	"bytes"
	"go/token"
	"go/types"
	"io/fs"
	"log"
	"os"
	"strings"

	"golang.org/x/tools/go/gcexportdata"
)

func main() {
	from, err := zip.OpenReader(os.Args[1])
	check(err)
	module, err := fs.ReadFile(from, "module")
	check(err)

	// The packages share their imports, so that a moved type is one object in all of them.
	fset, all := token.NewFileSet(), map[string]*types.Package{}
	var public []*types.Package
	for _, entry := range from.File {
		path, ok := strings.CutSuffix(entry.Name, ".x")
		if !ok || isInternal(path) {
			continue
		}
		data, err := fs.ReadFile(from, entry.Name)
		check(err)
		pkg, err := gcexportdata.Read(bytes.NewReader(data), fset, all, path)
		check(err)
		public = append(public, pkg)
	}
	for _, pkg := range public {
		adoptTypes(pkg)
	}

	var out bytes.Buffer
	to := zip.NewWriter(&out)
	entry, err := to.Create("module")
	check(err)
	_, err = entry.Write(module)
	check(err)
	for _, pkg := range public {
		entry, err := to.Create(pkg.Path() + ".x")
		check(err)
		check(gcexportdata.Write(entry, fset, pkg))
	}
	check(to.Close())
	check(os.WriteFile(os.Args[2], out.Bytes(), 0o644))
}

// adoptTypes replaces a package's aliases of internal types by those types.
func adoptTypes(pkg *types.Package) {
	scope := types.NewScope(nil, token.NoPos, token.NoPos, "")
	for _, name := range pkg.Scope().Names() {
		obj := pkg.Scope().Lookup(name)
		alias, isType := obj.(*types.TypeName)
		moved, isNamed := types.Unalias(obj.Type()).(*types.Named)
		if isType && isNamed && alias.Exported() && alias.IsAlias() && isInternal(pathOf(moved)) {
			// Other types refer to both objects, which must therefore change in place.
			*alias = *types.NewTypeName(token.NoPos, pkg, "aliasOf"+name, alias.Type())
			*moved.Obj() = *types.NewTypeName(token.NoPos, pkg, name, moved)
			obj = moved.Obj()
		}
		scope.Insert(obj)
	}
	*pkg.Scope() = *scope
}

func pathOf(t *types.Named) string {
	if pkg := t.Obj().Pkg(); pkg != nil {
		return pkg.Path()
	}
	return ""
}

func isInternal(path string) bool { return strings.Contains(path+"/", "/internal/") }

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
