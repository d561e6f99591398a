package command

import (
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

// Scripts keep logs, counters and databases beside themselves. The function's own files are
// read-only, so with wake.Cmd.State every other name in wake.FilesDir stands for that name in the
// state directory. A node then has its path in the Host, which is not the one that the program
// uses. An own file that the program changes is first copied there, and the copy hides it until a
// version has another content for that file.

// state is the state directory of a program.
type state struct {
	dir      string   // empty if there is none
	checked  bool     // it is missing, or was found to be private
	created  []*node  // by this program
	copies   []string // the copies that the program got in place of own files
	outdated []string // the copies that it did not get, because their own files have changed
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

// preferCopy makes a name in a directory stand for the copy of that own file, if there is one and
// it is not outdated.
func (v *view) preferCopy(dir *node, name string) error {
	o := dir.overlay
	if o == nil || !o.own[name] {
		return nil
	}

	p := path.Join(o.rest, name)
	a, err := v.call.Host.Stat(p, false)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, wake.ErrNotDir) {
		return nil
	}
	if err != nil || !a.Mode.IsRegular() {
		return err
	}

	outdated, err := v.isOutdated(dir, name)
	if err != nil {
		return err
	}
	if outdated {
		v.state.outdated = append(v.state.outdated, p)
		return nil
	}

	delete(o.own, name)
	v.state.copies = append(v.state.copies, p)
	return nil
}

// originXattr names the attribute with the digest of the own file from which a copy was made. The
// copy's directory has it, because programs replace the files that they change.
func originXattr(name string) string { return "user.wakefs.origin." + digest([]byte(name)) }

func digest(b []byte) string { return fmt.Sprintf("%.12x", sha256.Sum256(b)) }

// isOutdated reports whether the copy of an own file was made from another content. A file of
// unknown origin is not: it may be all the state that the program has.
func (v *view) isOutdated(dir *node, name string) (bool, error) {
	c := v.context()
	origin, err := c.GetXattr(dir.overlay.rest, originXattr(name))
	if errors.Is(err, wake.ErrNoXattr) {
		return false, nil
	}
	if err != nil {
		return false, err
	}

	text, err := c.ReadFile(dir.below(name))
	if errors.Is(err, wake.ErrIsDir) {
		return true, nil
	}
	return digest(text) != string(origin), err
}

// setAside renames the outdated copy at p, if there is one.
func (v *view) setAside(p string) error {
	i := slices.Index(v.state.outdated, p)
	if i < 0 {
		return nil
	}

	v.state.outdated[i] = p + ".replaced-" + strings.ToLower(rand.Text()[:10])
	return v.call.Host.Rename(p, v.state.outdated[i])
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
	if err := v.setAside(p); err != nil {
		return err
	}
	if err := c.SetXattr(dir.overlay.rest, originXattr(name), []byte(digest(text))); err != nil {
		return err
	}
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
