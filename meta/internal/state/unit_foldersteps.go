package state

import (
	"github.com/wakefs/wakefs/fs"
)

// A quiet folder has no version that a step could compare, as it does with fs.Event.Input. So while
// it is handled in steps, it has a note (fs.StepsNote) in which a change by anybody else is marked.

func stepsKey(trigger, folder string) []byte { return NoteKey(fs.StepsNote(trigger, folder)) }

// watchSteps updates the note when a step commits. isThere says that it has left a folder at the
// path. Once it has not, any folder of that name is a new delivery.
func (q *txQueue) watchSteps(inv *fs.Invocation, isThere bool) {
	key := stepsKey(inv.Trigger, inv.Event.Path)
	switch {
	case !inv.Event.IsFolderArrival():
	case !isThere:
		q.remove(key)
	case inv.Event.Step == 0:
		q.v.Set(key, []byte(fs.StepsUndisturbed))
	}
}

// endSteps deletes the note of an invocation that will make no further step.
func (q *txQueue) endSteps(inv *fs.Invocation) {
	if inv.Event.Step > 0 && inv.Event.IsFolderArrival() && q.revised() {
		q.remove(stepsKey(inv.Trigger, inv.Event.Path))
	}
}

// disturbSteps marks that a file has arrived at a path, or has left it. The path may be "".
func (ev *txEvents) disturbSteps(w *subscriber, p string) error {
	folder, temporary := w.quietFolderOf(p)
	if folder == "" || temporary {
		return nil
	}

	key := stepsKey(w.name, folder)
	found, err := exists(ev.v, key)
	if found && ev.revised() {
		ev.v.Set(key, []byte(fs.StepsDisturbed))
	}
	return err
}

// refuseDisturbed returns KindConflict for a further step on a folder that has changed.
func (q *txQueue) refuseDisturbed(inv *fs.Invocation) error {
	if inv.Event.Step == 0 || !inv.Event.IsFolderArrival() {
		return nil
	}

	note, _, err := q.v.Get(stepsKey(inv.Trigger, inv.Event.Path))
	if err != nil {
		return storage(err)
	}
	if string(note) == fs.StepsDisturbed && q.revised() {
		return fs.Errorf("", fs.KindConflict, inv.Event.Path, "the folder has changed between the steps of invocation %d", inv.ID)
	}
	return nil
}
