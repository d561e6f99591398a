package state

import (
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// This file decides the state of one name of a file at one function. Every command and page gets it
// from here; outcome_filewalk.go, outcome_folderwalk.go and outcome_inquiry.go find the files. The
// first row that fits decides:
//
//	waiting                  an arrival is queued, or the expansion of a folder above it
//	failed                   it has a dead letter, and no later call has handled its content
//	rejected                 a function has left it outside the rules as such, and it is still there
//	missing                  its call has been undone, and a rule selects it
//	missing                  a file has come after the call for its marker, or for its quiet folder
//	missing                  another function has made the results of its unit's parts anew
//	unknown                  a part of its unit may have changed under other rules
//	skipped                  it was rejected, and a person has dismissed it or taken it out of the rules
//	done, rejected, skipped  a record covers its content
//	skipped                  the function's owner cannot find it
//	waiting                  it is being written, or a schedule selects it
//	missing                  it has a record without this content, or the ledger accounts for it
//	unknown                  a rule selects it
//	missing                  it is a stray, or another function has moved it away before its call
//	skipped                  a person has done so
//	unknown                  it has changed since its record
//
// A lost version that no file has any more is failed, beside the state of the file at its path.

// An audited function is one whose files are judged.
type audited struct {
	subscriber
	ledger
	hasStrays bool
}

// auditedFunctions returns the live triggers that keep selects. keep does not get their Stats.
func auditedFunctions(r kv.Reader, keep func(*fs.Trigger) bool) ([]audited, error) {
	triggers, err := registrations(r)
	if err != nil {
		return nil, err
	}
	triggers = slices.DeleteFunc(triggers, func(tr fs.Trigger) bool { return tr.Version == "" || !keep(&tr) })

	ledgers := make(map[string]ledger, len(triggers))
	if err := eachStats(r, func(s *stats) { ledgers[s.name] = s.ledger }); err != nil {
		return nil, err
	}
	withStrays, err := triggersWithStrays(r)
	if err != nil {
		return nil, err
	}

	list := make([]audited, len(triggers))
	for i := range triggers {
		f, name := &list[i], triggers[i].Name
		f.subscriber, f.ledger = subscriberOf(&triggers[i]), ledgers[name]
		f.hasStrays = f.hasUnits && withStrays[name]
	}
	return list, nil
}

// triggersWithStrays returns the names of the triggers that have a note of a stray. It reads one
// note of each.
func triggersWithStrays(r kv.Reader) (map[string]bool, error) {
	names := map[string]bool{}
	prefix := NoteKey(fs.StrayNotes)
	for from := prefix; ; {
		name, found := "", false
		err := scan(r, from, notesEnd(fs.StrayNotes), false, func(k, _ []byte) (bool, error) {
			name, _, found = strings.Cut(string(k[len(prefix):]), "/")
			return !found, nil
		})
		if err != nil || !found {
			return names, err
		}
		names[name] = true
		from = notesEnd(fs.StrayNote(name, ""))
	}
}

// selects reports whether a rule selects a file or a quiet folder at a path.
func (w *subscriber) selects(n *inode, path string) bool {
	return (n.IsRegular() && w.selectsFile(path)) || (n.IsDir() && w.selectsFolder(path))
}

// selectsFile reports whether a rule for arrivals, or a schedule, selects a path.
func (w *subscriber) selectsFile(path string) bool {
	return !isSilent(path) && (w.matches(fs.EventArrive, path) || w.matches(fs.EventEvery, path))
}

// selectsFolder reports whether the folder at a path is a quiet folder.
func (w *subscriber) selectsFolder(path string) bool {
	if !w.hasFolders || isSilent(path+"/") {
		return false
	}
	folder, _ := w.quietFolderOf(path + "/")
	return folder == path
}

// A place is a folder as one function sees it.
type place struct {
	path     string
	mayEnter bool           // the function's owner can find it, and look up names in it
	mayList  bool           // and can list them
	moved    *fs.Invocation // the pending expansion of this folder, or of one above it
}

// finds reports whether a function's owner can find a path in the folder; see event_visible.go.
func (in *place) finds(f *audited, path string) bool {
	return in.mayEnter && (in.mayList || f.spells(path))
}

// A judge reads the states of files from one view.
type judge struct {
	r     kv.Reader
	queue *QueueIndex
}

// enter returns the place of a folder, given that of its parent, which is nil for the root.
func (j *judge) enter(f *audited, parent *place, dir *inode, path string) (place, error) {
	at := place{path: path, mayEnter: true, mayList: true}
	if parent != nil {
		at.moved = parent.moved
		at.mayEnter = parent.finds(f, path)
	}

	if f.restricted && at.mayEnter {
		var err error
		if at.mayEnter, err = j.permits(&f.owner, dir, MayExec); err != nil {
			return at, err
		}
		if at.mayList, err = j.permits(&f.owner, dir, MayExec|MayRead); err != nil {
			return at, err
		}
	}

	events, err := j.queue.events(j.r, dir.Ino)
	for i := range events {
		if inv := &events[i]; inv.Trigger == f.name && inv.Event.Type == fs.EventFolder {
			at.moved = inv
		}
	}
	return at, err
}

func (j *judge) permits(cred *fs.Cred, n *inode, mask uint32) (bool, error) {
	err := Access(j.r, &n.Attr, cred, mask)
	if fs.KindOf(err) == fs.KindAccess {
		return false, nil
	}
	return err == nil, err
}

// A candidate is an inode at a path, with all that is stored about it.
type candidate struct {
	n        *inode
	path     string
	outcomes outcomes
	events   []fs.Invocation
	selected bool // a rule is known to select it
}

func (j *judge) candidateOf(n *inode, path string) (c candidate, err error) {
	c = candidate{n: n, path: path}
	if c.outcomes, err = getOutcomes(j.r, n.Ino); err != nil {
		return c, err
	}
	c.events, err = j.eventsOf(n, path)
	return c, err
}

// eventsOf returns the invocations of an inode, except those of its other names.
func (j *judge) eventsOf(n *inode, path string) (kept []fs.Invocation, err error) {
	events, err := j.queue.events(j.r, n.Ino)
	events = slices.DeleteFunc(events, func(inv fs.Invocation) bool { return inv.Lost() && !hasVersionOf(n, &inv) })
	if err != nil || !n.hasLinks() {
		return events, err
	}

	for _, inv := range events {
		at, ino, err := entryAt(j.r, inv.Event.Path)
		if err != nil {
			return nil, err
		}
		// A name that has gone has mostly moved with its folder, or is the file's newest.
		mayHaveMoved := ino != n.Ino && (at.dir == 0 && baseOf(inv.Event.Path) == baseOf(path) || baseOf(path) == n.Name)
		if inv.Event.Path == path || mayHaveMoved {
			kept = append(kept, inv)
		}
	}
	return kept, nil
}

// arrivals returns a function's oldest pending arrival among some events, and its newest dead
// letter. Either may be nil.
func arrivals(events []fs.Invocation, trigger string) (pending, letter *fs.Invocation) {
	for i := range events {
		switch inv := &events[i]; {
		case inv.Trigger != trigger || inv.Event.Type != fs.EventArrive:
		case inv.Dead:
			letter = inv
		case pending == nil:
			pending = inv
		}
	}
	return pending, letter
}

// recordOf returns a function's entry for a file, or nil.
func (j *judge) recordOf(f *audited, c *candidate) (last *outcome, err error) {
	link := pathHash(0)
	if len(c.outcomes) > 1 || (len(c.outcomes) == 1 && c.n.hasLinks()) {
		link, err = linkOf(j.r, c.n, c.path)
	}

	last = c.outcomes.of(f.id, c.n, link)
	if last != nil && last.verdict == verdictOpen {
		return nil, err
	}
	// The call may have been for another file.
	if last != nil && last.marks&markSkippedAgain != 0 && err == nil {
		var call fs.InvocationID
		if call, err = unlessUndone(j.r, last.call); call == 0 {
			last = new(*last)
			last.undone = true
		}
	}
	if last.isUndone() && c.n.hasLinks() { // a later call under another name may stand for this one
		if other := f.sparingRecord(c.outcomes, f.id, c.n, &arrival{path: c.path, isMoved: true}); other != nil {
			last = new(*other)
			last.marks |= markSkippedAgain
		}
	}
	return last, err
}

// outcomeOf returns what has become of a file. Its State is empty if the function has nothing to do
// with the file.
func (j *judge) outcomeOf(f *audited, in *place, c *candidate) (fs.Outcome, error) {
	o := fs.Outcome{Trigger: f.name, Path: c.path, Attr: c.n.Attr}
	last, err := j.recordOf(f, c)
	if err != nil {
		return o, err
	}
	last.describeCall(&o)

	selected := c.selected || f.selects(c.n, c.path)
	o.Outside = !selected
	isAside := !selected && last.isStillAside(c.path)
	covered := last.coversContent(c.n) || (isAside && last.verdict == verdictRejected)
	pending, letter := arrivals(c.events, f.name)
	switch {
	case pending != nil:
		o.State, o.Event = fs.FileWaiting, pending
	case selected && in.moved != nil && !in.moved.Dead:
		o.State, o.Cause = fs.FileWaiting, fs.CauseFolder
	case letter != nil && !(covered && last.call > letter.ID):
		describeLetter(letter, &o)
	case covered && selected && last.isUndone() && last.marks&markDismissed == 0:
		o.State, o.Cause, o.Superseded = fs.FileMissing, fs.CauseUndone, last.marks&markSuperseded != 0
	case covered && selected:
		last.describe(&o)
		err = j.judgeParts(f, c, last, &o)
	case covered:
		last.describeOutside(&o, isAside)
	case selected && in.moved != nil:
		o.State, o.Event = fs.FileFailed, in.moved
	case selected:
		err = j.judgeUnhandled(f, in, c, last, &o)
	case last == nil:
	case last.verdict != verdictMissed:
		o.State, o.Cause = fs.FileUnknown, fs.CauseChanged
	case isAside && last.marks&markTaken != 0:
		o.State, o.Cause = fs.FileMissing, fs.CauseTaken
	default:
		o.State, o.Cause = fs.FileSkipped, fs.CauseMoved
	}

	hasNoCall := o.State == "" || o.Cause == fs.CauseMoved
	if err == nil && hasNoCall && f.hasStrays {
		err = j.judgeStray(f, &o)
	}
	return o, err
}

// describeLetter sets the state of a file, or of a lost version, that has a dead letter.
func describeLetter(letter *fs.Invocation, to *fs.Outcome) {
	to.State, to.Event = fs.FileFailed, letter
	if letter.Lost() {
		to.Cause = fs.CauseLost
	}
}

// visitLost visits those of a function's lost versions that no file has any more.
func (j *judge) visitLost(f *audited, letters []fs.InvocationID, keep func(*fs.Invocation) bool, visit func(*fs.Outcome) error) error {
	for _, id := range letters {
		letter := new(fs.Invocation)
		found, err := load(j.r, key1(nil, tagLetter, id), letter.Decode)
		if err != nil {
			return err
		}
		if !found || letter.Trigger != f.name || !keep(letter) {
			continue
		}

		n, err := getInode(j.r, letter.Event.Ino)
		if unlessNotFound(err) != nil {
			return err
		}
		if err == nil && hasVersionOf(n, letter) {
			continue
		}

		o := fs.Outcome{Trigger: f.name, Path: letter.Event.Path, Outside: true, Gone: true}
		describeLetter(letter, &o)
		if err := visit(&o); err != nil {
			return err
		}
	}
	return nil
}

// visitLostAt is visitLost for the versions that were sent to a path.
func (j *judge) visitLostAt(f *audited, p string, visit func(*fs.Outcome) error) error {
	return j.visitLost(f, j.queue.lost[hashOf(0, p)], func(letter *fs.Invocation) bool { return letter.Event.Path == p }, visit)
}

// isStillAside reports whether a file is in the folder in which a function has left it. o may be
// nil. Release 0.9.0 has not recorded that folder.
func (o *outcome) isStillAside(path string) bool {
	return o != nil && (o.link == 0 || o.aside == folderHash(path))
}

// describeCall sets the facts of the last arrival. o may be nil.
func (o *outcome) describeCall(to *fs.Outcome) {
	if o != nil {
		to.Call, to.Time, to.Version = o.call, o.time*int64(time.Second), o.version
		to.WroteNothing = o.marks&markWroteNothing != 0
	}
}

// describeOutside is describe for a file that no rule selects.
func (o *outcome) describeOutside(to *fs.Outcome, isAside bool) {
	o.describe(to)
	switch {
	case to.State == fs.FileDone && isAside && o.marks&markSuperseded == 0:
		to.SentTo = o.sentTo
	case to.State != fs.FileRejected:
	case isAside:
		to.SentTo, to.Superseded = o.sentTo, o.marks&markSuperseded != 0
	default:
		to.State, to.Cause = fs.FileSkipped, fs.CauseDismissed
	}
}

// judgeStray makes a file missing if it has nearly woken the function.
func (j *judge) judgeStray(f *audited, o *fs.Outcome) error {
	stray := new(fs.Stray)
	found, err := load(j.r, NoteKey(fs.StrayNote(f.name, o.Path)), stray.Decode)
	if err != nil || !found {
		return err
	}

	if holds, err := f.isStillStray(j.r, stray); err != nil || !holds {
		return err
	}

	_, ino, err := entryAt(j.r, stray.Path)
	if ino != 0 {
		o.State, o.Cause, o.Stray, o.Time = fs.FileMissing, stray.Cause.Cause(), stray, stray.Time
	}
	if ino != 0 && stray.Dismissed {
		o.State, o.Cause = fs.FileSkipped, fs.CauseDismissed
	}
	return err
}

// judgeParts corrects the state of a head if no call has seen another part of its unit.
func (j *judge) judgeParts(f *audited, c *candidate, last *outcome, o *fs.Outcome) error {
	if o.State == fs.FileDone && f.needsFolder && f.hasStrays {
		late, err := lateNotes(j.r, f.name, dirOf(c.path))
		for i := 0; i < len(late) && err == nil; i++ {
			var ino fs.Ino
			if _, ino, err = entryAt(j.r, late[i].Path); ino != 0 && !late[i].Dismissed && !f.excludes(late[i].Path) {
				o.State, o.Cause, o.Stray = fs.FileMissing, fs.StrayLate.Cause(), &late[i].Stray
				return nil
			}
		}
		if err != nil {
			return err
		}
	}

	if o.State == fs.FileDone && last.marks&markOutdated != 0 {
		o.State, o.Cause = fs.FileMissing, fs.CauseOutdated
		return nil
	}
	return j.judgeUnseen(f, c, last, o)
}

// describe sets the state of a file whose content the outcome covers.
func (o *outcome) describe(to *fs.Outcome) {
	to.State = fs.FileSkipped
	switch {
	case o.marks&markDismissed != 0:
		to.Cause, to.Reason = fs.CauseDismissed, o.reason
	case o.isUndone():
		to.Cause = fs.CauseUndone
	case o.verdict == verdictDone && o.marks&markHalfWritten != 0:
		to.State, to.Cause = fs.FileDone, fs.CauseHalfWritten
	case o.verdict == verdictDone && o.marks&markSkippedAgain != 0:
		to.State, to.Cause = fs.FileDone, fs.CauseHandled
	case o.verdict == verdictDone:
		to.State = fs.FileDone
	case o.verdict == verdictRejected:
		to.State = fs.FileRejected
		to.Reason = o.reason
	case o.verdict == verdictDropped:
		to.Cause = fs.CauseDropped
	case o.verdict == verdictOwn:
		to.Cause = fs.CauseOwn
	default: // a later release's
		to.State = fs.FileUnknown
	}
}

// judgeUnhandled sets the state of a file that a rule selects, and whose content has neither an
// event nor a record. last may be nil.
func (j *judge) judgeUnhandled(f *audited, in *place, c *candidate, last *outcome, o *fs.Outcome) error {
	n := c.n
	var p parts
	if err := j.examine(f, n, o.Path, &p); err != nil || !p.any {
		return err
	}

	switch {
	case !in.finds(f, o.Path):
		o.State = fs.FileSkipped
		o.Cause = fs.CauseHidden
	case p.writing:
		o.State = fs.FileWaiting
		o.Cause = fs.CauseWriting
	case n.IsRegular() && !f.matches(fs.EventArrive, o.Path):
		o.State = fs.FileWaiting
		o.Cause = fs.CauseSchedule
	case last == nil && (!f.accountsFor(n) || c.outcomes.count(f.id) >= maxRecordedLinks):
		o.State = fs.FileUnknown
	case p.unfinished:
		o.State = fs.FileMissing
		o.Cause = fs.CauseUnfinished
	case last.isUndone():
		o.State = fs.FileMissing
		o.Cause = fs.CauseUndone
	case last != nil && last.verdict != verdictMissed:
		o.State = fs.FileMissing
		o.Cause = fs.CauseChanged
	default:
		o.State = fs.FileMissing
	}
	return nil
}

// parts sums up a file, or the files of a quiet folder.
type parts struct{ any, writing, unfinished bool }

// examine adds a file, or the files below a folder that would make it arrive, to p.
func (j *judge) examine(f *audited, n *inode, path string, p *parts) error {
	if n.IsDir() {
		return j.eachEntry(n.Ino, func(name string, e *entry) error {
			part := below(path, name)
			folder, temporary := f.quietFolderOf(part)
			if e.Type != fs.ModeDir && (e.Type != fs.ModeRegular || folder == "" || temporary) {
				return nil
			}

			child, err := getInode(j.r, e.Ino)
			if err != nil {
				return dangling(err, e.Ino)
			}
			return j.examine(f, child, part, p)
		})
	}

	p.any = true
	writing, err := Writing(j.r, n.Ino)
	p.writing = p.writing || writing
	if err != nil || n.Xattrs == 0 {
		return err
	}

	mark, _, err := j.r.Get(keyName(nil, tagXattr, n.Ino, fs.UnfinishedXattr))
	if err != nil {
		return storage(err)
	}
	_, marked := fs.WhyUnfinished(&n.Attr, mark)
	p.unfinished = p.unfinished || marked
	return nil
}

// eachEntry visits the entries of a directory, in the order of their names.
func (j *judge) eachEntry(dir fs.Ino, visit func(name string, e *entry) error) error {
	return j.eachEntryFrom(dir, "", visit)
}

func (j *judge) eachEntryFrom(dir fs.Ino, first string, visit func(name string, e *entry) error) error {
	return scan(j.r, keyName(nil, tagEntry, dir, first), key1(nil, tagEntry, dir+1), false, func(k, v []byte) (bool, error) {
		var e entry
		if err := parse(k, v, e.decode); err != nil {
			return false, err
		}
		return true, visit(string(k[9:]), &e)
	})
}

// maySelectBelow reports whether a rule for arrivals, or a schedule, could select something in or
// below a folder.
func (w *subscriber) maySelectBelow(dir string) bool {
	return !isSilent(dir+"/") && slices.ContainsFunc(w.on, func(p pattern) bool {
		return p.types&(fs.EventArrive|fs.EventEvery) != 0 && mayBeBelow(p.globs, dir)
	})
}
