package source

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/install"
	"github.com/wakefs/wakefs/triggers/layout"
	"github.com/wakefs/wakefs/triggers/script"
)

// List returns the functions in a folder that is laid out like /triggers. The folder may also be a
// function itself: if only one of its Go files has directives, the others belong to that one.
func List(fsys fs.FS) ([]layout.Function, error) {
	all, err := layout.Find(fsys)
	if err != nil {
		return nil, err
	}
	atTop := func(f layout.Function) bool { return path.Dir(f.Paths[0]) == "." }
	scripts := slices.DeleteFunc(slices.Clone(all), func(f layout.Function) bool { return !atTop(f) || !wakes(fsys, &f) })
	if len(scripts) != 1 {
		return all, nil
	}
	whole, err := layout.OpenFolder(fsys, scripts[0].Paths[0])
	if err != nil {
		return nil, err
	}
	others := slices.DeleteFunc(all, func(f layout.Function) bool {
		vendored := strings.HasPrefix(f.Paths[0], "vendor/") && slices.Contains(whole.Paths, "go.mod")
		return vendored || slices.Contains(whole.Paths, f.Paths[0])
	})
	return append([]layout.Function{whole}, others...), nil
}

// wakes reports whether a script has a directive that wakes it.
func wakes(fsys fs.FS, f *layout.Function) bool {
	file, err := fsys.Open(f.Paths[0])
	if err != nil {
		return true // reading it will say what is wrong
	}
	defer file.Close()
	lines := bufio.NewScanner(io.LimitReader(file, script.MaxSource))
	lines.Buffer(nil, script.MaxSource+1)
	for lines.Scan() {
		words := strings.Fields(strings.TrimPrefix(lines.Text(), "\ufeff")) // a byte order mark
		if len(words) > 0 && (words[0] == "//wake:on" || words[0] == "//wake:every") {
			return true
		}
	}
	return false
}

// open reads the function that lock names from a folder of this machine, or from a single script.
func open(dir string, lock funcapi.Lock) (*Package, error) {
	info, err := os.Stat(dir)
	if err != nil {
		return nil, err
	}
	single := ""
	if !info.IsDir() {
		if !info.Mode().IsRegular() || !layout.IsScript(filepath.Base(dir)) {
			return nil, fmt.Errorf("%s is neither a folder nor a script", dir)
		}
		dir, single = filepath.Split(dir)
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	defer root.Close()
	var f layout.Function
	if single != "" {
		f, err = layout.Open(root.FS(), single)
	} else {
		f, err = choose(root.FS(), lock.Function)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", lock.Source, err)
	}
	lock.Function = f.Name
	f.Name = suggestName(f.Name, lock.Source)
	shipped := f.BuildPath() // nothing shows that it was built from this source
	f.Paths = slices.DeleteFunc(f.Paths, func(p string) bool { return path.Ext(p) == ".params" || p == shipped })
	files, err := f.Read(root.FS())
	if err == nil {
		err = RefusePointers(files)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", lock.Source, err)
	}
	lock.SHA256 = install.Sum(f.Name, files)
	return &Package{Name: f.Name, Files: files, Lock: lock, Private: IsPrivate(root.FS(), f.Paths)}, nil
}

// IsPrivate reports whether the mode of one of a function's files keeps other users out.
func IsPrivate(fsys fs.FS, paths []string) bool {
	return slices.ContainsFunc(paths, func(p string) bool {
		info, err := fs.Stat(fsys, p)
		return err == nil && info.Mode()&0o004 == 0
	})
}

// choose returns the function with this name, or the only one.
func choose(fsys fs.FS, name string) (none layout.Function, err error) {
	all, err := List(fsys)
	if err != nil {
		return none, err
	}
	all = slices.DeleteFunc(all, func(f layout.Function) bool { return !wakes(fsys, &f) })
	var names []string
	for _, f := range all {
		if f.Name == name || name == "" && len(all) == 1 {
			return f, refuseLinks(fsys, path.Dir(f.Paths[0]))
		}
		names = append(names, f.Name)
	}
	switch {
	case len(all) == 0:
		return none, errors.Join(errors.New("it has no Go file with //wake:on or //wake:every"), refuseLinks(fsys, "."))
	case name == "":
		return none, fmt.Errorf("it has several functions; choose one of %q with --function", names)
	}
	return none, fmt.Errorf("it has no function %q; choose one of %q with --function", name, names)
}

// refuseLinks returns an error if there is a link below dir, other than in hidden folders. Package
// layout would skip it, and the function would silently lack that file.
func refuseLinks(fsys fs.FS, dir string) error {
	return fs.WalkDir(fsys, dir, func(p string, e fs.DirEntry, err error) error {
		hidden := err == nil && p != "." && e.Name()[0] == '.'
		switch {
		case hidden && e.IsDir():
			return fs.SkipDir
		case err == nil && !hidden && e.Type() == fs.ModeSymlink:
			return fmt.Errorf("%q is a symbolic link or a submodule; the folder of a function may have only files", p)
		}
		return err
	})
}

var lfsPointer = regexp.MustCompile(`^version https://git-lfs\.github\.com/spec/v1\r?\n(ext-.*\n)*oid sha256:`)

// RefusePointers returns an error if one of a function's files is the pointer that Git LFS stores
// in its place. Repositories have those, and so do modules and checkouts without git-lfs.
func RefusePointers(files map[string]string) error {
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if lfsPointer.MatchString(files[name]) {
			return fmt.Errorf("%q is only a Git LFS pointer; run `git lfs pull` in a clone, and use that folder", name)
		}
	}
	return nil
}

// majorVersion matches the end of a module's path that is no part of its name.
var majorVersion = regexp.MustCompile(`[/.]v[0-9]+$`)

// suggestName returns a function's name without its namespace. A main.go is named after its folder.
func suggestName(name, source string) string {
	if k, _, err := (Source{Text: source}).parse(); err == nil && k == module {
		source = majorVersion.ReplaceAllString(source, "")
	}
	parts := strings.Split(name, ".")
	parts = append([]string{strings.TrimSuffix(path.Base(source), ".git")}, parts...)
	last := len(parts) - 1
	if parts[last] == "main" && install.CheckName(parts[last-1]) == nil {
		last--
	}
	return parts[last]
}
