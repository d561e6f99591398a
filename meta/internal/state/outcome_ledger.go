package state

import (
	"hash/fnv"
	"slices"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// A ledger is an unbroken series of one function's outcomes (outcome.go). It is stored after the
// function's counters. Release 0.8.0 recorded no outcomes, and dropped the ledger with its
// first change to those counters. So a gap reveals itself: the function's files are then unknown,
// not missing.
type ledger struct {
	id    ledgerID // 0 if the function has no ledger
	since int64    // ns; each file that is born later has a record once its arrival has ended
	// floor is the first inode number that no mount had reserved at that time. A lower one may have
	// got a later time of birth from a fast clock. It is 0 if no earlier call can have been missed.
	floor fs.Ino
	// rulesChanged is when the function last got other globs, in ns, or 0. The parts of a unit may
	// have changed without an event until then.
	rulesChanged int64
	// aside has the last directories into which calls have moved rejected files, newest first.
	aside [4]fs.Ino

	// Release 0.9.0 did not store the rest.

	// series tells the valid records of outcome_sentpaths.go from those that precede a gap. 0: none
	// is valid.
	series fs.InvocationID
	sent   uint64 // how many of those records were made
	// row has the last rejected files, newest first. 0 stands for one that its call has deleted.
	row [fs.RejectionsToAlarm]fs.Ino

	// Release 0.10.0 did not store the rest.

	// hasOnce says that a record may spare a file its call (outcome_once.go). The other functions
	// need no look at the records of their files.
	hasOnce bool
	// remakes has, in brief, the version of the last call that added up, if that had fs.Ack.Remakes.
	remakes string
	habit   habit
	// feeds names a function whose calls for the results of this one add up, through any number of
	// stages, or else one that has yet to show that.
	feeds string
	// undecided counts the notes of lost versions that wait for the habit (outcome_lost.go).
	undecided uint64
	// fedBy has the names of the functions whose results its units have read, newest first.
	fedBy [maxFedBy]pathHash
}

// A ledgerID stays the same when its function is renamed.
type ledgerID uint64

// Four side ledgers have the entries that give no file a state: that a call has used a file as a
// part of a unit, that a version of a file was lost, that an earlier version was handled once, and
// that a result of the file was, or that the file is a copy.
const (
	partsBit ledgerID = 1 << (ledgerBits + iota)
	lossesBit
	earlierBit
	sourcesBit
)

func (id ledgerID) parts() ledgerID   { return id | partsBit }
func (id ledgerID) losses() ledgerID  { return id | lossesBit }
func (id ledgerID) earlier() ledgerID { return id | earlierBit }
func (id ledgerID) sources() ledgerID { return id | sourcesBit }
func (id ledgerID) main() ledgerID    { return id &^ (partsBit | lossesBit | earlierBit | sourcesBit) }

// maxClockError is by how much the clock of a mount may be fast.
const maxClockError = int64(24 * time.Hour)

// accountsFor reports whether a file without a record has certainly had no call.
func (l *ledger) accountsFor(n *inode) bool {
	bornSince := l.id != 0 && n.Btime >= l.since
	return bornSince && (n.Ino >= l.floor || n.Btime > l.since+maxClockError)
}

func (s *stats) append(b []byte) []byte {
	b = s.Append(b)
	if s.id == 0 {
		return b
	}

	b = fs.AppendRecord(b, func(b []byte) []byte {
		b = fs.AppendUint(b, s.id)
		b = fs.AppendInt(b, s.since)
		b = fs.AppendUint(b, s.floor)
		b = fs.AppendInt(b, s.rulesChanged)
		for i := 0; i < len(s.aside) && s.aside[i] != 0; i++ {
			b = fs.AppendUint(b, s.aside[i])
		}
		return b
	})
	hasTail := s.hasOnce || s.habit != habit{} || s.undecided != 0 || s.fedBy[0] != 0 || s.feeds != ""
	if s.series == 0 && !hasTail {
		return b
	}

	b = fs.AppendRecord(b, func(b []byte) []byte {
		b = fs.AppendUint(fs.AppendUint(b, s.series), s.sent)
		for i := range min(s.RejectedInARow, fs.RejectionsToAlarm) {
			b = fs.AppendUint(b, s.row[i])
		}
		return b
	})
	if !hasTail {
		return b
	}

	b = fs.AppendRecord(b, func(b []byte) []byte {
		b = fs.AppendBool(fs.AppendBytes(fs.AppendBool(b, s.hasOnce), s.habit.version), s.habit.consumes)
		b = fs.AppendUint(b, s.undecided)
		for i := 0; i < len(s.fedBy) && s.fedBy[i] != 0; i++ {
			b = fs.AppendUint(b, s.fedBy[i])
		}
		return b
	})
	if s.remakes != "" || s.feeds != "" {
		b = fs.AppendBytes(fs.AppendBytes(b, s.remakes), s.feeds)
	}
	return b
}

func (s *stats) decode(d *fs.Decoder) {
	s.Decode(d)
	s.ledger = ledger{}
	if len(d.B) == 0 {
		return
	}

	r := d.Record()
	s.ledger = ledger{id: ledgerID(r.Uint()), since: r.Int(), floor: fs.Ino(r.Uint()), rulesChanged: r.Int()}
	for i := range s.aside {
		s.aside[i] = fs.Ino(r.Uint())
	}
	join(d, &r)
	if len(d.B) == 0 {
		return
	}

	r = d.Record()
	s.series, s.sent = fs.InvocationID(r.Uint()), r.Uint()
	for i := range s.row {
		s.row[i] = fs.Ino(r.Uint())
	}
	join(d, &r)
	if len(d.B) == 0 {
		return
	}

	r = d.Record()
	s.hasOnce, s.habit, s.undecided = r.Bool(), habit{r.String(), r.Bool()}, r.Uint()
	for i := range s.fedBy {
		s.fedBy[i] = pathHash(r.Uint())
	}
	join(d, &r)
	if len(d.B) > 0 {
		s.remakes = d.String()
	}
	if len(d.B) > 0 {
		s.feeds = d.String()
	}
}

// noteAside puts a directory first among those with rejected files.
func (l *ledger) noteAside(dir fs.Ino) {
	at := slices.Index(l.aside[:], dir)
	if at < 0 {
		at = len(l.aside) - 1
	}
	copy(l.aside[1:at+1], l.aside[:at])
	l.aside[0] = dir
}

// ledgerBits keeps the records small. Only the IDs of functions that share a file must differ.
const ledgerBits = 35

// openLedger gives a function a new ledger. The caller has asked revised.
func (q *txQueue) openLedger(s *stats) {
	h := fnv.New64a()
	h.Write(fs.AppendInt(key1(key1([]byte(s.name), 0, q.c.NextInvocation), 0, q.c.Epoch), q.tx.Time))
	s.ledger = ledger{id: ledgerID(max(1, h.Sum64()%(1<<ledgerBits)))}
	q.restartLedger(s)
}

// restartLedger makes unknown the files that exist now and have no record.
func (q *txQueue) restartLedger(s *stats) {
	s.since = max(s.since, q.tx.Time)
	if s.Done > 0 {
		s.floor = q.c.NextIno
	}
}

// ledgerFor returns the counters of a function for which an outcome is to be recorded, or nil if
// there is no such function, or the Tx is from an old log.
func (q *txQueue) ledgerFor(trigger string) (*stats, error) {
	if !q.revised() {
		return nil, q.endLedger(trigger)
	}

	s, err := q.stat(trigger)
	if s != nil && s.id == 0 {
		q.openLedger(s)
	}
	return s, err
}

// endLedger drops a function's ledger, because a replayed Tx leaves an outcome unrecorded.
func (q *txQueue) endLedger(trigger string) error {
	var stored stats
	if _, err := load(q.v, keyString(nil, tagStats, trigger), stored.decode); err != nil || stored.id == 0 {
		return err
	}

	s, err := q.stat(trigger)
	if s != nil {
		s.ledger = ledger{}
	}
	return err
}

// renewLedger adapts a function's ledger to a new registration. old is nil for the first.
func (q *txQueue) renewLedger(old, tr *fs.Trigger) error {
	isFirst := old == nil || old.Version == ""
	isAnothers := !isFirst && old.Owner.UID != tr.Owner.UID
	isRenamed := !isFirst && len(old.On) > 0 && len(tr.On) == 0 && old.Version == tr.Version
	hasGap := !isFirst && (old.Version != tr.Version || isRenamed) && leavesNoRecords(old)
	hasOtherRules := !isFirst && old.Version != tr.Version && !slices.EqualFunc(old.On, tr.On, selectsTheSame)
	needsLedger := (isFirst || hasGap) && (hasArrivals(tr) || isRenamed)
	if !needsLedger && !isAnothers && !hasOtherRules {
		return nil
	}

	s, err := q.ledgerFor(tr.Name)
	if err != nil || s == nil {
		return err
	}
	if isFirst {
		if err := q.resumeLedger(s, tr); err != nil {
			return err
		}
	}
	if isAnothers {
		if err := q.dropSent(s.id); err != nil {
			return err
		}
		s.RejectedInARow, s.Lost = 0, 0
		q.openLedger(s)
	}
	if isFirst || hasGap || (hasOtherRules && regroups(old, tr)) {
		q.restartLedger(s)
	}
	if hasOtherRules {
		s.rulesChanged = q.tx.Time
	}
	return nil
}

func selectsTheSame(a, b fs.Match) bool {
	return slices.Equal(a.Globs, b.Globs) && slices.Equal(a.Not, b.Not) && slices.Equal(a.Needs, b.Needs)
}

// regroups reports whether new rules may select a file that a call has handled as a part of a unit.
// Only the head of a unit has a record.
func regroups(old, tr *fs.Trigger) bool {
	globsOf := func(tr *fs.Trigger) (globs, needs []string) {
		for _, m := range tr.On {
			globs, needs = append(globs, m.Globs...), append(needs, m.Needs...)
		}
		return globs, slices.Compact(slices.Sorted(slices.Values(needs)))
	}
	oldGlobs, oldNeeds := globsOf(old)
	globs, needs := globsOf(tr)

	hadFolders, hasFolders := subscriberOf(old).hasFolders, subscriberOf(tr).hasFolders
	losesGlob := slices.ContainsFunc(oldGlobs, func(g string) bool { return !slices.Contains(globs, g) })
	return hadFolders != hasFolders || (hadFolders && losesGlob) ||
		(len(oldNeeds) > 0 && (losesGlob || !slices.Equal(oldNeeds, needs)))
}

// hasArrivals reports whether a function has a rule whose files have states.
func hasArrivals(tr *fs.Trigger) bool { return slices.ContainsFunc(tr.On, isForArrivals) }

func isForArrivals(m fs.Match) bool { return m.Events&(fs.EventArrive|fs.EventEvery) != 0 }

// leavesNoRecords reports whether a function may handle files without an arrival.
func leavesNoRecords(tr *fs.Trigger) bool {
	return !hasArrivals(tr) || slices.ContainsFunc(tr.On, func(m fs.Match) bool {
		return !isForArrivals(m) && m.Events&(fs.EventCreate|fs.EventClose|fs.EventRename) != 0
	})
}

// handOverLedger gives a function's ledger and counters to its new name.
func (q *txQueue) handOverLedger(from, to *fs.Trigger) error {
	s, err := q.stat(from.Name)
	if err != nil || s == nil {
		return err
	}
	next, err := q.ledgerFor(to.Name)
	if err != nil || next == nil {
		return err
	}

	if s.id != 0 && s.id != next.id {
		if err := q.dropSent(next.id); err != nil {
			return err
		}
		next.ledger = s.ledger
	}
	hasGap := len(from.On) > 0 && leavesNoRecords(from) // else renewLedger has seen its rules
	if s.id == 0 || next.Done > 0 || hasGap {           // some calls have no record in it
		next.since = max(next.since, q.tx.Time)
		next.floor = q.c.NextIno
	}
	if !slices.EqualFunc(from.On, to.On, selectsTheSame) {
		next.rulesChanged = q.tx.Time
	}
	next.Queued += s.Done
	next.Done += s.Done
	next.Failed += s.Failed
	next.Rejected += s.Rejected
	next.Lost += s.Lost
	next.RejectedInARow = s.RejectedInARow
	s.ledger = ledger{} // so that it does not end with the former name
	return nil
}

// liveLedgers returns the IDs of the ledgers that functions have, or may get back.
func (q *txQueue) liveLedgers() (ids []ledgerID, err error) {
	var removed removedLedgers
	if _, err := load(q.v, NoteKey(removedNote), removed.decode); err != nil {
		return nil, err
	}
	for _, r := range removed {
		ids = append(ids, r.id)
	}
	for _, s := range q.stats.list {
		ids = append(ids, s.id)
	}

	err = eachStats(q.v, func(s *stats) { ids = append(ids, s.id) })
	return ids, err
}

// eachStats visits the stored counters of all triggers.
func eachStats(r kv.Reader, visit func(*stats)) error {
	return scan(r, []byte{tagStats}, tagEnd(tagStats), false, func(k, v []byte) (bool, error) {
		s := stats{name: string(k[1:])}
		err := parse(k, v, s.decode)
		visit(&s)
		return true, err
	})
}
