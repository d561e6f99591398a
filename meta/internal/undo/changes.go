package undo

import (
	"cmp"
	"maps"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// Change is the net effect of a Tx on one path.
type Change struct {
	Path string
	Kind string // one of the constants below
	From string // the former path of what was Renamed
	Kept string // where the former content is; set only by Changes
}

// The kinds of Change.
const (
	Created = "created"
	Changed = "changed" // its content or attributes, or another file took its place
	Removed = "removed"
	Renamed = "renamed"
)

// Changes returns what a record's Tx did, ordered by path. Temporary names are left out.
func Changes(r kv.Reader, h *state.Hold) (list []Change, err error) {
	list, before := changesOf(h, nil), formerStates(h)
	for i := 0; i < len(list) && err == nil; i++ {
		list[i].Kept, err = keptPath(r, before[list[i].Path])
	}
	return list, err
}

// occupants are the inodes that had a path before and after a Tx; 0 for none.
type occupants struct{ before, after fs.Ino }

// changesOf is like Changes, without Kept and without the changes of some inodes.
func changesOf(h *state.Hold, without []fs.Ino) (list []Change) {
	left := make(map[fs.Ino]bool, len(without))
	for _, ino := range without {
		left[ino] = true
	}
	paths := map[string]occupants{}
	note := func(path string, before, after fs.Ino) {
		if known, ok := paths[path]; ok {
			before = known.before
		}
		paths[path] = occupants{before, after}
	}
	for i := range h.Steps {
		switch s := &h.Steps[i]; {
		case left[s.Ino]:
		case s.Kind == state.StepAdd:
			note(s.Path, 0, s.Ino)
		case s.Kind == state.StepRemove:
			note(s.Path, s.Ino, 0)
		case s.Kind == state.StepMove:
			note(s.OldPath, s.Ino, 0)
			note(s.Path, 0, s.Ino)
		case s.Kind == state.StepSwapped && i > 0:
			other := h.Steps[i-1].Ino
			note(s.Path, other, s.Ino)
			note(s.OldPath, s.Ino, other)
		}
	}
	edited := map[fs.Ino]bool{}
	for i := range h.Files {
		if f := &h.Files[i]; f.Edited && f.Exists && !left[f.Ino] {
			if _, ok := paths[f.Path]; !ok {
				note(f.Path, f.Ino, f.Ino)
			}
			edited[f.Ino] = true
		}
	}
	sorted := slices.Sorted(maps.Keys(paths))
	vacated, moved := map[fs.Ino]string{}, map[string]bool{}
	for _, path := range sorted {
		if o := paths[path]; o.before != 0 && o.after == 0 {
			vacated[o.before] = path
		}
	}
	for _, path := range sorted {
		switch o := paths[path]; {
		case o.before == o.after && !edited[o.after]:
		case o.after == 0:
			list = append(list, Change{Path: path, Kind: Removed})
		case o.before != 0:
			list = append(list, Change{Path: path, Kind: Changed})
		case vacated[o.after] != "" && !moved[vacated[o.after]]:
			moved[vacated[o.after]] = true
			list = append(list, Change{Path: path, Kind: Renamed, From: vacated[o.after]})
		default:
			list = append(list, Change{Path: path, Kind: Created})
		}
	}
	return slices.DeleteFunc(list, func(c Change) bool { return moved[c.Path] })
}

// takenBack returns the changes that an undo took back, given its own record. They have the paths
// at which it found the files, whose folders may have moved since.
func takenBack(undo *state.Hold) []Change {
	list := changesOf(undo, nil)
	for i := range list {
		switch c := &list[i]; c.Kind {
		case Created:
			c.Kind = Removed
		case Removed:
			c.Kind = Created
		case Renamed:
			c.Path, c.From = c.From, c.Path
		}
	}
	slices.SortFunc(list, func(a, b Change) int { return cmp.Compare(a.Path, b.Path) })
	return list
}

// formerStates maps the paths of a record to the inodes in the past that show what was there.
func formerStates(h *state.Hold) map[string]fs.Ino {
	before, of := map[string]fs.Ino{}, map[fs.Ino]fs.Ino{}
	for i := range h.Files {
		if f := &h.Files[i]; f.Before != 0 {
			of[f.Ino], before[f.Path] = f.Before, f.Before
		}
	}
	for i := range slices.Backward(h.Steps) { // Files has only one of the names of a file
		if s := &h.Steps[i]; s.Kind == state.StepRemove && of[s.Ino] != 0 {
			before[s.Path] = of[s.Ino]
		}
	}
	return before
}

// keptPath returns the path of an inode in the past, or "" if it is 0 or has been purged.
func keptPath(r kv.Reader, ino fs.Ino) (string, error) {
	if ino == 0 {
		return "", nil
	}
	path, err := state.Path(r, ino)
	if err != nil {
		return "", unlessMissing(err)
	}
	return path, nil
}
