package command

import (
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/command/internal/sandboxinit"
	"github.com/wakefs/wakefs/triggers/command/overlay"
	"github.com/wakefs/wakefs/triggers/command/terminal"
	"github.com/wakefs/wakefs/triggers/wake"
)

// This file translates between the view's nodes and the paths of package overlay.

func (n *node) fileID() overlay.FileID { return overlay.FileID(n.id) }

// seenAs returns the path by which the program has reached a name in a directory.
func (n *node) seenAs(name string) string {
	if len(n.names) == 0 || n.standsFor != "" {
		return n.standsFor + "/" + name
	}
	return n.names[0].dir.seenAs(n.names[0].name) + "/" + name
}

func (n *node) placeOf(name string) overlay.Place {
	return overlay.Place{Dir: n.path(), Name: name, DirID: n.fileID(), Seen: n.seenAs(name)}
}

// place returns the zero Place for a node without a name.
func (n *node) place() overlay.Place {
	if len(n.names) == 0 {
		return overlay.Place{}
	}
	return n.names[0].dir.placeOf(n.names[0].name)
}

func (n *node) isLayered() bool { return n.layers.IsLayered(n.path()) }

// lowerEntry returns what the lower layer has for a node, if the program still gets that.
func (n *node) lowerEntry() *terminal.Entry {
	if len(n.names) != 1 {
		return nil
	}
	return n.layers.Lower(n.names[0].dir.path(), n.names[0].name)
}

// enter gives a new node its layers, if it is a directory.
func (v *view) enter(n *node) error {
	if !n.attr.Mode.IsDir() {
		return nil
	}
	return v.abort(v.layers.Enter(n.path()))
}

// enterFixed is enter for a node that was added before the view could use its Host.
func (v *view) enterFixed(n *node) error {
	if !v.ids.isFixed(n.id) || n.mountPoint || v.typed == nil || len(v.typed.places) == 0 {
		return nil
	}
	return v.enter(n)
}

// addRecorded returns a new node for an entry of the record.
func (v *view) addRecorded(dir *node, name string, e *terminal.Entry) (*node, error) {
	n := v.add(dir, name, v.emptyDir())
	n.attr.Mode, n.attr.Nlink, n.visible = sandboxinit.ModeOf(e), 1, true
	n.inResults = dir.inResults || (dir == v.root() && "/"+name == overlay.ResultsDir)

	switch {
	case e.Kind == terminal.Link:
		n.mountPoint, n.visible, n.target = true, false, e.Data
	case n.attr.Mode.IsRegular():
		n.attr.Size, n.attr.ModTime = max(e.Size, int64(len(e.Data))), time.Unix(e.ModTime, 0)
	}
	if modified, ok := v.layers.ModTime(dir.path(), name); ok {
		n.attr.ModTime, n.attr.ChangeTime = modified, modified
	}

	if e.IsMissing() {
		v.guards.Set(n.fileID(), v.guards.ForMissing(dir.placeOf(name), e))
		return n, nil
	}
	return n, v.enter(n)
}

// recordedFile is an open copy of the record.
type recordedFile struct{ *strings.Reader }

func (recordedFile) WriteAt([]byte, int64) (int, error) { return 0, wake.ErrReadOnly }
func (recordedFile) Close() error                       { return nil }

// copyUp moves a file from the lower layer to the Host, before the program changes it. It does
// nothing for other nodes.
func (v *view) copyUp(n *node) error {
	e := n.lowerEntry()
	if e == nil || !n.attr.Mode.IsRegular() {
		return nil
	}
	if err := v.countOp(); err != nil {
		return err
	}
	if err := v.layers.CopyUp(n.names[0].dir.path(), n.names[0].name, n.attr.Mode.Perm()); err != nil {
		return err
	}

	if e.IsMissing() {
		n.created, n.written = true, true
	}
	v.newFiles = append(v.newFiles, n)
	return nil
}

// checkRead fails the command if it may not have the content of a node.
func (v *view) checkRead(n *node) error { return v.abort(v.guards.CheckRead(n.fileID())) }

// noteRead records that the program has read a file or listed a directory.
func (v *view) noteRead(n *node) {
	if !n.created && v.guards.Exposed().IsZero() {
		v.guards.NoteRead(n.path())
	}
}
