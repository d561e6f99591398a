package state

import (
	"bytes"
	"strconv"

	"github.com/wakefs/wakefs/fs"
)

// When a folder opens to the owner of a restricted trigger, the files in it arrive that the trigger
// has missed. To tell which those are, closing a folder stores a mark for each trigger that it
// shuts out: the number of the first Tx whose changes below the folder the trigger may have missed.
// Inodes and entries record the Tx that wrote them, so no state is kept for a file, and no clock
// decides. Without a mark, all files arrive.
//
// A mark exists only while its folder is closed. Events that were due but meet a closed folder,
// because their expansion is late, lower its mark, so that they follow when it opens.

// ClosedFolderNotes is the prefix of the notes that hold the marks.
const ClosedFolderNotes = "closed/"

func marksOf(trigger string) string { return ClosedFolderNotes + trigger + "/" }

func keyMark(w *subscriber, dir *inode) []byte {
	return NoteKey(marksOf(w.name) + strconv.FormatUint(uint64(dir.Ino), 10))
}

// mark returns a folder's mark, or 0 if it has none.
func (ev *txEvents) mark(w *subscriber, dir *inode) (since fs.TxNum, err error) {
	if !w.restricted || !ev.isNumbered() {
		return 0, nil
	}
	_, err = load(ev.v, keyMark(w, dir), func(d *fs.Decoder) { since = fs.TxNum(d.Uint()) })
	return since, err
}

// setMark replaces a folder's mark. 0 deletes it.
func (ev *txEvents) setMark(w *subscriber, dir *inode, since fs.TxNum) {
	if since == 0 {
		ev.v.Delete(keyMark(w, dir))
		return
	}
	ev.v.Set(keyMark(w, dir), fs.AppendUint(nil, since))
}

// takeMark deletes and returns a folder's mark.
func (ev *txEvents) takeMark(w *subscriber, dir *inode) (fs.TxNum, error) {
	since, err := ev.mark(w, dir)
	if since != 0 {
		ev.setMark(w, dir, 0)
	}
	return since, err
}

// markClosed marks the folder of a located event, which has just been closed to the trigger's
// owner.
func (ev *txEvents) markClosed(w *subscriber, e *event) error {
	if !ev.isNumbered() || e.n.Nlink == 0 || !w.near(fs.EventArrive, e.path) {
		return nil
	}
	since, err := ev.missedSince(w, e)
	if since != 0 {
		ev.setMark(w, e.n, since)
	}
	return err
}

// missedSince returns the first Tx whose changes below a closing folder the trigger may miss, or 0
// if it has never seen the folder. Below a folder that was closed already, that is an earlier Tx.
func (ev *txEvents) missedSince(w *subscriber, e *event) (fs.TxNum, error) {
	var first fs.TxNum
	for _, dir := range e.withItself() {
		named, err := namedBy(ev.v, nameIn{dir.Parent, dir.Name})
		if err != nil || first != 0 && named >= first {
			return 0, err
		}
		since, err := ev.mark(w, dir)
		if err != nil {
			return 0, err
		}
		if since != 0 && (first == 0 || since < first) {
			first = since
		}
	}
	if first != 0 {
		return first, nil
	}
	if visible, err := ev.sees(w, e.path, e.folders); !visible {
		return 0, err
	}
	return ev.num, nil
}

// lowerMarks records that the trigger is owed the changes from a Tx on, below those of the folders
// that are closed.
func (ev *txEvents) lowerMarks(w *subscriber, folders []*inode, to fs.TxNum) error {
	for _, dir := range folders {
		since, err := ev.mark(w, dir)
		if err != nil {
			return err
		}
		if since > to {
			ev.setMark(w, dir, to)
		}
	}
	return nil
}

// unmark deletes the marks of a folder that is removed.
func (ev *txEvents) unmark(dir *inode) error {
	for i := range ev.triggers.list {
		if _, err := ev.takeMark(&ev.triggers.list[i], dir); err != nil {
			return err
		}
	}
	return nil
}

// dropMarks deletes the marks of a trigger.
func (ev *txEvents) dropMarks(trigger string) error {
	if !ev.isNumbered() {
		return nil
	}
	var keys [][]byte
	err := scanNotes(ev.v, marksOf(trigger), func(k, _ []byte) { keys = append(keys, bytes.Clone(k)) })
	for _, k := range keys {
		ev.v.Delete(k)
	}
	return err
}
