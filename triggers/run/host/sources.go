package host

import (
	"maps"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// namedSources has the source that a call has named for each result, for the result's fs.Origin.
type namedSources struct {
	of     map[fs.Ino]fs.Ino // also of the files in the work folder
	events map[string]bool   // the paths of the call's files; nil until they are needed
}

// Sources returns the sources for the call's fs.Ack, or nil if there are none.
func (h *Host) Sources() *fs.Sources {
	var list fs.Sources
	for _, result := range slices.Sorted(maps.Keys(h.named.of)) {
		if result < workInoBase {
			list = append(list, fs.Source{Result: result, From: h.named.of[result]})
		}
	}
	if list == nil {
		return nil
	}
	return &list
}

// chooseSource returns the one of a result's sources that its origin names: the first that is the
// file of an event, or else the first other than the result. It returns 0 if there is none, and for
// the file of the only event, which the metadata assumes.
func (h *Host) chooseSource(result string, from []string) fs.Ino {
	if i := slices.IndexFunc(from, h.isEventFile); i >= 0 {
		if len(h.work.events) == 1 {
			return 0
		}
		return h.sourceIno(from[i])
	}

	for _, name := range from {
		if name == result {
			continue
		}
		if ino := h.sourceIno(name); ino != 0 {
			return ino
		}
	}
	return 0
}

// isEventFile reports whether one of the call's events is for a path.
func (h *Host) isEventFile(name string) bool {
	if len(h.work.events) <= 1 {
		return slices.Contains(h.work.events, name)
	}

	if h.named.events == nil {
		for _, p := range h.work.events {
			put(&h.named.events, p, true)
		}
	}
	return h.named.events[name]
}

// sourceIno returns the file that a source stands for, or 0.
func (h *Host) sourceIno(name string) fs.Ino {
	if held := h.held[name]; len(held) > 0 {
		return held[0].file.Ino
	}
	if h.inWork(name) {
		return h.named.of[h.inoAt(name)]
	}
	return h.inoAt(name)
}

// noteSource notes what chooseSource has returned for the file at name.
func (h *Host) noteSource(name string, source fs.Ino) {
	if source == 0 && len(h.named.of) == 0 {
		return
	}

	result := h.inoAt(name)
	if source == 0 || result == 0 {
		delete(h.named.of, result)
		return
	}
	if h.named.of == nil {
		h.named.of = map[fs.Ino]fs.Ino{}
	}
	h.named.of[result] = source
}

// inoAt returns the inode at a path, or 0 if it has none that can be found. Making the result looks
// at the same paths, and reports their errors.
func (h *Host) inoAt(name string) fs.Ino {
	if h.own.has(name) {
		return 0
	}
	if h.inWork(name) {
		if a, err := h.workFiles().Stat(name, true); err == nil {
			return fs.Ino(a.Ino)
		}
		return 0
	}
	if a, err := h.paths.Resolve(h.ctx, name, true); err == nil {
		return a.Ino
	}
	return 0
}
