package command

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// This file applies wake.Cmd.From. What a program writes derives from those sources. A file that it
// extends, or reads and then replaces, derives from its earlier content too: otherwise the last
// upload would decide who reads a table of all. The Host then closes the results to those who
// cannot read the other files that the program has read.

// holdSources must be called before a file or directory loses its name or its content, since
// results get their permissions only when the program has ended. n may be nil.
func (v *view) holdSources(n *node) error {
	v.closeParked(n)

	if n == nil || len(v.from) == 0 {
		return nil
	}

	p := n.path()
	sources := slices.DeleteFunc(slices.Clone(v.from), func(source string) bool { return !script.Within(source, p) })
	if n.read && !n.created && !v.layers.InState(p) {
		sources = append(sources, p)
	}
	for _, source := range sources {
		if v.held[source] {
			continue
		}
		err := v.call.Host.HoldSource(source)
		if errors.Is(err, fs.ErrNotExist) { // inherit reports that, unless it is the result itself
			continue
		}
		if err != nil {
			return err
		}
		v.held[source] = true
	}
	return nil
}

// noteSource is called for each open of a file. Reads do not tell, since the kernel may have the
// pages from a write. An open with O_RDWR often precedes a truncation, so it counts only with a
// read. The program itself belongs to the function.
func (v *view) noteSource(n *node, flags uint32) error {
	switch flags & unix.O_ACCMODE {
	case unix.O_WRONLY:
		return nil
	case unix.O_RDWR:
		n.mayBeRead = true
		if !n.read && !n.written {
			return nil
		}
	}
	if n.isSource || n.program || n.attr.Size == 0 || n.created && script.Within(n.path(), wake.WorkDir) {
		return nil
	}
	n.isSource = true
	return v.call.Host.NoteRead(n.file, n.path())
}

// sourcesOf returns the sources of a file that the program has written.
func (v *view) sourcesOf(n *node) []string {
	p := n.path()
	keepsEarlier := !n.created || v.held[p]
	if keepsEarlier && !slices.Contains(v.from, p) {
		return append([]string{p}, v.from...)
	}
	return v.from
}

// recreate empties an earlier result as wake.Context.CreateFrom does. That replaces the file if it
// has other names, or if a user who must not read the result could have it open.
func (v *view) recreate(n *node) error {
	if err := errors.Join(v.holdSources(n), v.recallMode(n)); err != nil {
		return v.abort(err)
	}

	flag := n.flag
	v.detach(n)
	w, err := v.context().CreateFrom(n.path(), v.from...)
	if err == nil {
		err = w.Close()
	}
	if err == nil && flag != 0 {
		err = v.reopen(n, flag)
	}
	delete(v.byIno, n.attr.Ino)
	n.created = true
	return v.abort(err)
}

func (v *view) context() *wake.Context { return wake.NewContext(v.call.Host, wake.Invocation{}) }

// finish closes what the kernel has not released, and applies wake.Cmd.From.
func (v *view) finish() {
	if v.call.Host != nil {
		defer v.call.Host.EndProgram()
	}

	var results []*node
	for _, n := range v.nodes[1:] {
		v.detach(n)
		if v.failed {
			continue
		}

		v.lost(n, "change", v.applyPending(n))
		v.lost(n, "mark", v.guards.Finish(n.fileID(), n.place(), &n.attr))
		if v.isResult(n) {
			results = append(results, n)
		}
	}

	// Many results share one look at their sources, and another at the end.
	isShared := len(results) > 2
	if isShared {
		v.renewSources()
	}
	v.inheritAll(results)
	if isShared && v.renewSources() {
		v.inheritAll(results)
	}

	for _, n := range slices.Backward(v.nodes[1:]) { // a directory may close itself to its owner
		if n.chosen != (wake.Change{}) && !v.failed {
			v.lost(n, "change", v.applyChosen(n, v.isResult(n)))
		}
	}
}

func (v *view) isResult(n *node) bool {
	return len(v.from) > 0 && (n.written || n.created) && n.path() != "" && !v.layers.InState(n.path())
}

// renewSources holds the sources that still have their names, and reports whether the permissions
// of one have changed since the last time.
func (v *view) renewSources() (changed bool) {
	for _, source := range v.from {
		if !v.held[source] && !script.Within(source, wake.WorkDir) {
			differs, _ := v.call.Host.RenewSource(source) // inherit meets the error too
			changed = changed || differs
		}
	}
	return changed
}

func (v *view) inheritAll(results []*node) {
	for _, n := range results {
		if v.failed {
			return
		}
		if err := v.inherit(n); err != nil {
			_ = v.abort(fmt.Errorf("give %s the permissions of its sources: %w", n.path(), err))
		}
	}
}

// inherit gives a result the owner and permissions of its sources. A symbolic link gets the owner
// of the first: functions follow a link of root's anywhere, and whoever owns its directory can move
// it.
func (v *view) inherit(n *node) error {
	if n.attr.Mode&fs.ModeSymlink == 0 {
		if err := v.context().Inherit(n.path(), v.sourcesOf(n)...); err != nil {
			return err
		}
		return v.withhold(n)
	}

	i := slices.IndexFunc(v.from, v.scope.givens.exists)
	if i < 0 {
		return nil
	}
	source := v.scope.givens.attrs[v.from[i]]
	err := v.call.Host.Lchown(n.path(), source.UID, source.GID)
	if errors.Is(err, fs.ErrPermission) { // only root can give it away
		return nil
	}
	return err
}
