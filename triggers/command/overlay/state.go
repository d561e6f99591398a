package overlay

import (
	"errors"
	"io/fs"
	"path"

	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// InState reports whether a path of the Host is in the state directory.
func (l *Layers) InState(p string) bool { return l.o.State != "" && script.Within(p, l.o.State) }

// IsReserved reports whether a name is a part of the state that the program must not have.
func (l *Layers) IsReserved(dir, name string) bool {
	if l.o.Terminal == nil || !l.IsLayered(dir) || l.Upper(dir) != l.o.State {
		return false
	}
	return "/"+name == JournalFile || ("/"+name == HomeDir && l.o.Terminal.IsRecorded())
}

// isForeign reports whether a file belongs to another user than the function's.
func (l *Layers) isForeign(a *wake.Attr) bool { return a.UID != l.o.Owner }

// checkState returns an error unless only the function's user can use the state directory. An
// interpreter loads modules from beside its script, so whoever could write there could run code.
func (l *Layers) checkState() error {
	if l.isChecked || l.o.State == "" {
		return nil
	}

	a, err := l.o.Host.Stat(l.o.State, false)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		l.isChecked = true
		return nil
	case err != nil:
		return &Refusal{Cause: StateUnreadable, Path: l.o.State, Err: err}
	case !a.Mode.IsDir() || a.Mode.Perm()&0o077 != 0 || l.isForeign(&a):
		return &Refusal{Cause: StateShared, Path: l.o.State, Err: fs.ErrPermission}
	}

	l.isChecked = true
	return l.readJournal()
}

// makeState creates the state directory if it is missing.
func (l *Layers) makeState() error {
	if l.c.Exists(l.o.State) {
		return nil
	}

	err := l.c.MkdirAll(l.o.State)
	if err == nil {
		err = l.c.Chmod(l.o.State, 0o700)
	}
	if err != nil {
		return &Refusal{Cause: StateUnwritable, Path: l.o.State, Err: err}
	}
	return nil
}

// MakeUpper creates the upper layer of a directory if it is missing.
func (l *Layers) MakeUpper(dir string) error {
	upper := l.Upper(dir)
	if !l.InState(upper) {
		return l.makeResults(upper)
	}

	if err := l.makeState(); err != nil {
		return err
	}
	return l.c.MkdirAll(upper)
}

func (l *Layers) makeResults(p string) error {
	if l.c.Exists(p) {
		return nil
	}
	if err := l.makeResults(path.Dir(p)); err != nil {
		return err
	}
	return l.o.MakeDir(p)
}
