package host

import (
	"errors"
	iofs "io/fs"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/internal/memfs"
	"github.com/wakefs/wakefs/triggers/internal/workspace"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// workFolder is wake.WorkDir. It is outside the transaction, so nothing in it is committed, causes
// an event or conflicts. Its files have no permissions of their own to pass on to a result: each
// remembers the sources from which it was made.
type workFolder struct {
	space  *workspace.Space
	events []string // the paths of the call's files

	files   atomic.Pointer[memfs.FS] // nil until the folder is used
	sources map[uint64][]origin      // by inode, of the files that were written with sources
	usual   []origin                 // of the other files
	err     error                    // why usual is unknown
}

// workInoBase keeps the inode numbers of the work folder apart from those of the file system.
const workInoBase = 1 << 63

// SetEventFiles gives the paths of the files that the call's events are about.
func (h *Host) SetEventFiles(paths []string) { h.work.events = paths }

// UseWorkSpace gives the call a work folder, whose files are kept in space. memory returns how many
// bytes of the node's memory the folder takes, and may be called at any time.
func (h *Host) UseWorkSpace(space *workspace.Space) (memory func() int64) {
	h.work.space = space
	return func() int64 {
		files := h.work.files.Load()
		switch {
		case files == nil:
			return 0
		case space.InMemory():
			return files.Overhead() + space.Used()
		}
		return files.Overhead()
	}
}

func (h *Host) inWork(name string) bool {
	return h.work.space != nil && script.Within(name, wake.WorkDir)
}

// workFiles returns the file system that has the work folder. The folder exists, even if the call
// has removed it.
func (h *Host) workFiles() *memfs.FS {
	w := &h.work
	files := w.files.Load()
	if files == nil {
		files = memfs.New(memfs.Options{
			UID: h.cred.UID, GID: h.cred.GID, NewContent: w.space.NewContent, MaxFile: fs.MaxSize, InoBase: workInoBase,
			Now: func() time.Time { return time.Unix(0, h.clock()) },
		})
		w.files.Store(files)
		w.sources = map[uint64][]origin{}
		w.usual, w.err = h.eventOrigins()
	}

	_ = files.Mkdir(wake.WorkDir, 0o755) // it fails only if the name exists
	return files
}

// eventOrigins returns the origins of the call's files, as far as it can still find them.
func (h *Host) eventOrigins() (all []origin, err error) {
	for _, name := range h.work.events {
		if h.inWork(name) {
			continue
		}
		found, err := h.origins(name)
		if errors.Is(err, wake.ErrIO) {
			return nil, err
		}
		all = append(all, found...)
	}
	return all, nil
}

// workOrigins returns the origins of a file in the work folder.
func (h *Host) workOrigins(name string) ([]origin, error) {
	w := &h.work
	a, err := h.workFiles().Stat(name, true)
	if err != nil {
		return nil, err
	}

	list, named := w.sources[a.Ino]
	if !named {
		if w.err != nil {
			return nil, w.err
		}
		list = slices.Concat(w.usual, h.inputs.closed.origins)
	}

	// The file's own mode counts if it has no source, or was made private. Then it is private to
	// the user who gets the result.
	own := origin{}
	own.file.Attr = fs.Attr{Mode: fromMode(a.Mode), UID: a.UID, GID: a.GID}
	if len(list) > 0 {
		if a.Mode&0o044 == 0o044 {
			return list, nil
		}
		own.file.UID, own.file.GID = list[0].file.UID, list[0].file.GID
	}
	return append(slices.Clip(list), own), nil
}

// sourceOrigins returns the origins of the sources of the file at name, which need not exist even
// if it is among them.
func (h *Host) sourceOrigins(name string, from []string) (all []origin, err error) {
	for _, source := range from {
		found, err := h.origins(source)
		if source == name && errors.Is(err, iofs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		for _, o := range found {
			if !slices.ContainsFunc(all, o.samePermissions) {
				all = append(all, o)
			}
		}
	}
	if len(all) == 0 {
		return nil, iofs.ErrInvalid
	}
	return all, nil
}

// createInWork is CreateResult for the work folder.
func (h *Host) createInWork(name string, from []string) (wake.HostFile, error) {
	sources, err := h.sourceOrigins(name, from)
	if err != nil {
		return nil, err
	}

	files := h.workFiles()
	if err := h.mkdirAllInWork(path.Dir(name)); err != nil {
		return nil, err
	}
	if old, err := files.Stat(name, false); err == nil && !old.Mode.IsDir() {
		delete(h.work.sources, old.Ino)
		if err := files.Remove(name); err != nil {
			return nil, err
		}
	}

	f, a, err := files.Open(name, wake.OpenWrite|wake.OpenCreate|wake.OpenExcl, 0o644)
	if errors.Is(err, iofs.ErrExist) {
		return nil, wake.ErrIsDir
	}
	if err != nil {
		return nil, err
	}
	h.work.sources[a.Ino] = sources
	return f, nil
}

// restrictInWork is RestrictResult for the work folder.
func (h *Host) restrictInWork(name string, from []string) error {
	sources, err := h.sourceOrigins(name, from)
	if err != nil {
		return err
	}
	a, err := h.workFiles().Stat(name, true)
	if err != nil {
		return err
	}
	if p := h.inputs.program; p != nil {
		sources = append(sources, p.closed.origins...)
	}
	h.work.sources[a.Ino] = sources
	return nil
}

// symlinkInWork creates a link that stays within the work folder.
func (h *Host) symlinkInWork(target, name string) error {
	if path.IsAbs(target) || slices.Contains(strings.Split(target, "/"), "..") || name == wake.WorkDir {
		return iofs.ErrPermission
	}
	return h.workFiles().Symlink(target, name)
}

// withinWork calls a method of the work folder for two paths, of which at least one is in it.
func (h *Host) withinWork(method func(*memfs.FS, string, string) error, oldName, newName string) error {
	if !h.inWork(oldName) || !h.inWork(newName) {
		return iofs.ErrInvalid
	}
	return method(h.workFiles(), oldName, newName)
}

// mkdirAllInWork creates a directory of the work folder, and its missing parents.
func (h *Host) mkdirAllInWork(dir string) error {
	files := h.workFiles()
	_, err := files.Stat(dir, true)
	if !errors.Is(err, iofs.ErrNotExist) {
		return err // if dir is not a directory, the use of a name in it fails
	}

	if err := h.mkdirAllInWork(path.Dir(dir)); err != nil {
		return err
	}
	return files.Mkdir(dir, 0o755)
}
