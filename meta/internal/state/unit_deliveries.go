package state

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// A marker has ended a delivery if further parts and another marker have come since, whether or not
// it has had a call. The sender may have removed the marker by then, so its folder has an entry:
//
//	call         the invocation of the last marker
//	seen         the Tx of that marker
//	markBetween  a part has come since
//	madeBy       the invocation of the marker that has ended the previous delivery, or 0
//
// A quiet folder's delivery has ended if a part comes after the settle time. Its entry has:
//
//	markBetween  it has been quiet since the last part, although its arrival is settling again
//	madeBy       the first invocation after the previous delivery, or 0
//
// Only stage_resent.go needs the entry, and only for results that record their origins.

// deliveryLink tells that entry from the other entries of the folder. No name has a slash.
var deliveryLink = hashOf(0, "/")

func (l outcomes) delivery(id ledgerID) (o outcome) {
	if at := slices.IndexFunc(l, func(o outcome) bool { return o.ledger == id.parts() && o.link == deliveryLink }); at >= 0 {
		return l[at]
	}
	return outcome{ledger: id.parts(), link: deliveryLink, verdict: verdictOpen}
}

// editDelivery stores the entry of a folder if edit reports a change.
func (ev *txEvents) editDelivery(w *subscriber, folder string, edit func(*outcome) (changed bool)) error {
	if ev.num == 0 || len(ev.triggers.list) < 2 || ev.replay {
		return nil
	}
	s, err := ev.queue.stat(w.name)
	if err != nil || s == nil || s.id == 0 {
		return err
	}
	dir, _, err := ev.find(folder)
	if err != nil || dir == nil {
		return err
	}

	list, err := getOutcomes(ev.v, dir.Ino)
	if o := list.delivery(s.id); err == nil && edit(&o) && ev.revised() {
		return ev.queue.putBeside(dir, o)
	}
	return err
}

// isNewPart reports whether an event brings a part to the folder of a unit. The results of the
// work on its parts are none.
func (ev *txEvents) isNewPart(w *subscriber, e *event, folder string) bool {
	if e.typ != fs.EventArrive || !e.n.IsRegular() || !Within(e.path, folder) {
		return false
	}
	isResult := slices.ContainsFunc(ev.descent.of(e.n.Ino), func(a fs.Ancestor) bool { return a.Path != "" && Within(a.Path, folder) })
	return !isResult && !w.matches(fs.EventReady, e.path) && !w.excludes(e.path) && !w.isTemporary(e.path)
}

// noteDeliveredPart is for each file that arrives near the folders of a function.
func (ev *txEvents) noteDeliveredPart(w *subscriber, e *event) error {
	if err := ev.noteEndOfQuiet(w, e); err != nil || !w.needsFolder {
		return err
	}

	for _, folder := range w.headFoldersAbove(e.path) {
		err := ev.editDelivery(w, folder, func(o *outcome) bool {
			isFirst := o.call != 0 && o.seen != ev.num && o.marks&markBetween == 0 && ev.isNewPart(w, e, folder)
			o.marks |= markBetween
			return isFirst
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// noteEndOfQuiet must precede the arrival of the quiet folder that a part causes.
func (ev *txEvents) noteEndOfQuiet(w *subscriber, e *event) error {
	folder, _ := w.quietFolderOf(e.path)
	if folder == "" || len(ev.triggers.list) < 2 || !ev.isNewPart(w, e, folder) {
		return nil
	}
	settling, err := ev.queue.settlingAt(w.name, folder)
	if err != nil {
		return err
	}

	before, err := GetCounters(ev.v.Base()) // the Tx may have queued the part for another function
	return orElse(err, ev.editDelivery(w, folder, func(o *outcome) bool {
		wasQuiet := settling == nil || settling.RetryAt <= ev.tx.Time || o.marks&markBetween != 0
		o.madeBy, o.marks = before.NextInvocation, 0
		return wasQuiet
	}))
}

// noteProlonged is for the arrival of a quiet folder whose settle time is about to restart without
// a new part, as when a writer has opened one. That arrival may have been waiting for a stage.
func (ev *txEvents) noteProlonged(w *subscriber, waiting *fs.Invocation) error {
	if waiting.RetryAt > ev.tx.Time || !waiting.Event.IsFolderArrival() {
		return nil
	}
	return ev.editDelivery(w, waiting.Event.Path, func(o *outcome) bool {
		o.marks = markBetween
		return true
	})
}

// noteDeliveredMarker is for the invocation of a marker that has arrived in a folder.
func (ev *txEvents) noteDeliveredMarker(w *subscriber, inv *fs.Invocation, folder string) error {
	if !w.needsFolder || inv.Event.Pass != 0 {
		return nil
	}

	return ev.editDelivery(w, folder, func(o *outcome) bool {
		if o.seen == ev.num {
			return false
		}
		if o.marks&markBetween != 0 || o.call != 0 && slices.ContainsFunc(ev.list, func(e event) bool { return ev.isNewPart(w, &e, folder) }) {
			o.madeBy = o.call
		}
		o.call, o.seen, o.marks = inv.ID, ev.num, 0
		return true
	})
}
