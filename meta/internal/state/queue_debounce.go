package state

import (
	"github.com/wakefs/wakefs/fs"
)

// debounce implements a trigger's settle time. It makes inv, which has the next ID, the invocation
// that waits for its file and its path to stop changing. Earlier such invocations that it
// supersedes, and that are not yet due, are removed as if they had never been queued. Their IDs
// become invalid, so a scheduler that has already read them cannot commit them.
func (q *txQueue) debounce(inv *fs.Invocation, s *stats) error { return q.debounceFrom(0, inv, s) }

// debounceFrom is debounce for an invocation that is moved, and so may be older than those that
// wait. It supersedes only those with an ID from first on, which were moved ahead of it.
func (q *txQueue) debounceFrom(first fs.InvocationID, inv *fs.Invocation, s *stats) error {
	for _, key := range settlingKeys(inv) {
		old, err := q.settling(key)
		if err != nil {
			return err
		}
		replaces := old != nil && old.RetryAt > q.tx.Time && q.supersedes(&inv.Event, &old.Event)
		if replaces && (old.ID >= first || !q.revised()) {
			takesPath := inv.Event.Type == fs.EventArrive && inv.Event.Path == old.Event.Path
			if !takesPath {
				err = q.noteEnd(old, s)
			}
			if err := orElse(err, q.withdraw(old, s)); err != nil {
				return err
			}
		} else if old != nil && q.staysIndexed(old, inv) {
			continue
		}
		q.v.Set(key, fs.AppendUint(nil, inv.ID))
	}
	return nil
}

// staysIndexed reports whether a settling invocation keeps its key although a later one has it too.
// The file's next content must find that of the last, past any change of attributes.
func (q *txQueue) staysIndexed(old, later *fs.Invocation) bool {
	isForContent := old.Event.Type&(fs.EventArrive|fs.EventClose) != 0
	return isForContent && later.Event.Type == fs.EventAttrib && old.RetryAt > q.tx.Time && q.revised()
}

// settling returns the invocation that has a key of the debounce index, or nil.
func (q *txQueue) settling(key []byte) (*fs.Invocation, error) {
	var id fs.InvocationID
	ok, err := load(q.v, key, func(d *fs.Decoder) { id = fs.InvocationID(d.Uint()) })
	if err != nil || !ok {
		return nil, err
	}

	inv := new(fs.Invocation)
	ok, err = load(q.v, key1(q.key[:0], tagInvocation, id), inv.Decode)
	if err != nil || !ok {
		return nil, err
	}
	return inv, nil
}

// settlingAt returns the newest debounced invocation of a path, or nil if its first attempt has
// ended.
func (q *txQueue) settlingAt(trigger, path string) (*fs.Invocation, error) {
	return q.settling(settlingKeys(&fs.Invocation{Trigger: trigger, Event: fs.Event{Path: path}})[1])
}

// withdraw removes a debounced invocation as if it had never been queued.
func (q *txQueue) withdraw(inv *fs.Invocation, s *stats) error {
	if err := q.endDebounce(inv); err != nil {
		return err
	}
	q.deleteInvocation(tagInvocation, inv)
	s.Queued--
	s.Backlog--
	return nil
}

// endDebounce removes an invocation from the debounce index when its first attempt ends.
func (q *txQueue) endDebounce(inv *fs.Invocation) error {
	if !inv.Settling() {
		return nil
	}
	for _, key := range settlingKeys(inv) {
		var id fs.InvocationID
		ok, err := load(q.v, key, func(d *fs.Decoder) { id = fs.InvocationID(d.Uint()) })
		if err != nil {
			return err
		}
		if ok && id == inv.ID {
			q.v.Delete(key)
		}
	}
	return nil
}

// supersedes is Event.Supersedes. In release 0.4.0, an event spared only the same change under
// another hard link.
func (q *txQueue) supersedes(e, earlier *fs.Event) bool {
	isTwin := e.Ino == earlier.Ino && e.Time == earlier.Time && e.Path != earlier.Path
	now, before := e.Supersedes(earlier), !isTwin
	if now == before || q.revised() {
		return now
	}
	return before
}
