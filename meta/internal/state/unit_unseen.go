package state

import (
	"time"

	"github.com/wakefs/wakefs/fs"
)

// The record of a unit covers only its head. A part that comes without an event, as under other
// rules, must not count as handled too. Every name and extent has the number of the Tx that wrote
// it, so the record keeps the last number that its call has seen (outcome.seen). Without history,
// and in the records of release 0.10.0, only times can tell, which are too weak a reason for a run.

// lastSeenByCall returns outcome.seen for the call that commits. A Tx that changes no file leaves
// its number to the next one.
func (t *txn) lastSeenByCall() fs.TxNum {
	if t.num == 0 || t.wroteNothing() {
		return t.c.History.TxNum
	}
	return t.num
}

// recordSeenAgain notes that all parts of a unit that is skipped as handled have had their call.
func (q *txQueue) recordSeenAgain(inv *fs.Invocation, s *stats) error {
	n, err := subjectOf(q.v, inv)
	if err != nil {
		return err
	}
	last, err := q.outcomeAt(s, n, inv.Event.Path)
	if err != nil || last == nil || last.seen == 0 {
		return err
	}
	return q.amend(inv.Trigger, n, inv.Event.Path, func(o *outcome) { o.seen = q.c.History.TxNum })
}

// recordSeenPart notes that a function has itself brought a file into a quiet folder, and reports
// whether that folder has a record. Other files may have come unseen if the rules have changed.
func (ev *txEvents) recordSeenPart(w *subscriber, e *event, folder *inode, p string) (isKnown bool, err error) {
	s, err := ev.queue.ledgerFor(w.name)
	if err != nil || s == nil {
		return false, err
	}
	last, err := ev.queue.outcomeAt(s, folder, p)
	if err != nil || !last.coversContent(folder) || last.seen == 0 {
		return false, err
	}

	seen := ev.num
	if e.moved != nil { // the expansion of a folder changes no file
		seen = ev.c.History.TxNum
	}
	if s.isUnderOtherRules(last) {
		return true, nil
	}
	return true, ev.queue.amend(w.name, folder, p, func(o *outcome) { o.seen = max(o.seen, seen) })
}

// isUnderOtherRules reports whether a function's rules may have changed since one of its records.
func (l *ledger) isUnderOtherRules(o *outcome) bool {
	return o.time*int64(time.Second) < l.rulesChanged
}

// An unseenFinder looks for a part of one unit that the call of its record has not seen.
type unseenFinder struct {
	*judge
	f    *audited
	head *inode
	last *outcome

	found   bool
	awaited fs.StateCause // why an event will follow for such a part, if one will
}

// judgeUnseen corrects the state of a head whose record is last. Under the same rules, each new
// content has had an event, so only the names in a quiet folder are compared then.
func (j *judge) judgeUnseen(f *audited, c *candidate, last *outcome, o *fs.Outcome) (err error) {
	isCertain := c.n.IsDir() && last.seen != 0
	if !f.isUnderOtherRules(last) && !(isCertain && o.State == fs.FileDone) {
		return nil
	}

	x := unseenFinder{judge: j, f: f, head: c.n, last: last}
	if c.n.IsDir() {
		err = x.visitFolder(c.n.Ino, c.path, false)
	}
	for _, p := range f.partsOf(c.path) {
		if err == nil && !c.n.IsDir() {
			err = x.visitPath(p)
		}
	}

	switch {
	case x.awaited != "":
		o.State, o.Cause, o.Reason = fs.FileWaiting, x.awaited, ""
	case x.found && isCertain:
		o.State, o.Cause, o.Reason = fs.FileMissing, fs.CauseChanged, ""
	case x.found:
		o.State, o.Cause, o.Reason = fs.FileUnknown, fs.CauseChanged, ""
	}
	return err
}

// visitPath visits a mate, or the folder of a marker.
func (x *unseenFinder) visitPath(p string) error {
	at, ino, err := entryAt(x.r, p)
	if err != nil || ino == 0 {
		return err
	}
	n, err := getInode(x.r, ino)
	if err != nil {
		return dangling(err, ino)
	}
	if n.IsDir() {
		return x.visitFolder(ino, p, false)
	}

	named, err := namedBy(x.r, at)
	return orElse(err, x.visitFile(at.dir, ino, x.isLater(named)))
}

func (x *unseenFinder) isLater(num fs.TxNum) bool { return x.last.seen != 0 && num > x.last.seen }

// visitFolder visits the parts below a folder. isNew says that the folder has come after the call.
func (x *unseenFinder) visitFolder(dir fs.Ino, folder string, isNew bool) error {
	return scan(x.r, key1(nil, tagEntry, dir), key1(nil, tagEntry, dir+1), false, func(k, v []byte) (bool, error) {
		var e entry
		named, err := bornOf(x.r, k, v)
		if err := orElse(err, parse(k, v, e.decode)); err != nil {
			return false, err
		}

		switch p, isNew := below(folder, string(k[9:])), isNew || x.isLater(named); {
		case e.Type == fs.ModeDir && isNew:
			err = orElse(x.noteExpansion(e.Ino), x.visitFolder(e.Ino, p, true))
		case e.Type == fs.ModeDir:
			err = x.visitFolder(e.Ino, p, false)
		case !isNew && !x.f.isUnderOtherRules(x.last):
		case e.Type == fs.ModeRegular && e.Ino != x.head.Ino && !x.f.isTemporary(p) && !x.f.excludes(p):
			err = x.visitFile(dir, e.Ino, isNew)
		}
		return !x.found, err
	})
}

// noteExpansion notes whether the files of a new subfolder have yet to get their events.
func (x *unseenFinder) noteExpansion(dir fs.Ino) error {
	events, err := x.queue.events(x.r, dir)
	for i := range events {
		if inv := &events[i]; inv.Trigger == x.f.name && inv.Event.Type == fs.EventFolder && !inv.Dead {
			x.awaited = fs.CauseFolder
		}
	}
	return err
}

func (x *unseenFinder) visitFile(dir, ino fs.Ino, isNew bool) error {
	n, err := getInode(x.r, ino)
	if err != nil || n.Origin.Trigger == x.f.name {
		return dangling(err, ino)
	}
	if !isNew {
		if isNew, err = x.hasChanged(dir, n); !isNew || err != nil {
			return err
		}
	}

	x.found = true
	writing, err := Writing(x.r, ino)
	if writing && x.head.IsDir() {
		x.awaited = fs.CauseWriting
	}
	return err
}

// hasChanged reports whether a file whose name is not known to be new has changed since the call.
func (x *unseenFinder) hasChanged(dir fs.Ino, n *inode) (changed bool, err error) {
	after := (x.last.time + 1) * int64(time.Second)
	changed = max(n.Btime, min(n.Mtime, n.Ctime)) >= after // programs set Mtime, and chmod Ctime

	if x.last.seen == 0 { // a move changes the Ctime of the file and of its new folder
		folder, err := getInode(x.r, dir)
		if err != nil {
			return false, dangling(err, dir)
		}
		return changed || min(n.Ctime, folder.Ctime) >= after, nil
	}
	if changed || !x.isLater(n.Edited) {
		return x.isLater(n.Edited), nil
	}

	err = scan(x.r, key1(nil, tagExtent, n.Ino), key1(nil, tagExtent, n.Ino+1), false, func(k, v []byte) (bool, error) {
		born, err := bornOf(x.r, k, v)
		changed = x.isLater(born)
		return !changed, err
	})
	return changed, err
}
