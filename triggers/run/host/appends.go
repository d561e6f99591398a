package host

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// Calls that only append to a file of //wake:append do not conflict over it. Their data goes to the
// end that the file has at the commit, as with O_APPEND on a mount, and their Tx lacks the
// preconditions on its version. The price is that they may have seen an earlier size. An empty file
// often gets a header, so a call that has seen one conflicts as usual, and so does one that has
// done anything else with the file.

// appends is what a call has done with the files that its function declares.
type appends struct {
	spec *script.Spec    // nil if it declares none
	only map[fs.Ino]bool // whether it has only appended; no key for a file that it has not opened
}

// AllowAppends tells the call which files its function only appends to.
func (h *Host) AllowAppends(spec *script.Spec) {
	if len(spec.Appends) > 0 {
		h.appends = appends{spec: spec, only: map[fs.Ino]bool{}}
	}
}

// Appends reports whether what the call writes to a file without reading it goes to its end.
func (h *Host) Appends(name string) bool {
	return h.appends.spec != nil && h.appends.spec.OnlyAppends(name)
}

// noteSize records that the call has seen the size of a file.
func (s *appends) noteSize(a *fs.Attr) {
	if s.spec != nil && a.Size == 0 {
		s.only[a.Ino] = false
	}
}

// noteOpen records how the call opens a file, and reports whether that handle appends.
func (h *Host) noteOpen(name string, flag wake.OpenFlag, a *fs.Attr) bool {
	s := &h.appends
	if s.spec == nil {
		return false
	}

	isAppend := flag&^wake.OpenCreate == wake.OpenWrite && h.Appends(name) && !h.whole.owns(name, a.Ino)
	if _, known := s.only[a.Ino]; !known || !isAppend {
		s.only[a.Ino] = isAppend
	}
	s.noteSize(a)
	return isAppend
}

// relax returns tx without the preconditions on the versions of the files that it only appends to.
func (s *appends) relax(tx *fs.Tx) *fs.Tx {
	if s.spec == nil || len(tx.Pre) == 0 || tx.Pre[0].Ino == 0 { // a read view has its own rules
		return tx
	}

	changed := otherwiseChanged(tx)
	relaxed := *tx
	relaxed.Pre = slices.DeleteFunc(slices.Clone(tx.Pre), func(p fs.Pre) bool {
		return (p.Kind == fs.PreVersion || p.Kind == fs.PreData) && s.only[p.Ino] && !changed[p.Ino]
	})
	return &relaxed
}

// otherwiseChanged returns the files with which a Tx does more than append.
func otherwiseChanged(tx *fs.Tx) map[fs.Ino]bool {
	type name struct {
		dir  fs.Ino
		name string
	}
	files := map[name]fs.Ino{}
	for _, p := range tx.Pre {
		if p.Kind == fs.PreEntry {
			files[name{p.Ino, p.Name}] = p.Child
		}
	}

	changed := map[fs.Ino]bool{}
	for _, op := range tx.Ops {
		switch o := op.(type) {
		case *fs.Commit:
			changed[o.Ino] = changed[o.Ino] || !o.Append && (len(o.Extents) > 0 || o.MinSize > 0)
		case *fs.SetAttr:
			changed[o.Ino] = true
		case *fs.SetXattr:
			changed[o.Ino] = true
		case *fs.Punch:
			changed[o.Ino] = true
		case *fs.Link:
			changed[o.Ino] = true
		case *fs.Clone:
			changed[o.Src], changed[o.Dst] = true, true
		case *fs.Unlink:
			changed[files[name{o.Parent, o.Name}]] = true
		case *fs.Rename:
			changed[files[name{o.Parent, o.Name}]], changed[files[name{o.NewParent, o.NewName}]] = true, true
		}
	}
	return changed
}
