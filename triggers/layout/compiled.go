package layout

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/script"
)

// BuildPath returns the path of a compiled function's build, which need not exist. It returns ""
// for other functions.
func (f *Function) BuildPath() string {
	if !f.Compiled {
		return ""
	}
	return script.BuildFile(strings.TrimSuffix(f.Paths[0], ".go"))
}

// addModule adds what the Go compiler needs of a folder that has a go.mod. Which of its files that
// uses depends on the processor and on go.mod, so it gets all, except vendor and other functions.
func (s *search) addModule(f *Function) error {
	root := path.Dir(f.Paths[0])
	if ok, err := s.hasFile(root, script.ModuleFile); !ok {
		return err
	}
	s.modules[root] = true
	return s.addSources(f, root)
}

func (s *search) addSources(f *Function, dir string) error {
	entries, err := s.list(dir)
	if err != nil || len(f.Paths) > MaxFiles {
		return err
	}

	if dir != path.Dir(f.Paths[0]) {
		for _, p := range scriptsIn(dir, entries) {
			if o, err := s.outline(p); err != nil || o.directive {
				return err
			}
		}
		s.packages[dir] = true
		f.Paths = append(f.Paths, scriptsIn(dir, entries)...)
	}

	for _, e := range entries {
		name, p := e.Name(), path.Join(dir, e.Name())
		isSource := name == script.ModuleFile || name == "go.sum" || slices.Contains([]string{".s", ".h"}, path.Ext(name))
		switch {
		case e.Type().IsRegular() && isSource && name[0] != '.':
			f.Paths = append(f.Paths, p)
		case e.IsDir() && IsNamespace(name) && name != script.VendorDir:
			if err := s.addSources(f, p); err != nil {
				return err
			}
		}
	}
	return nil
}

// A HeadFS is a file system that does not open files which are too large for a version.
type HeadFS interface {
	// ReadHead returns the first n bytes of a file, or all if it has fewer.
	ReadHead(name string, n int) ([]byte, error)
}

// ReadBuildHead returns the first line of a build, which is the part that belongs to a version.
func ReadBuildHead(fsys fs.FS, name string) ([]byte, error) {
	text, err := readHead(fsys, name, script.MaxBuildHead)
	if end := bytes.IndexByte(text, '\n'); end >= 0 {
		text = text[:end+1]
	}
	return bytes.ToValidUTF8(text, []byte("?")), err
}

func readHead(fsys fs.FS, name string, n int) (text []byte, err error) {
	if h, ok := fsys.(HeadFS); ok {
		return h.ReadHead(name, n)
	}

	f, err := fsys.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	return io.ReadAll(io.LimitReader(f, int64(n)))
}
