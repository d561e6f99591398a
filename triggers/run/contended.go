package run

import (
	"context"
	"path"

	"github.com/wakefs/wakefs/fs"
)

// maxContendedReads bounds the requests that look for the file of one conflict.
const maxContendedReads = 256

// noteContended records, after a conflict, a file that both the call and another writer have
// changed. It only serves advice, so it skips the files that it cannot read.
func (a *attempt) noteContended(ctx context.Context, end CallEnd) {
	if end.Kind != EndConflict || fs.KindOf(end.Err) != fs.KindConflict {
		return
	}

	r, h := a.runner, a.host
	reads := readsOfWritten(h.Tx())
	for _, p := range reads[:min(len(reads), maxContendedReads)] {
		if !r.isOutdated(ctx, p) {
			continue
		}
		if at, err := r.o.Meta.Path(ctx, p.Ino); err == nil {
			a.entry.Contended = h.Redactor().Redact(path.Join(at, p.Name))
			return
		}
	}
}

// readsOfWritten returns the preconditions about the files and names that a Tx changes. New
// directories are left out, since only the first calls compete for them.
func readsOfWritten(tx *fs.Tx) (reads []fs.Pre) {
	type target struct {
		ino  fs.Ino
		name string // empty for the content of ino
	}

	written := map[target]bool{}
	for _, ino := range tx.ChangesContent() {
		written[target{ino, ""}] = true
	}
	for _, op := range tx.Ops {
		switch op := op.(type) {
		case *fs.Create:
			written[target{op.Parent, op.Name}] = op.Mode&fs.ModeType != fs.ModeDir
		case *fs.Unlink:
			written[target{op.Parent, op.Name}] = true
		case *fs.Rename:
			written[target{op.NewParent, op.NewName}] = true
		}
	}

	for _, p := range tx.Pre {
		if written[target{p.Ino, p.Name}] {
			reads = append(reads, p)
		}
	}
	return reads
}

// isOutdated reports whether a precondition is known to hold no longer.
func (r *Runner) isOutdated(ctx context.Context, p fs.Pre) bool {
	if p.Kind == fs.PreEntry {
		a, err := r.o.Meta.Lookup(ctx, p.Ino, p.Name)
		return err == nil && a.Ino != p.Child
	}

	a, err := r.o.Meta.GetAttr(ctx, p.Ino)
	if p.Kind == fs.PreData {
		return err == nil && a.DataVersion != p.Version
	}
	return err == nil && a.Version != p.Version
}
