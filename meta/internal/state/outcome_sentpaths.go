package state

import (
	"crypto/sha256"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// A sender knows only the path to which it has sent a file, and a call may move or delete that
// file. So the end of an arrival also leaves a record under its path, which leads to the file
// (outcome_inquiry.go). A ring of further keys bounds their number.

// sentRing is how many paths are remembered for a function.
const sentRing = 10_000

// A sent is the last arrival at a path that has ended at one function.
type sent struct {
	series fs.InvocationID // see ledger.series
	slot   uint64
	event  fs.InvocationID
	ino    fs.Ino
	end    outcome // counts only if the file is gone, with its own record

	removed bool   // the call has removed the name
	nowIno  fs.Ino // what the call has made of the file,
	now     string // and where, if that is another path

	head string // instead of all these: the path of the head of which the path is a part
}

func (x *sent) append(b []byte) []byte {
	for _, n := range [...]uint64{uint64(x.series), x.slot, uint64(x.event), uint64(x.ino), uint64(x.nowIno)} {
		b = fs.AppendUint(b, n)
	}
	b = fs.AppendBool(x.end.append(b), x.removed)
	return fs.AppendBytes(fs.AppendBytes(b, x.now), x.head)
}

func (x *sent) decode(d *fs.Decoder) {
	*x = sent{
		series: fs.InvocationID(d.Uint()), slot: d.Uint(), event: fs.InvocationID(d.Uint()), ino: fs.Ino(d.Uint()),
		nowIno: fs.Ino(d.Uint()),
	}
	x.end.decode(d)
	x.removed, x.now, x.head = d.Bool(), d.String(), d.String()
}

// isTakenByCall reports whether the call has removed the file from its path, or moved it.
func (x *sent) isTakenByCall() bool { return x.end.call != 0 && (x.removed || x.now != "") }

func keySent(id ledgerID, p string) []byte {
	sum := sha256.Sum256([]byte(p))
	return append(append(key1(nil, tagSent, id), 0), sum[:16]...)
}

// sentAt returns a ledger's record of a path, or nil.
func (l *ledger) sentAt(r kv.Reader, p string) (*sent, error) {
	x := new(sent)
	found, err := load(r, keySent(l.id, p), x.decode)
	if err != nil || !found || x.series != l.series {
		return nil, err
	}
	return x, nil
}

// noteSent stores the record of a path, unless a later arrival has ended there. The caller has
// asked ledgerFor.
func (q *txQueue) noteSent(s *stats, p string, x sent) error {
	if s.series == 0 {
		s.series, s.sent = q.c.NextInvocation, 0
	}
	last, err := s.sentAt(q.v, p)
	if err != nil || (last != nil && last.event > x.event) {
		return err
	}

	if err := q.supersede(s, last, &x); err != nil {
		return err
	}

	x.series, x.slot = s.series, s.sent%sentRing
	s.sent++
	key, slot := keySent(s.id, p), key1(key1(nil, tagSent, s.id), 1, x.slot)
	if err := q.evictSent(slot, x.slot); err != nil {
		return err
	}
	q.v.Set(slot, key)
	q.v.Set(key, x.append(nil))
	return nil
}

// supersede marks the file that a call has taken from a path, when the arrival of a later file
// there ends. Running the earlier file again would put its results over the later ones. last may be
// nil.
func (q *txQueue) supersede(s *stats, last, next *sent) error {
	hasLeft := last != nil && last.isTakenByCall()
	if !hasLeft || next.ino == last.nowIno || next.ino == 0 {
		return nil
	}

	list, err := getOutcomes(q.v, last.nowIno)
	if i := slices.IndexFunc(list, func(o outcome) bool { return o.ledger == s.id && o.call == last.end.call }); i >= 0 {
		list[i].marks |= markSuperseded
		q.putOutcomes(last.nowIno, list)
	}
	return err
}

// forgetSent deletes the record of a mate's path at which a new delivery begins.
func (q *txQueue) forgetSent(trigger, p string) error {
	s, err := q.ledgerFor(trigger)
	if s != nil {
		q.v.Delete(keySent(s.id, p))
	}
	return err
}

// evictSent deletes the record that has a slot, unless its path has got another since.
func (q *txQueue) evictSent(slotKey []byte, slot uint64) error {
	key, taken, err := q.v.Get(slotKey)
	if err != nil {
		return storage(err)
	}
	if !taken {
		return nil
	}

	var x sent
	key = append([]byte(nil), key...)
	found, err := load(q.v, key, x.decode)
	if !found || x.slot != slot || err != nil {
		return err
	}
	q.v.Delete(key)
	return q.keepWithdrawal(key, &x)
}

// noteEnd records the path of an arrival that ends without a call.
func (q *txQueue) noteEnd(inv *fs.Invocation, s *stats) error {
	if inv.Event.Type != fs.EventArrive || s.id == 0 || q.replay {
		return nil
	}

	last, err := s.sentAt(q.v, inv.Event.Path)
	isKnown := last != nil && (last.ino == inv.Event.Ino || last.nowIno == inv.Event.Ino)
	addsNothing := isKnown && (last.removed || last.now != "" || inv.Event.Pass != 0 || inv.Event.Version <= last.end.covers)
	if err != nil || addsNothing || !q.revised() {
		return err
	}

	end := outcome{verdict: verdictMissed, time: q.tx.Time / int64(time.Second)}
	return q.noteSent(s, inv.Event.Path, sent{event: inv.ID, ino: inv.Event.Ino, end: end})
}

// noteCalled records the paths of a unit whose call has left the file n at the path now.
func (t *txn) noteCalled(inv *fs.Invocation, input, n *inode, now string, end outcome) error {
	s, err := t.queue.ledgerFor(inv.Trigger)
	if err != nil || s == nil {
		return err
	}

	p := inv.Event.Path
	end.time, end.aside = t.tx.Time/int64(time.Second), 0
	if now != "" || t.journal.wanted { // the file's own record has it, where a purge finds it
		end.reason = ""
	}
	x := sent{event: inv.ID, ino: input.Ino, end: end, removed: now == "", nowIno: n.Ino}
	if now != p {
		x.now = now
	}

	w := t.m.triggers.named(inv.Trigger)
	if err := t.queue.noteSent(s, p, x); err != nil || w == nil {
		return err
	}
	for _, part := range w.partsOf(p) {
		if err := t.queue.noteSent(s, part, sent{event: inv.ID, head: p}); err != nil {
			return err
		}
	}
	return nil
}

// partsOf returns the files and folders that belong to one head alone.
func (w *subscriber) partsOf(head string) (parts []string) {
	for _, n := range w.needs {
		if mate := w.matePath(n, head); mate != head {
			parts = append(parts, mate)
		}
	}
	if w.needsFolder {
		parts = append(parts, dirOf(head))
	}
	return parts
}

// dropSent deletes the records of a ledger that ends.
func (q *txQueue) dropSent(id ledgerID) error {
	if id == 0 || q.replay {
		return nil
	}

	keys, err := firstKeys(q.v, key1(nil, tagSent, id), key1(nil, tagSent, id+1), 2*sentRing)
	if len(keys) > 0 && q.revised() {
		for _, k := range keys {
			q.v.Delete(k)
		}
	}
	return err
}
