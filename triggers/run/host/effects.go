package host

import (
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/command/overlay"
	"github.com/wakefs/wakefs/triggers/script"
)

// AddsUp reports whether a second call for the same file would add to the call's changes, instead
// of making them again: the call has appended to a file, or has read and rewritten a file. A log in
// the function's own state does not count, and neither do the settings and caches of its programs.
// The call must have ended.
func (h *Host) AddsUp() bool {
	return slices.ContainsFunc(h.outputs.list, func(out *output) bool {
		if !out.exists() || slices.ContainsFunc(out.paths, h.isProgramCache) {
			return false
		}

		isAppended := out.isLog || !out.isFresh
		return h.hasReadEarlier(out) || isAppended && !h.isOwnLog(out)
	})
}

// isOwnLog reports whether an output that the call has appended to is a log in the function's
// state. A table there is not, if the call delivers a result of the same name.
func (h *Host) isOwnLog(out *output) bool {
	return slices.ContainsFunc(out.paths, func(name string) bool {
		isCopy := func(other string) bool { return path.Base(other) == path.Base(name) && !h.inState(other) }
		hasCopy := func(other *output) bool { return other.exists() && slices.ContainsFunc(other.paths, isCopy) }
		return h.inState(name) && (path.Ext(name) == ".log" || !slices.ContainsFunc(h.outputs.list, hasCopy))
	})
}

// hasReadEarlier reports whether the call has read what an output replaces, or has tried to.
func (h *Host) hasReadEarlier(out *output) bool {
	return h.inputs.inodes[out.ino] || slices.ContainsFunc(out.paths, func(name string) bool {
		return h.inputs.missing[name] || h.inputs.inodes[h.outputs.earlier[name]]
	})
}

// isProgramCache reports whether a path is in a hidden folder of a program's home, such as .cache
// or .config, or in Python's cache. Programs rewrite those at each start.
func (h *Host) isProgramCache(name string) bool {
	return slices.ContainsFunc(h.inputs.states, func(state string) bool {
		below := strings.TrimPrefix(strings.TrimPrefix(name, state), overlay.HomeDir)
		isCache := strings.HasPrefix(below, "/.") || strings.Contains(below, "/__pycache__/")
		return script.Within(name, state) && isCache
	})
}
