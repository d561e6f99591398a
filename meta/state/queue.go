package state

import (
	"hash/fnv"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/wakefs/wakefs/fs"
)

// stats holds a trigger's counters during a Tx.
type stats struct {
	fs.TriggerStats
	name string
	gone bool // the trigger was dropped
}

// stat returns a trigger's counters for modification, or nil if there is no such trigger.
func (t *txn) stat(name string) (*stats, error) {
	if s := t.stats.get(name); s != nil {
		if s.gone {
			return nil, nil
		}
		return s, nil
	}
	s := &stats{name: name}
	ok, err := load(t.v, keyString(nil, tagStats, name), s.Decode)
	if err != nil || !ok {
		return nil, err
	}
	t.stats.add(name, s)
	return s, nil
}

// newStat creates the counters of a new trigger. They include the dead letters of an earlier
// trigger with the same name.
func (t *txn) newStat(name string) error {
	s := t.stats.get(name)
	if s == nil {
		s = &stats{}
		t.stats.add(name, s)
	}
	*s = stats{name: name}
	return scan(t.v, []byte{tagLetter}, tagEnd(tagLetter), false, func(k, v []byte) (bool, error) {
		var inv fs.Invocation
		err := parse(k, v, inv.Decode)
		if inv.Trigger == name {
			s.Dead++
		}
		return true, err
	})
}

// trigger returns a trigger's registration, or nil.
func (t *txn) trigger(name string) (*fs.Trigger, error) {
	tr := new(fs.Trigger)
	ok, err := load(t.v, keyString(nil, tagTrigger, name), tr.Decode)
	if err != nil || !ok {
		return nil, err
	}
	return tr, nil
}

// register stores a trigger's registration, or removes it if del is set, and changes Epoch.
func (t *txn) register(tr *fs.Trigger, del bool) {
	tr.Stats = fs.TriggerStats{}
	key, val := keyString(nil, tagTrigger, tr.Name), tr.Append(nil)
	if del {
		val = nil
		t.v.Delete(key)
	} else {
		t.v.Set(key, val)
	}
	h := fnv.New64a()
	for _, b := range [][]byte{key1(nil, 0, t.c.Epoch), key, {0}, val} {
		h.Write(b)
	}
	t.c.Epoch = max(h.Sum64(), 1)
	t.eff.Triggers = true
}

func (t *txn) putTrigger(op *fs.PutTrigger) error {
	tr := op.Trigger
	if err := checkTrigger(&tr); err != nil {
		return err
	}
	since, err := t.pendingSince(tr.Name)
	if err != nil {
		return err
	}
	ver := fs.TriggerVersion{Version: tr.Version, Since: since}
	kept, err := load(t.v, keyVersion(nil, tagVersion, tr.Name, tr.Version), ver.Decode)
	if err != nil {
		return err
	}
	if len(op.Source) > 0 {
		ver.Size, ver.Saved = int64(len(op.Source)), t.tx.Time
		if t.c.Format >= FormatIndexed { // earlier releases apply the same log, and store no owner
			ver.Owner, ver.HasOwner = tr.Owner.UID, true
		}
		t.v.Set(keyVersion(nil, tagSource, tr.Name, tr.Version), op.Source)
	} else if !kept {
		return fs.E("", fs.KindNotFound, "trigger "+tr.Name+" version "+tr.Version, nil)
	}
	ver.Deployed, ver.Since = t.tx.Time, min(ver.Since, since)
	t.set(keyVersion(nil, tagVersion, tr.Name, tr.Version), ver.Append(t.buf[:0]))
	s, err := t.stat(tr.Name)
	if err != nil {
		return err
	}
	if s == nil {
		if err := t.newStat(tr.Name); err != nil {
			return err
		}
	}
	tr.Deployed, tr.Size = ver.Deployed, ver.Size
	t.register(&tr, false)
	return nil
}

// pendingSince returns the oldest change time among the files of a trigger's pending invocations,
// or the Tx's time if there are none.
func (t *txn) pendingSince(trigger string) (since int64, err error) {
	list, err := invocationsOf(t.v, tagInvocation, trigger, 0, maxScanned)
	if err != nil {
		return 0, err
	}
	since = t.tx.Time
	for i := range list {
		n, err := t.fileOf(&list[i].Event)
		if err != nil {
			return 0, err
		}
		if n != nil {
			since = min(since, lastChange(n))
		}
	}
	if len(list) < maxScanned {
		return since, nil
	}
	// There are too many to scan. The live version's Since covers all pending invocations.
	tr, err := t.trigger(trigger)
	if err != nil || tr == nil {
		return 0, err
	}
	var live fs.TriggerVersion
	_, err = load(t.v, keyVersion(nil, tagVersion, trigger, tr.Version), live.Decode)
	return min(since, live.Since), err
}

// maxScanned limits how many pending invocations are scanned when a version is deployed.
const maxScanned = 1000

func lastChange(n *inode) int64 { return max(n.Mtime, n.Ctime) }

// fileOf returns an event's file, or nil if it has none or the file was deleted.
func (t *txn) fileOf(e *fs.Event) (*inode, error) {
	if e.Ino == 0 {
		return nil, nil
	}
	n, err := t.inode(e.Ino)
	if err == fs.KindNotFound {
		return nil, nil
	}
	return n, err
}

// lowerSince lowers the Since of a trigger's current version to the last change of n, a file for
// which the trigger gets an event. That is needed only if n last changed before live, the time of
// deployment.
func (t *txn) lowerSince(trigger string, live int64, n *inode) error {
	if n == nil || !n.IsRegular() || lastChange(n) >= live {
		return nil
	}
	tr, err := t.trigger(trigger)
	if err != nil || tr == nil {
		return err
	}
	var ver fs.TriggerVersion
	key := keyVersion(nil, tagVersion, trigger, tr.Version)
	ok, err := load(t.v, key, ver.Decode)
	if err != nil || !ok || ver.Since <= lastChange(n) {
		return err
	}
	ver.Since = lastChange(n)
	t.v.Set(key, ver.Append(nil))
	return nil
}

func checkTrigger(tr *fs.Trigger) error {
	if err := checkName(tr.Name); err != nil {
		return err
	}
	if err := checkName(tr.Version); err != nil {
		return invalid("version %q", tr.Version)
	}
	for _, l := range tr.Limits {
		if l.Amount <= 0 || l.Per <= 0 || l.Kind > fs.LimitCPU {
			return invalid("limit %+v", l)
		}
	}
	for _, on := range tr.On {
		for _, list := range [][]string{on.Globs, on.Not} {
			for _, g := range list {
				if !strings.HasPrefix(g, "/") || !doublestar.ValidatePattern(g) {
					return invalid("invalid pattern %q: expected a glob for absolute paths", g)
				}
			}
		}
	}
	return nil
}

func (t *txn) setTrigger(op *fs.SetTrigger) error {
	tr, err := t.trigger(op.Name)
	if err != nil {
		return err
	}
	if tr == nil {
		if op.Refused == "" {
			return fs.E("", fs.KindNotFound, "trigger "+op.Name, nil)
		}
		if err := checkName(op.Name); err != nil {
			return err
		}
		if err := t.newStat(op.Name); err != nil {
			return err
		}
		tr = &fs.Trigger{Name: op.Name}
	}
	if tr.Version == "" {
		tr.Source = op.Source
	}
	tr.Disabled, tr.Refused = op.Disabled, op.Refused
	t.register(tr, false)
	return nil
}

func (t *txn) dropTrigger(op *fs.DropTrigger) error {
	tr, err := t.trigger(op.Name)
	if err != nil {
		return err
	}
	if tr == nil {
		return fs.E("", fs.KindNotFound, "trigger "+op.Name, nil)
	}
	s, err := t.stat(op.Name)
	if err != nil {
		return err
	}
	if s != nil {
		s.gone = true
	}
	var keys [][]byte
	for _, tag := range []byte{tagVersion, tagSource, tagSettling, tagLine} {
		lo := keyVersion(nil, tag, op.Name, "")
		hi := append(keyString(nil, tag, op.Name), 1)
		err := scan(t.v, lo, hi, false, func(k, _ []byte) (bool, error) {
			keys = append(keys, append([]byte(nil), k...))
			if tag == tagLine {
				keys = append(keys, key1(nil, tagInvocation, lastID(k)))
			}
			return true, nil
		})
		if err != nil {
			return err
		}
	}
	for _, k := range keys {
		t.v.Delete(k)
	}
	t.register(tr, true)
	return t.dropMarks(op.Name)
}

// putInvocation stores and indexes a pending invocation (tagInvocation) or a dead letter
// (tagLetter).
func (t *txn) putInvocation(tag byte, inv *fs.Invocation) {
	t.set(key1(t.key[:0], tag, inv.ID), inv.Append(t.buf[:0]))
	t.set(keyOf(t.key[:0], tag, inv.Trigger, inv.ID), nil)
	if tag == tagInvocation && inv.Event.Type == fs.EventFolder {
		t.eff.Folders = append(t.eff.Folders, *inv)
	}
}

// deleteInvocation undoes putInvocation.
func (t *txn) deleteInvocation(tag byte, inv *fs.Invocation) {
	t.remove(key1(t.key[:0], tag, inv.ID))
	t.remove(keyOf(t.key[:0], tag, inv.Trigger, inv.ID))
}

// pending returns an invocation that is pending at the given attempt, or KindConflict.
func (t *txn) pending(id fs.InvocationID, attempt uint32) (inv fs.Invocation, err error) {
	t.key = key1(t.key[:0], tagInvocation, id)
	ok, err := load(t.v, t.key, inv.Decode)
	if err == nil && (!ok || inv.Attempt != attempt) {
		err = fs.Errorf("", fs.KindConflict, "", "invocation %d is not pending at attempt %d", id, attempt)
	}
	return inv, err
}

func (t *txn) ack(op *fs.Ack) error {
	inv, err := t.pending(op.ID, op.Attempt)
	if err != nil {
		return err
	}
	if err := t.noteCall(op, &inv); err != nil {
		return err
	}
	t.deleteInvocation(tagInvocation, &inv)
	if err := t.endDebounce(&inv); err != nil {
		return err
	}
	s, err := t.stat(inv.Trigger)
	if err == nil && s != nil {
		s.Done++
		s.Backlog--
	}
	return err
}

func (t *txn) fail(op *fs.Fail) error {
	inv, err := t.pending(op.ID, op.Attempt)
	if err != nil {
		return err
	}
	if err := t.endDebounce(&inv); err != nil {
		return err
	}
	inv.Attempt++
	inv.RetryAt, inv.Dead, inv.Error = op.RetryAt, op.Dead, op.Report.Error
	s, err := t.stat(inv.Trigger)
	if err != nil {
		return err
	}
	if s != nil {
		s.Failed++
	}
	if !op.Dead {
		t.set(key1(t.key[:0], tagInvocation, inv.ID), inv.Append(t.buf[:0]))
		return nil
	}
	inv.RetryAt = 0
	t.deleteInvocation(tagInvocation, &inv)
	t.putInvocation(tagLetter, &inv)
	if s != nil {
		s.Backlog--
		s.Dead++
	}
	return nil
}

// requeue retries dead letters or, with Drop, deletes invocations. A dead letter whose trigger no
// longer exists can only be deleted.
func (t *txn) requeue(op *fs.Requeue, r *fs.OpResult) error {
	// Even if an expansion has replaced all of the IDs, the caller must then see what it has queued.
	t.eff.Unqueued = t.eff.Unqueued || op.Drop || op.To != ""
	if op.To != "" {
		return t.reassign(op, r)
	}
	for _, id := range op.IDs {
		var inv fs.Invocation
		tag := byte(tagLetter)
		ok, err := load(t.v, key1(nil, tag, id), inv.Decode)
		if err == nil && !ok && op.Drop {
			tag = tagInvocation
			ok, err = load(t.v, key1(nil, tag, id), inv.Decode)
		}
		if err != nil {
			return err
		}
		s, err := t.stat(inv.Trigger)
		if err != nil {
			return err
		}
		if !ok || s == nil && !op.Drop {
			continue
		}
		r.ID++
		t.deleteInvocation(tag, &inv)
		if tag == tagInvocation {
			if err := t.endDebounce(&inv); err != nil {
				return err
			}
		}
		switch {
		case s == nil:
			continue
		case tag == tagInvocation:
			s.Backlog--
		default:
			s.Dead--
		}
		if op.Drop {
			continue
		}
		s.Backlog++
		t.eff.Queued++
		inv.Attempt, inv.RetryAt, inv.Dead = 0, 0, false
		if inv.Event.Type == fs.EventFolder && t.revised() { // a new leader looks only at recent IDs
			inv.ID = t.c.NextInvocation
			t.c.NextInvocation++
		}
		t.putInvocation(tagInvocation, &inv)
		n, err := t.fileOf(&inv.Event)
		if err == nil {
			err = t.lowerSince(inv.Trigger, t.tx.Time, n)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// reassign moves invocations to another trigger.
func (t *txn) reassign(op *fs.Requeue, r *fs.OpResult) error {
	to, err := t.stat(op.To)
	if err != nil {
		return err
	}
	if to == nil {
		return fs.E("", fs.KindNotFound, "trigger "+op.To, nil)
	}
	for _, id := range op.IDs {
		var inv fs.Invocation
		tag := byte(tagInvocation)
		ok, err := load(t.v, key1(nil, tag, id), inv.Decode)
		if err == nil && !ok {
			tag = tagLetter
			ok, err = load(t.v, key1(nil, tag, id), inv.Decode)
		}
		if err != nil {
			return err
		}
		if !ok {
			continue
		}
		if err := t.reassignOne(tag, &inv, to); err != nil {
			return err
		}
		r.ID++
	}
	return nil
}

func (t *txn) reassignOne(tag byte, inv *fs.Invocation, to *stats) error {
	from, err := t.stat(inv.Trigger)
	if err != nil {
		return err
	}
	if from == nil {
		from = new(stats) // the trigger was dropped, but its dead letters remain
	}
	t.deleteInvocation(tag, inv)
	if tag == tagLetter {
		from.Dead--
		to.Dead++
		inv.Trigger = to.name
		t.putInvocation(tag, inv)
		return nil
	}
	if err := t.endDebounce(inv); err != nil {
		return err
	}
	from.Backlog--
	inv.ID, inv.Trigger = t.c.NextInvocation, to.name
	if inv.Attempt == 0 && inv.RetryAt != 0 {
		if err := t.debounce(inv, to); err != nil {
			return err
		}
	}
	t.addPending(inv, to)
	n, err := t.fileOf(&inv.Event)
	if err != nil {
		return err
	}
	return t.lowerSince(to.name, t.tx.Time, n)
}

// enqueueOp queues an invocation that was not caused by a file change.
func (t *txn) enqueueOp(op *fs.Enqueue, r *fs.OpResult) error {
	tr, err := t.trigger(op.Trigger)
	if err != nil {
		return err
	}
	s, err := t.stat(op.Trigger)
	if err != nil {
		return err
	}
	if tr == nil || s == nil || tr.Version == "" {
		return fs.E("", fs.KindNotFound, "trigger "+op.Trigger, nil)
	}
	if ok, err := t.mayKnow(tr, op.Event.Path); !ok {
		return err // nothing is queued, and the result has no ID
	}
	if op.Due != 0 {
		if op.Due <= s.Due {
			return fs.Errorf("", fs.KindConflict, "trigger "+op.Trigger, "its schedule is already past this time")
		}
		s.Due = op.Due
	}
	inv := fs.Invocation{Trigger: op.Trigger, Event: op.Event}
	t.addPending(&inv, s)
	r.ID = uint64(inv.ID)
	n, err := t.fileOf(&inv.Event)
	if err != nil {
		return err
	}
	return t.lowerSince(tr.Name, tr.Deployed, n)
}
