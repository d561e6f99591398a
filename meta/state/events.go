package state

import (
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/kv"
)

// matcher holds the deployed triggers, compiled for matching, as of the start of a Tx.
type matcher struct {
	epoch uint64
	types fs.EventType // the union of the types that they subscribe to
	list  []subscriber
}

// subscriber is one deployed trigger.
type subscriber struct {
	name   string
	on     []pattern
	settle int64 // nanoseconds
	live   int64 // when its current version was deployed, in ns

	owner      fs.Cred
	restricted bool // gets events only for files that owner can see
}

type pattern struct {
	types      fs.EventType
	globs, not []glob
}

// refresh reloads the triggers from the view if their epoch has changed. With off, it clears them.
func (m *matcher) refresh(r kv.Reader, epoch uint64, off bool) error {
	if off {
		*m = matcher{}
		return nil
	}
	if m.epoch == epoch {
		return nil
	}
	next := matcher{epoch: epoch}
	err := scan(r, []byte{tagTrigger}, tagEnd(tagTrigger), false, func(k, v []byte) (bool, error) {
		var tr fs.Trigger
		if err := parse(k, v, tr.Decode); err != nil {
			return false, err
		}
		// including a disabled one: its events stay queued until it is enabled
		if tr.Version != "" {
			next.add(&tr)
		}
		return true, nil
	})
	if err != nil {
		return err
	}
	*m = next
	return nil
}

func subscriberOf(tr *fs.Trigger) subscriber {
	w := subscriber{name: tr.Name, owner: tr.Owner, settle: tr.Settle, live: tr.Deployed}
	for _, on := range tr.On {
		w.on = append(w.on, pattern{types: on.Events, globs: globs(on.Globs), not: globs(on.Not)})
		w.restricted = w.restricted || on.Events&fs.EventRestricted != 0
	}
	return w
}

func (m *matcher) add(tr *fs.Trigger) {
	w := subscriberOf(tr)
	for _, on := range tr.On {
		m.types |= on.Events
		if on.Events&fs.EventUncovered != 0 {
			m.types |= fs.EventFolder
		}
		if w.restricted && on.Events&(fs.EventCreate|fs.EventRemove) != 0 {
			m.types |= fs.EventRename // to the owner, a rename may look like a create or remove
		}
	}
	m.list = append(m.list, w)
}

// matches reports whether one of the trigger's rules includes all of types and matches the path.
func (w *subscriber) matches(types fs.EventType, path string) bool {
	for i := range w.on {
		p := &w.on[i]
		if p.types&types == types && anyMatches(p.globs, path) && !anyMatches(p.not, path) {
			return true
		}
	}
	return false
}

// event is a change made by a Tx that may wake a trigger. The invocation takes the inode's
// attributes from the end of the Tx.
type event struct {
	typ           fs.EventType
	n             *inode
	path, oldPath string
	replaced      bool      // the removed name now refers to another file
	moved         *fs.Event // the folder event that this one was expanded from
	after         string    // for a folder event: see fs.Event
	since         fs.TxNum  // likewise

	// For names below a folder that the Tx has moved; see carried.go.
	via     *event // the folder event that this one is a part of
	standIn *event // an arrival that stands for this one, for the triggers that get it

	// For restricted triggers; see visible.go.
	folders, oldFolders []*inode // the directories on path and oldPath, root first
	before              *fs.Attr // previous attributes of a folder that may have become accessible
}

// withItself returns the folders on the path of a located folder event, and that folder.
func (e *event) withItself() []*inode { return append(slices.Clip(e.folders), e.n) }

// isNumbered reports whether events can rely on the numbers of the Txs that wrote inodes and
// entries. These exist once history has been started.
func (t *txn) isNumbered() bool { return t.num != 0 && !t.m.Replay }

// wants reports whether any trigger subscribes to one of the types. If none does, callers skip
// computing paths.
func (t *txn) wants(types fs.EventType) bool { return t.m.triggers.types&types != 0 }

// emit records an event for an inode at its current path. An orphan has no events.
func (t *txn) emit(typ fs.EventType, n *inode) error { return t.emitFrom(typ, n, "") }

// maxEventLinks limits how many of a file's hard links get an event when it changes.
const maxEventLinks = 1000

// emitForLinks records an event at each of an inode's paths, because a trigger may watch any one of
// them.
func (t *txn) emitForLinks(typ fs.EventType, n *inode) error {
	if n.IsDir() && typ == fs.EventAttrib {
		if err := t.emitOpened(n); err != nil {
			return err
		}
	}
	if n.Nlink == 0 || !t.wants(typ) {
		return nil
	}
	return t.eachPath(n, maxEventLinks, func(p string) error { return t.addEvent(event{typ: typ, n: n, path: p}) })
}

// eachPath calls f with up to limit paths of an inode that has a name.
func (t *txn) eachPath(n *inode, limit int, f func(path string) error) error {
	if n.IsDir() || n.Nlink < 2 {
		p, err := t.path(n)
		if err != nil || p == "" {
			return err
		}
		return f(p)
	}
	var names []nameIn
	err := scan(t.v, key1(nil, tagBack, n.Ino), key1(nil, tagBack, n.Ino+1), false, func(k, _ []byte) (bool, error) {
		names = append(names, nameOfBack(k))
		return len(names) < limit, nil
	})
	if err != nil {
		return err
	}
	for _, at := range names {
		dir, err := t.inode(at.dir)
		if err != nil {
			return err
		}
		p, err := t.path(dir)
		if err != nil {
			return err
		}
		if err := f(below(p, at.name)); err != nil {
			return err
		}
	}
	return nil
}

// emitFrom records an event for an inode whose previous path was before.
func (t *txn) emitFrom(typ fs.EventType, n *inode, before string) error {
	if !t.wants(typ) {
		return nil
	}
	p, err := t.path(n)
	if err != nil || p == "" {
		return err
	}
	return t.addEvent(event{typ: typ, n: n, path: p, oldPath: before})
}

// isSilent reports whether a path has no events. Changes to scripts are deployments and wake no
// trigger, nor do the parts of uploads.
func isSilent(path string) bool {
	return strings.HasPrefix(path, fs.ScriptDir+"/") || isBelow(path, fs.UploadDir)
}

// addEvent records an event unless it is a duplicate.
func (t *txn) addEvent(e event) error {
	if isSilent(e.path) {
		t.eff.Objects = t.eff.Objects || isBelow(e.path, fs.UploadDir)
		return nil
	}
	for i := len(t.events) - 1; i >= 0 && t.events[i].n == e.n; i-- {
		o := &t.events[i]
		if o.typ == e.typ && o.path == e.path && o.oldPath == e.oldPath && o.replaced == e.replaced {
			return nil
		}
	}
	t.events = append(t.events, e)
	return t.locate(&t.events[len(t.events)-1])
}

// emitClosed records the close and arrive events of a file, at most once per data version.
func (t *txn) emitClosed(n *inode) error {
	if n.Nlink == 0 {
		return nil
	}
	if n.Closed != n.DataVersion {
		n.Closed = n.DataVersion
		n.touch()
		if err := t.emitForLinks(fs.EventClose, n); err != nil {
			return err
		}
	}
	if n.Arrived == n.DataVersion || !n.IsRegular() {
		return nil
	}
	n.Arrived = n.DataVersion
	n.touch()
	return t.emitForLinks(fs.EventArrive, n)
}

// arrive records the arrival of a complete file. before is its previous path if it was moved.
func (t *txn) arrive(n *inode, before string) error {
	if !n.IsRegular() {
		return nil
	}
	n.Arrived = n.DataVersion
	n.touch()
	return t.emitFrom(fs.EventArrive, n, before)
}

// emitRemoved records that a name is removed, or replaced by another file. Call it before making
// the change.
func (t *txn) emitRemoved(dir *inode, name string, n *inode, replaced bool) error {
	if !t.wants(fs.EventRemove) {
		return nil
	}
	p, err := t.path(dir)
	if err != nil {
		return err
	}
	return t.addEvent(event{typ: fs.EventRemove, n: n, path: below(p, name), replaced: replaced})
}

// pathBelow returns the path of a name that is about to be renamed, or "" if no trigger needs it.
func (t *txn) pathBelow(dir *inode, name string) (string, error) {
	if !t.wants(fs.EventRename | fs.EventArrive | fs.EventFolder) {
		return "", nil
	}
	p, err := t.path(dir)
	return below(p, name), err
}

// emitMoved records the events for an inode that has a new path.
func (t *txn) emitMoved(n *inode, before string) error {
	if err := t.emitFrom(fs.EventRename, n, before); err != nil {
		return err
	}
	if n.IsDir() {
		return t.emitFolderMoved(n, before)
	}
	return t.arrive(n, before)
}

// wakes reports whether the trigger subscribes to an event.
//
// When a rename replaces a file, as when an editor saves, the remove event for the old file goes
// only to triggers that also get an event for the new one, since they may track files by inode. It
// would mislead a trigger that subscribes only to removals.
func (w *subscriber) wakes(e *event) bool {
	types := e.typ
	switch {
	case e.before != nil, e.moved != nil && e.oldPath == "": // in a folder that has become visible
		return e.typ == fs.EventFolder && w.near(fs.EventArrive, e.path) ||
			e.typ == fs.EventArrive && w.matches(fs.EventArrive, e.path)
	case e.typ == fs.EventFolder:
		return w.watchesBelow(e.path, e.oldPath) || w.uncovers(fs.EventUncovered, e)
	case e.replaced && !w.matches(fs.EventRename, e.path) && !w.matches(fs.EventArrive, e.path):
		return false
	case e.moved != nil && e.typ == fs.EventArrive && w.uncovers(fs.EventArrive|fs.EventUncovered, e):
		return true
	case e.moved != nil:
		types |= fs.EventFolder
	}
	return w.matches(types, e.path) || e.typ == fs.EventRename && w.matches(types, e.oldPath)
}

// queueEvents queues an invocation for each event and each trigger that it wakes.
func (t *txn) queueEvents() error {
	t.pairReplacements()
	for i := range t.events {
		for j := range t.m.triggers.list {
			if err := t.offer(&t.m.triggers.list[j], &t.events[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

// offer queues a located event, in the form in which the trigger may see it, if the trigger
// subscribes to it.
func (t *txn) offer(w *subscriber, e *event) error {
	if t.undoesCallOf(w) {
		return nil // it would do again what is being undone
	}
	if e.standIn != nil {
		if instead, err := t.eventFor(w, e.standIn); instead != nil || err != nil {
			return err
		}
	}
	e, err := t.eventFor(w, e)
	if err != nil || e == nil {
		return err
	}
	if e.typ == fs.EventFolder {
		if e, err = t.skipArrivals(w, e); err != nil {
			return err
		}
	}
	return t.enqueue(w, e)
}

// undoesCallOf reports whether the Tx undoes one of the trigger's calls.
func (t *txn) undoesCallOf(w *subscriber) bool {
	return t.journal.undoes != nil && t.journal.undoes.Trigger == w.name
}

// eventFor returns a located event as the trigger gets it, or nil if it does not.
func (t *txn) eventFor(w *subscriber, e *event) (*event, error) {
	if e.via != nil {
		folder, err := t.eventFor(w, e.via)
		if err != nil || folder == nil {
			return nil, err
		}
		part := *e
		part.moved = &fs.Event{Time: t.tx.Time, Until: t.num}
		if folder.oldPath == "" { // it has come from a hidden place
			part.oldPath = ""
		}
		e = &part
	}
	e, err := t.seenBy(w, e)
	if err != nil || e == nil || !w.wakes(e) {
		return nil, err
	}
	return e, nil
}

// enqueue stores an invocation. It becomes a dead letter at once if its trigger chain is too long.
func (t *txn) enqueue(w *subscriber, e *event) error {
	s, err := t.stat(w.name)
	if err != nil || s == nil { // the same Tx dropped the trigger
		return err
	}
	n := e.n
	inv := fs.Invocation{ID: t.c.NextInvocation, Trigger: w.name, Event: fs.Event{
		Type: e.typ, Path: e.path, OldPath: e.oldPath, Ino: n.Ino, Mode: n.Mode, Version: n.Version,
		Size: n.Size, UID: n.UID, GID: n.GID, Time: t.tx.Time, Chain: t.tx.Chain,
	}}
	if e.typ == fs.EventFolder && (t.num != 0 || e.since != 0) && t.revised() {
		inv.Event.Since = e.since
		inv.Event.Until = t.num
	}
	if e.typ == fs.EventFolder && e.moved != nil {
		inv.Event.Time = e.moved.Time
		inv.Event.Until = e.moved.Until
		inv.Event.After = e.after
	}
	if len(t.tx.Chain) >= fs.MaxChain {
		t.c.NextInvocation++
		s.Queued++
		s.Dead++
		inv.Dead = true
		// This text is replicated state: every release must write the same bytes.
		inv.Error = "trigger cycle " + strings.Join(t.tx.Chain, " → ") + " → " + w.name + " …: stopped after 8"
		t.putInvocation(tagLetter, &inv)
		return nil
	}
	if w.settle > 0 && e.typ != fs.EventFolder {
		inv.RetryAt = t.tx.Time + w.settle
		if err := t.debounce(&inv, s); err != nil {
			return err
		}
	}
	t.addPending(&inv, s)
	t.noteEvent(w.name)
	return t.lowerSince(w.name, w.live, n)
}

// addPending stores a pending invocation under the next ID.
func (t *txn) addPending(inv *fs.Invocation, s *stats) {
	inv.ID = t.c.NextInvocation
	t.c.NextInvocation++
	s.Queued++
	s.Backlog++
	t.eff.Queued++
	t.putInvocation(tagInvocation, inv)
}

// supersedes is Event.Supersedes. In release 0.4.0, an event spared only the same change under
// another hard link.
func (t *txn) supersedes(e, earlier *fs.Event) bool {
	isTwin := e.Ino == earlier.Ino && e.Time == earlier.Time && e.Path != earlier.Path
	now, before := e.Supersedes(earlier), !isTwin
	if now == before || t.revised() {
		return now
	}
	return before
}

// debounce implements a trigger's settle time. It makes inv, which has the next ID, the invocation
// that waits for its file and its path to stop changing. Earlier such invocations that it
// supersedes, and that are not yet due, are removed as if they had never been queued. Their IDs
// become invalid, so a scheduler that has already read them cannot commit them.
func (t *txn) debounce(inv *fs.Invocation, s *stats) error {
	for _, key := range settlingKeys(inv) {
		var id fs.InvocationID
		ok, err := load(t.v, key, func(d *fs.Decoder) { id = fs.InvocationID(d.Uint()) })
		if err != nil {
			return err
		}
		if ok {
			var old fs.Invocation
			ok, err = load(t.v, key1(t.key[:0], tagInvocation, id), old.Decode)
			if err != nil {
				return err
			}
			if ok && old.RetryAt > t.tx.Time && t.supersedes(&inv.Event, &old.Event) {
				if err := t.endDebounce(&old); err != nil {
					return err
				}
				t.deleteInvocation(tagInvocation, &old)
				s.Queued--
				s.Backlog--
			}
		}
		t.v.Set(key, fs.AppendUint(nil, inv.ID))
	}
	return nil
}

// endDebounce removes an invocation from the debounce index when its first attempt ends.
func (t *txn) endDebounce(inv *fs.Invocation) error {
	if inv.Attempt > 0 || inv.RetryAt == 0 {
		return nil
	}
	for _, key := range settlingKeys(inv) {
		var id fs.InvocationID
		ok, err := load(t.v, key, func(d *fs.Decoder) { id = fs.InvocationID(d.Uint()) })
		if err != nil {
			return err
		}
		if ok && id == inv.ID {
			t.v.Delete(key)
		}
	}
	return nil
}

// A function's changes appear at once, so nobody can have seen the names that it gave its new files
// on the way. Their events therefore describe only the outcome: a file that is written under a
// temporary name and renamed is created at its final name, and one that is removed again has no
// events. Inodes that existed before keep all of theirs.
