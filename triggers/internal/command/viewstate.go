package command

import (
	"errors"
	"io/fs"
	"path"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

// Scripts keep logs, counters and databases beside themselves. The function's own files are
// read-only, so with wake.Cmd.State every other name in wake.FilesDir stands for that name in the
// state directory. A node then has its path in the Host, which is not the one that the program
// uses. An own file that the program changes is first copied there, and the copy hides it from then
// on.

// state is the state directory of a program.
type state struct {
	dir     string   // empty if there is none
	checked bool     // it is missing, or was found to be private
	created []*node  // by this program
	copies  []string // the copies that the program got in place of own files
}

// overlay is a directory among the function's own files.
type overlay struct {
	own  map[string]bool // the names that the version has in it
	rest string          // the directory of the Host that has all other names
}

// owned is an optional interface of a wake.Host.
type owned interface {
	// Owner returns the user as whom the function runs.
	Owner() uint32
}

// overlayState makes a directory among the function's own files show its part of the state too.
func (v *view) overlayState(n *node) error {
	p := n.path()
	if v.state.dir == "" || !n.attr.Mode.IsDir() || !within(p, wake.FilesDir) {
		return nil
	}
	if err := v.checkState(); err != nil {
		return v.abort(err)
	}

	o := &overlay{own: map[string]bool{}, rest: v.state.dir + strings.TrimPrefix(p, wake.FilesDir)}
	entries, err := v.context().ReadDir(p)
	if err != nil {
		return err
	}
	for _, e := range entries {
		o.own[e.Name()] = true
	}
	n.overlay = o
	return nil
}

// preferCopy makes a name in a directory stand for the copy of that own file, if there is one.
func (v *view) preferCopy(dir *node, name string) {
	o := dir.overlay
	if o == nil || !o.own[name] {
		return
	}
	p := path.Join(o.rest, name)
	if a, err := v.call.Host.Stat(p, false); err == nil && a.Mode.IsRegular() {
		delete(o.own, name)
		v.state.copies = append(v.state.copies, p)
	}
}

// copyUp moves a node from the function's own files to the state directory, before the program
// changes it. It does nothing for other nodes.
func (v *view) copyUp(n *node) error {
	if len(n.names) != 1 || !n.attr.Mode.IsRegular() {
		return nil
	}
	dir, name := n.names[0].dir, n.names[0].name
	if dir.overlay == nil || !dir.overlay.own[name] {
		return nil
	}

	c := v.context()
	text, err := c.ReadFile(n.path())
	if err == nil {
		err = errors.Join(v.countOp(), v.makeState(dir.overlay))
	}
	if err != nil {
		return err
	}
	p := path.Join(dir.overlay.rest, name)
	if err := errors.Join(c.WriteFile(p, text), c.Chmod(p, n.attr.Mode.Perm())); err != nil {
		return err
	}

	delete(dir.overlay.own, name)
	v.noteCreated(n)
	return nil
}

// checkState returns an error unless only the function's user can use the state directory. An
// interpreter loads modules from beside its script, so whoever could write there could run code.
func (v *view) checkState() error {
	if v.state.checked {
		return nil
	}

	a, err := v.call.Host.Stat(v.state.dir, false)
	host, knowsOwner := v.call.Host.(owned)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return errorf(err, "cannot use %q as Cmd.State: %v; choose a folder that the function may write", v.state.dir, err)
	case !a.Mode.IsDir() || a.Mode.Perm()&0o077 != 0 || knowsOwner && a.UID != host.Owner():
		return errorf(fs.ErrPermission, "%q holds the program's state, so it must be a folder of the function's "+
			"user with mode 700; change it with chown and chmod, or choose another", v.state.dir)
	}
	v.state.checked = true
	return nil
}

// makeState creates the directory of the state that belongs to an overlay.
func (v *view) makeState(o *overlay) error {
	c := v.context()
	if !c.Exists(v.state.dir) {
		err := c.MkdirAll(v.state.dir)
		if err == nil {
			err = c.Chmod(v.state.dir, 0o700)
		}
		if err != nil {
			return v.abort(errorf(err, "it writes beside its script, which is kept in Cmd.State: %v; "+
				"choose a folder that the function may write", err))
		}
	}
	return c.MkdirAll(o.rest)
}

func (v *view) inState(p string) bool { return v.state.dir != "" && within(p, v.state.dir) }

// noteCreated records a new file, if it is in the state directory.
func (v *view) noteCreated(n *node) {
	if v.inState(n.path()) {
		v.state.created = append(v.state.created, n)
	}
}

// keptInState returns the paths of the new files that are still in the state directory.
func (v *view) keptInState() (paths []string) {
	for _, n := range v.state.created {
		if p := n.path(); v.inState(p) {
			paths = append(paths, p)
		}
	}
	return paths
}
