package host

import (
	"context"
	"path"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/triggers/run/gate"
	"github.com/wakefs/wakefs/triggers/script"
)

// No call opens, moves or removes the file of its arrival while that has a writer. A call for a
// rule with `ready` keeps off other files too:
//
//	                   with a writer     unfinished
//	read, move, link   waits             waits
//	remove, replace    waits             goes on
//
// Some files may never become whole, so they are read and moved as they are; see Tolerates.

// whole is the state of these checks. With the zero value, a call may touch any file.
type whole struct {
	ready  bool
	inodes map[fs.Ino]bool // the files that have arrived
	paths  map[string]bool // their names, which may have other files by now
	// Listings omit the files that were created after this time and are not whole; 0: none. Beside
	// a steady stream of uploads, a call that reads a whole folder would otherwise never succeed.
	hideAfter int64
	found     *gate.Obstacle

	hasUnit bool
	stages  fs.StageQuery   // without a Result
	current map[fs.Ino]bool // the files for which it has found nothing to wait for
}

// Admit applies the checks to a queued call.
func (h *Host) Admit(call []fs.Invocation, pass *gate.Pass) {
	w := &h.whole
	w.ready = pass.Ready
	w.inodes = make(map[fs.Ino]bool)
	w.paths = make(map[string]bool)

	w.stages, w.hasUnit = pass.Stages, pass.HasUnit

	for i := range call {
		w.stages.Readers = append(w.stages.Readers, call[i].ID)
		e := &call[i].Event
		put(&h.inputs.eventInos, e.Path, e.Ino)
		if e.Type != fs.EventArrive {
			continue
		}
		w.inodes[e.Ino] = true
		w.paths[e.Path] = true
		if pass.Ready && pass.Waited {
			w.hideAfter = max(w.hideAfter, e.Time)
		}
	}
}

// Obstacle returns the file that the call was kept from, or nil. The call must then be discarded,
// whatever it has made of the error.
func (h *Host) Obstacle() *gate.Obstacle { return h.whole.found }

// Resolve finds a file that the function is going to read.
func (h *Host) Resolve(name string) (fs.Attr, error) {
	return h.paths.resolveFor(h.ctx, read, name, true)
}

func (w *whole) owns(name string, ino fs.Ino) bool { return w.inodes[ino] || w.paths[name] }

// stop records an obstacle, and returns the error that the function gets.
func (w *whole) stop(o *gate.Obstacle) error {
	if w.found == nil {
		w.found = o
	}
	return fs.E("open", fs.KindWouldBlock, o.Path, nil)
}

// A check returns an error if the call must keep off a file. a comes from the view's GetAttr.
type check func(name string, a *fs.Attr) error

// mayDestroy is the check for a file whose content the call discards.
func (h *Host) mayDestroy(name string, a *fs.Attr) error {
	if !a.Writing {
		return nil
	}
	return h.whole.stop(&gate.Obstacle{Path: name, Ino: a.Ino})
}

// mayUse is the check for a file whose content the call reads or passes on.
func (h *Host) mayUse(name string, a *fs.Attr) error {
	if h.whole.owns(name, a.Ino) { // the gate has decided about its mark
		return h.mayDestroy(name, a)
	}
	if err := h.checkCurrent(name, a); err != nil || !h.whole.ready {
		return err
	}

	obstacle, err := gate.View{Speculation: h.spec, Outside: h.meta}.Inspect(h.ctx, name, a)
	if obstacle == nil || h.Tolerates(a, obstacle) {
		return err
	}
	return h.whole.stop(obstacle)
}

// checkCurrent keeps the call from a result that is about to be replaced, and that of a unit also
// from a folder with an outdated result (fs/stage.go). Once the call has read the file, a
// replacement makes it conflict.
func (h *Host) checkCurrent(name string, a *fs.Attr) error {
	w := &h.whole
	_, isEventFile := h.inputs.eventInos[name]
	isConcerned := (a.IsRegular() && !isEventFile) || (a.IsDir() && w.hasUnit)
	if len(w.stages.Upstream) == 0 || w.current[a.Ino] || !isConcerned {
		return nil
	}

	if o := h.awaited(a.Ino); o != nil {
		o.Path = name
		return w.stop(o)
	}
	put(&w.current, a.Ino, true)
	return nil
}

// RecheckUnit is for the end of a run. If work on the parts of its unit has begun since the call
// was admitted, the call may have missed a result, and gets an Obstacle.
func (h *Host) RecheckUnit() {
	if w := &h.whole; w.hasUnit && w.found == nil && len(w.stages.Upstream) > 0 {
		w.found = h.awaited(0)
	}
}

// awaited asks for fs.StageQuery.Result. An error is an obstacle too, since the function might go
// on without the file.
func (h *Host) awaited(result fs.Ino) *gate.Obstacle {
	q := h.whole.stages
	q.Result = result
	if e, err := h.meta.Awaited(h.ctx, &q); e.ID != 0 || err != nil {
		return &gate.Obstacle{Ino: result, Awaited: &e}
	}
	return nil
}

// Tolerates reports whether a file that is not whole holds up nothing, unless a rule or a need
// names it. A log or an SQLite database may stay open for good, and its writer is often ended by a
// signal. Nobody will complete an unfinished file with a temporary name.
func (h *Host) Tolerates(a *fs.Attr, o *gate.Obstacle) bool {
	isLeftOver := o.Unfinished != "" && (strings.EqualFold(path.Ext(o.Path), ".log") || script.IsTemporary(o.Path))
	return isLeftOver || h.staysOpen(o.Path, a)
}

// staysOpen reports whether a file is a log, or part of an SQLite database.
func (h *Host) staysOpen(name string, a *fs.Attr) bool {
	if a.Appended && a.Writing {
		return true
	}
	for _, suffix := range []string{"-wal", "-shm", "-journal"} {
		if strings.HasSuffix(name, suffix) {
			return true
		}
	}

	head := make([]byte, len(sqliteMagic))
	_, _ = h.c.ReadCommitted(h.ctx, a.Ino, head) // what cannot be read is no database
	return string(head) == sqliteMagic
}

// checkFile applies a check to a file that a lookup has found.
func (h *Host) checkFile(name string, found *fs.Attr, may check) error {
	concerned := h.whole.ready || h.whole.owns(name, found.Ino)
	if !concerned || !found.IsRegular() {
		return nil
	}

	a, err := h.spec.GetAttr(h.ctx, found.Ino)
	if err != nil {
		return err
	}
	return may(name, &a)
}

// checkName applies a check to the file that has a name, if there is one.
func (h *Host) checkName(name string, dir fs.Ino, base string, may check) error {
	if !h.whole.ready && !h.whole.paths[name] {
		return nil
	}

	a, err := h.c.Lookup(h.ctx, dir, base)
	if fs.KindOf(err) == fs.KindNotFound {
		return nil
	}
	if err != nil {
		return err
	}
	return h.checkFile(name, &a, may)
}

// openWhole opens an existing file, unless the call must keep off it.
func (h *Host) openWhole(name string, found *fs.Attr, flags client.OpenFlags) (*client.Handle, fs.Attr, error) {
	if flags&client.Truncate != 0 {
		if err := h.checkFile(name, found, h.mayDestroy); err != nil {
			return nil, *found, err
		}
	}

	handle, a, err := h.c.Open(h.ctx, &h.cred, found.Ino, flags)
	onlyWritesOther := flags&client.Read == 0 && !h.whole.owns(name, a.Ino)
	if err != nil || onlyWritesOther {
		return handle, a, err
	}

	if err := h.mayUse(name, &a); err != nil {
		_ = handle.Release(h.ctx) // it has written nothing
		return nil, a, err
	}
	return handle, a, nil
}

// listWhole lists a directory without the files that whole.hideAfter selects.
func (h *Host) listWhole(dir fs.Ino, after string, limit int) (list []fs.Dirent, err error) {
	if h.whole.hideAfter == 0 {
		return h.spec.ReadDir(h.ctx, dir, after, limit)
	}

	// The call must not conflict with the writes to a file that it is not shown.
	aside := gate.View{Speculation: h.meta.Speculate(fs.SpeculateOptions{Cred: h.cred}), Outside: h.meta}
	defer func() { _ = aside.Close(context.WithoutCancel(h.ctx)) }() // otherwise the leader evicts it

	for entry, err := range fs.Entries(h.ctx, h.spec, dir, after) {
		if err != nil || len(list) == limit {
			return list, err
		}

		hidden, err := h.hides(aside, entry)
		if err != nil {
			return nil, err
		}
		if !hidden {
			list = append(list, *entry)
		}
	}
	return list, nil
}

func (h *Host) hides(view gate.View, entry *fs.Dirent) (bool, error) {
	if entry.Attr.Btime <= h.whole.hideAfter || entry.Attr.Appended {
		return false, nil
	}
	f, err := view.Follow(h.ctx, entry.Name, entry.Attr.Ino)
	return f.Obstacle != nil, err
}
