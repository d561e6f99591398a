package state

import (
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

// wakes reports whether the trigger subscribes to an event.
//
// When a rename replaces a file, as when an editor saves, the remove event for the old file goes
// only to triggers that also get an event for the new one, since they may track files by inode. It
// would mislead a trigger that subscribes only to removals.
func (w *subscriber) wakes(e *event) bool {
	types := e.typ
	switch {
	case e.onlyReady:
		types |= fs.EventReady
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
