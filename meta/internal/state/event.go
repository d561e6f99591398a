package state

import (
	"cmp"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
)

// How a change becomes invocations
//
// An operation records an event for each path that it changes (the emit methods). At the end of the
// Tx, finish offers each event to each trigger. One that subscribes to it (event_matcher.go), and
// whose owner may see it (event_visible.go, event_closed.go), gets an invocation in the same Tx
// (queue.go).
//
// A folder's files are too many for one Tx. Take /a with the file x, which is moved to /b and then
// to /c, and a trigger that subscribes to renames and arrivals everywhere, with "folder":
//
//  1. The first move queues the rename of the folder, and one invocation of type EventFolder that
//     stands for its contents.
//
//  2. The leader expands that invocation, a batch of entries in each Tx (event_folders.go). x
//     gets a rename from /a/x to /b/x, and arrives at /b/x.
//
//  3. Until the expansion has ended, the leader lets no other Tx change the folder
//     (event_guard.go). The second move waits, and then takes the same steps. So x has the events
//     that it would have had by itself, in that order.
//
// A function's Tx can make both moves at once, so that nobody sees /b (event_carried.go):
//
//  4. Each move queues its EventFolder, and both are expanded at /c. x gets two renames, from /a/x
//     and from /b/x, both to /c/x. It arrives once, with the last move.
//
//  5. An expansion reports only the names that are older than the Tx and still in place. If the Tx
//     also removes or renames x, it records the part of x in the moves itself, before that change.
//     If it creates a file, that has events only at its final path (event_calls.go).

// txEvents collects the events of a Tx, and queues the invocations that they cause.
type txEvents struct {
	*txContext
	tree     txTree
	undo     undoneCalls
	triggers *matcher
	queue    *txQueue

	list    []event // in the order in which they happened
	carried carried
	loop    loop
	causes  causes
	descent descent
	asked   compiled          // by the last call of mayKnow
	heads   map[unitHead]bool // see unit.go
	part    fs.Ino            // the file whose event is being offered to the units, or 0
}

// causes counts the invocations that a Tx completes or expands.
type causes struct{ jobs, others int }

// follows notes that the Tx completes or expands an invocation, from which its events descend.
func (ev *txEvents) follows(inv *fs.Invocation) {
	ev.loop.continues(inv)
	ev.descent.follows(ev.triggers.named(inv.Trigger), inv)
	if inv.Event.IsJob() {
		ev.causes.jobs++
	} else {
		ev.causes.others++
	}
}

// txTree is the rest of a txn, as its events and its queue use it.
type txTree interface {
	inode(fs.Ino) (*inode, error)
	entry(dir fs.Ino, name string) (e entry, ok bool, err error)
	path(*inode) (string, error)
	eachPath(n *inode, limit int, f func(path string) error) error
	changedNames() []fs.Change
}

// undoneCalls is txUndo, as the events use it.
type undoneCalls interface {
	undoesCallOf(trigger string) bool
	redoesCallOf(trigger string) bool
	undoneVersion() string
	noteEvent(trigger string)
}

// finish queues the invocations, after the last operation of the Tx.
func (ev *txEvents) finish() error {
	if err := ev.finishCarried(); err != nil {
		return err
	}
	if err := ev.settleEvents(); err != nil {
		return err
	}
	err := ev.queueEvents()
	if cap(ev.list) > maxScratch {
		ev.list = nil
	}
	return err
}

// event is a change made by a Tx that may wake a trigger. The invocation takes the inode's
// attributes from the end of the Tx.
type event struct {
	typ           fs.EventType
	n             *inode
	path, oldPath string
	replaced      bool      // the removed name now refers to another file
	onlyReady     bool      // an arrival for the rules with fs.EventReady alone
	moved         *fs.Event // the folder event that this one was expanded from
	after         string    // for a folder event: see fs.Event
	since         fs.TxNum  // likewise
	like          *fs.Event // the event that this one stands for, whose pass and lane it keeps
	settlesFrom   int64     // when its settle time began, if not with the Tx

	// For names below a folder that the Tx has moved; see event_carried.go.
	via     *event // the folder event that this one is a part of
	standIn *event // an arrival that stands for this one, for the triggers that get it

	// For restricted triggers; see event_visible.go.
	folders, oldFolders []*inode // the directories on path and oldPath, root first
	before              *fs.Attr // previous attributes of a folder that may have become accessible
}

// withItself returns the folders on the path of a located folder event, and that folder.
func (e *event) withItself() []*inode { return append(slices.Clip(e.folders), e.n) }

// wants reports whether any trigger subscribes to one of the types. If none does, callers skip
// computing paths.
func (ev *txEvents) wants(types fs.EventType) bool { return ev.triggers.types&types != 0 }

// emit records an event for an inode at its current path. An orphan has no events.
func (ev *txEvents) emit(typ fs.EventType, n *inode) error { return ev.emitFrom(typ, n, "") }

// maxEventLinks limits how many of a file's hard links get an event when it changes.
const maxEventLinks = 1000

// emitForLinks records an event at each of an inode's paths, because a trigger may watch any one of
// them.
func (ev *txEvents) emitForLinks(typ fs.EventType, n *inode) error {
	if n.IsDir() && typ == fs.EventAttrib {
		if err := ev.emitOpened(n); err != nil {
			return err
		}
	}
	if n.Nlink == 0 || !ev.wants(typ) {
		return nil
	}
	return ev.tree.eachPath(n, maxEventLinks, func(p string) error { return ev.addEvent(event{typ: typ, n: n, path: p}) })
}

// emitFrom records an event for an inode whose previous path was before.
func (ev *txEvents) emitFrom(typ fs.EventType, n *inode, before string) error {
	if !ev.wants(typ) {
		return nil
	}
	p, err := ev.tree.path(n)
	if err != nil || p == "" {
		return err
	}
	return ev.addEvent(event{typ: typ, n: n, path: p, oldPath: before})
}

// isSilent reports whether a path has no events. Changes to scripts are deployments and wake no
// trigger, nor do the parts of uploads.
func isSilent(path string) bool {
	return strings.HasPrefix(path, fs.ScriptDir+"/") || Within(path, fs.UploadDir)
}

// addEvent records an event unless it is a duplicate.
func (ev *txEvents) addEvent(e event) error {
	if isSilent(e.path) {
		return nil
	}
	for i := len(ev.list) - 1; i >= 0 && ev.list[i].n == e.n; i-- {
		o := &ev.list[i]
		if o.typ == e.typ && o.path == e.path && o.oldPath == e.oldPath && o.replaced == e.replaced {
			return nil
		}
	}
	ev.list = append(ev.list, e)
	return ev.locate(&ev.list[len(ev.list)-1])
}

// emitClosed records the close and arrive events of a file, at most once per data version.
func (ev *txEvents) emitClosed(n *inode) error {
	if n.Nlink == 0 {
		return nil
	}
	if n.Closed != n.DataVersion {
		n.Closed = n.DataVersion
		n.touch()
		if !n.changed {
			ev.noteReleased(n.Ino) // a suspended writer no longer counts
		}
		if err := ev.emitForLinks(fs.EventClose, n); err != nil {
			return err
		}
	}
	if n.Arrived == n.DataVersion || !n.IsRegular() {
		return nil
	}
	n.Arrived = n.DataVersion
	n.touch()
	return ev.emitForLinks(fs.EventArrive, n)
}

// emitClosedAfterMove is emitClosed for a file that was renamed while it was open. before is its
// first path, or "".
func (ev *txEvents) emitClosedAfterMove(n *inode, before string) error {
	first := len(ev.list)
	if err := ev.emitClosed(n); err != nil {
		return err
	}

	for i := first; i < len(ev.list); i++ {
		if e := &ev.list[i]; e.typ == fs.EventArrive && n.Nlink == 1 && e.path != before {
			e.oldPath = before
		}
	}
	return nil
}

// arrive records the arrival of a complete file. before is its previous path if it was moved.
func (ev *txEvents) arrive(n *inode, before string) error {
	if !n.IsRegular() {
		return nil
	}
	n.Arrived = n.DataVersion
	n.touch()
	return ev.emitFrom(fs.EventArrive, n, before)
}

// emitRemoved records that a name is removed, or replaced by another file. Call it before making
// the change.
func (ev *txEvents) emitRemoved(dir *inode, name string, n *inode, replaced bool) error {
	// recordLost needs the removals by other functions.
	mayCutOff := len(ev.tx.Chain) > 0 && len(ev.triggers.list) > 1 && ev.wants(fs.EventArrive)
	if !ev.wants(fs.EventRemove) && (!mayCutOff || ev.replay) {
		return nil
	}
	p, err := ev.tree.path(dir)
	if err != nil {
		return err
	}
	return ev.addEvent(event{typ: fs.EventRemove, n: n, path: below(p, name), replaced: replaced})
}

// pathBelow returns the path of a name that is about to be renamed, or "" if no trigger needs it.
func (ev *txEvents) pathBelow(dir *inode, name string) (string, error) {
	if !ev.wants(fs.EventRename | fs.EventArrive | fs.EventFolder) {
		return "", nil
	}
	p, err := ev.tree.path(dir)
	return below(p, name), err
}

// emitMoved records the events for an inode that has a new path.
func (ev *txEvents) emitMoved(n *inode, before string) error {
	if err := ev.emitFrom(fs.EventRename, n, before); err != nil {
		return err
	}
	if n.IsDir() {
		return ev.emitFolderMoved(n, before)
	}
	return ev.arrive(n, before)
}

// queueEvents queues an invocation for each event and each trigger that it wakes.
func (ev *txEvents) queueEvents() error {
	ev.pairReplacements()
	for i := range ev.list {
		for j := range ev.triggers.list {
			if err := ev.offer(&ev.triggers.list[j], &ev.list[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

// offer queues a located event, in the form in which the trigger may see it, if the trigger
// subscribes to it.
func (ev *txEvents) offer(w *subscriber, e *event) error {
	if ev.undo.undoesCallOf(w.name) { // it would do again what is being undone
		return orElse(ev.recordWithheld(w, e, verdictUndone), ev.recordWithheldPart(w, e, verdictUndone))
	}
	if err := cmp.Or(ev.recordTaken(w, e), ev.recordLost(w, e), ev.recordOwnMove(w, e), ev.offerAsPart(w, e)); err != nil {
		return err
	}
	if w.foreign && ev.isOwn(w) {
		return ev.recordWithheld(w, e, verdictOwn)
	}
	if moot, err := ev.withdrawDoubtful(w, e); moot || err != nil {
		return err
	}
	if e.standIn != nil {
		if instead, err := ev.eventFor(w, e.standIn); instead != nil || err != nil {
			return err
		}
	}
	e, err := ev.eventFor(w, e)
	if err != nil || e == nil {
		return err
	}
	if e.typ == fs.EventFolder {
		if e, err = ev.skipArrivals(w, e); err != nil {
			return err
		}
	}
	if handled, err := ev.skipHandled(w, e); handled || err != nil {
		return err
	}
	return ev.enqueue(w, e)
}

// eventFor returns a located event as the trigger gets it, or nil if it does not.
func (ev *txEvents) eventFor(w *subscriber, e *event) (*event, error) {
	if e.via != nil {
		folder, err := ev.eventFor(w, e.via)
		if err != nil || folder == nil {
			return nil, err
		}
		part := *e
		part.moved = &fs.Event{Time: ev.tx.Time, Until: ev.num}
		if folder.oldPath == "" { // it has come from a hidden place
			part.oldPath = ""
		}
		e = &part
	}
	e, err := ev.seenBy(w, e)
	if err != nil || e == nil || !w.wakes(e) {
		return nil, err
	}
	return e, nil
}

// enqueue stores an invocation. It becomes a dead letter at once if its trigger chain is too long.
func (ev *txEvents) enqueue(w *subscriber, e *event) error {
	s, err := ev.queue.stat(w.name)
	if err != nil || s == nil { // the same Tx dropped the trigger
		return err
	}
	n := e.n
	inv := fs.Invocation{ID: ev.c.NextInvocation, Trigger: w.name, Event: fs.Event{
		Type: e.typ, Path: e.path, OldPath: e.oldPath, Ino: n.Ino, Mode: n.Mode, Version: n.Version,
		Size: n.Size, UID: n.UID, GID: n.GID, Time: ev.tx.Time, Chain: ev.tx.Chain,
	}}
	if e.like != nil {
		inv.Event.Pass, inv.Event.Selector, inv.Event.FromJob = e.like.Pass, e.like.Selector, e.like.FromJob
	} else if ev.causes.jobs > 0 && ev.causes.others == 0 {
		inv.Event.FromJob = ev.revised()
	}
	if ev.revised() {
		inv.Descent = ev.withSources(ev.descent.of(cmp.Or(ev.part, n.Ino)), e.path)
	}
	if ev.undo.redoesCallOf(w.name) { // as if the call had made the change
		inv.Event.Chain = []string{w.name}
	}
	if e.typ == fs.EventFolder && (ev.num != 0 || e.since != 0) && ev.revised() {
		inv.Event.Since = e.since
		inv.Event.Until = ev.num
	}
	if e.typ == fs.EventFolder && e.moved != nil {
		inv.Event.Time = e.moved.Time
		inv.Event.Until = e.moved.Until
		inv.Event.After = e.after
	}
	if err := cmp.Or(ev.announce(w, s, &inv, n), ev.followLoop(&inv), ev.queue.adopt(&inv, s)); err != nil {
		return err
	}
	if len(ev.tx.Chain) >= fs.MaxChain {
		ev.c.NextInvocation++
		s.Queued++
		s.Dead++
		inv.Dead = true
		// This text is replicated state: every release must write the same bytes.
		cycle := "trigger cycle " + strings.Join(ev.tx.Chain, " → ") + " → " + w.name + " …: stopped after 8"
		ev.queue.setFailure(&inv, fs.StageFailed, cycle)
		ev.queue.putInvocation(tagLetter, &inv)
		return nil
	}
	if settle := ev.settleTime(w, e); settle > 0 && e.typ != fs.EventFolder {
		inv.RetryAt = max(cmp.Or(e.settlesFrom, ev.tx.Time)+settle, ev.tx.Time)
		if err := ev.queue.debounce(&inv, s); err != nil {
			return err
		}
	}
	ev.queue.addPending(&inv, s)
	ev.undo.noteEvent(w.name)
	return cmp.Or(ev.noteMarker(w, &inv), ev.queue.lowerSince(w.name, w.live, n))
}
