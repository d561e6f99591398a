// Package layout finds the functions in a folder, and the files that belong to each. The deployer,
// the publisher and the commands all use it, so a function is the same set of files everywhere.
//
// Each Go file is a function, and each subfolder a namespace: billing/monthly.go is the function
// billing.monthly. A folder with a script of its own name is one function of all Go files in it. A
// function also has its values (script.ParamsFile), the files that it declares with //wake:files,
// and the packages that it imports. Only regular files count: links are never followed.
package layout

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"

	"github.com/wakefs/wakefs/triggers/script"
)

const (
	// MaxDepth bounds the nesting of namespaces.
	MaxDepth = 8
	// MaxFiles limits the files of one function.
	MaxFiles = 1000
)

// ErrTooLarge is the error for a function whose files exceed script.MaxSource.
var ErrTooLarge = fmt.Errorf("the source is larger than %d bytes, which includes the packages that it imports",
	script.MaxSource)

// IsScript reports whether a file with this name is the source of a function.
func IsScript(name string) bool {
	base, ok := strings.CutSuffix(name, ".go")
	return ok && base != "" && name[0] != '.' && !strings.HasSuffix(base, "_test")
}

// IsNamespace reports whether a folder with this name is searched for scripts.
func IsNamespace(name string) bool { return name[0] != '.' && name != "testdata" }

// A Function is the files that make one version of a function.
type Function struct {
	Name string
	// Paths are its files, beginning with the script that has the directives.
	Paths []string
	// Several is set if it may have more files than its script, even if it has none now. Such a
	// function is saved in several steps.
	Several bool
	// Compiled is set if it has //wake:compiled. Its build is then among Paths, unless it is missing.
	Compiled bool
	// Err, if set, is why it cannot be deployed. Paths is then incomplete.
	Err error
}

// Find returns the functions in fsys, with those of a folder before those of its subfolders. Two of
// them can have the same name.
func Find(fsys fs.FS) ([]Function, error) { return new(Finder).Find(fsys) }

// Open returns the function whose script is at main, and names it after that file.
func Open(fsys fs.FS, main string) (Function, error) {
	return newSearch(fsys, new(Finder)).open(main, ownsFolder(main))
}

// OpenFolder is like Open, but the function has all Go files beside its script, whatever the name
// of their folder.
func OpenFolder(fsys fs.FS, main string) (Function, error) {
	return newSearch(fsys, new(Finder)).open(main, true)
}

// ownsFolder reports whether the script at p makes its folder a function of several files.
func ownsFolder(p string) bool {
	return path.Dir(p) != "." && path.Base(p) == path.Base(path.Dir(p))+".go"
}

// Key returns the name that package script knows one of f.Paths by. The script and its values are
// named after the function.
func (f *Function) Key(p string) string {
	switch main := f.Paths[0]; p {
	case main:
		return f.Name + ".go"
	case script.ParamsFile(strings.TrimSuffix(main, ".go")):
		return script.ParamsFile(f.Name)
	case f.BuildPath():
		return script.BuildFile(f.Name)
	default:
		return strings.TrimPrefix(p, path.Dir(main)+"/")
	}
}

// Read returns the function's files as package script takes them. It returns f.Err if that is set.
func (f *Function) Read(fsys fs.FS) (map[string]string, error) {
	if f.Err != nil {
		return nil, f.Err
	}
	files := make(map[string]string, len(f.Paths))
	room := script.MaxSource
	for _, p := range f.Paths {
		key := f.Key(p)
		if _, taken := files[key]; taken {
			return nil, &ConflictError{Function: f.Name, Path: p}
		}

		var text []byte
		var err error
		if p == f.BuildPath() {
			text, err = ReadBuildHead(fsys, p)
		} else {
			text, err = readFile(fsys, p, room)
		}
		if errors.Is(err, ErrTooLarge) {
			return nil, f.tooLarge(fsys)
		}
		if err != nil {
			return nil, err
		}
		room -= len(text)
		files[key] = string(text)
	}
	return files, nil
}

// A ConflictError is the error for a file that has the name which the function's script gets.
type ConflictError struct{ Function, Path string }

func (e *ConflictError) Error() string {
	return fmt.Sprintf("the function cannot be called %s, because it has a file %q; rename one of them", e.Function, e.Path)
}

// readFile returns ErrTooLarge for a file of more than limit bytes.
func readFile(fsys fs.FS, name string, limit int) (text []byte, err error) {
	f, err := fsys.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	text, err = io.ReadAll(io.LimitReader(f, int64(limit)+1))
	if err == nil && len(text) > limit {
		return nil, ErrTooLarge
	}
	return text, err
}
