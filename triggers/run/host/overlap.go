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

// A call with an fs.Overlap gets bytes that an earlier call has added to some table. Nothing in one
// run tells a function that adds them again from one that skips or replaces them. A second run on
// top of the first does: all of its bytes are old, so only the former changes the table again.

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

// Continue begins the call with the changes of an earlier run, which the result of Fold has. It
// must precede the call's reads. Abandon spares the data of those changes.
func (h *Host) Continue(tx *fs.Tx) error {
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

// Compare looks at a second run of the call. addsAgain says that it has changed a table. remakes
// says that it has written another result again, at the same size.
func (h *Host) Compare(second *Host) (addsAgain, remakes bool, err error) {
	least := h.weightOf(h.table())
	for _, out := range second.outputs.list {
		isTable := second.weightOf(out) >= least && !second.replacesRows(out)
		isResult := out.exists() && out.isFresh && out.hasData && !slices.ContainsFunc(out.paths, second.inState) &&
			(second.weightOf(out) == noTable || second.isConversion(out))
		remakes = remakes || (isResult && h.sizeAt(out.name()) == second.sizeAt(out.name()))
		if !isTable {
			continue
		}
		if isSame, err := hasSameContent(h, second, out.name()); !isSame || err != nil {
			return true, false, err
		}
	}
	return false, remakes, nil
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
	const blockSize = 1 << 20
	var files [2]*client.Handle
	var sizes [2]int64
	for i, h := range []*Host{first, second} {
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
	for off := int64(0); off < size && sizes[1] == size; off += blockSize {
		for i, f := range files {
			blocks[i] = blocks[i][:min(size-off, blockSize)]
			if n, err := f.ReadAt(first.ctx, blocks[i], off); n < len(blocks[i]) {
				return false, cmp.Or(err, io.ErrUnexpectedEOF)
			}
		}
		if !bytes.Equal(blocks[0], blocks[1]) {
			return false, nil
		}
	}
	return sizes[1] == size, nil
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
