package state

import (
	"math"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// maxWeighed is how many extents, and how many deleted files, Superseded reads for one record.
const maxWeighed = 1024

// Superseded reports whether an undo record keeps former versions of files, rather than deleted
// files. A file that was replaced under its path counts as a version. A call may do both, and then
// the larger part decides. Snapshots and the records of undos are neither.
//
// path is that of the version with the most bytes. It is empty if the record keeps no file.
func Superseded(r kv.Reader, h *Hold) (path string, superseded bool, err error) {
	canBeVersion := h.Kind == CallRecord || h.Kind == RemovalRecord && !h.IsDeletion()
	if !canBeVersion {
		return "", false, nil
	}

	versions, deleted := h.keptFiles()
	held, err := heldByInode(r, h.Num)
	if err != nil {
		return "", false, wrapErr("history", "", err)
	}
	sum, most := int64(0), int64(-1)
	for _, f := range versions {
		sum += held[f.Ino]
		if held[f.Ino] > most {
			path, most = f.Path, held[f.Ino]
		}
	}
	if len(deleted) == 0 {
		return path, true, nil
	}

	lost, err := formerSize(At(r, h.Num), deleted)
	return path, err == nil && sum > lost, wrapErr("history", "", err)
}

// keptFiles divides the files that an undo record holds by whether their paths have outlasted it.
func (h *Hold) keptFiles() (versions, deleted []*File) {
	taken := map[string]bool{}
	for i := range h.Steps {
		taken[h.Steps[i].Path] = h.Steps[i].Kind != StepRemove
	}

	takenOut := h.takenOut()
	for i := range h.Files {
		switch f := &h.Files[i]; {
		case !f.pinned():
		case !takenOut[f.Ino] && (f.Exists || taken[f.Path]):
			versions = append(versions, f)
		default:
			deleted = append(deleted, f)
		}
	}
	return versions, deleted
}

// heldByInode returns the bytes, inline or in stripes, of the first extents under a hold.
func heldByInode(r kv.Reader, hold fs.TxNum) (map[fs.Ino]int64, error) {
	lo := append(key1(nil, tagFiled, hold), tagExtent)
	filed, err := firstKeys(r, lo, kv.PrefixEnd(lo), maxWeighed)
	if err != nil {
		return nil, err
	}

	held := map[fs.Ino]int64{}
	for _, k := range filed {
		m, ok, err := getImage(r, imageOfFiled(k))
		if err != nil {
			return nil, err
		}
		if !ok { // it has been purged
			continue
		}
		var e fs.Extent
		if err := parse(k, m.val, e.Decode); err != nil {
			return nil, err
		}
		held[fs.Ino(number(m.key))] += e.Len
	}
	return held, nil
}

// formerSize returns the total size that some files have in a view of the past. Their extents would
// not tell: an orphan has no before-images until it is reaped.
func formerSize(past kv.Reader, files []*File) (sum int64, err error) {
	if len(files) > maxWeighed {
		return math.MaxInt64, nil
	}

	for _, f := range files {
		n, err := getInode(past, f.Ino)
		if unlessNotFound(err) != nil { // it may have been purged
			return 0, err
		}
		if err == nil && n.IsRegular() {
			sum += min(n.Size, math.MaxInt64/maxWeighed)
		}
	}
	return sum, nil
}
