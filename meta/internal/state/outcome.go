package state

import (
	"hash/fnv"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// When an arrival ends for good, the same Tx records how (outcome_callends.go,
// outcome_otherends.go). outcome_filestates.go compares these records with the rules.
//
// An inode has one key, with an entry for each ledger (outcome_ledger.go), and for each of its hard
// links. So the record follows the file through moves and into the trash. A field of the inode or
// an xattr would cause before-images. Writing a record changes no version, causes no event and adds
// no precondition, so it cannot make a call conflict.
//
// An arrival that a later one supersedes records nothing. If that was wrong, its file shows as
// missing.

// A verdict is how an arrival has ended. The values are stored.
type verdict uint8

const (
	verdictDone verdict = iota
	verdictRejected
	verdictDropped // by a person
	verdictOwn     // the function has made the change
	verdictUndone  // an undo of one of its calls has
	verdictMissed  // the arrival has ended, and no call has seen the file
	verdictOpen    // the arrival, if there is one, has yet to end; only the move is recorded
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

	// Release 0.9.0 did not store the rest.

	link   pathHash // the name that it is about; 0 stands for all
	marks  marks
	aside  pathHash // the folder outside the rules in which a function has left the file, or 0
	sentTo string   // the path from which its call has moved the file there

	// Release 0.10.0 did not store the rest.

	overwritten fs.Version      // that of the inode, at a call or a loss (outcome_lost.go)
	seen        fs.TxNum        // only for a unit: the last Tx that its call has seen (unit_unseen.go)
	madeBy      fs.InvocationID // only for the entry of a source (outcome_remade.go)
	original    original        // only for the entry of a copy (outcome_copies.go)
	size        int64           // in bytes, if the call may have added up (outcome_overlap.go)
}

// marks are further facts about an outcome. The values are stored.
type marks uint32

const (
	markDismissed    marks = 1 << iota // by a person
	markTaken                          // it was another function that has left the file aside
	markWroteNothing                   // the call has changed no file
	markHalfWritten                    // see fs.Ack.HalfWritten
	markSuperseded                     // a later file at the path that it has left has had its turn
	markAddsUp                         // see fs.Ack.AddsUp
	markCertain                        // see fs.Ack.Certain
	markSkippedAgain                   // a later arrival of the same content got no call
	markIdle                           // the call has neither changed a file nor used the network
	markPart                           // this earlier version was a part of a unit, and not its head
	markOutdated                       // see stage_outdated.go
	markCleanedUp                      // another function has deleted the handled file
	markBetween                        // see unit_deliveries.go
	markEmpty                          // the file had no bytes
	markReturned                       // an undo or a move has brought the content, or a part, again
	markGrown                          // the original of this copy had grown since its call
	markUnfed                          // its results have woken no function that may consume them
)

// marksOfEffect are those that the entries of a call's parts and copies have too.
const marksOfEffect = markAddsUp | markUnfed

// A pathHash tells one name or folder from the few others that a file has had. It is never 0.
type pathHash uint32

func hashOf(dir fs.Ino, text string) pathHash {
	h := fnv.New32a()
	h.Write(keyName(nil, 0, dir, text))
	return pathHash(max(1, h.Sum32()>>4)) // four bytes in a record
}

// link identifies a name, wherever its directory moves.
func (at nameIn) link() pathHash { return hashOf(at.dir, at.name) }

// folderHash identifies the folder of a path.
func folderHash(p string) pathHash { return hashOf(0, dirOf(p)) }

func (n *inode) hasLinks() bool { return n.Nlink > 1 && !n.IsDir() }

// linkOf returns the link of n at a path, or its newest one if it no longer has that path.
func linkOf(r kv.Reader, n *inode, p string) (pathHash, error) {
	if n.hasLinks() {
		if at, ino, err := entryAt(r, p); ino == n.Ino || err != nil {
			return at.link(), err
		}
	}
	return nameIn{n.Parent, n.Name}.link(), nil
}

// entryAt returns the inode at a path, or 0. at is zero if the folder does not exist either.
func entryAt(r kv.Reader, p string) (at nameIn, ino fs.Ino, err error) {
	e := entry{Ino: fs.RootIno, Type: fs.ModeDir}
	for name := range strings.SplitSeq(strings.TrimPrefix(p, "/"), "/") {
		if e.Type != fs.ModeDir {
			return nameIn{}, 0, nil
		}

		at, e = nameIn{e.Ino, name}, entry{}
		if p == "/" {
			return at, fs.RootIno, nil
		}
		if _, err := load(r, keyName(nil, tagEntry, at.dir, name), e.decode); err != nil {
			return nameIn{}, 0, err
		}
	}
	return at, e.Ino, nil
}

// The limits of an outcome's texts, in bytes.
const (
	maxReason      = 200
	versionInBrief = 8
)

func (o *outcome) append(b []byte) []byte {
	return fs.AppendRecord(b, func(b []byte) []byte {
		b = fs.AppendUint(b, o.ledger)
		b = fs.AppendUint(b, o.call)
		b = fs.AppendUint(b, o.covers)
		b = fs.AppendInt(b, o.time)
		b = fs.AppendBytes(b, o.version)
		b = fs.AppendUint(b, o.verdict)
		b = fs.AppendBytes(b, o.reason)
		b = fs.AppendBool(b, o.undone)
		b = fs.AppendUint(b, o.link)
		b = fs.AppendUint(b, o.marks)
		hasEnd := o.original.ino != 0 || o.size != 0
		hasTail := o.overwritten != 0 || o.seen != 0 || o.madeBy != 0 || hasEnd
		if o.aside == 0 && !hasTail {
			return b
		}
		b = fs.AppendBytes(fs.AppendUint(b, o.aside), o.sentTo)
		if !hasTail {
			return b
		}
		b = fs.AppendUint(fs.AppendUint(b, o.overwritten), o.seen)
		if o.madeBy != 0 || hasEnd {
			b = fs.AppendUint(b, o.madeBy)
		}
		if hasEnd {
			b = o.original.append(b)
		}
		if o.size != 0 {
			b = fs.AppendInt(b, o.size)
		}
		return b
	})
}

func (o *outcome) decode(d *fs.Decoder) {
	r := d.Record()
	*o = outcome{
		ledger: ledgerID(r.Uint()), call: fs.InvocationID(r.Uint()), covers: fs.Version(r.Uint()), time: r.Int(),
		version: r.String(), verdict: verdict(r.Uint()), reason: r.String(), undone: r.Bool(),
		link: pathHash(r.Uint()), marks: marks(r.Uint()), aside: pathHash(r.Uint()), sentTo: r.String(),
		overwritten: fs.Version(r.Uint()), seen: fs.TxNum(r.Uint()), madeBy: fs.InvocationID(r.Uint()),
		original: decodeOriginal(&r), size: r.Int(),
	}
	join(d, &r)
}

type outcomes []outcome

func (l outcomes) append(b []byte) []byte {
	for i := range l {
		b = l[i].append(b)
	}
	return b
}

func (l *outcomes) decode(d *fs.Decoder) {
	*l = nil
	for len(d.B) > 0 && d.Err == nil {
		*l = append(*l, outcome{})
		(*l)[len(*l)-1].decode(d)
	}
}

// of returns the entry of a ledger for one link of n, or nil. A file with one name has the entry of
// its former name.
func (l outcomes) of(id ledgerID, n *inode, link pathHash) (found *outcome) {
	for i := range l {
		switch o := &l[i]; {
		case o.ledger != id:
		case o.link == link:
			return o
		case (o.link == 0 || !n.hasLinks()) && (found == nil || o.call > found.call):
			found = o
		}
	}
	return found
}

// count returns how many entries a ledger has.
func (l outcomes) count(id ledgerID) (n int) {
	for i := range l {
		if l[i].ledger == id {
			n++
		}
	}
	return n
}

// coversContent reports whether an outcome, which may be nil, is about an inode as it is now. A
// folder has no content of its own.
func (o *outcome) coversContent(n *inode) bool {
	if o == nil || o.verdict == verdictMissed || o.verdict == verdictOpen {
		return false
	}
	return n.IsDir() || n.DataVersion <= o.covers
}

// isUndone reports whether an undo has left the file without its results. o may be nil.
func (o *outcome) isUndone() bool { return o != nil && (o.undone || o.verdict == verdictUndone) }

// isMovedByItsCall reports whether the function itself has left the file outside its rules.
func (o *outcome) isMovedByItsCall() bool { return o != nil && o.aside != 0 && o.marks&markTaken == 0 }

func getOutcomes(r kv.Reader, ino fs.Ino) (list outcomes, err error) {
	_, err = load(r, key1(nil, tagOutcome, ino), list.decode)
	return list, err
}

func (t *txContext) putOutcomes(ino fs.Ino, list outcomes) {
	t.set(key1(t.key[:0], tagOutcome, ino), list.append(t.buf[:0]))
}

const (
	// pruneFrom is the length at which a list loses the entries of ledgers and links that have ended.
	pruneFrom = 8
	// maxRecordedLinks bounds the entries of one ledger. The further names of a file are unknown.
	maxRecordedLinks = 64
)

// outcomeAt returns a function's entry for n at a path, or nil.
func (q *txQueue) outcomeAt(s *stats, n *inode, p string) (*outcome, error) {
	if n == nil {
		return nil, nil
	}

	list, err := getOutcomes(q.v, n.Ino)
	if err != nil || len(list) == 0 {
		return nil, err
	}
	link, err := linkOf(q.v, n, p)
	return list.of(s.id, n, link), err
}

// record stores how an arrival of n, which may be nil, has ended at a function. p is its path.
func (q *txQueue) record(trigger string, n *inode, p string, next outcome) error {
	next.time = q.seconds()
	return q.amend(trigger, n, p, func(o *outcome) { o.update(&next) })
}

// amend changes a function's entry for n, which may be nil, at a path. A new entry is open.
func (q *txQueue) amend(trigger string, n *inode, p string, change func(*outcome)) error {
	if n == nil {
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
	link, err := linkOf(q.v, n, p)
	if err != nil {
		return err
	}

	o := outcome{verdict: verdictOpen}
	if last := list.of(s.id, n, link); last != nil {
		o = *last
	}
	before := o
	change(&o)
	o.ledger, o.link = s.id, link
	if o.covers != before.covers && !before.coversContent(n) {
		list = q.keepEarlier(trigger, list, n, before, &o)
	}

	list = slices.DeleteFunc(list, func(x outcome) bool { return x.ledger == s.id && (x.link == link || !n.hasLinks()) })
	if len(list) >= pruneFrom {
		if list, err = q.prune(list, n); err != nil {
			return err
		}
	}
	if list.count(s.id) < maxRecordedLinks {
		q.putOutcomes(n.Ino, append(list, o))
	}
	return nil
}

// putBeside stores an entry of a side ledger, in place of the one with the same link.
func (q *txQueue) putBeside(n *inode, o outcome) error {
	list, err := getOutcomes(q.v, n.Ino)
	isReplaced := func(x outcome) bool { return x.ledger == o.ledger && x.link == o.link }
	if at := slices.IndexFunc(list, isReplaced); at >= 0 && list[at].covers < o.covers {
		list = list.withEarlierPart(list[at])
	}
	list = slices.DeleteFunc(list, isReplaced)
	if err == nil && len(list) >= pruneFrom {
		list, err = q.prune(list, n)
	}
	if err != nil {
		return err
	}

	if list.count(o.ledger) >= maxRecordedLinks {
		oldest := slices.IndexFunc(list, func(x outcome) bool { return x.ledger == o.ledger })
		list = slices.Delete(list, oldest, oldest+1)
	}
	q.putOutcomes(n.Ino, append(list, o))
	return nil
}

// prune removes the entries of ledgers that have ended, and of names that n has lost.
func (q *txQueue) prune(list outcomes, n *inode) (outcomes, error) {
	live, err := q.liveLedgers()
	if err != nil {
		return nil, err
	}

	links := map[pathHash]bool{0: true}
	err = eachLink(q.v, n, func(at nameIn) error {
		links[at.link()] = true
		return nil
	})
	return slices.DeleteFunc(list, func(o outcome) bool {
		isOfName := o.ledger == o.ledger.main()
		return !slices.Contains(live, o.ledger.main()) || (isOfName && n.hasLinks() && !links[o.link])
	}), err
}

// eachLink visits the names that get the events of a file with several.
func eachLink(r kv.Reader, n *inode, visit func(nameIn) error) error {
	keys, err := firstKeys(r, key1(nil, tagBack, n.Ino), key1(nil, tagBack, n.Ino+1), maxEventLinks)
	for i := 0; i < len(keys) && err == nil; i++ {
		err = visit(nameOfBack(keys[i]))
	}
	return err
}

// update applies the end of a further arrival.
func (o *outcome) update(next *outcome) {
	covers := max(o.covers, next.covers)
	isRefused := o.verdict == verdictDropped || o.verdict == verdictRejected
	switch {
	case o.verdict == verdictOpen || o.verdict == verdictMissed:
		*o = *next
	case isRefused && next.call != 0 && next.covers < o.covers:
		// A postponed event for an older version has ended after that of the newer one.
	case next.verdict == verdictOwn: // a function's change to its input does not hide its verdict
		o.time = next.time
	case next.verdict == verdictUndone:
		if !o.undone {
			o.undone, o.version = true, next.version // the rest is valid again after a redo
		}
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

	last, err := q.outcomeAt(s, n, e.Path)
	if last.coversContent(n) && !last.isUndone() {
		return last, nil
	}
	return nil, err
}

// isHandled implements fs.Enqueue.UnlessFrom for the file or folder of an arrival, which may be
// nil.
func (q *txQueue) isHandled(op *fs.Enqueue, n *inode) (bool, error) {
	if op.UnlessFrom == 0 || op.Event.Type != fs.EventArrive {
		return false, nil
	}

	s, err := q.stat(op.Trigger)
	if err != nil || s == nil {
		return false, err
	}
	last, err := q.outcomeAt(s, n, op.Event.Path)
	isForThisName := last.coversContent(n) && (last.link != 0 || !n.hasLinks())
	return isForThisName && last.call >= op.UnlessFrom && !last.undone && q.revised(), err
}

// seconds returns the time of the Tx, as an outcome stores it.
func (q *txQueue) seconds() int64 { return q.tx.Time / int64(time.Second) }
