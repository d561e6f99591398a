package state

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// An S3 client moves a file by a copy on the server and a later deletion. When the copy arrives,
// nothing tells whether the deletion will follow. So a file that is cloned before it has a name
// remembers its original, and the fate of that decides:
//
//	the original is handled once, and is still there   the copy waits for a person
//	it is handled once, and is gone or has changed     a rename: the copy is skipped
//	it is deleted before its call                      a move: see describeLoss

// An original is the version of another file from which all bytes of a file were cloned.
type original struct {
	ino           fs.Ino
	data, version fs.Version // a record of that content covers a version between these
	size          int64
	shift         int64 // where the file begins in it; a part of an upload may begin later
}

func (o *original) append(b []byte) []byte {
	b = fs.AppendUint(fs.AppendUint(fs.AppendUint(b, o.ino), o.data), o.version)
	return fs.AppendInt(fs.AppendInt(b, o.size), o.shift)
}

func decodeOriginal(d *fs.Decoder) original {
	return original{fs.Ino(d.Uint()), fs.Version(d.Uint()), fs.Version(d.Uint()), d.Int(), d.Int()}
}

// copyEntry returns the entry with the original of a file's content, or nil.
func (l outcomes) copyEntry(id ledgerID, content fs.Version) *outcome {
	at := slices.IndexFunc(l, func(o outcome) bool {
		return o.ledger == id.sources() && o.original.ino != 0 && o.covers == content
	})
	if at < 0 {
		return nil
	}
	return &l[at]
}

// isWholeCopy reports whether n, which has this entry, has all bytes of its original. o may be nil.
func (o *outcome) isWholeCopy(n *inode) bool {
	return o != nil && o.original.shift == 0 && o.original.size == n.Size
}

// noteCopy records the original of dst after a clone, for each function that consumes that file.
func (t *txn) noteCopy(op *fs.Clone, src, dst *inode) error {
	isOfClient := dst.Nlink == 0 && len(t.tx.Chain) == 0 && !op.Src.IsPast()
	if !isOfClient || op.DstOff+op.Len != dst.Size || !t.events.wants(fs.EventArrive) || t.replay {
		return nil
	}
	from, err := t.path(src)
	if err != nil {
		return err
	}
	list, err := getOutcomes(t.v, src.Ino)
	if err != nil {
		return err
	}

	for i := 0; i < len(t.m.triggers.list) && err == nil; i++ {
		err = t.noteCopyFor(&t.m.triggers.list[i], op, from, src, dst, list)
	}
	return err
}

// noteCopyFor is noteCopy for one function. src has the path from, and the outcomes in list.
func (t *txn) noteCopyFor(w *subscriber, op *fs.Clone, from string, src, dst *inode, list outcomes) error {
	isSelected := from != "" && w.selectsFile(from)
	if !isSelected && len(list) == 0 {
		return nil
	}
	s, err := t.queue.ledgerFor(w.name)
	if err != nil || s == nil {
		return err
	}
	rep, err := w.repetitionOfCopy(t.v, s.id, from, src, list)
	if err != nil {
		return err
	}

	o := outcome{
		ledger: s.id.sources(), verdict: verdictOpen,
		original: original{ino: src.Ino, data: src.DataVersion, version: src.Version, size: src.Size},
	}
	last, inherited := list.once(w, s.id, src), list.copyEntry(s.id, src.DataVersion)
	switch {
	case last != nil:
		o.call = last.call
	case inherited != nil && (!isSelected || rep != fs.Repetition{}): // src is owed no call
		o = *inherited
	case !isSelected || s.isConverter(w):
		return nil
	}
	o.covers = dst.DataVersion
	o.original.shift += op.SrcOff - op.DstOff

	if op.DstOff > 0 {
		own, err := getOutcomes(t.v, dst.Ino)
		before := own.copyEntry(s.id, dst.DataVersion-1)
		if err != nil || before == nil || before.original != o.original {
			return err
		}
	}
	if err := t.queue.putBeside(dst, o); err != nil || !o.isWholeCopy(dst) {
		return err
	}

	return t.editAnnounced(o.original.ino, func(inv *fs.Invocation) bool {
		inv.Announced.Copy = dst.Ino
		return inv.Trigger == w.name && inv.Announced.Content == o.original.data
	})
}

// repetitionOfCopy applies the rule of outcome_once.go to n if it is a copy. list has its outcomes.
func (w *subscriber) repetitionOfCopy(r kv.Reader, id ledgerID, p string, n *inode, list outcomes) (rep fs.Repetition, err error) {
	entry := list.copyEntry(id, n.DataVersion)
	hasOwnRecord := slices.ContainsFunc(list, func(o outcome) bool { return o.ledger == id && o.coversContent(n) })
	if !entry.isWholeCopy(n) || hasOwnRecord || w.hasParts() || (w.followsNames(p) && !w.once) {
		return rep, nil
	}

	// The call may have ended since the copy, or been undone. Without history, records end with their
	// file.
	call, from := entry.call, &entry.original
	records, err := getOutcomes(r, from.ino)
	for _, o := range records {
		if (o.ledger == id || o.ledger == id.earlier()) && from.data <= o.covers && o.covers <= from.version {
			call = 0
			if o.isUnrepeatable(w) {
				call = o.call
				break
			}
		}
	}
	if err != nil || call == 0 {
		return rep, err
	}

	now, err := getInode(r, from.ino)
	if err == nil && now.Nlink > 0 && now.DataVersion == from.data {
		return fs.Repetition{Original: from.ino}, nil
	}
	return fs.Repetition{Call: call}, unlessNotFound(err)
}

// describeMoveToCopy is describeMove for the copy n of a version that is gone. If n has arrived at
// the function itself, that arrival stands for the version.
func (t *txn) describeMoveToCopy(w *subscriber, s *stats, n *inode) (string, error) {
	list, err := getOutcomes(t.v, n.Ino)
	hasArrived := list.count(s.id)+list.count(s.id.losses()) > 0
	err = orElse(err, t.editAnnounced(n.Ino, func(inv *fs.Invocation) bool {
		hasArrived = hasArrived || inv.Trigger == w.name
		return false
	}))
	if hasArrived || err != nil {
		return "", err
	}
	return t.describeMove(w, n)
}
