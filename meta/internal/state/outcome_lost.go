package state

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// Under `ready`, an arrival is dropped if its file has changed or has left before the call. A
// converter loses nothing by that. But a function that consumes its files, by removing, moving,
// booking or sending them, would miss a delivery. So the Tx that drops the arrival of a whole
// version looks at what has become of that version:
//
//	a call has handled it, or a person has decided about it     nothing is lost
//	its bytes were overwritten, or another file took its place  lost
//	it has no name left that the rules select                   lost
//	it was appended to, or renamed within the rules             a later arrival stands for it
//	an S3 client has copied it, and then deleted it             as if it had moved to the copy
//	it was deleted, with its own bytes                          that was meant
//
// The same holds for the other files of its unit, if they are overwritten, or a client moves them.
// Under `arrive`, and for a file beside a marker, no arrival is dropped, so the Tx of the call
// looks instead (noteLossAtCall).
//
// The dead letter of a failed call stands for its version too. That version is lost if it has
// been overwritten when the letter ends: nothing tells a correction from the next delivery.
//
// A lost version becomes a dead letter with fs.StageLost if the function consumes its files. Its
// calls show that. Until the first call of a version has, the loss waits in a note, unless the
// function declares enough (fs.Requeue.MayConsume).

// A habit is what the calls of a function's version have done with their files.
type habit struct {
	version  string // in brief; "" before the first call
	consumes bool   // one of them has, or the call of a later stage for one of their results
}

// maxUndecided bounds the notes of a function. If it consumes its files, so many letters bring a
// person, and the log has the further versions.
const maxUndecided = 1000

// undecidedNote names the note of a lost version. Without a number, it is the prefix of all such
// notes. They are among the function's handled notes, which follow its renames and end with it.
func undecidedNote(trigger, number string) string { return fs.HandledNote(trigger, "lost/"+number) }

// isConverter reports whether the calls of a function's live version have shown that it loses
// nothing.
func (s *stats) isConverter(w *subscriber) bool {
	return s.habit.version == briefVersion(w.version) && !s.habit.consumes
}

// announce sets the version that a new invocation of n stands for.
func (ev *txEvents) announce(w *subscriber, s *stats, inv *fs.Invocation, n *inode) (err error) {
	if inv.Event.Type != fs.EventArrive || !ev.revised() {
		return nil
	}

	a := &inv.Announced
	if *a, err = ev.versionOf(n); err != nil || s.isConverter(w) {
		return err
	}

	a.Indexed = a.Whole && n.IsRegular() && w.hasRuleWith(fs.EventReady)
	if w.hasParts() || n.IsDir() {
		a.Indexed = true
		a.Mates, err = ev.announceParts(w, s, inv.Event.Path, n)
	}
	return err
}

func (w *subscriber) hasRuleWith(types fs.EventType) bool {
	return slices.ContainsFunc(w.on, func(p pattern) bool { return p.types&types != 0 })
}

func (ev *txEvents) versionOf(n *inode) (fs.Announced, error) {
	a := fs.Announced{Content: max(1, n.DataVersion), Overwritten: n.Overwritten, Tx: ev.num}
	a.Whole = n.IsDir() || (n.Size > 0 && n.Arrived == n.DataVersion)
	if !a.Whole || n.Xattrs == 0 {
		return a, nil
	}

	mark, _, err := ev.v.Get(keyName(nil, tagXattr, n.Ino, fs.UnfinishedXattr))
	if err != nil {
		return a, storage(err)
	}
	_, isUnfinished := fs.WhyUnfinished(&n.Attr, mark)
	a.Whole = !isUnfinished
	return a, nil
}

// maxAnnouncedParts bounds the entries of a unit's folders that an arrival looks at. The other
// parts are announced when they are about to be destroyed (outcome_lostparts.go).
const maxAnnouncedParts = 32

// announceParts returns fs.Announced.Mates for a head. matesOf reads it.
func (ev *txEvents) announceParts(w *subscriber, s *stats, at string, head *inode) (string, error) {
	b, parts, err := ev.partsToAnnounce(w, at, head)
	if err != nil {
		return "", err
	}

	for _, p := range parts {
		n, err := ev.unusedPart(w, s, p)
		if err != nil {
			return "", err
		}
		if n == nil {
			continue
		}

		a, err := ev.versionOf(n)
		if err != nil {
			return "", err
		}
		if a.Whole {
			b = appendMate(b, p.path, n, &a, departure{})
		}
	}
	return string(b), nil
}

func appendMate(b []byte, p string, n *inode, a *fs.Announced, how departure) []byte {
	b = fs.AppendInt(fs.AppendUint(fs.AppendBytes(b, p), n.Ino), n.Size)
	b = fs.AppendUint(fs.AppendUint(b, a.Content), a.Overwritten)
	return fs.AppendUint(fs.AppendBool(b, how.isMoved), how.copy)
}

// partsToAnnounce returns the parts to look at, and what is known of the others. Each file of a
// quiet folder makes the folder arrive again, so a new file only adds to the list of the arrival
// that settles.
func (ev *txEvents) partsToAnnounce(w *subscriber, at string, head *inode) (known []byte, parts []part, err error) {
	earlier, err := ev.queue.settlingAt(w.name, at)
	isOneFile := ev.part != 0 && len(ev.list) > 0 && !slices.ContainsFunc(ev.list, func(e event) bool {
		return e.n.Ino != ev.part || e.path != ev.list[0].path || e.typ == fs.EventRemove
	})
	if err != nil || earlier == nil || !head.IsDir() || !isOneFile {
		parts, listErr := ev.firstParts(w, at, head)
		return nil, parts, orElse(err, listErr)
	}

	mates, err := matesOf(earlier)
	file := part{ino: ev.part, path: ev.list[0].path}
	switch {
	case slices.ContainsFunc(mates, func(m mate) bool { return m.Event.Path == file.path || m.Event.Ino == file.ino }):
		parts, err = ev.firstParts(w, at, head)
		return nil, parts, err
	case len(mates) < maxAnnouncedParts && !w.isTemporary(file.path) && !w.excludes(file.path):
		parts = []part{file}
	}
	return []byte(earlier.Announced.Mates), parts, err
}

// firstParts is findParts within maxAnnouncedParts, for a Tx that has not stored its inodes yet.
func (ev *txEvents) firstParts(w *subscriber, at string, head *inode) ([]part, error) {
	paths := []string{at}
	if !head.IsDir() {
		paths = w.partsOf(at)
	}

	f := partFinder{judge: judge{r: ev.v}, w: w, head: head.Ino, left: maxAnnouncedParts}
	for _, p := range paths {
		n, _, err := ev.find(p)
		if n != nil && n.IsDir() {
			err = f.addFolder(n.Ino, p)
		} else if n != nil && n.IsRegular() {
			f.found = append(f.found, part{n.Ino, p, true})
		}
		if err != nil && !errors.Is(err, errTooManyParts) {
			return nil, err
		}
	}
	return f.found, nil
}

// unusedPart returns the file of a part, or nil if a call has used it, or if the function's owner
// may not know its name.
func (ev *txEvents) unusedPart(w *subscriber, s *stats, p part) (*inode, error) {
	n, folders, err := ev.find(p.path)
	if err != nil || n == nil || p.isMate {
		return n, err
	}
	if isUnused, err := ev.isUnusedPart(w, s, n, p.path, folders); !isUnused {
		return nil, err
	}
	return n, nil
}

// isUnusedPart is unusedPart for the file n, which has the folders on its path p.
func (ev *txEvents) isUnusedPart(w *subscriber, s *stats, n *inode, p string, folders []*inode) (bool, error) {
	if w.restricted {
		if visible, err := ev.sees(w, p, folders); !visible || err != nil {
			return false, err
		}
	}

	list, err := getOutcomes(ev.v, n.Ino)
	return err == nil && !list.hasRecordOf(s.id.parts(), n), err
}

// lostMates returns an arrival for each announced part of a head that no file has any more, or that
// a client has moved. If the head has left too, its own letter stands for the parts that have
// moved.
func (t *txn) lostMates(head *fs.Invocation) (list []fs.Invocation, err error) {
	mates, err := matesOf(head)
	if err != nil || len(mates) == 0 {
		return nil, err
	}
	stays, _, err := t.events.find(head.Event.Path)

	for i := 0; i < len(mates) && err == nil; i++ {
		m := &mates[i]
		var n *inode
		n, err = t.queue.fileOf(&m.Event)
		if n == nil || !hasVersionOf(n, &m.Invocation) || (m.how.isMoved && stays != nil) {
			list = append(list, m.Invocation)
		}
	}
	return list, err
}

// A mate is an announced part of a head, as an arrival of its own.
type mate struct {
	fs.Invocation
	how departure
}

// matesOf returns the announced parts of a head.
func matesOf(head *fs.Invocation) (list []mate, err error) {
	for d := (fs.Decoder{B: []byte(head.Announced.Mates)}); len(d.B) > 0; {
		var m mate
		m.ID, m.Trigger, m.Attempt, m.Dead = head.ID, head.Trigger, head.Attempt, head.Dead
		e, a := &m.Event, &m.Announced
		*e = fs.Event{Type: fs.EventArrive, Time: head.Event.Time, Mode: fs.ModeRegular}
		e.Path, e.Ino, e.Size = d.String(), fs.Ino(d.Uint()), d.Int()
		*a = fs.Announced{Content: fs.Version(d.Uint()), Overwritten: fs.Version(d.Uint()), Tx: head.Announced.Tx, Whole: true}
		m.how = departure{isMoved: d.Bool(), copy: fs.Ino(d.Uint())}
		a.Copy = m.how.copy
		if d.Err != nil {
			return nil, corrupt(key1(nil, tagInvocation, head.ID), d.Err)
		}
		list = append(list, m)
	}
	return list, nil
}

// noteDestroyed sets fs.Announced.Destroyed for the arrivals of a file that has just lost a name.
func (t *txn) noteDestroyed(n *inode, isReplaced bool) error {
	mayBeLost := n.Nlink == 0 && n.Arrived != 0 && (isReplaced || n.Overwritten != 0)
	if !mayBeLost || !t.events.wants(fs.EventReady) || t.replay {
		return nil
	}

	return t.editAnnounced(n.Ino, func(inv *fs.Invocation) bool {
		w, a := t.m.triggers.named(inv.Trigger), &inv.Announced
		a.Destroyed = w != nil && (n.Overwritten > a.Overwritten || (isReplaced && !t.events.isOwn(w)))
		return a.Destroyed
	})
}

// editAnnounced stores each arrival that the index has for a file, if edit reports a change.
func (t *txn) editAnnounced(file fs.Ino, edit func(*fs.Invocation) (changed bool)) error {
	ids, err := t.queue.followersOf(file)
	for i := 0; i < len(ids) && err == nil; i++ {
		var inv fs.Invocation
		var key []byte
		if key, err = t.loadQueued(ids[i], &inv); inv.Announced.Indexed && edit(&inv) {
			t.v.Set(key, inv.Append(nil))
		}
	}
	return err
}

// loadQueued reads a pending invocation or a dead letter, if there is one, and returns its key.
func (t *txn) loadQueued(id fs.InvocationID, inv *fs.Invocation) (key []byte, err error) {
	key = key1(nil, tagInvocation, id)
	if found, err := load(t.v, key, inv.Decode); found || err != nil {
		return key, err
	}

	key = key1(nil, tagLetter, id)
	_, err = load(t.v, key, inv.Decode)
	return key, err
}

// hasVersionOf reports whether n, the file of an arrival, still has a name and all bytes of the
// version that was announced.
func hasVersionOf(n *inode, inv *fs.Invocation) bool {
	return n.Nlink > 0 && n.Overwritten <= inv.Announced.Overwritten
}

// noteLoss implements fs.Requeue.Overtaken for one invocation, which is still in the queue. It does
// the same for a dead letter that is retried, whose call will get the later version.
func (t *txn) noteLoss(op *fs.Requeue, id fs.InvocationID) error {
	var inv fs.Invocation
	if _, err := t.loadQueued(id, &inv); err != nil {
		return err
	}
	isFailedVersion := inv.Dead && (inv.Stage() == fs.StageFailed || inv.Stage() == fs.StageOverlap) && inv.Announced.Whole
	if !isFailedVersion && (inv.Dead || !op.Drop) {
		return nil
	}
	return t.noteLostVersions(op, &inv)
}

// noteLostVersions stores the versions of an arrival and of its parts that are lost.
func (t *txn) noteLostVersions(op *fs.Requeue, inv *fs.Invocation) error {
	w, e := t.m.triggers.named(inv.Trigger), &inv.Event
	// A person has seen the file of a letter that is retried.
	if w == nil || !mayBeRepetition(inv) || isSelfCaused(inv) || inv.Retried() {
		return nil
	}
	s, err := t.queue.ledgerFor(w.name)
	if err != nil || s == nil {
		return err
	}

	if s.isConverter(w) || !w.wantsEachVersion(e) {
		return nil
	}
	versions, err := t.lostMates(inv)
	if inv.Announced.Whole {
		versions = slices.Insert(versions, 0, *inv)
	}

	consumes := s.habit.consumes || (op.MayConsume && !w.followsNames(e.Path))
	for i := 0; i < len(versions) && err == nil; i++ {
		v, successor := &versions[i], op.Successor
		if v.Event.Path != e.Path {
			successor = 0 // that is the head's
		}
		if v.Error, err = t.describeLoss(w, s, v, successor, op.MaySend); err == nil && v.Error != "" {
			err = t.storeLoss(s, v, consumes)
		} else if i == 0 && inv.Dead { // a new mate for the same head is a correction
			break
		}
	}
	return err
}

// storeLoss stores the letter of a lost version, or its note unless the function is known to
// consume its files.
func (t *txn) storeLoss(s *stats, letter *fs.Invocation, consumes bool) error {
	letter.Attempt, letter.RetryAt, letter.Dead, letter.StoredStage = 0, 0, true, fs.StageLost
	letter.Announced.Indexed, letter.Announced.Mates = false, ""
	if consumes {
		return t.addLostLetter(s, letter)
	}
	if s.undecided >= maxUndecided {
		return nil
	}

	t.v.Set(NoteKey(undecidedNote(s.name, fmt.Sprintf("%04d", s.undecided))), letter.Append(nil))
	s.undecided++
	return t.accountFor(s, letter, 0)
}

// wantsEachVersion reports whether the version of an arrival can be lost. A rule with `arrive`
// counts unless the function also has `folder`, which `ready` includes. Such a function is a
// scanner of what is there, or has chosen `arrive` for files other than its deliveries.
func (w *subscriber) wantsEachVersion(e *fs.Event) bool {
	switch {
	case e.IsFolderArrival():
		return w.selectsFolder(e.Path)
	case w.hasRuleWith(fs.EventReady | fs.EventFolder):
		return w.matches(fs.EventReady, e.Path)
	}
	return w.matches(fs.EventArrive, e.Path)
}

// noteLossAtCall is noteLoss for an arrival that gets a call, before the changes of that call.
// atPath is the inode at its path, or 0.
func (t *txn) noteLossAtCall(inv fs.Invocation, atPath fs.Ino) error {
	w, a := t.m.triggers.named(inv.Trigger), &inv.Announced
	s, err := t.queue.stat(inv.Trigger)
	if err != nil || w == nil || s == nil {
		return err
	}
	if err := t.noteLossOfUndone(s, &inv, atPath); err != nil || s.isConverter(w) {
		return err
	}

	a.Whole = a.Whole && !w.hasRuleWith(fs.EventReady|fs.EventFolder)
	if a.Whole {
		a.Whole, err = t.hasMissedVersion(&inv, atPath)
	}
	if err != nil || (!a.Whole && a.Mates == "") {
		return err
	}
	return t.noteLostVersions(&fs.Requeue{}, &inv)
}

// hasMissedVersion reports whether a call has looked at the path of its arrival, and has found
// something else. A call that has not looked has needed only the event.
func (t *txn) hasMissedVersion(inv *fs.Invocation, atPath fs.Ino) (bool, error) {
	switch {
	case atPath == 0:
		return t.hasFoundGone(inv.Event.Path)
	case !slices.ContainsFunc(t.tx.Pre, func(p fs.Pre) bool { return p.Child == atPath }):
		return false, nil
	case atPath != inv.Event.Ino:
		return true, nil
	}
	n, err := t.inode(atPath)
	return err == nil && !hasVersionOf(n, inv), err
}

// describeLoss says what has become of the version of an arrival, or returns "" unless it is lost.
func (t *txn) describeLoss(w *subscriber, s *stats, inv *fs.Invocation, successor fs.InvocationID, maySend bool) (string, error) {
	n, err := t.queue.fileOf(&inv.Event)
	if err != nil {
		return "", err
	}
	if accounted, err := t.isAccountedFor(s, inv, n); accounted || err != nil {
		return "", err
	}

	copied, err := t.queue.fileOf(&fs.Event{Ino: inv.Announced.Copy})
	if err != nil {
		return "", err
	}

	switch isKept := n != nil && hasVersionOf(n, inv); {
	case isKept && inv.Dead: // whoever has moved a failed file has dealt with it
		return "", nil
	case isKept:
		return t.describeMove(w, n, inv.Event.Path)
	case copied != nil && copied.Nlink > 0 && !inv.Dead:
		return t.describeMoveToCopy(w, s, copied, inv.Event.Path)
	case inv.Event.IsFolderArrival():
		return "", nil
	case inv.Announced.Destroyed:
	case n == nil || n.Nlink == 0:
		if replaced, err := t.wasReplaced(s, inv, successor); !replaced || err != nil {
			return "", err
		}
	}

	lead := "this version was overwritten before its call; "
	if inv.Attempt > 0 {
		lead = "this version was overwritten after its call had failed; drop it if the later one is its correction; "
	} else if maySend {
		lead = "this version was overwritten before or during its call, so ask the receiver whether it has been sent; "
	}
	where, err := t.whereIsVersion(inv)
	return lead + where, err
}

// whereIsVersion says where a person finds the overwritten version of an arrival.
func (t *txn) whereIsVersion(inv *fs.Invocation) (string, error) {
	kept, err := t.trashPathOf(inv)
	if kept == "" {
		return "the trash does not have it, but a snapshot may", err
	}
	return "the trash has it as " + kept, err
}

// isAccountedFor reports whether a record covers the version of an arrival, or its loss is known
// already. n may be nil.
func (t *txn) isAccountedFor(s *stats, inv *fs.Invocation, n *inode) (bool, error) {
	a := &inv.Announced
	list, err := getOutcomes(t.v, inv.Event.Ino)
	return slices.ContainsFunc(list, func(o outcome) bool {
		if o.ledger == s.id.losses() {
			return o.overwritten == a.Overwritten && (a.Content <= o.covers || inv.Event.IsFolderArrival())
		}
		// A call that had handled the bytes of a dead letter would have ended that.
		if inv.Dead {
			return false
		}
		if o.ledger == s.id.earlier() { // as after the call for another name of the file
			return a.Content <= o.covers && o.overwritten == a.Overwritten && o.marks&markPart == 0
		}

		isOfLaterBytes := n != nil && n.Overwritten > a.Overwritten && o.covers >= n.Overwritten
		hasEnded := o.ledger.main() == s.id && o.verdict != verdictMissed && o.verdict != verdictOpen
		return hasEnded && (inv.Event.IsFolderArrival() || (a.Content <= o.covers && !isOfLaterBytes))
	}), err
}

// isSelected reports whether a function finds n, which has arrived at a path, under a name that its
// rules cover. Otherwise seen is a name that its owner may know of, or "".
func (t *txn) isSelected(w *subscriber, n *inode, from string) (selected bool, seen string, err error) {
	err = t.eachPath(n, maxEventLinks, func(p string) error {
		visible, err := t.ownerSees(w, p)
		if visible {
			selected, seen = selected || w.covers(n, p, from), p
		}
		return err
	})
	return selected, seen, err
}

func (t *txn) ownerSees(w *subscriber, p string) (bool, error) {
	if !w.restricted {
		return true, nil
	}
	folders, err := t.events.foldersOf(p)
	if err != nil {
		return false, err
	}
	return t.events.sees(w, p, folders)
}

// describeMove says where a file is that has left a function's rules, or returns "" if it has not.
func (t *txn) describeMove(w *subscriber, n *inode, from string) (string, error) {
	const lead = "this version was moved away before its call, to "
	switch selected, seen, err := t.isSelected(w, n, from); {
	case err != nil || selected:
		return "", err
	case seen == "":
		return lead + "a folder that the function's owner cannot list", nil
	default:
		return lead + seen, nil
	}
}

// wasReplaced reports whether another file has come to the path of an arrival whose file has no
// name left. Programs such as tar overwrite a file by deleting it first.
func (t *txn) wasReplaced(s *stats, inv *fs.Invocation, successor fs.InvocationID) (bool, error) {
	e := &inv.Event
	last, err := s.sentAt(t.v, e.Path)
	if err != nil {
		return false, err
	}
	// Without history, the record of a file ends with the file.
	if last != nil && last.ino == e.Ino && last.end.call != 0 && (last.removed || last.nowIno != e.Ino) {
		return false, nil
	}

	var later fs.Invocation
	if _, err := load(t.v, key1(nil, tagInvocation, successor), later.Decode); err != nil {
		return false, err
	}
	n, _, err := t.events.find(e.Path)

	isThere := n != nil && n.IsRegular()
	isQueued := later.Event.Ino != 0 && later.Event.Ino != e.Ino
	hasEnded := last != nil && last.event > inv.ID && last.ino != 0 && last.ino != e.Ino
	return isThere || isQueued || hasEnded, err
}

// maxPinsTried bounds the undo records in which a lost version is looked for. It is in the first
// one after its arrival that has the file's content.
const maxPinsTried = 16

// trashPathOf returns the path at which the trash has the version of an arrival, or "".
func (t *txn) trashPathOf(inv *fs.Invocation) (string, error) {
	a, ino := &inv.Announced, inv.Event.Ino
	keys, err := firstKeys(t.v, keyPin(ino, a.Tx+1), keyPin(ino, math.MaxUint64), maxPinsTried)
	for i := 0; i < len(keys) && err == nil; i++ {
		var held pin
		if held, _, err = getPin(t.v, ino, fs.TxNum(number(keys[i][8:]))); err != nil || held.show == 0 {
			continue
		}

		var kept pastInode
		kept, err = findInTrash(t.shared(), held.show)
		if err == nil && kept.n.Overwritten <= a.Overwritten && kept.n.DataVersion >= a.Content {
			p, err := pathInTrash(t.shared(), held.show)
			return "/" + fs.PastName + "/" + fs.TrashName + p, err
		}
		err = unlessNotFound(err) // it has been purged
	}
	return "", err
}

// addLostLetter stores the dead letter of a lost version. It gets a new ID, because readers of the
// queue look at each ID once.
func (t *txn) addLostLetter(s *stats, letter *fs.Invocation) error {
	letter.Trigger = s.name
	if known, err := t.findLostLetter(s, letter, maxLettersTried); known != 0 || err != nil {
		return err
	}

	letter.ID = t.c.NextInvocation
	t.c.NextInvocation++
	s.Dead++
	t.queue.putInvocation(tagLetter, letter)
	return t.accountFor(s, letter, letter.ID)
}

// maxLettersTried bounds the latest dead letters in which addLostLetter looks for the same version.
// Several arrivals of a unit list one version of a part, and the part remembers only its last loss.
const maxLettersTried = 64

// findLostLetter returns the letter of a version among so many latest ones, or 0.
func (t *txn) findLostLetter(s *stats, lost *fs.Invocation, left int) (found fs.InvocationID, err error) {
	if s.Dead == 0 {
		return 0, nil
	}

	err = scan(t.v, key1(nil, tagLetter, lost.ID), key1(nil, tagLetter, t.c.NextInvocation), true, func(k, v []byte) (bool, error) {
		var letter fs.Invocation
		err := parse(k, v, letter.Decode)
		isSame := letter.Event.Ino == lost.Event.Ino && letter.Announced.Content == lost.Announced.Content
		if isSame && letter.Trigger == lost.Trigger && letter.Lost() {
			found = letter.ID
		}
		left--
		return found == 0 && left > 0, err
	})
	return found, err
}

// accountFor notes with the file of an arrival that its version needs no further letter. The other
// arrivals of those bytes, such as one for each append, then add none. letter may be 0.
func (t *txn) accountFor(s *stats, inv *fs.Invocation, letter fs.InvocationID) error {
	n, err := t.queue.fileOf(&inv.Event)
	if err != nil {
		return err
	}

	// A file has one such entry, which a later loss replaces, and its entries may end with the file.
	if err := t.withdrawAnnouncements(inv); err != nil {
		return err
	}

	o := outcome{ledger: s.id.losses(), verdict: verdictOpen, call: letter, overwritten: inv.Announced.Overwritten}
	if n != nil && n.Nlink > 0 {
		o.covers = n.Version
		return t.queue.putBeside(n, o)
	}

	// An undo may bring the file back, and its call must then find the letter.
	ino := inv.Event.Ino
	if kept, err := hasImages(t.v, ino); !kept || err != nil {
		return err
	}
	list, err := getOutcomes(t.v, ino)
	if err != nil {
		return err
	}
	o.covers = math.MaxUint64
	list = slices.DeleteFunc(list, func(x outcome) bool { return x.ledger == o.ledger })
	t.putOutcomes(ino, append(list, o))
	return nil
}

// withdrawAnnouncements lets no other arrival stand for the bytes of a lost version.
func (t *txn) withdrawAnnouncements(lost *fs.Invocation) error {
	return t.editAnnounced(lost.Event.Ino, func(inv *fs.Invocation) bool {
		isSame := inv.Trigger == lost.Trigger && inv.Announced.Overwritten == lost.Announced.Overwritten
		inv.Announced.Whole = inv.Announced.Whole && !isSame
		return isSame
	})
}

// recordOwnMove notes that a call has itself taken another of its function's files out of the
// rules, which therefore is not lost.
func (ev *txEvents) recordOwnMove(w *subscriber, e *event) error {
	if e.typ != fs.EventArrive || e.oldPath == "" || !ev.isOwn(w) {
		return nil
	}
	s, err := ev.queue.stat(w.name)
	if err != nil || s == nil || s.id == 0 || s.Backlog == 0 || ev.replay {
		return err
	}
	last, err := ev.queue.outcomeAt(s, e.n, e.path)
	if err != nil || last.coversContent(e.n) || !w.matches(fs.EventReady, e.oldPath) || w.selects(e.n, e.path) {
		return err
	}

	o := outcome{ledger: s.id.losses(), verdict: verdictOpen, covers: e.n.Version, overwritten: e.n.Overwritten}
	return ev.queue.putBeside(e.n, o)
}

// endLoss drops the letter of a file that was moved away, has returned, and has now had its call.
func (t *txn) endLoss(s *stats, n *inode) error {
	if s.Dead == 0 || t.replay {
		return nil
	}
	list, err := getOutcomes(t.v, n.Ino)
	at := slices.IndexFunc(list, func(o outcome) bool { return o.ledger == s.id.losses() && o.call != 0 })
	if err != nil || at < 0 {
		return err
	}

	// The call itself may have overwritten the file, so the stored inode decides.
	before, err := getInode(t.v.Base(), n.Ino)
	if err != nil || before.Overwritten > list[at].overwritten {
		return unlessNotFound(err)
	}

	drop := &fs.Requeue{IDs: []fs.InvocationID{list[at].call}, Drop: true}
	return cmp.Or(t.forgetLoss(s, n.Ino, list[at].call), t.queue.requeue(drop, new(fs.OpResult)))
}

// noteHabit learns from a call, or from one of its steps, whether the function consumes its files.
// A call that rejects its file, or gets an empty one or none, shows nothing.
func (t *txn) noteHabit(op *fs.Ack, inv *fs.Invocation) error {
	w, e := t.m.triggers.named(inv.Trigger), &inv.Event
	isTelling := e.Type == fs.EventArrive && op.Report.Error == "" && !inv.GivenUp() && len(t.tx.Chain) > 0
	if w == nil || !isTelling || t.replay {
		return nil
	}
	s, err := t.queue.ledgerFor(w.name)
	if err != nil || s == nil {
		return err
	}

	version := briefVersion(cmp.Or(op.Version, w.version))
	isKnown := s.habit.version == version
	if isKnown && s.habit.consumes {
		return t.passHabitOn(inv)
	}
	took, err := t.hasTakenItsFile(inv)
	if err != nil {
		return err
	}

	consumes := took || (inv.AddedUp && !w.followsNames(e.Path))
	atPath, hasLooked := t.call.inputs[inv.ID]
	showsConverter := !isKnown && !op.Again && e.Size > 0 && (atPath != 0 || !hasLooked)
	if !(consumes || showsConverter) || !w.wantsEachVersion(e) {
		return nil
	}
	if consumes {
		return orElse(t.setHabit(w, s, habit{version, true}), t.passHabitOn(inv))
	}

	fed, err := t.fedConsumer(w)
	if fed == "" || s.feeds == "" {
		s.feeds = fed
	}
	if fed != "" || err != nil {
		return err
	}
	return t.setHabit(w, s, habit{version, false})
}

// passHabitOn is for the call of a function that consumes its files. Then so do the functions that
// have made its file from one of theirs, or from a unit.
func (t *txn) passHabitOn(inv *fs.Invocation) error {
	for _, a := range inv.Descent {
		if inv.AddedUp && inv.Event.Pass != 0 { // this stage may be newer than the result
			if err := t.markFed(&a); err != nil {
				return err
			}
		}
		w := t.m.triggers.named(a.Trigger)
		if w == nil || !(hasSource(a) || (a.Reach == fs.ReachUnit && !w.followsNames(a.Path))) {
			continue
		}

		s, err := t.queue.ledgerFor(w.name)
		if s == nil || err != nil {
			return err
		}
		if inv.AddedUp {
			s.feeds = inv.Trigger
		}
		if inv.AddedUp && len(w.needs) > 0 && !w.needsFolder {
			err = t.markPairUsed(w, s, &a)
		}
		if err := orElse(err, t.setHabit(w, s, habit{briefVersion(w.version), true})); err != nil {
			return err
		}
	}
	return nil
}

// fedConsumer returns a function that the results of a call wake and that is not known to be a
// converter, or "". With one, the call shows no habit, since passHabitOn may follow.
func (t *txn) fedConsumer(w *subscriber) (string, error) {
	for i := range t.m.triggers.list {
		next := &t.m.triggers.list[i]
		isFed := func(e event) bool {
			folder, _ := next.quietFolderOf(e.path)
			isWanted := folder != "" || next.wantsEachVersion(&fs.Event{Path: e.path})
			return e.typ == fs.EventArrive && isWanted
		}
		if next.name == w.name || next.version == fs.WatchVersion || !slices.ContainsFunc(t.events.list, isFed) {
			continue
		}

		if s, err := t.queue.stat(next.name); err != nil || (s != nil && !s.isConverter(next)) {
			return next.name, err
		}
	}
	return "", nil
}

// hasTakenItsFile reports whether the Tx has removed the file of an arrival, or moved it.
func (t *txn) hasTakenItsFile(inv *fs.Invocation) (bool, error) {
	if len(t.entries) == 0 {
		return false, nil
	}
	_, now, err := entryAt(t.v, inv.Event.Path)
	if err != nil || now != 0 {
		return false, err
	}

	_, before, err := entryAt(t.v.Base(), inv.Event.Path)
	return before != 0, err
}

// setHabit also ends the notes that have waited for the habit.
func (t *txn) setHabit(w *subscriber, s *stats, h habit) error {
	s.habit = h
	if s.undecided == 0 {
		return nil
	}
	s.undecided = 0

	var keys [][]byte
	var letters []fs.Invocation
	err := scanNotesFrom(t.v, undecidedNote(w.name, ""), func(k, v []byte) (bool, error) {
		keys, letters = append(keys, bytes.Clone(k)), append(letters, fs.Invocation{})
		return true, parse(k, v, letters[len(letters)-1].Decode)
	})

	for i := 0; i < len(keys) && err == nil; i++ {
		t.v.Delete(keys[i])
		isLost := s.habit.consumes
		if isLost {
			isLost, err = t.isStillLost(w, &letters[i])
		}
		if isLost && err == nil {
			err = t.addLostLetter(s, &letters[i])
		} else if err == nil {
			err = t.forgetLoss(s, letters[i].Event.Ino, 0)
		}
	}
	return err
}

// forgetLoss takes back accountFor, since the file may get lost again. letter is 0 for a note.
func (t *txn) forgetLoss(s *stats, ino fs.Ino, letter fs.InvocationID) error {
	list, err := getOutcomes(t.v, ino)
	before := len(list)
	list = slices.DeleteFunc(list, func(o outcome) bool { return o.ledger == s.id.losses() && o.call == letter })
	switch {
	case err != nil || len(list) == before:
	case len(list) == 0:
		t.v.Delete(key1(nil, tagOutcome, ino))
	default:
		t.putOutcomes(ino, list)
	}
	return err
}

// isStillLost reports whether the version of a note has not returned, and may be shown to the
// function's owner, who may be another user by now.
func (t *txn) isStillLost(w *subscriber, letter *fs.Invocation) (bool, error) {
	if visible, err := t.ownerSees(w, letter.Event.Path); !visible || err != nil {
		return false, err
	}

	// This call may be the one for the file that has returned, and may have moved it on.
	before, err := getInode(t.v.Base(), letter.Event.Ino)
	if err != nil || !hasVersionOf(before, letter) {
		return true, unlessNotFound(err)
	}
	p, err := Path(t.v.Base(), before.Ino)
	return !w.covers(before, p, letter.Event.Path), err
}
