package host

import (
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/command/overlay"
	"github.com/wakefs/wakefs/triggers/script"
)

// An Effect says what a second call for the same file would do to the changes of a call. The values
// are in ascending order.
type Effect uint8

// The effects. A converter may compare with its earlier result, and a table may be named after the
// files that go into it, so only a second call for the same result tells these two apart.
const (
	Repeats     Effect = iota // it would make the same changes again
	LooksForOwn               // the call has missed a result with its file's name, and has made one
	RewritesOwn               // the call has read and rewritten such a result
	AddsUp                    // the call has appended, or has read and rewritten another file
)

// Effect returns the effect of a call that has ended. A log in the function's own state does not
// count, and neither do the settings and caches of its programs. A file that the call also reads is
// a table, unless its name says that it is a log. Elsewhere, only that name makes a log, and only
// beside a result of the call's file: without one, the lines are what the function is for.
func (h *Host) Effect() (effect Effect) {
	for _, out := range h.outputs.list {
		if out.exists() && !slices.ContainsFunc(out.paths, h.isProgramCache) {
			effect = max(effect, h.effectOn(out))
		}
	}
	return effect
}

func (h *Host) effectOn(out *output) Effect {
	wasRead := h.hasReadEarlier(out)
	if out.isLog || !out.isFresh {
		isNamedLog := strings.EqualFold(path.Ext(out.name()), ".log")
		isStateLog := (isNamedLog || !wasRead && !out.isReadBack) && slices.ContainsFunc(out.paths, h.inState)
		if isStateLog || isNamedLog && h.hasConverted() {
			return Repeats
		}
		return AddsUp
	}

	wasMissing := slices.ContainsFunc(out.paths, func(name string) bool { return h.inputs.missing[name] })
	switch {
	case !wasRead && !wasMissing:
		return Repeats
	case !slices.ContainsFunc(out.paths, h.isOwnResult):
		return AddsUp
	case wasRead:
		return RewritesOwn
	}
	return LooksForOwn
}

// isOwnResult reports whether a path is named after one of the call's files.
func (h *Host) isOwnResult(name string) bool {
	return !h.isEventFile(name) && len(h.namesakes(name, nil)) > 0
}

// hasConverted reports whether the call has written a result anew that is named after its file.
func (h *Host) hasConverted() bool {
	return slices.ContainsFunc(h.outputs.list, func(out *output) bool {
		isResult := out.exists() && out.isFresh && !out.isLog && !slices.ContainsFunc(out.paths, h.inState)
		return isResult && slices.ContainsFunc(out.paths, h.isOwnResult)
	})
}

// hasReadEarlier reports whether the call has read what an output replaces.
func (h *Host) hasReadEarlier(out *output) bool {
	return h.inputs.inodes[out.ino] || slices.ContainsFunc(out.paths, func(name string) bool {
		return h.inputs.inodes[h.outputs.earlier[name]]
	})
}

// keepsTableInState reports whether the call has read and changed a file of its state.
func (h *Host) keepsTableInState() bool {
	return slices.ContainsFunc(h.outputs.list, func(out *output) bool {
		isState := slices.ContainsFunc(out.paths, h.inState) && !slices.ContainsFunc(out.paths, h.isProgramCache)
		return isState && out.exists() && h.hasReadEarlier(out)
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
