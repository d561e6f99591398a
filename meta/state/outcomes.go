package state

import (
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/kv"
)

// When an arrival ends for good and its file still exists, the same Tx records how. filestates.go
// compares these records with the rules.
//
// An inode has one key, with an entry for each ledger (ledger.go). So the record follows the file
// through moves, and goes with it. A field of the inode or an xattr would cause before-images, and
// earlier releases would drop the first and list the second. Writing a record changes no version,
// causes no event and adds no precondition, so it cannot make a call conflict.
//
// An arrival that the product drops as obsolete records nothing. If that was wrong, its file shows
// as missing.

// A verdict is how an arrival has ended. The values are stored.
type verdict uint8

const (
	verdictDone verdict = iota
	verdictRejected
	verdictDropped // by a person
	verdictOwn     // the function has made the change
	verdictUndone  // an undo of one of its calls has
)

// An outcome is how a file's last arrival at one function has ended.
type outcome struct {
	ledger  ledgerID
	call    fs.InvocationID
	covers  fs.Version // stands for any DataVersion up to it; see coveredBy
	time    int64      // s
	verdict verdict
	version string // the beginning of the function's
	reason  string // of a rejection
	undone  bool   // the call has been taken back
}

// The limits of an outcome's texts, in bytes.
const (
	maxReason      = 200
	versionInBrief = 8
)

type outcomes []outcome

func (l outcomes) append(b []byte) []byte {
	for i := range l {
		o := &l[i]
		b = fs.AppendRecord(b, func(b []byte) []byte {
			b = fs.AppendUint(b, o.ledger)
			b = fs.AppendUint(b, o.call)
			b = fs.AppendUint(b, o.covers)
			b = fs.AppendInt(b, o.time)
			b = fs.AppendBytes(b, o.version)
			if o.verdict == verdictDone && !o.undone {
				return b
			}

			b = fs.AppendUint(b, o.verdict)
			b = fs.AppendBytes(b, o.reason)
			return fs.AppendBool(b, o.undone)
		})
	}
	return b
}

func (l *outcomes) decode(d *fs.Decoder) {
	*l = nil
	for len(d.B) > 0 && d.Err == nil {
		r := d.Record()
		*l = append(*l, outcome{
			ledger: ledgerID(r.Uint()), call: fs.InvocationID(r.Uint()), covers: fs.Version(r.Uint()), time: r.Int(),
			version: r.String(), verdict: verdict(r.Uint()), reason: r.String(), undone: r.Bool(),
		})
		join(d, &r)
	}
}

// of returns the entry of a ledger, or nil.
func (l outcomes) of(id ledgerID) *outcome {
	if i := slices.IndexFunc(l, func(o outcome) bool { return o.ledger == id }); i >= 0 {
		return &l[i]
	}
	return nil
}

// coversContent reports whether an outcome, which may be nil, is about an inode as it is now. A
// folder has no content of its own.
func (o *outcome) coversContent(n *inode) bool {
	return o != nil && (n.IsDir() || n.DataVersion <= o.covers)
}

func getOutcomes(r kv.Reader, ino fs.Ino) (list outcomes, err error) {
	_, err = load(r, key1(nil, tagOutcome, ino), list.decode)
	return list, err
}

func (t *txContext) putOutcomes(ino fs.Ino, list outcomes) {
	t.set(key1(t.key[:0], tagOutcome, ino), list.append(t.buf[:0]))
}

// pruneFrom is the length at which a list loses the entries of ledgers that have ended.
const pruneFrom = 8

// record stores how an arrival of n, which may be nil, has ended at a function.
func (q *txQueue) record(trigger string, n *inode, next outcome) error {
	if n == nil || n.Nlink == 0 {
		return nil
	}
	s, err := q.ledgerFor(trigger)
	if err != nil || s == nil {
		return err
	}
	list, err := getOutcomes(q.v, n.Ino)
	if err != nil {
		return err
	}

	next.ledger = s.id
	next.time = q.tx.Time / int64(time.Second)
	if last := list.of(s.id); last != nil {
		last.update(&next)
		q.putOutcomes(n.Ino, list)
		return nil
	}

	if len(list) >= pruneFrom {
		live, err := q.liveLedgers()
		if err != nil {
			return err
		}
		list = slices.DeleteFunc(list, func(o outcome) bool { return !slices.Contains(live, o.ledger) })
	}
	q.putOutcomes(n.Ino, append(list, next))
	return nil
}

// update applies the end of a further arrival.
func (o *outcome) update(next *outcome) {
	covers := max(o.covers, next.covers)
	switch {
	case next.verdict == verdictOwn: // a function's change to its input does not hide its verdict
		o.time = next.time
	case next.verdict == verdictUndone:
		o.undone = true // the rest is valid again after a redo
	default:
		*o = *next
	}
	o.covers = covers
}

// repeated returns the record of an event's file, if the event brings nothing new since that: it is
// that of a pass or a move, and the content is the same. n may be nil.
func (q *txQueue) repeated(s *stats, e *fs.Event, n *inode) (*outcome, error) {
	if n == nil || (e.Pass == 0 && e.OldPath == "") {
		return nil, nil
	}

	list, err := getOutcomes(q.v, n.Ino)
	if last := list.of(s.id); last.coversContent(n) {
		return last, nil
	}
	return nil, err
}

// isHandled implements fs.Enqueue.UnlessFrom for the file or folder of an arrival, which may be
// nil. The record of a file with several links does not say under which name it was handled.
func (q *txQueue) isHandled(op *fs.Enqueue, n *inode) (bool, error) {
	if op.UnlessFrom == 0 || n == nil || (n.IsRegular() && n.Nlink != 1) {
		return false, nil
	}

	s, err := q.stat(op.Trigger)
	if err != nil || s == nil {
		return false, err
	}
	list, err := getOutcomes(q.v, n.Ino)
	last := list.of(s.id)
	return last.coversContent(n) && last.call >= op.UnlessFrom && !last.undone && q.revised(), err
}

// recordAck records the last call of an invocation, and counts a rejection.
func (t *txn) recordAck(op *fs.Ack, inv *fs.Invocation, s *stats) error {
	q, e := &t.queue, &inv.Event
	reason, err := q.rejection(op, inv)
	if err != nil {
		return err
	}
	if e.Type != fs.EventArrive {
		return q.countRejection(s, e, nil, reason != "")
	}

	n, err := t.handledFile(e)
	if err != nil {
		return err
	}
	if err := q.countRejection(s, e, n, reason != ""); err != nil || n == nil {
		return err
	}

	o := outcome{call: inv.ID, covers: q.coveredBy(e, n), version: op.Version[:min(len(op.Version), versionInBrief)]}
	if reason != "" {
		o.verdict = verdictRejected
		o.reason = strings.ToValidUTF8(reason[:min(len(reason), maxReason)], "")
	}
	if err := q.record(inv.Trigger, n, o); err != nil || reason == "" || s.id == 0 {
		return err
	}

	now, err := t.path(n)
	if now != "" && dirOf(now) != dirOf(e.Path) {
		s.noteAside(n.Parent)
	}
	return err
}

// handledFile returns the file of an arrival, or the one by which its call has replaced it, as
// sed -i does. It returns nil if there is neither.
func (t *txn) handledFile(e *fs.Event) (*inode, error) {
	n, err := t.queue.fileOf(e)
	if err != nil || n == nil || n.Nlink > 0 {
		return n, err
	}

	next, _, err := t.events.find(e.Path)
	if err != nil || next == nil || !next.made {
		return nil, err
	}
	return next, nil
}

// coveredBy returns the version of a file that the call for an event has handled. That is the
// event's, unless the call has read or written the present content. Anything else would hide a
// write during the call.
func (q *txQueue) coveredBy(e *fs.Event, n *inode) fs.Version {
	if n.Ino != e.Ino {
		return n.DataVersion
	}
	if n.DataVersion <= e.Version {
		return e.Version
	}

	if q.read == nil {
		q.read = make(map[fs.Ino]bool)
		for i := range q.tx.Pre {
			if p := &q.tx.Pre[i]; p.Kind != fs.PreEntry {
				q.read[p.Ino] = true
			}
		}
	}
	if n.data || q.read[n.Ino] {
		return n.DataVersion
	}
	return e.Version
}

// rejection returns why a call has rejected its file, or "". A node of release 0.8.0 does not say
// so when it makes the call for a failure.
func (q *txQueue) rejection(op *fs.Ack, inv *fs.Invocation) (string, error) {
	if op.Report.Error != "" || !inv.GivenUp() {
		return op.Report.Error, nil
	}

	tr, err := q.trigger(inv.Trigger)
	if err != nil || tr == nil || tr.Deployed > inv.RetryAt { // a later version may have tried again
		return "", err
	}
	return fs.NotProcessed, nil
}

// countRejection updates a function's counters after the call for an event of n, which may be nil.
// Only a call for a file's content ends a row of rejections, and one upload counts once in it.
func (q *txQueue) countRejection(s *stats, e *fs.Event, n *inode, rejected bool) error {
	isForContent := e.Type&(fs.EventArrive|fs.EventClose|fs.EventCreate) != 0
	if !rejected && isForContent && s.RejectedInARow > 0 && q.revised() {
		s.RejectedInARow = 0
	}
	if !rejected || !q.revised() {
		return nil
	}

	last, err := q.repeated(s, e, n)
	if last == nil || last.verdict != verdictRejected {
		s.RejectedInARow++
	}
	s.Rejected++
	return err
}

// dismiss implements fs.SetTrigger.Dismiss.
func (q *txQueue) dismiss(trigger string) error {
	s, err := q.stat(trigger)
	if err != nil || s == nil {
		return orElse(err, fs.E("", fs.KindNotFound, "trigger "+trigger, nil))
	}

	if q.revised() {
		s.RejectedInARow = 0
	}
	return nil
}

// recordSkip implements fs.Requeue.Skip for one invocation.
func (q *txQueue) recordSkip(why fs.Skip, inv *fs.Invocation, s *stats) error {
	if why == 0 || inv.Event.Type != fs.EventArrive {
		return nil
	}
	n, err := q.fileOf(&inv.Event)
	if err != nil {
		return err
	}
	if last, err := q.repeated(s, &inv.Event, n); err != nil || last != nil {
		return err
	}

	o := outcome{verdict: verdictDropped, covers: inv.Event.Version}
	if why == fs.SkipOwnChange {
		o.verdict = verdictOwn
	}
	return q.record(inv.Trigger, n, o)
}

// recordWithheld records an arrival that a function is spared on purpose, if it has a rule for it.
func (ev *txEvents) recordWithheld(w *subscriber, e *event, why verdict) error {
	if e.typ != fs.EventArrive || !w.matches(fs.EventArrive, e.path) {
		return nil
	}
	return ev.queue.record(w.name, e.n, outcome{verdict: why, covers: e.n.DataVersion})
}

// recordWithheldPart is like recordWithheld, for the quiet folder of which the file is a part.
func (ev *txEvents) recordWithheldPart(w *subscriber, e *event, why verdict) error {
	folder, _ := w.quietFolderOf(e.path)
	if e.typ != fs.EventArrive || folder == "" {
		return nil
	}

	n, _, err := ev.find(folder)
	if err != nil {
		return err
	}
	return ev.queue.record(w.name, n, outcome{verdict: why})
}

// recordUndone notes at the files of a call whether the call counts as undone.
func (t *txn) recordUndone(h *Hold) error {
	undone := h.UndoneBy != 0
	for i := range h.Calls {
		c := &h.Calls[i]
		list, err := getOutcomes(t.v, c.Event.Ino)
		if err != nil {
			return err
		}

		at := slices.IndexFunc(list, func(o outcome) bool { return o.call == c.ID })
		if at >= 0 && list[at].undone != undone && t.revised() {
			list[at].undone = undone
			t.putOutcomes(c.Event.Ino, list)
		}
	}
	return nil
}

// purgeReasons deletes the reasons for which a file was rejected, since they may quote it.
func (t *txn) purgeReasons(ino fs.Ino) error {
	list, err := getOutcomes(t.v, ino)
	hasReason := slices.ContainsFunc(list, func(o outcome) bool { return o.reason != "" })
	if err != nil || !hasReason || !t.revised() {
		return err
	}

	for i := range list {
		list[i].reason = ""
	}
	t.putOutcomes(ino, list)
	return nil
}

// dropOutcomes deletes the outcomes of an inode that is reaped. Those that an earlier release
// leaves behind are freed by a repair.
func (t *txn) dropOutcomes(ino fs.Ino) error {
	t.key = key1(t.key[:0], tagOutcome, ino)
	found, err := exists(t.v, t.key)
	if found && t.revised() {
		t.remove(t.key)
	}
	return err
}
