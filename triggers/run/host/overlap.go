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
	case script.IsNamedAsLog(out.name()):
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

// tables returns the outputs of the greatest weight to which a call may have added rows.
func (h *Host) tables() []*output {
	greatest := namedAsLog
	for _, out := range h.outputs.list {
		greatest = max(greatest, h.weightOf(out))
	}
	return slices.DeleteFunc(slices.Clone(h.outputs.list), func(out *output) bool {
		return h.weightOf(out) != greatest || h.replacesRows(out)
	})
}

// table returns the first of the tables, or nil.
func (h *Host) table() *output {
	if tables := h.tables(); len(tables) > 0 {
		return tables[0]
	}
	return nil
}

// HasOnlyLogs reports whether the tables of a call, which must have one, are named as logs.
func (h *Host) HasOnlyLogs() bool { return h.weightOf(h.table()) == namedAsLog }

// KeepsMoreThanATable reports whether a call has changed several files that it had looked for or
// keeps in its state, apart from logs. One of those may be a position.
func (h *Host) KeepsMoreThanATable() bool {
	kept := 0
	for _, out := range h.outputs.list {
		isKept := h.effectOn(out, false) != Repeats || slices.ContainsFunc(out.paths, h.inState)
		if isKept && !script.IsNamedAsLog(out.name()) {
			kept++
		}
	}
	return kept > 1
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

// OutputsAsRead returns preconditions that hold if no other writer has changed the files that the
// call writes. Its own Tx may do without them, as under //wake:append.
func (h *Host) OutputsAsRead() []fs.Pre {
	return slices.DeleteFunc(slices.Clone(h.spec.Tx().Pre), func(p fs.Pre) bool {
		if p.Kind == fs.PreEntry {
			return p.Child != 0 && h.outputs.byIno[p.Child] == nil
		}
		return h.outputs.byIno[p.Ino] == nil
	})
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

// Rerun begins the call with resized files, and with the changes of an earlier run, if tx is set.
// It must precede the call's reads. Abandon spares the data of those changes.
func (h *Host) Rerun(tx *fs.Tx, files Resizes) error {
	if len(files) > 0 {
		h.resized, h.batch.Speculation = files, &resizedView{Speculation: h.view, files: files}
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
func (h *Host) HasWrittenTableOf(first *Host) bool { return h.hasWritten(first.table().name()) }

func (h *Host) hasWritten(name string) bool {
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
		// The state may only list the contents that the function has seen.
		if !agrees && err == nil && least == ofState && direct != h {
			agrees, err = resultsAgree(direct, second)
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
	if direct == h {
		return false, nil
	}
	return hasSameContent(direct, second, name)
}

// resultsAgree reports whether the second run has results, and the direct run has the same.
func resultsAgree(direct, second *Host) (agree bool, err error) {
	for _, name := range second.results() {
		if agree, err = hasSameContent(direct, second, name); !agree {
			break
		}
	}
	return agree, err
}

// KeepsTablesOf reports whether a direct run has left the tables of the first as they are at a Host
// without changes. A table that does not exist there has no old rows.
func (h *Host) KeepsTablesOf(first, before *Host) (bool, error) {
	for _, out := range first.tables() {
		name := out.name()
		if before.sizeAt(name) < 0 || !h.hasWritten(name) {
			continue
		}
		if isKept, err := hasSameContent(before, h, name); !isKept {
			return false, err
		}
	}
	return true, nil
}

// LogsAsManyLines reports whether a direct run has left as many whole lines in each table as this
// call.
func (h *Host) LogsAsManyLines(direct *Host) (bool, error) {
	for _, out := range h.tables() {
		name := out.name()
		sizes := [2]int64{h.sizeAt(name), direct.sizeAt(name)}
		common := min(sizes[0], sizes[1])
		if !direct.hasWritten(name) || common <= 0 || max(sizes[0], sizes[1])-common > maxLine {
			return false, nil
		}

		var lines [2]int
		for i, run := range []*Host{h, direct} {
			end, err := run.readRange(run.inoAt(name), max(0, common-maxLine), sizes[i])
			if fs.KindOf(err) == fs.KindAccess { // the function may only append to it
				return false, nil
			}
			if err != nil || !bytes.HasSuffix(end, []byte("\n")) {
				return false, err
			}
			lines[i] = bytes.Count(end, []byte("\n"))
		}
		if lines[0] != lines[1] {
			return false, nil
		}
	}
	return true, nil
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

// hasSameContent compares the files that two calls have at a path.
func hasSameContent(first, second *Host, name string) (bool, error) {
	if first.sizeAt(name) != second.sizeAt(name) {
		return false, nil
	}
	return beginsWith(first, second, name)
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
	return h.refuseGrown(file, "this call may add the earlier part twice. "+
		"A retry adds everything, so first take the earlier rows out of that table. For files that grow, give the function "+
		"a settle time, or let it skip the rows that the table has. If it replaces its earlier rows, or a row that comes "+
		"twice does no harm, "+h.function.Advise("add //wake:overwrite "+script.QuotePath(h.table().name()), "--overwrite"))
}

// RefuseOtherVersion is RefuseOverlap for a function that keeps a position, which may be new.
func (h *Host) RefuseOtherVersion(file string) error {
	return h.refuseGrown(file, "the function has been changed since that call. If its earlier version already kept track "+
		"of what it had added, just retry. If not, a retry adds everything, so first take the earlier rows out of the table")
}

func (h *Host) refuseGrown(file, why string) error {
	if slices.Contains(h.function.Needs, ".") {
		file = path.Dir(file)
	}
	reason := fmt.Sprintf("%q has grown since an earlier call added it to %q, and %s", file, h.table().name(), why)
	return &UnsafeError{reason: h.Redactor().Redact(reason), Overlaps: true}
}
