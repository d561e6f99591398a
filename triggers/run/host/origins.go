package host

import (
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/internal/result"
)

// An origin is a source as it was at one moment. It still decides who may read a result when the
// call has removed or replaced the source.
type origin struct {
	file result.Inode
	dirs []result.Inode // from the root down
}

func (o origin) samePermissions(other origin) bool {
	same := func(a, b result.Inode) bool {
		return a.Mode == b.Mode && a.UID == b.UID && a.GID == b.GID && slices.Equal(a.ACL, b.ACL)
	}
	sameDir := func(a, b result.Inode) bool { return a.Ino == b.Ino && same(a, b) }
	return same(o.file, other.file) && slices.EqualFunc(o.dirs, other.dirs, sameDir)
}

// origins returns what a result of the file at name derives from: that file or, in the work folder,
// its sources.
func (h *Host) origins(name string) ([]origin, error) {
	if held, ok := h.held[name]; ok {
		return held, nil
	}
	if h.inWork(name) {
		return h.workOrigins(name)
	}
	if h.own.has(name) {
		file, err := h.Inode(name)
		return []origin{{file: file}}, err
	}

	trail, err := h.presentTrail(name)
	if err != nil {
		return nil, toScript(err)
	}
	var o origin
	if o.file, err = h.withACL(trail.End()); err != nil {
		return nil, toScript(err)
	}
	for i := range trail[:len(trail)-1] {
		dir, err := h.dirInode(&trail[i])
		if err != nil {
			return nil, toScript(err)
		}
		o.dirs = append(o.dirs, dir)
	}
	return []origin{o}, nil
}

// HoldSource makes results derive from the file at name as it is now, until ReleaseSources. The
// sandbox calls it before a program removes or replaces a source.
func (h *Host) HoldSource(name string) error {
	found, err := h.origins(name)
	if err != nil {
		return err
	}
	if h.held == nil {
		h.held = map[string][]origin{}
	}
	h.held[name] = found
	return nil
}

// RenewSource is HoldSource for a file that still has its name. It reports whether results would
// have got other permissions from what was held before.
func (h *Host) RenewSource(name string) (changed bool, err error) {
	before := h.held[name]
	delete(h.held, name)
	err = h.HoldSource(name)
	return !slices.EqualFunc(before, h.held[name], origin.samePermissions), err
}

// ReleaseSources ends the effect of HoldSource.
func (h *Host) ReleaseSources() { h.held = nil }

// remembered reports whether the permissions of a source are not those of the file at its path.
func (h *Host) remembered(source string) bool {
	_, held := h.held[source]
	return held || h.inWork(source)
}

// rememberedBarriers is Barriers for a source that is remembered.
func (h *Host) rememberedBarriers(source, name string) ([][]result.Inode, error) {
	origins, err := h.origins(source)
	if err != nil {
		return nil, err
	}

	to := h.trailAbove(name)
	var chains [][]result.Inode
	for _, o := range origins {
		shared := 0
		for shared < min(len(o.dirs), len(to)) && o.dirs[shared].Ino == to[shared].Ino {
			shared++
		}
		chains = append(chains, append([]result.Inode{o.file}, o.dirs[shared:]...))
	}
	return chains, nil
}

// trailAbove returns the existing directories on the way to a result.
func (h *Host) trailAbove(name string) Trail {
	to, err := h.paths.Trail(h.ctx, path.Dir(name), true)
	if fs.KindOf(err) == fs.KindNotFound {
		h.paths.missed.Below(path.Base(name)) // a long call can then share the directory
	} else if err != nil {
		return nil // no directory counts as shared; writing the result reports the error
	}
	return to
}
