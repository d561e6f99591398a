package host

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/triggers/script"
)

// This file finds the table of a call with an fs.Overlap, and compares it with the tables of the
// further runs that package run makes (overlap.go there).

// A weight says how likely an output that adds up is the table of a function.
type weight uint8

const (
	noTable    weight = iota
	namedAsLog        // such as run.log
	ofState           // such as a position, or the time of the last call
	ofUser            // any other file
)

func (h *Host) weightOf(out *output) weight {
	switch {
	case h.effectOn(out, false) < MayAddUp:
		return noTable
	case logPath.MatchString(out.name()):
		return namedAsLog
	case slices.ContainsFunc(out.paths, h.inState):
		return ofState
	}
	return ofUser
}

// replacesRows reports whether the function has declared that its newest rows in a table win.
func (h *Host) replacesRows(out *output) bool {
	return slices.ContainsFunc(out.paths, h.function.Overwrites)
}

// table returns an output of the greatest weight to which a call may have added rows, or nil.
func (h *Host) table() *output {
	greatest := namedAsLog
	for _, out := range h.outputs.list {
		greatest = max(greatest, h.weightOf(out))
	}
	for _, out := range h.outputs.list {
		if h.weightOf(out) == greatest && !h.replacesRows(out) {
			return out
		}
	}
	return nil
}

// MayAddAgain reports whether a call that has ended may have added the old bytes of the arrival at
// a path to a table.
func (h *Host) MayAddAgain(file string, old fs.Overlap) bool {
	if ino := h.inputs.eventInos[file]; len(old) == 0 && len(h.function.Needs) == 0 && !h.inputs.listed[file] {
		old = fs.Overlap{ino}
	}
	hasRead := len(old) == 0 || slices.ContainsFunc(old, func(ino fs.Ino) bool { return h.inputs.inodes[ino] })
	return hasRead && h.table() != nil
}

// KeepsItsInputs reports whether a second run would find the files that the call has read.
func (h *Host) KeepsItsInputs() bool {
	for name := range h.inputs.paths {
		if h.inoAt(name) == 0 {
			return false
		}
	}
	return true
}

// Rerun begins the call with longer files, and with the changes of an earlier run unless tx is nil.
// It must precede the call's reads. Abandon spares the data of those changes.
func (h *Host) Rerun(tx *fs.Tx, more Additions) error {
	if len(more) > 0 {
		h.longer, h.batch.Speculation = more, &longerFiles{Speculation: h.view, more: more}
		h.cache.remote = nil // its lookups would bypass that view
	}
	if tx == nil {
		return nil
	}

	for _, op := range tx.Ops {
		if commit, ok := op.(*fs.Commit); ok {
			for _, st := range commit.Stripes {
				put(&h.inherited, st.ID, true)
			}
		}
	}
	_, err := h.view.Propose(h.ctx, &fs.Tx{Ops: tx.Ops}, fs.Accepted)
	return err
}

// HasReadTableOf reports whether a second run has read a file to which the first has added.
func (h *Host) HasReadTableOf(first *Host) bool {
	return slices.ContainsFunc(first.outputs.list, func(out *output) bool {
		return first.weightOf(out) != noTable && h.inputs.paths[out.name()]
	})
}

// HasWrittenTableOf reports whether a direct run has changed the table of the first.
func (h *Host) HasWrittenTableOf(first *Host) bool {
	name := first.table().name()
	return slices.ContainsFunc(h.outputs.list, func(out *output) bool { return out.name() == name })
}

// AddsAgain reports whether a second run, on top of this call, has added old bytes to a table.
// direct is a run that has had the files of the second, but not the changes of this call.
func (h *Host) AddsAgain(direct, second *Host) (bool, error) {
	least := h.weightOf(h.table())
	for _, out := range second.outputs.list {
		if second.weightOf(out) < least || second.replacesRows(out) {
			continue
		}

		agrees, err := h.tablesAgree(direct, second, out.name())
		if !agrees && err == nil && least == ofState && direct != h {
			agrees, err = resultsAgree(direct, second) // the state may only list the contents that it has seen
		}
		if !agrees || err != nil {
			return true, err
		}
	}
	return false, nil
}

// tablesAgree reports whether the second run has left a table as this call or the direct run has.
func (h *Host) tablesAgree(direct, second *Host, name string) (bool, error) {
	size := h.sizeAt(name)
	expected, added := direct.sizeAt(name)-size, second.sizeAt(name)-size

	// Rows may have the time of their call, so only the length of what is appended can be compared.
	// A function that adds everything again appends the last line at least twice.
	const maxSlack = 32 // bytes
	if added == 0 || (added > 0 && added <= expected+min(expected/2, maxSlack)) {
		if isKept, err := beginsWith(second, h, name); isKept || err != nil {
			return isKept, err
		}
	}
	if direct == h || added != expected {
		return false, nil
	}
	return beginsWith(second, direct, name)
}

// resultsAgree reports whether the second run has results, and the direct run has the same.
func resultsAgree(direct, second *Host) (agree bool, err error) {
	for _, name := range second.results() {
		if direct.sizeAt(name) != second.sizeAt(name) {
			return false, nil
		}
		if agree, err = beginsWith(second, direct, name); !agree {
			break
		}
	}
	return agree, err
}

// Remakes reports whether a second run has written a result of this call again, at the same size.
func (h *Host) Remakes(second *Host) bool {
	return slices.ContainsFunc(second.results(), func(name string) bool { return h.sizeAt(name) == second.sizeAt(name) })
}

// results returns the paths of the files that a call has written whole, apart from its state and
// its tables.
func (h *Host) results() (names []string) {
	for _, out := range h.outputs.list {
		isWhole := out.exists() && out.isFresh && out.hasData && !slices.ContainsFunc(out.paths, h.inState)
		if isWhole && (h.weightOf(out) == noTable || h.isConversion(out)) {
			names = append(names, out.name())
		}
	}
	return names
}

// sizeAt returns the size of the file at a path in bytes, or -1.
func (h *Host) sizeAt(name string) int64 {
	a, err := h.spec.GetAttr(h.ctx, h.inoAt(name))
	if err != nil {
		return -1
	}
	return a.Size
}

// beginsWith reports whether the file that one call has at a path begins with that of another.
func beginsWith(whole, beginning *Host, name string) (bool, error) {
	const blockSize = 1 << 20
	var files [2]*client.Handle
	var sizes [2]int64
	for i, h := range []*Host{beginning, whole} {
		ino := h.inoAt(name)
		if ino == 0 {
			return false, nil
		}
		f, a, err := h.c.Open(h.ctx, &h.cred, ino, client.Read)
		if fs.KindOf(err) == fs.KindAccess { // the function may only append to it
			return false, nil
		}
		if err != nil {
			return false, err
		}
		defer func() { _ = f.Release(h.ctx) }() // it has written nothing
		files[i], sizes[i] = f, a.Size
	}

	size := sizes[0]
	blocks := [2][]byte{make([]byte, min(size, blockSize)), make([]byte, min(size, blockSize))}
	for off := int64(0); off < size && sizes[1] >= size; off += blockSize {
		for i, f := range files {
			blocks[i] = blocks[i][:min(size-off, blockSize)]
			if n, err := f.ReadAt(whole.ctx, blocks[i], off); n < len(blocks[i]) {
				return false, cmp.Or(err, io.ErrUnexpectedEOF)
			}
		}
		if !bytes.Equal(blocks[0], blocks[1]) {
			return false, nil
		}
	}
	return sizes[1] >= size, nil
}

// RefuseOverlap returns the *UnsafeError for a call that may add the old bytes of a file again.
func (h *Host) RefuseOverlap(file string) error {
	if slices.Contains(h.function.Needs, ".") {
		file = path.Dir(file)
	}
	table := h.table().name()
	reason := fmt.Sprintf("%q has grown since an earlier call added it to %q, and this call may add the earlier part twice. "+
		"Let the function keep a position or a key for each row, or give it a settle time. If a row that comes twice does "+
		"no harm, %s. A retry adds everything, also the earlier part",
		file, table, h.function.Advise("add //wake:overwrite "+script.QuotePath(table), "--overwrite"))
	return &UnsafeError{reason: h.Redactor().Redact(reason), Overlaps: true}
}
