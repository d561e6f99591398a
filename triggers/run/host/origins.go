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
	o, err := h.originAt(trail)
	return []origin{o}, toScript(err)
}

// originAt returns the origin of the file at the end of a trail.
func (h *Host) originAt(trail Trail) (o origin, err error) {
	if o.file, err = h.withACL(trail.End()); err != nil {
		return o, err
	}
	o.dirs, err = h.dirInodes(trail[:len(trail)-1])
	return o, err
}

func (h *Host) dirInodes(dirs Trail) ([]result.Inode, error) {
	inodes := make([]result.Inode, len(dirs))
	for i := range dirs {
		var err error
		if inodes[i], err = h.dirInode(&dirs[i]); err != nil {
			return nil, err
		}
	}
	return inodes, nil
}

// HoldSource makes results derive from the file at name as it is now, until EndProgram. The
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
	return chainsOf(origins, len(to), func(i int) fs.Ino { return to[i].Ino }), nil
}

// chainsOf returns the barriers of sources for a result that has depth directories above it, whose
// numbers dirAt returns, from the root down.
func chainsOf(origins []origin, depth int, dirAt func(int) fs.Ino) (chains [][]result.Inode) {
	for _, o := range origins {
		shared := 0
		for shared < min(len(o.dirs), depth) && o.dirs[shared].Ino == dirAt(shared) {
			shared++
		}
		chains = append(chains, append([]result.Inode{o.file}, o.dirs[shared:]...))
	}
	return chains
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
