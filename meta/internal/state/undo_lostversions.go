package state

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// If a function's effects add up, a later version of a file does not stand for an undone one. So an
// undone version that is overwritten, before or after the undo, gets a letter with fs.StageLost.

// maxLettersOfRedo bounds the latest dead letters in which a redo looks for that of its undo.
const maxLettersOfRedo = 4096

// accountForReplaced gives the version of an undone call a dead letter if it has been overwritten,
// and a redo drops that letter. The record of the file is that of its later version, so nothing
// else can show that this version has no results.
func (t *txn) accountForReplaced(trigger string, h *Hold, c *Call) error {
	w, e := t.m.triggers.named(trigger), &c.Event
	s, err := t.queue.stat(trigger)
	if err != nil || w == nil || s == nil || !s.hasOnce || !IsAboutContent(e) || h.Letters != 0 {
		return err
	}
	n, err := t.queue.fileOf(e)
	if err != nil {
		return err
	}
	_, atPath, err := entryAt(t.v, e.Path)
	if err != nil || !hasLaterContent(n, atPath, h, e) {
		return err
	}

	if h.UndoneBy == 0 {
		id, err := t.findLostLetter(s, new(letterOfUndone(s, h, c)), maxLettersOfRedo)
		if id == 0 || h.cursor.last != 0 || err != nil {
			return err
		}
		drop := &fs.Requeue{IDs: []fs.InvocationID{id}, Drop: true}
		return orElse(t.forgetLoss(s, e.Ino, id), t.queue.requeue(drop, new(fs.OpResult)))
	}

	// The last step of an invocation stands for the others.
	isQueued, err := exists(t.v, key1(nil, tagInvocation, c.ID))
	isOwed := (!c.continued() || isQueued) && !isSelfCaused(&fs.Invocation{Trigger: trigger, Event: *e})
	if err != nil || !isOwed || !(e.IsNamed() || w.matches(e.Type, e.Path) || w.selectsFile(e.Path)) {
		return err
	}

	return t.keepUndoneAsLost(s, h, c)
}

func letterOfUndone(s *stats, h *Hold, c *Call) fs.Invocation {
	// The event's version is an upper bound for those that were announced.
	announced := fs.Announced{Content: c.Event.Version, Overwritten: c.Event.Version, Tx: h.Num, Whole: true}
	return fs.Invocation{ID: c.ID, Trigger: s.name, Event: Repeated(c.Event, false), Announced: announced}
}

// hasLetterFor reports whether the last loss of a file is that of the undone call for an event.
func (l outcomes) hasLetterFor(id ledgerID, e *fs.Event) bool {
	return slices.ContainsFunc(l, func(o outcome) bool { return o.ledger == id.losses() && o.overwritten == e.Version })
}

func (t *txn) keepUndoneAsLost(s *stats, h *Hold, c *Call) error {
	letter := letterOfUndone(s, h, c)
	anyContent := letter
	anyContent.Announced.Content = 0
	where, err := t.whereIsVersion(&anyContent)
	if err != nil {
		return err
	}
	letter.Error = "this version was overwritten, and an undo has taken back its call; " + where
	return t.storeLoss(s, &letter, true)
}

// noteLossOfUndone is accountForReplaced for a version that was overwritten after the undo. It
// precedes the call for the later version, which takes over the records of the file and its path.
// atPath is the inode there, or 0.
func (t *txn) noteLossOfUndone(s *stats, inv *fs.Invocation, atPath fs.Ino) error {
	if !s.hasOnce || inv.Event.Type != fs.EventArrive || atPath == 0 || t.replay {
		return nil
	}
	files := []fs.Ino{atPath}
	last, err := s.sentAt(t.v, inv.Event.Path)
	if last != nil && last.ino != 0 && last.ino != atPath {
		files = append(files, last.ino)
	}

	for i := 0; i < len(files) && err == nil; i++ {
		var list outcomes
		list, err = getOutcomes(t.v, files[i])
		at := slices.IndexFunc(list, func(o outcome) bool { return o.ledger == s.id && o.isUndone() && o.marks&markDismissed == 0 })
		if at >= 0 {
			err = t.keepIfOverwritten(s, inv, files[i], &list[at])
		}
	}
	return err
}

// keepIfOverwritten stores the letter for the undone call of the entry o, unless its file, and the
// parts of its unit, still have the bytes that the undo has left.
func (t *txn) keepIfOverwritten(s *stats, inv *fs.Invocation, file fs.Ino, o *outcome) error {
	n, err := t.queue.fileOf(&fs.Event{Ino: file})
	if err != nil {
		return err
	}
	if isVoid, err := t.isUndoneResult(n); isVoid || err != nil {
		return err
	}
	isLost := n == nil || n.Nlink == 0 || n.IsRegular() && n.Overwritten > o.covers
	for _, p := range t.call.parts[inv.ID] {
		if !isLost && err == nil {
			isLost, err = t.hasOverwrittenPart(s, p.ino, o.call)
		}
	}
	if !isLost || err != nil {
		return err
	}

	c := Call{ID: o.call, Event: inv.Event}
	c.Event.Ino, c.Event.Version = file, o.covers
	h, err := RecordOfCall(t.v, o.call)
	if i := slices.IndexFunc(h.Calls, func(c Call) bool { return c.ID == o.call }); i >= 0 {
		c = h.Calls[i]
	}
	if unlessNotFound(err) != nil {
		return err
	}

	// The undo has stored the letter if the version was overwritten by then.
	list, err := getOutcomes(t.v, file)
	if err != nil || list.hasLetterFor(s.id, &c.Event) {
		return err
	}
	return t.keepUndoneAsLost(s, &h, &c)
}

// isUndoneResult reports whether a file, which may be nil, has gone with the undo of the call that
// made it. Nothing is owed for such a version.
func (t *txn) isUndoneResult(n *inode) (bool, error) {
	if n == nil || n.Nlink > 0 || n.Origin.Trigger == "" {
		return false, nil
	}
	h, err := RecordOfCall(t.v, n.Origin.Invocation)
	return h.UndoneBy != 0, unlessNotFound(err)
}

// hasOverwrittenPart reports whether a part has taken the place of a content that a call has used.
func (t *txn) hasOverwrittenPart(s *stats, ino fs.Ino, call fs.InvocationID) (bool, error) {
	n, err := t.inode(ino)
	if err != nil {
		return false, unlessNotFound(err)
	}

	for _, used := range []fs.Ino{ino, n.Replaces} {
		list, err := getOutcomes(t.v, used)
		if err != nil || slices.ContainsFunc(list, func(o outcome) bool {
			return o.ledger == s.id.parts() && o.call == call && (used != ino || n.Overwritten > o.covers)
		}) {
			return err == nil, err
		}
	}
	return false, nil
}
