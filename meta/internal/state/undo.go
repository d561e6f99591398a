package state

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// journal is what a Tx notes for history while its operations run.
type journal struct {
	wanted  bool // the Tx makes an undo record if it changes anything
	steps   []notedStep
	renamed bool  // a name was moved or removed
	undoes  *Hold // the record that the Tx takes back, or nil
	repair  bool  // the Tx is a repair, and the records that it replaces may be corrupt

	repointed map[string]bool   // keys of present extents that relocatePast has replaced
	folders   map[fs.Ino]fs.Ino // directory → its folder in the trash
	before    map[fs.Ino]*inode // cache of inodeBefore
}

// txUndo is the part of a Tx that writes its undo record, or takes an earlier record back. An undo
// consists of ordinary operations, such as link and rename, so txUndo has the whole txn.
//
// The operations call noteCall and noteStep, txn.finish calls writeUndoRecord, and fs.Undo calls
// execute. The events use it through undoneCalls.
type txUndo struct {
	*txn

	// These describe the call that the Tx completes.
	origin  fs.Origin // with its first event
	version string
	calls   []Call
	callFor map[fs.Ino]int // the file of an event → its place in calls
	sources fs.Sources

	// These describe the undo of journal.undoes.
	root      rootCall
	piece     pieceOf
	leave     map[fs.Ino]bool // see fs.Undo.Leave
	stepwise  bool            // it only restores a part of a file
	rehearsal bool            // it only looks for conflicts, on a scratch view
	woke      []Woken

	lost      map[fs.TxNum]lostNames // cache of lostNamesOf
	lostBytes int
	stepped   map[fs.Ino]bool // cache of hasStep
}

// notedStep is a Step whose paths may not be known yet.
type notedStep struct {
	Step
	at, from nameIn
}

// maxInputs limits the inputs that an undo record lists.
const maxInputs = 64

func isUndoableCall(op fs.Op) bool {
	ack, ok := op.(*fs.Ack)
	return ok && !ack.NoUndo
}

// noteCall notes that the Tx completes an invocation.
func (u *txUndo) noteCall(op *fs.Ack, inv *fs.Invocation) error {
	if u.num == 0 {
		return nil
	}
	call := Call{inv.ID, inv.Event}
	call.Event.Step, call.Event.Input, call.Event.Selector = 0, fs.Content{}, call.Event.Selector.Again()
	if op.Again {
		call.Event.Step = 1
	}
	u.calls = append(u.calls, call)
	if len(u.calls) > 1 {
		u.callFor[inv.Event.Ino] = len(u.calls) - 1
		return nil
	}
	u.callFor = map[fs.Ino]int{inv.Event.Ino: 0}
	if op.Sources != nil {
		u.sources = *op.Sources
	}
	u.version = op.Version
	if u.version == "" {
		tr, err := u.queue.trigger(inv.Trigger)
		if err != nil {
			return err
		}
		if tr != nil {
			u.version = tr.Version
		}
	}
	u.origin = fs.Origin{
		Trigger: inv.Trigger, Version: u.version[:min(len(u.version), 16)], Invocation: inv.ID,
		Path: inv.Event.Path, Ino: inv.Event.Ino, InputVersion: inv.Event.Version,
	}
	return nil
}

// noteEvent notes that the Tx queues an event for a trigger.
func (u *txUndo) noteEvent(trigger string) {
	if u.journal.undoes == nil || !u.upgraded() {
		return
	}
	i := slices.IndexFunc(u.woke, func(w Woken) bool { return w.Trigger == trigger })
	if i < 0 {
		i, u.woke = len(u.woke), append(u.woke, Woken{Trigger: trigger})
	}
	u.woke[i].Events++
}

// noteStep notes a change to a name. Most Txs make no undo record, so paths are computed only once
// one is certain.
func (u *txUndo) noteStep(kind StepKind, n *inode, at, from nameIn) error {
	j := &u.journal
	j.renamed = j.renamed || kind != StepAdd
	if u.num == 0 {
		return nil
	}
	step := Step{Kind: kind, Ino: n.Ino, Type: n.Mode & fs.ModeType, dir: at.dir, oldDir: from.dir}
	if kind == StepRemove && n.HasQuota && u.upgraded() {
		q, _, err := getQuota(u.v, n.Ino)
		if err != nil {
			return err
		}
		step.quota = limits{true, q.MaxBytes, q.MaxFiles}
	}
	j.steps = append(j.steps, notedStep{step, at, from})
	if !j.wanted {
		return nil
	}
	return u.fillPaths(&j.steps[len(j.steps)-1])
}

func (u *txUndo) fillPaths(s *notedStep) (err error) {
	if s.Path != "" {
		return nil
	}
	if s.Path, err = pathOf(s.at, u.inode); err == nil && s.from.dir != 0 {
		s.OldPath, err = pathOf(s.from, u.inode)
	}
	return err
}

func pathOf(at nameIn, get func(fs.Ino) (*inode, error)) (string, error) {
	dir, err := get(at.dir)
	if err != nil {
		return "", dangling(err, at.dir)
	}
	p, err := path(dir, get)
	return below(p, at.name), err
}

// inodeBefore returns an inode that had a name before the Tx, as it was then.
func (t *txn) inodeBefore(ino fs.Ino) (*inode, error) {
	if n := t.inodes.get(ino); n != nil && !n.dirty {
		return n, nil
	}
	j := &t.journal
	if n := j.before[ino]; n != nil {
		return n, nil
	}
	n, err := getInode(t.v.Base(), ino)
	if err != nil {
		return nil, dangling(err, ino)
	}
	if j.before == nil {
		j.before = map[fs.Ino]*inode{}
	}
	j.before[ino] = n
	return n, nil
}

// writeUndoRecord gives changed inodes their provenance, and makes an undo record if the Tx needs
// one.
func (u *txUndo) writeUndoRecord() error {
	j := &u.journal
	if u.num == 0 {
		return nil
	}
	mayLose := !j.wanted && j.undoes == nil && len(u.calls) == 0 && u.c.History.Mode == fs.HistoryOn
	for _, n := range u.inodes.list {
		if (n.edited || n.made) && !n.reverted {
			n.Edited = u.num
			if err := u.setOrigin(n); err != nil {
				return err
			}
		}
		if (n.data || n.edited) && !n.reverted {
			n.restore = progress{}
		}
		lostContent := n.hasLeft() || n.emptied || n.reimplied && n.Implied
		if mayLose && !j.wanted && lostContent {
			var err error
			if j.wanted, err = u.worthRecording(n); err != nil {
				return err
			}
		}
	}
	if !j.wanted {
		return nil
	}
	h, err := u.newRecord()
	if err != nil || (len(h.Steps)+len(h.Files) == 0 && !h.isPiece()) {
		return err
	}
	j.steps = nil
	u.addHold(&h)
	return u.recordSpans(&h)
}

// newRecord returns the Tx's undo record, and adds its files to the trash.
func (u *txUndo) newRecord() (Hold, error) {
	j := &u.journal
	h := Hold{Num: u.num, Kind: RemovalRecord, Time: u.tx.Time, UID: u.tx.Cred.UID, Actor: u.actor(), Woke: u.woke}
	switch {
	case u.stepwise:
		h.Kind, h.Undoes = StepRecord, j.undoes.Num
	case j.undoes != nil:
		h.Kind, h.Undoes = UndoRecord, j.undoes.Num
		h.piece = u.piece
	case len(u.calls) > 0:
		h.Kind, h.Trigger, h.Version, h.Calls = CallRecord, u.origin.Trigger, u.version, u.calls
		for _, p := range u.tx.Pre {
			if p.Kind == fs.PreData && len(h.Inputs) < maxInputs {
				h.Inputs = append(h.Inputs, Input{p.Ino, p.Version})
			}
		}
	}
	removed, ofUpload := map[fs.Ino]nameIn{}, map[fs.Ino]bool{}
	h.Steps = slices.Grow(h.Steps, len(j.steps))
	h.Files = slices.Grow(h.Files, len(u.inodes.list))
	for i := range j.steps {
		s := &j.steps[i]
		if err := u.fillPaths(s); err != nil {
			return h, err
		}
		if h.Kind == RemovalRecord && s.endsUpload() && u.revised() {
			ofUpload[s.Ino] = true
			continue
		}
		if err := u.recordBirth(&s.Step); err != nil {
			return h, err
		}
		h.Steps = append(h.Steps, s.Step)
		if s.Kind == StepRemove {
			removed[s.Ino] = s.at
		}
	}
	for _, n := range u.inodes.list {
		appeared := !n.was.named && n.Nlink > 0
		changed := n.edited || n.reimplied || n.hasLeft() || appeared
		if changed && !ofUpload[n.Ino] {
			f, err := u.recordFile(n, removed[n.Ino])
			if err != nil {
				return h, err
			}
			h.Files = append(h.Files, f)
		}
		keptItsTime := n.dirty && j.undoes != nil && (h.isPiece() || j.undoes.isPiece())
		if u.upgraded() && n.IsDir() && n.was.named && (n.Mtime != n.was.mtime || keptItsTime) {
			h.times = append(h.times, folderTime{n.Ino, n.was.mtime, n.Mtime})
		}
	}
	return h, nil
}

// endsUpload reports whether a step only clears away a multipart upload. The undo of the file that
// it has replaced must not depend on its folder, which expires, nor keep its parts.
func (s *Step) endsUpload() bool {
	return Within(s.Path, fs.UploadDir) && Within(cmp.Or(s.OldPath, s.Path), fs.UploadDir)
}

// recordFile pins an inode for the Tx's undo record. removed is a name that it has lost, if any.
func (u *txUndo) recordFile(n *inode, removed nameIn) (f File, err error) {
	f = File{
		Ino: n.Ino, Type: n.Mode & fs.ModeType, Existed: n.was.named, Exists: n.Nlink > 0,
		Edited: n.edited || n.reimplied || !n.was.named, edited: n.Edited, from: n.heldBy,
	}
	f.Path, err = u.path(n)
	if err != nil || !f.pinned() && f.from != noHold {
		return f, err
	}
	at := cmp.Or(n.savedAt, n.was.at)
	if removed.dir != 0 && removed != at { // another hard link, or a name that this Tx gave it
		if ok, err := isNamed(u.v.Base(), n, removed); err != nil {
			return f, err
		} else if ok {
			at = removed
		}
	}
	if !f.Exists {
		if f.Path, err = pathOf(at, u.inodeBefore); err != nil {
			return f, err
		}
	}
	if f.from == noHold {
		return f, nil
	}
	n.Pinned = u.num
	f.Before, err = u.addToTrash(n, at)
	return f, err
}

// ConflictReason says why an undo was refused.
type ConflictReason uint8

// The reasons.
const (
	ConflictChanged ConflictReason = iota + 1 // see fs.Undo.Force
	ConflictGone                              // the file or its directory was moved or removed
	ConflictTaken                             // another file has the name
	ConflictNotKept                           // the file's former state was purged or released
	ConflictRefused                           // a rule forbids it, such as an immutable flag
)

// Conflicts is the cause of an undo's KindConflict; get it with errors.As. It has the conflicts of
// all files or, if those have none, of all names.
type Conflicts []Conflict

func (c Conflicts) Error() string { return c[0].Error() }

// Unwrap returns the first conflict.
func (c Conflicts) Unwrap() error { return &c[0] }

func (c Conflicts) err() error {
	if len(c) == 0 {
		return nil
	}
	return fs.E("", fs.KindConflict, c[0].Path, c)
}

// Conflict is a file or name that an undo cannot take back.
type Conflict struct {
	Reason ConflictReason
	Ino    fs.Ino
	Path   string // as in the undo record
	Err    error  // the cause, if Reason does not say enough
}

func (c *Conflict) Error() string {
	if c.Err != nil {
		return c.Err.Error()
	}
	switch c.Reason {
	case ConflictChanged:
		return "it has been changed since"
	case ConflictGone:
		return "it or its folder has been moved or removed since"
	case ConflictTaken:
		return "another file has its name now"
	}
	return "its former content is no longer kept"
}

// Dir returns the directory that had the step's Path.
func (s *Step) Dir() fs.Ino { return s.dir }

// reversal is an inode that an undo gives its former content and attributes.
type reversal struct {
	n   *inode // nil if it has been reaped
	old pastInode
	off int64 // where its data still has to be restored
	spans

	wasEdited bool // else it was only deleted
}

// undoFileSize is what the plan of an undo counts for each file against the limit of its changes,
// in bytes. A leader estimates the memory of any other Tx from its operations.
const undoFileSize = 1200

func (u *txUndo) execute(op *fs.Undo, r *fs.OpResult) error {
	h, err := getHold(u.v, op.Record)
	switch {
	case err != nil:
		return err
	case h.IsSnapshot():
		return invalid("%d is a snapshot, not an undo record", h.Num)
	case len(u.tx.Ops) != 1:
		return invalid("an undo must be alone in its Tx")
	case op.Again:
		return u.queueAgain(&h, op, r)
	case h.UndoneBy != 0:
		return nil
	}
	if err := u.checkOrder(&h); err != nil {
		return err
	}

	last, err := u.halfRedone(&h)
	if err != nil {
		return err
	}
	if last != 0 {
		err := u.execute(&fs.Undo{Record: last, Leave: op.Leave, Piece: op.Piece}, r)
		*r = fs.OpResult{ID2: fs.UndoContinues}
		return err
	}
	return u.undoNext(&h, op, r)
}

// undoNext takes back a record, its next piece, or a part of a large file in that.
func (u *txUndo) undoNext(h *Hold, op *fs.Undo, r *fs.OpResult) error {
	j := &u.journal
	j.undoes, u.leave = h, h.leaving(op.Leave)
	if err := u.root.find(u.txn, h); err != nil {
		return err
	}

	part := h
	inPieces := op.Piece > 0 || h.cursor.last > noHold
	if inPieces && !h.deletedOnlyObject() && u.revised() {
		part = u.nextPiece(h, op)
		u.piece = part.piece
	}
	if err := u.v.Reserve(max(len(part.Files), len(part.Steps)/2) * undoFileSize); err != nil {
		return err
	}

	list, err := u.planUndo(part, op.Force)
	if err != nil {
		return err
	}
	for i := 0; i < len(list) && !u.rehearsal; i++ {
		if stepped, err := u.restorePart(&list[i]); stepped || err != nil {
			r.ID2 = fs.UndoContinues
			return err
		}
	}

	j.wanted = true
	if err := u.takeBack(part, list); err != nil || u.rehearsal {
		return err
	}
	r.ID, u.c.History.TxNum = uint64(u.num), u.num
	if u.piece.after.last != 0 {
		r.ID2 = fs.UndoContinues
	} else if op.Replay {
		if err := u.keepAsLetters(h); err != nil {
			return err
		}
	}
	return u.markUndone(h, u.piece)
}

// restorePart restores a part of a file if one Tx cannot restore all, and reports whether it has.
func (u *txUndo) restorePart(v *reversal) (stepped bool, err error) {
	if stepped, err := u.reviveXattrs(v); stepped || err != nil {
		return stepped, err
	}
	end, err := u.restoreEnd(v)
	if err != nil || end == math.MaxInt64 {
		return false, err
	}
	if err := u.undoStep(v, end); err != nil {
		return false, err
	}
	return true, u.markBegun(u.journal.undoes)
}

// leaving returns the inodes as a set, with those that were exchanged with one of them.
func (h *Hold) leaving(inodes []fs.Ino) map[fs.Ino]bool {
	if len(inodes) == 0 {
		return nil
	}
	set := make(map[fs.Ino]bool, len(inodes))
	for _, ino := range inodes {
		set[ino] = true
	}
	for i := 1; i < len(h.Steps); i++ {
		if a, b := &h.Steps[i-1], &h.Steps[i]; b.Kind == StepSwapped && (set[a.Ino] || set[b.Ino]) {
			set[a.Ino], set[b.Ino] = true, true
		}
	}
	return set
}

// Resolve returns the inode at a clean, absolute path, without following symbolic links. Its errors
// are those of Lookup.
func Resolve(r kv.Reader, path string) (fs.Attr, error) { return ResolveFrom(r, fs.RootIno, path) }

// ResolveFrom is like Resolve, but starts at another root, such as a snapshot's.
func ResolveFrom(r kv.Reader, root fs.Ino, path string) (fs.Attr, error) {
	a, err := GetAttr(r, root)
	for name := range strings.SplitSeq(path, "/") {
		if name != "" && err == nil {
			a, err = Lookup(r, a.Ino, name)
		}
	}
	return a, err
}

// planUndo checks that a record's files are as its Tx left them, and returns those to revert.
func (u *txUndo) planUndo(h *Hold, force bool) (list []reversal, err error) {
	if h.deletedOnlyObject() {
		return nil, nil
	}
	var conflicts Conflicts
	onlyMoved := h.takenOut()
	for i := range h.Files {
		f := &h.Files[i]
		if u.leave[f.Ino] || onlyMoved[f.Ino] {
			continue
		}
		n, err := u.inode(f.Ino)
		if err != nil && err != fs.KindNotFound {
			return nil, err
		}
		intact := n != nil && !n.Partial
		gone := n == nil || n.Nlink == 0
		switch {
		case f.Edited && f.Exists && gone:
			conflicts = append(conflicts, Conflict{ConflictGone, f.Ino, f.Path, nil})
			continue
		case gone && !f.Existed && u.revised():
			// a temporary file, which an earlier undo may have revived
			continue
		case gone && intact && f.Edited && n.Edited < h.Num && u.revised():
			// undone, and removed again by a redo
		case f.Edited && intact && n.Edited != f.edited && (!force || n.protected()):
			conflicts = append(conflicts, Conflict{ConflictChanged, f.Ino, f.Path, nil})
			continue
		case !f.Existed:
			continue
		}
		v := reversal{n: n, wasEdited: f.Edited}
		if v.old, err = u.formerState(h, f); err == fs.KindNotFound {
			conflicts = append(conflicts, Conflict{ConflictNotKept, f.Ino, f.Path, nil})
			continue
		} else if err != nil {
			return nil, err
		}
		if v.spans, err = u.spansToRestore(h, f, n); err != nil {
			return nil, err
		}
		if n != nil && n.restore.record == h.Num {
			v.off = n.restore.off
		}
		// A deleted file that is still there keeps what was written to it through an open
		// descriptor.
		if f.Edited || !intact {
			list = append(list, v)
		}
	}
	return list, conflicts.err()
}

// formerState returns a file as it was before a record's Tx.
func (u *txUndo) formerState(h *Hold, f *File) (pastInode, error) {
	if f.from == 0 {
		return findAt(u.shared(), h.Num, f.Ino)
	}
	if _, ok, err := getPin(u.v, f.Ino, f.from); err != nil || !ok {
		return pastInode{}, orElse(err, fs.KindNotFound)
	}
	return findAt(u.shared(), f.from, f.Ino)
}

// restoreEnd returns the offset up to which one Tx can restore a file's data.
func (u *txUndo) restoreEnd(v *reversal) (int64, error) {
	if !v.old.n.IsRegular() {
		return math.MaxInt64, nil
	}
	end, err := u.spansStepEnd(v.old.view, v.old.n.Ino, v.former, span{v.off, math.MaxInt64})
	if err != nil || v.n == nil {
		return end, err
	}
	return u.spansStepEnd(u.v, v.n.Ino, v.changed, span{v.off, end})
}

// undoStep restores a part of a large file's data. The first step checks that the whole undo is
// possible. For a file with a name it makes a StepRecord, so that the undo can be undone.
func (u *txUndo) undoStep(v *reversal, end int64) error {
	j := &u.journal
	u.stepwise = true
	if v.off == 0 {
		m := Machine{NoEvents: true, Shared: u.shared(), Replay: u.m.Replay}
		m.t.undo.rehearsal = true
		if _, _, err := m.Run(kv.NewOverlay(u.v.Base()), u.tx); err != nil {
			return err
		}
	}
	n := v.n
	if n == nil {
		n = u.revive(v.old.n)
		n.orphaned = false // the reaper would race with the next steps
	}
	if v.off == 0 {
		n.restore = (progress{record: j.undoes.Num})
		if n.Nlink > 0 {
			j.wanted, n.restore.began = true, u.num
		}
	}
	n.restore.off, n.reverted, n.Partial = end, true, n.Nlink == 0
	n.Size = max(n.Size, v.old.n.Size)
	n.write()
	_, err := u.restoreData(v, n, end)
	return err
}

// takeBack reverts the files, and then does the opposite of each step, the last first. It uses the
// ordinary operations, with their rules and their events.
func (u *txUndo) takeBack(h *Hold, list []reversal) error {
	if h.deletedOnlyObject() {
		return u.giveObjectBack(&h.Files[0])
	}
	for i := range list {
		if err := u.revert(&list[i]); err != nil {
			return err
		}
	}
	times, err := u.untouchedFolders(h)
	if err != nil {
		return err
	}
	var conflicts Conflicts
	for i := len(h.Steps) - 1; i >= 0; i-- {
		s := &h.Steps[i]
		if u.leave[s.Ino] {
			continue
		}
		path := s.Path
		err := u.stepBack(s)
		if fs.KindOf(err) == fs.KindExists {
			err = u.stepBackBeside(s, err)
		}
		if s.Kind == StepMove && fs.KindOf(err) == fs.KindExists {
			path = s.OldPath
		}
		switch {
		case err == nil:
		case err == fs.KindNotEmpty && s.Kind == StepAdd: // others use the directory, so it stays
			delete(times, s.dir)
		case isDamage(err):
			return err
		case fs.KindOf(err) == fs.KindNotFound:
			conflicts = append(conflicts, Conflict{ConflictGone, s.Ino, path, nil})
		case fs.KindOf(err) == fs.KindExists:
			conflicts = append(conflicts, Conflict{ConflictTaken, s.Ino, path, nil})
		default:
			conflicts = append(conflicts, Conflict{ConflictRefused, s.Ino, path, err})
		}
	}
	if len(conflicts) > 0 {
		return conflicts.err()
	}
	if u.revised() {
		if err := u.confine(h); err != nil {
			return err
		}
	}
	for _, n := range u.inodes.list {
		before, ok := times[n.Ino]
		if ok && !n.dirty && n.Mtime != before && h.isPiece() {
			u.bump(n) // pieces leave out temporary names
		}
		if ok && n.dirty {
			n.Mtime = before
		}
		if n.reverted && n.data {
			if err := u.events.emitClosed(n); err != nil {
				return err
			}
		}
	}
	return nil
}

func (u *txUndo) stepBack(s *Step) error {
	var r fs.OpResult
	at, from := s.at(), s.from()
	if s.Kind == StepRemove {
		return u.giveBack(s)
	}
	if e, ok, err := u.entry(at.dir, at.name); err != nil || !ok || e.Ino != s.Ino {
		return orElse(err, fs.KindNotFound)
	}
	switch s.Kind {
	case StepSwapped:
		return nil
	case StepMove, StepSwap:
		back, err := u.standIn(from.dir)
		if err != nil {
			return err
		}
		return u.rename(&fs.Rename{
			Parent: at.dir, Name: at.name, NewParent: back, NewName: from.name,
			NoReplace: s.Kind == StepMove, Exchange: s.Kind == StepSwap,
		}, &r)
	}
	return u.unlink(&fs.Unlink{Parent: at.dir, Name: at.name, Dir: s.Type == fs.ModeDir}, &r)
}

// giveBack gives an inode the name that a step removed.
func (u *txUndo) giveBack(s *Step) (err error) {
	at := s.at()
	at.dir, err = u.standIn(at.dir)
	if err != nil {
		return err
	}
	n, err := u.inode(s.Ino)
	if err == fs.KindNotFound { // the Tx created it too, and it is needed until that is undone
		n, err = u.revive(&inode{Attr: fs.Attr{Ino: s.Ino, Mode: s.Type}}), nil
	}
	if err != nil {
		return err
	}
	if !n.IsDir() {
		return u.link(&fs.Link{Ino: s.Ino, Parent: at.dir, Name: at.name}, &fs.OpResult{})
	}
	other, err := u.standIn(n.Ino)
	if err != nil {
		return err
	}
	if other != n.Ino {
		if n.Implied || !u.revised() {
			return nil
		}
		return u.giveObjectBack(&File{Ino: other, Path: s.Path})
	}
	dir, err := u.dir(at.dir)
	if err != nil || n.Nlink > 0 {
		return orElse(err, fs.KindExists)
	}
	if err := orElse(u.checkNewName(dir, at.name), u.mayEdit(dir)); err != nil {
		return err
	}
	u.c.Orphans--
	u.remove(key1(u.key[:0], tagOrphan, n.Ino))
	n.Parent = dir.Ino
	if s.quota.set {
		u.addQuota(n, &Quota{Dir: n.Ino, MaxBytes: s.quota.bytes, MaxFiles: s.quota.files})
	}
	u.bump(n)
	return u.enter(dir, at.name, n)
}

// revive recreates a reaped inode as an empty orphan under its own number, so that hard links and
// earlier records still fit. Its versions continue from the time of day, beyond any that a cache
// may remember.
func (u *txUndo) revive(old *inode) *inode {
	n := &inode{Attr: old.Attr, Target: old.Target, made: true, dirty: true, changed: true}
	n.Nlink, n.Used, n.HasXattr, n.Former = 0, 0, false, old.Former
	n.Series, n.Overwritten = old.Series, old.Overwritten
	n.Replaces, n.Gift = old.Replaces, old.Gift
	n.Version = max(n.Version+1, fs.Version(u.tx.Time))
	n.DataVersion = n.Version
	n.Pinned = u.c.History.TxNum // any record may hold it
	u.inodes.add(n.Ino, n)
	u.c.Inodes++
	u.listOrphan(n, nil)
	return n
}

// revert gives an inode its former content and attributes. The caller takes care of its names.
func (u *txUndo) revert(v *reversal) error {
	n, old := v.n, v.old.n
	if n == nil {
		n = u.revive(old)
	}
	if n.IsRegular() && !u.rehearsal {
		wrote, err := u.restoreData(v, n, math.MaxInt64)
		if err != nil {
			return err
		}
		if wrote || v.off > 0 || n.Size != old.Size {
			n.write()
		}
		n.Size, n.Digest = old.Size, old.Digest
	}
	if err := u.restoreXattrs(&v.old, n); err != nil {
		return err
	}
	if err := u.renewMark(n, old); err != nil {
		return err
	}
	renew := u.renewOutcomes
	if v.wasEdited {
		renew = u.restoreSuccesses
	}
	if err := renew(n, old); err != nil {
		return err
	}
	if v.off > 0 {
		n.heldBy = n.restore.began
	}
	attrib := n.Mode != old.Mode || n.UID != old.UID || n.GID != old.GID || !n.data
	u.bump(n)
	n.Mode, n.UID, n.GID, n.Flags, n.Atime, n.Mtime = old.Mode, old.UID, old.GID, old.Flags, old.Atime, old.Mtime
	n.Edited, n.Origin, n.Partial, n.restore = old.Edited, old.Origin, false, progress{}
	if u.revised() {
		n.Implied = old.Implied
		n.restore = old.restore // the former content may be half restored itself
	}
	n.edited, n.reverted = true, true
	if !attrib {
		return nil
	}
	return u.events.emitForLinks(fs.EventAttrib, n)
}

// restoreData makes n's extents in [v.off, end) the former ones, and reports whether any differed.
func (u *txUndo) restoreData(v *reversal, n *inode, end int64) (bool, error) {
	want, err := clippedToSpans(v.old.view, n.Ino, v.former, span{v.off, end})
	if err != nil {
		return false, err
	}
	have, err := clippedToSpans(u.v, n.Ino, v.changed, span{v.off, end})
	if err != nil {
		return false, err
	}
	times := map[string]int{}
	for _, e := range slices.Concat(want, have) {
		times[string(e.Append(nil))]++
	}
	same := func(e fs.Extent) bool { return times[string(e.Append(nil))] == 2 }
	want, have = slices.DeleteFunc(want, same), slices.DeleteFunc(have, same)
	for i := range have {
		if _, err := u.cut(n, have[i].Off, have[i].End()); err != nil {
			return false, err
		}
	}
	for i := range want {
		if err := u.add(n, &want[i]); err != nil {
			return false, err
		}
	}
	return len(want)+len(have) > 0, nil
}

type xattr struct {
	name  string
	value []byte
}

func xattrs(r kv.Reader, n *inode) (list []xattr, err error) {
	if n.Xattrs == 0 {
		return nil, nil
	}
	err = scan(r, key1(nil, tagXattr, n.Ino), key1(nil, tagXattr, n.Ino+1), false, func(k, v []byte) (bool, error) {
		list = append(list, xattr{string(k[9:]), bytes.Clone(v)})
		return true, nil
	})
	return list, err
}

// A rootCall is the call at the beginning of a series of undos, each of which takes back the last.
type rootCall struct {
	trigger string // empty if there is none, or its record has expired
	version string
	depth   int // the undos before this one
}

func (c *rootCall) find(t *txn, h *Hold) (err error) {
	for c.depth = 0; h.Kind == UndoRecord && c.depth < stepExtents; c.depth++ {
		earlier, err := getHold(t.v, h.Undoes)
		if err != nil {
			return unlessNotFound(err)
		}
		h = &earlier
	}
	c.version = h.Version
	c.trigger, err = t.callerOf(h)
	return err
}

// undoneVersion returns the version whose call the Tx undoes or redoes.
func (u *txUndo) undoneVersion() string { return u.root.version }

// redoesCallOf reports whether the Tx puts one of the trigger's calls into effect again.
func (u *txUndo) redoesCallOf(trigger string) bool {
	root := &u.root
	return root.trigger == trigger && root.depth%2 == 1 && u.revised()
}

// undoesCallOf reports whether the Tx undoes one of the trigger's calls, or its redo.
func (u *txUndo) undoesCallOf(trigger string) bool {
	root := &u.root
	return root.trigger == trigger && root.depth%2 == 0 && (root.depth == 0 || u.revised())
}
