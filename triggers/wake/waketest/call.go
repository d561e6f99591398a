package waketest

import (
	"fmt"
	"io/fs"
	"maps"
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs/glob"
	"github.com/wakefs/wakefs/triggers/internal/memfs"
	"github.com/wakefs/wakefs/triggers/wake"
)

// Call runs a handler for an event, and then applies a cluster's rules for results. What the
// handler has written or moved gains no reader, and Call returns an error if the handler has
// replaced another file's result. A test reads no directives, so set [Host.Publish] and
// [Host.Overwrite] if the function has them. A call that fails keeps its changes.
func (w *World) Call(handle func(*wake.Context, wake.Event) error, e wake.Event) error {
	before := w.inodes()
	c := &call{read: map[uint64]bool{}, written: map[uint64]bool{}, named: map[uint64]bool{}}
	w.Host.setCall(c)
	err := handle(w.Context, e)
	w.Host.setCall(nil)
	if err != nil {
		return err
	}

	after := w.inodes()
	for _, name := range slices.Sorted(maps.Keys(after)) {
		ino := after[name]
		if c.written[ino] && !c.named[ino] && !withinAny(name, w.Host.Publish) {
			if err := w.Host.files.Confine(name, c.sources); err != nil {
				return err
			}
		}
		if isMoved := ino == e.Ino && ino != before[name]; c.written[ino] || isMoved {
			if err := w.claim(name, e, c, before[name], ino); err != nil {
				return err
			}
		}
	}
	return nil
}

// A call is the record of what a handler reads and writes, by inode.
type call struct {
	read    map[uint64]bool // the call has used the content that they had before
	written map[uint64]bool
	named   map[uint64]bool // they have the permissions of named sources
	sources []memfs.Source
}

// An origin is the file for which a call has made a result.
type origin struct {
	path        string
	ino, result uint64
	content     string // of the result
}

// claim records that the file at name is the result of an event's file. It has the inode now, and
// had the inode earlier.
func (w *World) claim(name string, e wake.Event, c *call, earlier, now uint64) error {
	if name == e.Path || !glob.IsNamedAfter(name, e.Path) || withinAny(name, w.Host.Overwrite) {
		return nil
	}

	rival, content := w.origins[name], w.Read(name)
	isOthers := earlier != 0 && rival.result == earlier && rival.path != e.Path && rival.ino != e.Ino
	isKept := c.read[earlier] || c.read[rival.ino] || content == rival.content
	if isOthers && !isKept {
		return fmt.Errorf("%q is the result of %q, and the result of %q would replace it; give each file's result a "+
			"name of its own, or if the function has //wake:overwrite, set waketest.Host.Overwrite", name, rival.path, e.Path)
	}
	w.origins[name] = origin{e.Path, e.Ino, now, content}
	return nil
}

// inodes returns the regular files to which the rules apply, by path.
func (w *World) inodes() map[string]uint64 {
	inodes := map[string]uint64{}
	w.eachFile(func(name string, info wake.FileInfo) {
		if !isOwn(name) {
			inodes[name] = info.Ino()
		}
	})
	return inodes
}

// isOwn reports whether a path is among the function's own files, or in its state or work folder.
func isOwn(name string) bool { return withinAny(name, []string{wake.FilesDir, wake.WorkDir, "/state"}) }

func withinAny(name string, folders []string) bool {
	return slices.ContainsFunc(folders, func(folder string) bool { return glob.Within(name, path.Clean(folder)) })
}

func (h *Host) setCall(c *call) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.call = c
}

// record runs note if a Call is under way.
func (h *Host) record(note func(*call) error) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.call == nil {
		return nil
	}
	return note(h.call)
}

// noteOpen records that the file a has been opened.
func (h *Host) noteOpen(name string, flag wake.OpenFlag, a *wake.Attr) error {
	return h.record(func(c *call) error {
		keepsEarlier := !c.written[a.Ino] && flag&wake.OpenTrunc == 0
		c.read[a.Ino] = c.read[a.Ino] || keepsEarlier
		if flag&wake.OpenWrite != 0 {
			c.written[a.Ino], c.named[a.Ino] = true, false
		}
		if flag&wake.OpenRead == 0 || !keepsEarlier || isOwn(name) {
			return nil
		}

		source, err := h.files.SourceAt(name)
		c.sources = append(c.sources, source)
		return err
	})
}

// noteNamed records that the file at name has got the permissions of named sources.
func (h *Host) noteNamed(name string) error {
	return h.record(func(c *call) error {
		a, err := h.files.Stat(name, true)
		c.named[a.Ino], c.written[a.Ino] = true, a.Mode.Type() == fs.FileMode(0)
		return err
	})
}

// guard calls move, which is a rename or a link. During a Call, the file gains no reader by it.
func (h *Host) guard(old, name string, move func(old, name string) error) error {
	isGuarded := false
	err := h.record(func(c *call) error {
		a, err := h.files.Stat(old, false)
		isGuarded = !c.written[a.Ino] || c.named[a.Ino]
		return err
	})
	if err != nil || !isGuarded || isOwn(old) || withinAny(name, h.Publish) || path.Dir(old) == path.Dir(name) {
		return move(old, name)
	}
	return h.files.Guard(old, name, move)
}
