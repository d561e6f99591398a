package command

import (
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/internal/sandboxinit"
	"github.com/wakefs/wakefs/triggers/terminal"
	"github.com/wakefs/wakefs/triggers/wake"
)

// A file of an overlay's lower layer that the program changes is first copied to the Host. The copy
// hides it until a version has another content for that file. So does a line in goneFile, for a
// name that a command line has removed.

// goneFile is the name of that file in the state directory.
const goneFile = "/.removed"

// preferCopy makes a name of the lower layer stand for that name in the Host, if the program has
// changed or removed it before.
func (v *view) preferCopy(dir *node, name string) error {
	o := dir.overlay
	if o == nil || !o.own[name] {
		return nil
	}

	e, p := o.lower[name], path.Join(o.rest, name)
	a, err := v.call.Host.Stat(p, false)
	exists := err == nil
	if !exists && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, wake.ErrNotDir) {
		return err
	}

	hasContent := e.Kind == "" || e.Kind == terminal.Copy || e.Kind == terminal.Program
	if exists && hasContent && a.Mode.IsRegular() {
		return v.preferCurrentCopy(dir, name)
	}
	isGone, err := v.isGone(dir, name)
	if isGone || exists && !hasContent && !sandboxinit.ModeOf(e).IsDir() {
		delete(o.own, name)
	}
	return err
}

func (v *view) preferCurrentCopy(dir *node, name string) error {
	p := path.Join(dir.overlay.rest, name)
	outdated, err := v.isOutdated(dir, name)
	if err != nil {
		return err
	}
	if outdated {
		v.state.outdated = append(v.state.outdated, p)
		return nil
	}

	delete(dir.overlay.own, name)
	v.state.copies = append(v.state.copies, p)
	return nil
}

// lowerContent returns the content of a file of the lower layer, or the names in a directory.
func (v *view) lowerContent(dir *node, name string) ([]byte, error) {
	e, p := dir.overlay.lower[name], path.Join(dir.path(), name)
	if e.Kind != "" && e.Kind != terminal.Folder {
		return []byte(e.Data), nil
	}
	if e.Kind == "" {
		if text, err := v.context().ReadFile(p); !errors.Is(err, wake.ErrIsDir) {
			return text, err
		}
	}
	names, err := v.lowerLayer(p)
	return fmt.Appendf(nil, "%q", slices.Sorted(maps.Keys(names))), err
}

// originXattr names the attribute with the digest of the own file from which a copy was made. The
// copy's directory has it, because programs replace the files that they change.
func originXattr(name string) string { return "user.wakefs.origin." + digest([]byte(name)) }

func digest(b []byte) string { return fmt.Sprintf("%.12x", sha256.Sum256(b)) }

// isOutdated reports whether the copy of an own file was made from another content. A file of
// unknown origin is not: it may be all the state that the program has.
func (v *view) isOutdated(dir *node, name string) (bool, error) {
	origin, err := v.context().GetXattr(dir.overlay.rest, originXattr(name))
	if errors.Is(err, wake.ErrNoXattr) {
		return false, nil
	}
	if err != nil {
		return false, err
	}

	text, err := v.lowerContent(dir, name)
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

// copyUp moves a file from the lower layer to the Host, before the program changes it. It does
// nothing for other nodes.
func (v *view) copyUp(n *node) error {
	e := n.lowerEntry()
	if e == nil || !n.attr.Mode.IsRegular() {
		return nil
	}
	if e.Kind == terminal.Awaited {
		return v.refuseReading(n)
	}

	dir, name := n.names[0].dir, n.names[0].name
	text, err := v.lowerContent(dir, name)
	if err == nil {
		err = errors.Join(v.countOp(), v.makeRest(dir.overlay))
	}
	if err != nil {
		return err
	}

	c := v.context()
	p := path.Join(dir.overlay.rest, name)
	if err := v.setAside(p); err != nil {
		return err
	}
	if err := c.WriteFile(p, text); err != nil {
		return err
	}
	if e.IsMissing() {
		n.created, n.written = true, true
		v.state.extended = append(v.state.extended, n)
	} else {
		err = errors.Join(c.SetXattr(dir.overlay.rest, originXattr(name), []byte(digest(text))), c.Chmod(p, n.attr.Mode.Perm()))
	}

	delete(dir.overlay.own, name)
	v.noteCreated(n)
	return err
}

// removeLowerDir removes a directory of the lower layer, if the program sees nothing in it.
func (v *view) removeLowerDir(dir *node, name string) error {
	n := dir.children[name]
	if n.guard != nil {
		return v.refuseReading(n)
	}
	for _, child := range slices.Collect(maps.Keys(n.overlay.own)) {
		if err := v.preferCopy(n, child); err != nil {
			return err
		}
	}
	if len(n.overlay.own) > 0 {
		return wake.ErrNotEmpty
	}

	if err := v.call.Host.Remove(n.overlay.rest); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	delete(dir.overlay.own, name)
	return nil
}

// goneLine returns the line of goneFile for a name of the lower layer.
func (v *view) goneLine(dir *node, name string) (string, error) {
	text, err := v.lowerContent(dir, name)
	return digest(fmt.Appendf(text, "\x00%s/%s", dir.path(), name)) + "\n", err
}

func (v *view) isGone(dir *node, name string) (bool, error) {
	if len(v.state.gone) == 0 {
		return false, nil
	}
	line, err := v.goneLine(dir, name)
	return v.state.gone[line], err
}

func (v *view) readGone() error {
	if v.typed == nil {
		return nil
	}
	text, err := v.context().ReadFile(v.state.dir + goneFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for line := range strings.Lines(string(text)) {
		v.state.gone[line] = true
	}
	return err
}

// noteGone records that later calls must not get what the lower layer has for a name, if anything.
// The program has made its change by then, so an error fails the command.
func (v *view) noteGone(dir *node, name string) error {
	if v.typed == nil || dir.overlay == nil || dir.overlay.lower[name] == nil {
		return nil
	}
	line, err := v.goneLine(dir, name)
	if err != nil || v.state.gone[line] {
		return v.abort(err)
	}
	if err := v.makeState(); err != nil {
		return err
	}

	v.state.gone[line] = true
	w, err := v.context().Append(v.state.dir + goneFile)
	if err == nil {
		_, err = w.Write([]byte(line))
		err = errors.Join(err, w.Close())
	}
	return v.abort(err)
}
