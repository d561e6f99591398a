package disk

import (
	"io"
	"path/filepath"
	"strings"
	"sync"

	"github.com/wakefs/wakefs/fs"
)

// Dir is a directory that was opened by its path: a *Real, unless the path is simulated.
type Dir interface {
	FS
	io.Closer
}

// OpenDir is OpenReal for callers that must also run in a simulation.
func OpenDir(path string) (Dir, error) {
	fsys, name, ok := findSimulated(path)
	if !ok {
		return asDir(OpenReal(path))
	}
	if info, err := fsys.Stat(name); err != nil {
		return nil, err
	} else if !info.Dir {
		return nil, fs.E("open directory", fs.KindNotDir, path, nil)
	}
	return simulatedDir{Sub(fsys, name)}, nil
}

// MakeDir is MakeReal for callers that must also run in a simulation.
func MakeDir(path string) (Dir, error) {
	fsys, name, ok := findSimulated(path)
	if !ok {
		return asDir(MakeReal(path))
	}
	if err := fsys.MkdirAll(name); err != nil {
		return nil, err
	}
	for at := name; at != "."; at = filepath.Dir(at) {
		if err := fsys.SyncDir(filepath.Dir(at)); err != nil {
			return nil, err
		}
	}
	return simulatedDir{Sub(fsys, name)}, nil
}

func asDir(r *Real, err error) (Dir, error) {
	if err != nil {
		return nil, err
	}
	return r, nil
}

// simulated maps absolute paths to the FS that is mounted there.
var simulated sync.Map

// Simulate mounts fsys at an absolute path for OpenDir and MakeDir in this process, until unmount
// is called. Mounts may be nested.
func Simulate(path string, fsys FS) (unmount func()) {
	simulated.Store(path, fsys)
	return func() { simulated.Delete(path) }
}

// findSimulated returns the innermost simulated disk that contains path, and the name within it.
func findSimulated(path string) (fsys FS, name string, ok bool) {
	path = filepath.Clean(path)
	for at := path; at != filepath.Dir(at); at = filepath.Dir(at) {
		if v, ok := simulated.Load(at); ok {
			return v.(FS), filepath.Join(".", strings.TrimPrefix(path, at)), true
		}
	}
	return nil, "", false
}

type simulatedDir struct{ FS }

func (simulatedDir) Close() error { return nil }
