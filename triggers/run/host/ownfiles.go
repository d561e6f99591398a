package host

import (
	"hash/fnv"
	iofs "io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// ownFiles is wake.FilesDir: the declared files of the version that is running. They come from the
// stored version, so a call never sees a mixture of two, and reading them causes no conflict.
type ownFiles struct {
	text map[string]string // by path relative to wake.FilesDir
	time time.Time
}

// ServeFiles gives the call a function's own files, if it has any.
func (h *Host) ServeFiles(files map[string]string) {
	if len(files) > 0 {
		h.own = &ownFiles{text: files, time: time.Unix(0, h.clock())}
		h.paths.ownFiles = true
	}
}

// has reports whether a path is for o to answer. o may be nil.
func (o *ownFiles) has(name string) bool { return o != nil && script.Within(name, wake.FilesDir) }

// file returns the content of the regular file at name.
func (o *ownFiles) file(name string) (text string, ok bool) {
	text, ok = o.text[strings.TrimPrefix(name, wake.FilesDir+"/")]
	return text, ok
}

// entries returns the sorted names in the folder at name. There are no empty folders.
func (o *ownFiles) entries(name string) []string {
	prefix := strings.TrimPrefix(name+"/", wake.FilesDir+"/")
	names := make(map[string]bool)
	for p := range o.text {
		if rest, ok := strings.CutPrefix(p, prefix); ok {
			first, _, _ := strings.Cut(rest, "/")
			names[first] = true
		}
	}
	return slices.Sorted(maps.Keys(names))
}

func (o *ownFiles) stat(name string) (wake.Attr, error) {
	number := fnv.New64a()
	number.Write([]byte(name))
	a := wake.Attr{
		Name: path.Base(name), Mode: 0o644, Nlink: 1, Ino: number.Sum64() | 1<<63, Version: 1,
		ModTime: o.time, AccessTime: o.time, ChangeTime: o.time,
	}
	if text, ok := o.file(name); ok {
		a.Size = int64(len(text))
		if strings.HasPrefix(text, "#!") { // a version has no modes
			a.Mode = 0o755
		}
		return a, nil
	}
	if len(o.entries(name)) == 0 {
		return wake.Attr{}, iofs.ErrNotExist
	}
	a.Mode = iofs.ModeDir | 0o755
	return a, nil
}

// ifExists returns result if there is a file or folder at name.
func (o *ownFiles) ifExists(name string, result error) error {
	if _, err := o.stat(name); err != nil {
		return err
	}
	return result
}

func (o *ownFiles) readDir(name, after string, limit int) ([]wake.Attr, error) {
	names := o.entries(name)
	if len(names) == 0 {
		return nil, o.ifExists(name, wake.ErrNotDir)
	}
	var page []wake.Attr
	for _, entry := range names {
		if entry <= after || len(page) == limit {
			continue
		}
		a, err := o.stat(name + "/" + entry)
		if err != nil {
			return nil, err
		}
		page = append(page, a)
	}
	return page, nil
}

func (o *ownFiles) open(name string, flag wake.OpenFlag) (wake.HostFile, wake.Attr, error) {
	if flag != wake.OpenRead {
		return nil, wake.Attr{}, wake.ErrReadOnly
	}
	text, ok := o.file(name)
	if !ok {
		return nil, wake.Attr{}, o.ifExists(name, wake.ErrIsDir)
	}
	a, err := o.stat(name)
	return ownFile{strings.NewReader(text)}, a, err
}

// ownFile is an open file of ownFiles.
type ownFile struct{ *strings.Reader }

func (ownFile) WriteAt([]byte, int64) (int, error) { return 0, iofs.ErrPermission }
func (ownFile) Close() error                       { return nil }
