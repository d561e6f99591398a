package host

import (
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/command/overlay"
	"github.com/wakefs/wakefs/triggers/script"
)

// An Effect says what a second call for the same file would do to the changes of a call. The values
// are in ascending order.
type Effect uint8

// The effects. A converter may compare with its earlier result, and a table may be named after the
// files that go into it, so only a second call for the same result tells these two apart.
//
// Nothing tells a converter's log from a ledger that also writes receipts. Both are served if a
// second call makes its results, and its appends are left out.
const (
	Repeats     Effect = iota // it would make the same changes again
	LooksForOwn               // the call has missed a result with its file's name, and has made one
	MayAddUp                  // it has read and rewritten such a result, or named one by a listing
	AlsoAppends               // it has converted its file, and appended to files that it has not read
	AddsUp                    // it has only appended, or has read and changed another file
)

// Effect returns the effect of a call that has ended. A log in the function's own state does not
// count, and neither do the settings and caches of its programs.
func (h *Host) Effect() (effect Effect) {
	var has [AddsUp + 1]bool
	hasConverted := slices.ContainsFunc(h.outputs.list, h.isConversion)
	for _, out := range h.outputs.list {
		own := h.effectOn(out, hasConverted)
		effect, has[own] = max(effect, own), true
	}
	if has[MayAddUp] && has[AlsoAppends] {
		return AddsUp
	}
	return effect
}

func (h *Host) effectOn(out *output, hasConverted bool) Effect {
	if !out.exists() || slices.ContainsFunc(out.paths, h.isProgramCache) {
		return Repeats
	}
	wasRead, isOwn := h.hasReadEarlier(out), slices.ContainsFunc(out.paths, h.isOwnResult)
	inState := slices.ContainsFunc(out.paths, h.inState)

	if out.isLog || !out.isFresh {
		switch {
		case inState && script.IsNamedAsLog(out.name()), out.isFresh && !out.hasData:
			return Repeats
		case !hasConverted || wasRead || out.isReadBack || h.Appends(out.name()):
			return AddsUp
		case out.isNew && isOwn:
			return LooksForOwn
		}
		return AlsoAppends
	}

	wasMissing := slices.ContainsFunc(out.paths, func(name string) bool { return h.inputs.missing[name] })
	switch {
	case (wasRead || wasMissing) && !isOwn:
		return AddsUp
	case wasRead:
		return MayAddUp
	case wasMissing:
		return LooksForOwn
	case !hasConverted && !inState && h.mayHaveNumbered(out):
		return MayAddUp
	}
	return Repeats
}

// mayHaveNumbered reports whether the call has listed a folder, and has added a name to that.
func (h *Host) mayHaveNumbered(out *output) bool {
	return out.isNew && slices.ContainsFunc(out.paths, func(name string) bool {
		return h.outputs.earlier[name] == 0 && h.inputs.listed[path.Dir(name)]
	})
}

// LeaveOutAppends takes back the appends of a call with the effect AlsoAppends. It must precede
// Fold.
func (h *Host) LeaveOutAppends() error {
	for _, out := range h.outputs.list {
		if h.effectOn(out, true) != AlsoAppends {
			continue
		}

		out.isChanged = false
		if !out.isNew {
			put(&h.outputs.leftOut, out.ino, true)
			continue
		}
		for _, name := range slices.Clone(out.paths) {
			if err := h.Remove(name); err != nil {
				return err
			}
		}
	}
	return nil
}

// withoutLeftOut returns the operations that LeaveOutAppends has spared, and the stripes of the
// others.
func (o *outputs) withoutLeftOut(ops []fs.Op) (kept []fs.Op, unused []fs.Stripe) {
	kept = slices.DeleteFunc(slices.Clone(ops), func(op fs.Op) bool {
		switch op := op.(type) {
		case *fs.Commit:
			if o.leftOut[op.Ino] {
				unused = append(unused, op.Stripes...)
			}
			return o.leftOut[op.Ino]
		case *fs.SetAttr:
			return o.leftOut[op.Ino]
		case *fs.Clone:
			return o.leftOut[op.Dst]
		}
		return false
	})
	return kept, unused
}

// isOwnResult reports whether a path is named after one of the call's files.
func (h *Host) isOwnResult(name string) bool {
	return !h.isEventFile(name) && len(h.namesakes(name, nil)) > 0
}

// isConversion reports whether an output is written anew, and is named after the call's file.
func (h *Host) isConversion(out *output) bool {
	isResult := out.exists() && out.isFresh && !out.isLog && !slices.ContainsFunc(out.paths, h.inState)
	return isResult && slices.ContainsFunc(out.paths, h.isOwnResult)
}

// hasReadEarlier reports whether the call has read what an output replaces.
func (h *Host) hasReadEarlier(out *output) bool {
	return h.inputs.inodes[out.ino] || slices.ContainsFunc(out.paths, func(name string) bool {
		return h.inputs.inodes[h.outputs.earlier[name]]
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
