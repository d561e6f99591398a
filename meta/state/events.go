package state

import (
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/kv"
)

// matcher is the live triggers, ready to match. They are those of the beginning of a Tx.
type matcher struct {
	epoch uint64
	types fs.EventType // that any of them waits for
	list  []waiter
}

// waiter is one live trigger.
type waiter struct {
	name   string
	on     []pattern
	settle int64 // ns
	live   int64 // ns, since when its version is

	owner      fs.Cred
	restricted bool // to what owner can see
}

type pattern struct {
	types      fs.EventType
	globs, not []glob
}

// follow loads the triggers of the view if they are not those that were loaded last.
func (m *matcher) follow(r kv.Reader, epoch uint64, off bool) error {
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
		if tr.Version != "" { // a disabled one too: its events wait until it is enabled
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

func waiterOf(tr *fs.Trigger) waiter {
	w := waiter{name: tr.Name, owner: tr.Owner, settle: tr.Settle, live: tr.Deployed}
	for _, on := range tr.On {
		w.on = append(w.on, pattern{types: on.Events, globs: globs(on.Globs), not: globs(on.Not)})
		w.restricted = w.restricted || on.Events&fs.EventRestricted != 0
	}
	return w
}

func (m *matcher) add(tr *fs.Trigger) {
	w := waiterOf(tr)
	for _, on := range tr.On {
		m.types |= on.Events
		if on.Events&fs.EventUncovered != 0 {
			m.types |= fs.EventFolder
		}
		if w.restricted && on.Events&(fs.EventCreate|fs.EventRemove) != 0 {
			m.types |= fs.EventRename // which may look like one of these to its owner
		}
	}
	m.list = append(m.list, w)
}

// matches tells whether one of the trigger's rules is for all of the types and covers the path.
func (w *waiter) matches(types fs.EventType, path string) bool {
	for i := range w.on {
		p := &w.on[i]
		if p.types&types == types && anyMatches(p.globs, path) && !anyMatches(p.not, path) {
			return true
		}
	}
	return false
}

// event is something that a Tx did and a trigger may wait for. What else the record
// says of the inode is as the Tx leaves it.
type event struct {
	typ           fs.EventType
	n             *inode
	path, oldPath string
	replaced      bool      // a removed name stands for something else now
	moved         *fs.Event // that it is a part of: a folder's
	after         string    // of a folder: see fs.Event

	// For restricted triggers, see visible.go:
	folders, oldFolders []*inode // on path and oldPath, the root first
	before              *fs.Attr // of a folder that has not moved, but may have been opened
}

// wants tells whether any trigger waits for the types. Without one no path is worked out.
func (t *txn) wants(types fs.EventType) bool { return t.m.triggers.types&types != 0 }

// announce makes an event of an inode under its present path. One without a path has no events.
func (t *txn) announce(typ fs.EventType, n *inode) error { return t.announceFrom(typ, n, "") }

// maxAnnounced is how many names of a file have events when it changes.
const maxAnnounced = 1000

// announceNames makes an event of an inode under each of its paths: who waits for one of them does not know of the others.
func (t *txn) announceNames(typ fs.EventType, n *inode) error {
	if n.IsDir() && typ == fs.EventAttrib {
		if err := t.announceOpened(n); err != nil {
			return err
		}
	}
	if n.IsDir() || n.Nlink < 2 || !t.wants(typ) {
		return t.announce(typ, n)
	}
	var names []nameIn
	err := scan(t.v, key1(nil, tagBack, n.Ino), key1(nil, tagBack, n.Ino+1), false, func(k, _ []byte) (bool, error) {
		names = append(names, nameOfBack(k))
		return len(names) < maxAnnounced, nil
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
		if err := t.happened(event{typ: typ, n: n, path: below(p, at.name)}); err != nil {
			return err
		}
	}
	return nil
}

// announceFrom makes an event of an inode that had another path before.
func (t *txn) announceFrom(typ fs.EventType, n *inode, before string) error {
	if !t.wants(typ) {
		return nil
	}
	p, err := t.path(n)
	if err != nil || p == "" {
		return err
	}
	return t.happened(event{typ: typ, n: n, path: p, oldPath: before})
}

// happened notes an event once. What happens to scripts wakes nothing: a deployment is no event.
func (t *txn) happened(e event) error {
	if strings.HasPrefix(e.path, fs.ScriptDir+"/") {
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

// announceClosed says that a file is complete, unless it was said of this content before.
func (t *txn) announceClosed(n *inode) error {
	if n.Nlink == 0 {
		return nil
	}
	if n.Closed != n.DataVersion {
		n.Closed = n.DataVersion
		n.touch()
		if err := t.announceNames(fs.EventClose, n); err != nil {
			return err
		}
	}
	if n.Arrived == n.DataVersion || !n.IsRegular() {
		return nil
	}
	n.Arrived = n.DataVersion
	n.touch()
	return t.announceNames(fs.EventArrive, n)
}

// arrive says that a complete file is here, which had another path before if it was moved.
func (t *txn) arrive(n *inode, before string) error {
	if !n.IsRegular() {
		return nil
	}
	n.Arrived = n.DataVersion
	n.touch()
	return t.announceFrom(fs.EventArrive, n, before)
}

// announceRemoved says that a name goes, or no longer stands for n. It is called before that.
func (t *txn) announceRemoved(dir *inode, name string, n *inode, replaced bool) error {
	if !t.wants(fs.EventRemove) {
		return nil
	}
	p, err := t.path(dir)
	if err != nil {
		return err
	}
	return t.happened(event{typ: fs.EventRemove, n: n, path: below(p, name), replaced: replaced})
}

// pathBelow is the path of a name that is about to move, if anybody wants to know.
func (t *txn) pathBelow(dir *inode, name string) (string, error) {
	if !t.wants(fs.EventRename | fs.EventArrive | fs.EventFolder) {
		return "", nil
	}
	p, err := t.path(dir)
	return below(p, name), err
}

// announceMoved says that an inode has a new path.
func (t *txn) announceMoved(n *inode, before string) error {
	if err := t.announceFrom(fs.EventRename, n, before); err != nil {
		return err
	}
	if n.IsDir() {
		return t.announceFrom(fs.EventFolder, n, before)
	}
	return t.arrive(n, before)
}

// wakes tells whether an event is one that the trigger waits for. That a name is gone which has been given to another file, as
// every editor does that saves by renaming, is for those alone who hear of the other file next: they may count by inode. To who waits for
// removals only it would be wrong.
func (w *waiter) wakes(e *event) bool {
	types := e.typ
	switch {
	case e.before != nil, e.moved != nil && e.oldPath == "": // in a folder that has come into sight
		return e.typ == fs.EventFolder && w.near(fs.EventArrive, e.path) ||
			e.typ == fs.EventArrive && w.matches(fs.EventArrive, e.path)
	case e.typ == fs.EventFolder:
		return w.folder(e.path, e.oldPath) || w.uncovers(fs.EventUncovered, e)
	case e.replaced && !w.matches(fs.EventRename, e.path) && !w.matches(fs.EventArrive, e.path):
		return false
	case e.moved != nil && e.typ == fs.EventArrive && w.uncovers(fs.EventArrive|fs.EventUncovered, e):
		return true
	case e.moved != nil:
		types |= fs.EventFolder
	}
	return w.matches(types, e.path) || e.typ == fs.EventRename && w.matches(types, e.oldPath)
}

// queueEvents makes an invocation for each event and each trigger that it wakes.
func (t *txn) queueEvents() error {
	for i := range t.events {
		for j := range t.m.triggers.list {
			if err := t.offer(&t.m.triggers.list[j], &t.events[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

// offer queues what a trigger may know of a located event, if it waits for that.
func (t *txn) offer(w *waiter, e *event) error {
	e, err := t.seenBy(w, e)
	if err != nil || e == nil || !w.wakes(e) {
		return err
	}
	return t.enqueue(w, e)
}

// enqueue stores an invocation: waiting, or dead at once if too many triggers led to it.
func (t *txn) enqueue(w *waiter, e *event) error {
	s, err := t.stat(w.name)
	if err != nil || s == nil { // this very Tx dropped the trigger
		return err
	}
	n := e.n
	inv := fs.Invocation{ID: t.c.NextInvocation, Trigger: w.name, Event: fs.Event{
		Type: e.typ, Path: e.path, OldPath: e.oldPath, Ino: n.Ino, Mode: n.Mode, Version: n.Version,
		Size: n.Size, UID: n.UID, GID: n.GID, Time: t.tx.Time, Chain: t.tx.Chain,
	}}
	if e.moved != nil && e.typ == fs.EventFolder {
		inv.Event.Time, inv.Event.After = e.moved.Time, e.after
	}
	if len(t.tx.Chain) >= fs.MaxChain {
		t.c.NextInvocation++
		s.Queued++
		s.Dead++
		inv.Dead = true
		inv.Error = "trigger cycle " + strings.Join(t.tx.Chain, " → ") + " → " + w.name + " …: stopped after 8"
		t.enlist(tagLetter, &inv)
		return nil
	}
	if w.settle > 0 && e.typ != fs.EventFolder {
		inv.RetryAt = t.tx.Time + w.settle
		if err := t.settle(&inv, s); err != nil {
			return err
		}
	}
	t.wait(&inv, s)
	return t.reach(w.name, w.live, n)
}

// wait stores an invocation that waits, under the next ID.
func (t *txn) wait(inv *fs.Invocation, s *stats) {
	inv.ID = t.c.NextInvocation
	t.c.NextInvocation++
	s.Queued++
	s.Backlog++
	t.eff.Queued++
	t.enlist(tagInvocation, inv)
}

// settle makes inv, which has the next ID, the one that waits for its file and its path to be quiet. Those that waited for
// that until now, and whose time has not come, are forgotten as if they had never been queued. They lose their IDs, so that whoever has
// read them cannot run them.
func (t *txn) settle(inv *fs.Invocation, s *stats) error {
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
			if ok && old.RetryAt > t.tx.Time && !old.Event.Twin(&inv.Event) {
				if err := t.settled(&old); err != nil {
					return err
				}
				t.delist(tagInvocation, &old)
				s.Queued--
				s.Backlog--
			}
		}
		t.v.Set(key, fs.AppendUint(nil, inv.ID))
	}
	return nil
}

// settled forgets that an invocation waited for its file to be quiet, when its first attempt ends.
func (t *txn) settled(inv *fs.Invocation) error {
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
