// Package undo works with the undo records of package state: it selects them, takes them back one
// by one, and describes what they and the snapshots know about a file.
//
// It keeps no state. Every undo marks its record in the same Tx, so a run that is interrupted can
// simply be repeated. What grows with the files of a run is kept in a scratch, and not in memory.
//
// If a moved item or a folder above its former place has changed since, the item returns as closed
// as its present place. A file that replaced another by a rename goes back to its former name. A
// folder in which others have put files stays, without a report. The files of undone calls
// run again once each, at their present paths (again.go).
package undo

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"math"
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// Request says what to take back: the calls of a function if Trigger is set, and else what happened
// at or below Path.
type Request struct {
	Trigger string
	Version string // a prefix
	Path    string // clean and absolute
	Since   int64  // ns; 0 for all

	// Below Path, only deletions by programs are taken back, unless these are set.
	Overwritten bool // also files that programs replaced or emptied
	Calls       bool // also the calls of functions

	Redo    bool // take back the undos of such records that were made Since
	Partial bool // take back the rest of a record that has conflicts
	Again   bool // then run the files of the undone calls

	Replay *Replay // for a function, without Redo and Partial; nil: later calls stay
	Rules  Rules   // may be nil

	Rerun func(Rerun) // gets each file that is queued again, or cannot be; may be nil
}

// Outcome is what became of one record.
type Outcome struct {
	Record     fs.TxNum
	Time       int64 // ns
	Trigger    string
	Invocation fs.InvocationID
	Undone     bool
	Unfinished bool     // it is not undone, but some pieces of it are
	Later      bool     // it is not selected, and is taken back to be replayed
	Input      string   // the path of the first event of such a call
	Changes    []Change // of the record's own Tx, as far as they were taken back, at the present paths
	Narrowed   []string // the paths that have got narrower permissions than they had
	Woke       []state.Woken
	Conflicts  []Conflict
}

// Conflict is a path that was left alone.
type Conflict struct {
	Path   string
	Reason string    // one of the Reason constants
	Detail string    // a clause for people
	By     fs.Origin // the call that has changed or removed it since, if any
	Kept   string    // where its content from before the record is, if anywhere
}

// The reasons of a Conflict.
const (
	ReasonChanged = "changed"
	ReasonGone    = "gone"
	ReasonTaken   = "taken"
	ReasonNotKept = "not_kept"
	ReasonRefused = "refused"
)

var reasons = map[state.ConflictReason]string{
	state.ConflictChanged: ReasonChanged, state.ConflictGone: ReasonGone, state.ConflictTaken: ReasonTaken,
	state.ConflictNotKept: ReasonNotKept, state.ConflictRefused: ReasonRefused,
}

// Progress counts the records of a run.
type Progress struct {
	Version string // the whole version that Request.Version stands for
	Total   uint64 // records to take back
	Undone  uint64 // including Partly
	Partly  uint64
	Left    uint64 // left whole, because of conflicts or because history has lost them
	Already uint64 // were undone before this run
	Queued  uint64 // events
	Later   uint64 // calls that were taken back to be replayed; they are not part of Total

	Unselected uint64 // events that get no call, since no rule selects their files any more

	// Records below Path that only Request.Overwritten and Request.Calls would have selected.
	OtherOverwritten, OtherCalls uint64
}

// A Target is a file system in which records are taken back.
type Target interface {
	// Propose applies an operation as a Tx of its own.
	Propose(fs.Op, ...fs.Pre) (fs.OpResult, error)
	// Record returns the record that such a Tx has made, or KindNotFound.
	Record(fs.TxNum) (state.Hold, error)
	// Read calls f with a frozen state that includes all such Txs.
	Read(f func(kv.Reader) error) error
	// Stage returns where the run rehearses.
	Stage() *Stage
}

// run is one call of Run.
type run struct {
	r      kv.Reader
	q      *Request
	target Target
	todo   []fs.TxNum
	plan   plan // zero without Request.Replay

	index                   *scratch // see findMovers, findDeletions and findOwed
	hasMovers, hasDeletions bool
}

// Run takes back the records in the frozen state r that q selects, newest first. It calls report
// after each, and for each gap in history; the outcome is nil while events are queued. The error is
// KindNotFound if neither the tree nor history has anything at the path.
func Run(ctx context.Context, r kv.Reader, q Request, target Target, report func(Progress, *Outcome) error,
) (Progress, error) {
	s, err := choose(r, &q)
	if err != nil {
		return Progress{}, err
	}

	st := target.Stage()
	u := run{r: r, q: &q, target: target, todo: s.todo, index: st.newScratch(kv.NewMem())}
	p, err := u.takeBackAll(ctx, &s, report)
	u.index.close()
	return p, cmp.Or(st.failure, err)
}

func (u *run) takeBackAll(ctx context.Context, s *selection, report func(Progress, *Outcome) error) (p Progress, err error) {
	p = s.Progress
	if u.q.Replay != nil {
		if u.plan, err = makePlan(ctx, u.r, u.target.Stage(), u.q, s.todo); err != nil {
			return p, err
		}
		u.todo = slices.AppendSeq(u.todo, maps.Keys(u.plan.later))
		slices.SortFunc(u.todo, func(a, b fs.TxNum) int { return cmp.Compare(b, a) })
	}
	for _, num := range u.todo {
		h, err := state.GetHold(u.r, num)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return p, err
		}
		o, err := u.takeBack(ctx, &h)
		if err != nil {
			return p, err
		}
		u.noteForReplay(&o, &h)
		if o.Undone && len(h.Calls) > 0 {
			s.noteUndone(&h)
		}
		switch {
		case o.Later && o.Undone:
			p.Later++
		case o.Later: // the selected call behind it is left too
		case !o.Undone:
			p.Left++
		case len(o.Conflicts) > 0:
			p.Partly++
			fallthrough
		default:
			p.Undone++
		}
		if err := report(p, &o); err != nil {
			return p, err
		}
	}
	for i := range s.gaps {
		p.Left += max(s.gaps[i].Records, 1)
		if err := report(p, outcomeOf(&s.gaps[i], u.q)); err != nil {
			return p, err
		}
	}
	// Events are queued only now, so that the function does not change what is still to be undone.
	if err = u.dropOwnEvents(s.undone); err == nil {
		err = u.queueAgain(ctx, s, &p, report)
	}
	return p, err
}

// expired reports whether an undo's error says that its record has been released.
func expired(err error) bool {
	var e *fs.Error
	return errors.As(err, &e) && e.Kind == fs.KindNotFound && e.Path == ""
}

// takeBack undoes one record, or finds out why it cannot.
func (u *run) takeBack(ctx context.Context, h *state.Hold) (Outcome, error) {
	o := Outcome{Record: h.Num, Time: h.Time, Trigger: h.Trigger}
	if len(h.Calls) > 0 {
		o.Invocation = h.Calls[0].ID
	}
	database, err := u.outdatedJournal(h)
	if err != nil {
		return o, err
	}
	if database != "" {
		err := o.refuse(u.r, h, ReasonChanged, "it may be an outdated journal, which would damage "+path.Base(database)+
			"; if it is not, undo this path alone")
		return o, err
	}
	// A program empties a file in order to write it, so such a file has always changed since.
	op := fs.Undo{Record: h.Num, Force: h.Kind == state.RemovalRecord && len(h.Steps) == 0}
	op.Replay = u.plan.later[h.Num]
	o.Unfinished, _ = h.Unfinished()
	var made state.Hold // the steps and files of all pieces
	for {
		a := attempt{ctx: ctx, op: op, made: func(num fs.TxNum) error { return u.notePiece(&o, &made, num) }}
		err := a.run(u.target, h)
		o.Changes = takenBack(&made)
		var conflicts state.Conflicts
		switch {
		case err == nil:
			err = u.noteDone(&o, h)
			return o, err
		case errors.As(err, &conflicts):
		case expired(err):
			err = o.refuse(u.r, h, ReasonNotKept, "its undo record has just expired")
			return o, err
		case fs.KindOf(err) == fs.KindQuota:
			err = o.refuse(u.r, h, ReasonRefused, withoutOp(err))
			return o, err
		case fs.KindOf(err) == fs.KindTooBig:
			o.Conflicts = append(o.Conflicts, tooLarge(h))
			return o, nil
		default:
			return o, err
		}
		if err := u.noteConflicts(&o, h, conflicts); err != nil {
			return o, err
		}
		if !u.q.Partial || !leave(&op, conflicts) {
			return o, nil
		}
		if h.PreviousPiece() == 0 && len(changesOf(h, op.Leave)) == 0 {
			return o, nil
		}
	}
}

// notePiece notes what the undo or piece with a number has done, and adds that to all.
func (u *run) notePiece(o *Outcome, all *state.Hold, num fs.TxNum) error {
	undo, err := u.target.Record(num)
	if err != nil { // there is none if it had nothing to do
		return unlessMissing(err)
	}

	o.Unfinished = true
	o.Woke = append(o.Woke, undo.Woke...)
	o.Narrowed = append(o.Narrowed, undo.Narrowed()...)
	all.Steps = append(all.Steps, undo.Steps...)
	all.Files = append(all.Files, slices.DeleteFunc(undo.Files, func(f state.File) bool { return !f.Exists })...)
	return nil
}

// noteDone notes that a record is undone.
func (u *run) noteDone(o *Outcome, h *state.Hold) error {
	o.Undone = true
	o.Unfinished = false
	lost, err := state.LostQuotas(u.r, h)
	for _, path := range lost {
		o.Conflicts = append(o.Conflicts, Conflict{
			Path: path, Reason: ReasonNotKept, Detail: "it is back without its quota; set that again with `wakefs quota add`",
		})
	}
	return err
}

// withoutOp returns an error's text without the name of the operation.
func withoutOp(err error) string {
	var e *fs.Error
	if !errors.As(err, &e) {
		return err.Error()
	}
	bare := *e
	bare.Op = ""
	return bare.Error()
}

// refuse notes a reason that concerns the whole record, under its first path.
func (o *Outcome) refuse(r kv.Reader, h *state.Hold, reason, detail string) error {
	c := Conflict{Reason: reason, Detail: detail}
	changes, err := Changes(r, h)
	if len(changes) > 0 {
		c.Path, c.Kept = changes[0].Path, changes[0].Kept
	}
	o.Conflicts = append(o.Conflicts, c)
	return err
}

// tooLarge is the conflict of a record of which no piece fits. Unlike refuse, it does not list the
// record's changes, because memory is short.
func tooLarge(h *state.Hold) Conflict {
	c := Conflict{
		Reason: ReasonRefused,
		Detail: "taking back even one of its files needs more memory than the smallest node has, " +
			"or more room than one entry of the raft log",
	}
	for i := range h.Files {
		if p := h.Files[i].Path; p != "" && (c.Path == "" || p < c.Path) {
			c.Path = p
		}
	}
	return c
}

// noteConflicts adds the conflicts of one attempt, each path once.
func (u *run) noteConflicts(o *Outcome, h *state.Hold, conflicts state.Conflicts) error {
	seen, before := map[string]bool{}, formerStates(h)
	for i := range o.Conflicts {
		seen[o.Conflicts[i].Path] = true
	}
	for i := range conflicts {
		c := &conflicts[i]
		if seen[c.Path] {
			continue
		}
		seen[c.Path] = true
		kept, err := keptPath(u.r, before[c.Path])
		if err != nil {
			return err
		}
		by, err := u.builtOn(h, c)
		if err != nil {
			return err
		}
		detail, err := u.explain(h, c)
		if err != nil {
			return err
		}
		o.Conflicts = append(o.Conflicts, Conflict{c.Path, reasons[c.Reason], detail, by, kept})
	}
	return nil
}

// explain returns the Detail of a conflict. A file that an editor has replaced is gone, but people
// still see one at its path.
func (u *run) explain(h *state.Hold, c *state.Conflict) (string, error) {
	wasRemoved := slices.ContainsFunc(h.Files, func(f state.File) bool { return f.Ino == c.Ino && !f.Exists })
	if c.Reason != state.ConflictGone || wasRemoved {
		return c.Error(), nil
	}

	now, err := state.Resolve(u.r, c.Path)
	if err != nil || now.Ino == c.Ino || now.IsDir() {
		return c.Error(), unlessMissing(err)
	}
	return "another file has replaced it since, as when an editor saves it", nil
}

// builtOn returns the later call that stands in the way of an undo, if it is one.
func (u *run) builtOn(h *state.Hold, c *state.Conflict) (fs.Origin, error) {
	switch c.Reason {
	case state.ConflictChanged:
		p, err := state.GetProvenance(u.r, c.Ino)
		if err != nil || p.Edited <= h.Num {
			return fs.Origin{}, unlessMissing(err)
		}
		return lastEditor(u.r, &p)
	case state.ConflictGone:
		return u.lastMover(c.Ino, h.Num)
	}
	return fs.Origin{}, nil
}

// lastEditor returns the call that has last changed a file, if it is one. The file's origin knows
// only of changes to its content.
func lastEditor(r kv.Reader, p *state.Provenance) (fs.Origin, error) {
	h, err := state.GetHold(r, p.Edited)
	if fs.KindOf(err) == fs.KindNotFound { // a program, or a call that makes no record
		if _, err := state.RecordOfCall(r, p.Origin.Invocation); err != nil {
			return p.Origin, unlessMissing(err)
		}
		return fs.Origin{}, nil
	}

	switch {
	case err != nil || len(h.Calls) == 0:
		return fs.Origin{}, err
	case slices.ContainsFunc(h.Calls, func(c state.Call) bool { return c.ID == p.Origin.Invocation }):
		return p.Origin, nil
	}
	return fs.Origin{Trigger: h.Trigger, Version: h.Version, Invocation: h.Calls[0].ID}, nil
}

// lastMover returns the last call in effect that moved or removed a file after a record, if any.
func (u *run) lastMover(ino fs.Ino, after fs.TxNum) (by fs.Origin, err error) {
	if err := u.findMovers(); err != nil {
		return by, err
	}
	value, _, err := u.index.Get(inodeKey(ino))
	if d := (fs.Decoder{B: value}); fs.TxNum(d.Uint()) > after {
		by.Decode(&d)
	}
	return by, err
}

// findMovers enters the number and origin of each inode's last mover in the index.
func (u *run) findMovers() error {
	if u.hasMovers {
		return nil
	}
	u.hasMovers = true
	return state.EachHold(u.r, 0, math.MaxUint64, false, func(h *state.Hold) bool {
		for i := 0; i < len(h.Steps) && len(h.Calls) > 0 && h.UndoneBy == 0; i++ {
			if s := &h.Steps[i]; s.Kind != state.StepAdd {
				by := fs.Origin{Trigger: h.Trigger, Version: h.Version, Invocation: h.Calls[0].ID}
				u.index.Set(inodeKey(s.Ino), by.Append(fs.AppendUint(nil, h.Num)))
			}
		}
		return true
	})
}

// inodeKey and pathKey return keys of an index. None is a prefix of another.
func inodeKey(ino fs.Ino) []byte { return fs.AppendUint([]byte{'i'}, ino) }
func pathKey(path string) []byte { return fs.AppendBytes([]byte{'p'}, path) }

// unlessMissing returns nil if err says that there is no such inode, path or record.
func unlessMissing(err error) error {
	if k := fs.KindOf(err); k == fs.KindNotFound || k == fs.KindNotDir {
		return nil
	}
	return err
}
