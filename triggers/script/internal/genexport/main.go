// Command genexport writes the export data of the packages that scripts may import to a zip file,
// one entry per package, so that scripts can be type-checked without a Go installation. For
// packages of generic functions it also writes the source, under Go's license, which is compiled
// with the script. Its argument is the name of the zip file.
package main

import (
	"archive/zip"
	"bufio"
	"bytes"
	"compress/flate"
	"fmt"
	"go/ast"
	"go/parser"
	"go/printer"
	"go/token"
	"go/types"
	"io"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"golang.org/x/tools/go/gcexportdata"

	"github.com/wakefs/wakefs/triggers/script"
)

func main() {
	log.SetFlags(0)
	if len(os.Args) != 2 {
		log.Fatal("usage: genexport FILE")
	}
	data, err := generate()
	if err != nil {
		log.Fatal(err)
	}
	if err := os.WriteFile(os.Args[1], data, 0o644); err != nil {
		log.Fatal(err)
	}
}

func generate() ([]byte, error) {
	paths := script.Packages()
	exports, err := listExports(paths)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	z := zip.NewWriter(&out)
	z.RegisterCompressor(zip.Deflate, func(w io.Writer) (io.WriteCloser, error) {
		return flate.NewWriter(w, flate.BestCompression)
	})
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		return nil, err
	}
	goroot := strings.TrimSpace(string(root))
	for _, path := range script.Generic() {
		removeNative := func(fn *ast.FuncDecl) {
			if script.Native(path, fn.Name.Name) {
				fn.Body = nil // package rt implements it
			}
		}
		if err := addSource(z, filepath.Join(goroot, "src", path), path, removeNative); err != nil {
			return nil, err
		}
	}
	if err := addSource(z, filepath.Join(goroot, "src/container/heap"), "container/heap/generic", makeGeneric); err != nil {
		return nil, err
	}
	if err := addFile(z, "LICENSE", filepath.Join(goroot, "LICENSE")); err != nil {
		return nil, err
	}
	for _, path := range paths {
		pkg, fset, err := load(path, exports[path])
		if err != nil {
			return nil, err
		}
		w, err := z.Create(path)
		if err != nil {
			return nil, err
		}
		if err := gcexportdata.Write(w, fset, pkg); err != nil {
			return nil, err
		}
	}
	if err := z.Close(); err != nil {
		return nil, err
	}
	return out.Bytes(), nil
}

// listExports asks the go command for the compiler's export data files. With -trimpath, their
// positions do not depend on the build directory.
func listExports(paths []string) (map[string]string, error) {
	cmd := exec.Command("go",
		append([]string{"list", "-export", "-trimpath", "-f", "{{.ImportPath}} {{.Export}}"}, paths...)...)
	cmd.Stderr = os.Stderr
	list, err := cmd.Output()
	if err != nil {
		return nil, err
	}
	exports := map[string]string{}
	for line := range strings.Lines(string(list)) {
		if path, file, ok := strings.Cut(strings.TrimSpace(line), " "); ok {
			exports[path] = file
		}
	}
	return exports, nil
}

// load reads a package's types. Each package gets its own file set, so that its entry has no
// positions of others.
func load(path, file string) (*types.Package, *token.FileSet, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", path, err)
	}
	defer f.Close()
	r, err := gcexportdata.NewReader(bufio.NewReader(f)) //lint:ignore SA1019 until go list writes the new format
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", path, err)
	}
	fset := token.NewFileSet()
	pkg, err := gcexportdata.Read(r, fset, map[string]*types.Package{}, path)
	return pkg, fset, err
}

func addFile(z *zip.Writer, name, file string) error {
	data, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	w, err := z.Create(name)
	if err != nil {
		return err
	}
	_, err = w.Write(data)
	return err
}

// makeGeneric gives a function of container/heap a type parameter for its first parameter, the
// heap.
func makeGeneric(fn *ast.FuncDecl) {
	heap, param := fn.Type.Params.List[0], ast.NewIdent("H")
	fn.Type.TypeParams = &ast.FieldList{List: []*ast.Field{{Names: []*ast.Ident{param}, Type: heap.Type}}}
	heap.Type = param
}

// addSource writes the source files in dir as the package path, with a copyright notice and no
// other comments. It applies edit to each function.
func addSource(z *zip.Writer, dir, path string, edit func(*ast.FuncDecl)) error {
	names, err := filepath.Glob(filepath.Join(dir, "*.go"))
	if err != nil {
		return err
	}
	for _, name := range names {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		fset := token.NewFileSet()
		f, err := parser.ParseFile(fset, name, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for _, d := range f.Decls {
			if fn, ok := d.(*ast.FuncDecl); ok {
				edit(fn)
			}
		}
		w, err := z.Create("src/" + path + "/" + filepath.Base(name))
		if err != nil {
			return err
		}
		fmt.Fprintln(w, "// Copyright The Go Authors. All rights reserved.\n"+
			"// Use of this source code is governed by a BSD-style license: see LICENSE.")
		if err := printer.Fprint(w, fset, f); err != nil {
			return err
		}
	}
	return nil
}
