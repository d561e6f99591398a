package install

import (
	"fmt"
	iofs "io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"testing/fstest"
	"unicode"
	"unicode/utf8"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/layout"
	"github.com/wakefs/wakefs/triggers/script"
)

// This file says where the files of an installation go. Its paths start at the folder of all
// functions.

// maxNamePart limits each part of a name, in characters.
const maxNamePart = 64

// isNamePart reports whether s may stand between the dots of a name. A regular expression for this
// would take 8 ms to compile, at the start of every command and worker.
func isNamePart(s string) bool {
	if s == "" || s[0] == '-' || utf8.RuneCountInString(s) > maxNamePart {
		return false
	}
	forbidden := func(r rune) bool { return !unicode.In(r, unicode.L, unicode.N) && r != '_' && r != '-' }
	return !strings.ContainsFunc(s, forbidden)
}

// CheckName returns an error if no installation can have this name.
func CheckName(name string) error {
	parts := strings.Split(name, ".")
	invalid := func(part string) bool { return !isNamePart(part) || !layout.IsNamespace(part) }
	if len(parts) > layout.MaxDepth || slices.ContainsFunc(parts, invalid) || !layout.IsScript(name+".go") {
		return fmt.Errorf("%q cannot be the name of a function: use letters, digits, _ and -, "+
			"such as resize_photos, but not testdata or the ending _test", name)
	}
	return nil
}

// ScriptPath returns the path of an installation's script: billing/monthly/monthly.go for
// billing.monthly.
func ScriptPath(name string) string {
	dir := strings.ReplaceAll(name, ".", "/")
	return path.Join(dir, path.Base(dir)+".go")
}

// LockPath returns the path of the lock of the script at main.
func LockPath(main string) string { return LockFile(strings.TrimSuffix(main, ".go")) }

// Place returns a function's files by their paths, if its script is at main.
func Place(name, main string, files map[string]string) (map[string]string, error) {
	renamed, err := Rename(files, name, strings.TrimSuffix(path.Base(main), ".go"))
	placed := make(map[string]string, len(renamed))
	for key, text := range renamed {
		placed[path.Join(path.Dir(main), key)] = text
	}
	return placed, err
}

func errNameOfFile(name, file string) error {
	return fmt.Errorf("the function cannot be called %s, because it has a file %q; choose another name", name, file)
}

// checkFolder makes sure that a folder with these files is this function, and no other besides.
func checkFolder(name string, files map[string]string) error {
	if err := CheckName(name); err != nil {
		return err
	}
	for key := range files {
		hidden := func(r rune) bool { return !unicode.IsPrint(r) }
		if !iofs.ValidPath(key) || !utf8.ValidString(key) || strings.ContainsFunc(key, hidden) {
			return fmt.Errorf("%s has a file %q; a path must be relative, without .. and control characters", name, key)
		}
	}
	main := ScriptPath(name)
	placed, err := Place(name, main, files)
	if err != nil {
		return err
	}
	folder := make(fstest.MapFS, len(placed))
	for p, text := range placed {
		folder[p] = &fstest.MapFile{Data: []byte(text)}
	}
	found, err := layout.Find(folder)
	if err != nil {
		return err
	}
	for _, f := range found {
		if f.Paths[0] != main {
			return fmt.Errorf("%s has a script %q, which would go live as another function", name, f.Paths[0])
		}
	}
	return Verify(folder, name, main, files)
}

// Verify returns an error unless the deployer would find exactly these files for the script at
// main.
func Verify(fsys iofs.FS, name, main string, files map[string]string) error {
	_, found, err := Read(fsys, name, main)
	if err != nil {
		return err
	}
	for _, key := range slices.Sorted(maps.Keys(found)) {
		if text, ok := files[key]; !ok || text != found[key] {
			return fmt.Errorf("%q is in the folder of %s, and would become part of it; move it away", key, name)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(files)) {
		if _, ok := found[key]; !ok {
			return fmt.Errorf("%s has a file %q that it neither declares nor imports", name, key)
		}
	}
	return nil
}

// Read returns the paths and the files of the function whose script is at main.
func Read(fsys iofs.FS, name, main string) (paths []string, files map[string]string, err error) {
	f, err := layout.Open(fsys, main)
	if err != nil {
		return nil, nil, err
	}
	f.Name = name
	files, err = f.Read(fsys)
	return f.Paths, files, err
}

// ReadLock returns the lock of the script at main, or nil if it has none.
func ReadLock(fsys iofs.FS, main string) *funcapi.Lock {
	info, err := iofs.Stat(fsys, LockPath(main))
	if err != nil || !info.Mode().IsRegular() || info.Size() > script.MaxSource {
		return nil
	}
	text, _ := iofs.ReadFile(fsys, LockPath(main)) // a part of it does not parse
	return ParseLock(text)
}
