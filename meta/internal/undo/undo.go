// Package undo works with the undo records of package state: it selects them, takes them back one
// by one, and describes what they and the snapshots know about a file.
//
// It keeps no state. Every undo marks its record in the same Tx, so a run that is interrupted can
// simply be repeated.
//
// If a moved item or a folder above its former place has changed since, the item returns as closed
// as its present place. A file that replaced another by a rename goes back to its former name. A
// folder in which others have put files stays, without a report. An event is queued again only
// once.
package undo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"path"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/kv"
	"github.com/wakefs/wakefs/meta/state"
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
	Again   bool // then queue the events of the undone calls

	Replay *Replay // for a function, without Redo and Partial; nil: later calls stay
}

// Outcome is what became of one record.
type Outcome struct {
	Record     fs.TxNum
	Time       int64 // ns
	Trigger    string
	Invocation fs.InvocationID
	Undone     bool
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

	// Records below Path that only Request.Overwritten and Request.Calls would have selected.
	OtherOverwritten, OtherCalls uint64
	// Unrecorded, in ns, is the age below which no deleted file is kept, before format 5.
	Unrecorded int64
}

// A Target is a file system in which records are taken back.
type Target interface {
	// Propose applies an operation as a Tx of its own.
	Propose(*fs.Undo) (fs.OpResult, error)
	// Record returns the record that such a Tx has made, or KindNotFound.
	Record(fs.TxNum) (state.Hold, error)
}

// Rehearsal returns a Target that is a private copy of r, at the time now. limit is that of each
// undo's changes; see kv.Overlay.SetLimit.
func Rehearsal(r kv.Reader, now int64, limit int) Target {
	return &rehearsal{state.NewMachine(), kv.NewOverlay(r), now, limit}
}

type rehearsal struct {
	machine *state.Machine
	view    *kv.Overlay
	now     int64
	limit   int
}

func (s *rehearsal) Propose(op *fs.Undo) (fs.OpResult, error) {
	changes := kv.NewOverlay(s.view)
	changes.SetLimit(s.limit)
	res, _, err := s.machine.Run(changes, &fs.Tx{Time: s.now, Ops: []fs.Op{op}})
	if err != nil {
		return fs.OpResult{}, err
	}
	changes.Flush(s.view)
	return res.Ops[0], nil
}

func (s *rehearsal) Record(num fs.TxNum) (state.Hold, error) { return state.GetHold(s.view, num) }

// run is one call of Run.
type run struct {
	r      kv.Reader
	q      *Request
	target Target
	todo   []fs.TxNum
	plan   plan // zero without Request.Replay

	movers    map[fs.Ino]mover    // nil until a conflict needs it
	deletions map[string]deletion // by path; nil until a journal needs it
}

// mover is the last call in effect that moved or removed a file.
type mover struct {
	record fs.TxNum
	origin fs.Origin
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
	p := s.Progress
	u := run{r: r, q: &q, target: target, todo: s.todo}
	if q.Replay != nil {
		if u.plan, err = makePlan(ctx, r, q.Replay, s.todo); err != nil {
			return p, err
		}
		u.todo = slices.AppendSeq(u.todo, maps.Keys(u.plan.later))
		slices.SortFunc(u.todo, func(a, b fs.TxNum) int { return cmp.Compare(b, a) })
	}
	for _, num := range u.todo {
		h, err := state.GetHold(r, num)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return p, err
		}
		o, err := u.takeBack(&h)
		if err != nil {
			return p, err
		}
		u.noteForReplay(&o, &h)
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
		if err := report(p, outcomeOf(&s.gaps[i], &q)); err != nil {
			return p, err
		}
	}
	// Events are queued only now, so that the function does not change what is still to be undone.
	err = u.queueAgain(ctx, s.again, &p, report)
	return p, err
}

// expired reports whether an undo's error says that its record has been released.
func expired(err error) bool {
	var e *fs.Error
	return errors.As(err, &e) && e.Kind == fs.KindNotFound && e.Path == ""
}

// takeBack undoes one record, or finds out why it cannot.
func (u *run) takeBack(h *state.Hold) (Outcome, error) {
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
	for {
		try := op // the proposer may retain it
		res, err := u.target.Propose(&try)
		var conflicts state.Conflicts
		switch {
		case err == nil && res.ID2 == fs.UndoContinues: // a large file takes several steps
			continue
		case err == nil:
			err = u.noteDone(&o, h, fs.TxNum(res.ID))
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
		for i := range conflicts {
			op.Leave = append(op.Leave, conflicts[i].Ino)
		}
		if !u.q.Partial || len(changesOf(h, op.Leave)) == 0 {
			return o, nil
		}
	}
}

// noteDone notes what the undo with the number made has done about a record.
func (u *run) noteDone(o *Outcome, h *state.Hold, made fs.TxNum) error {
	undo, err := u.target.Record(made) // there is none if it had nothing to do
	if unlessMissing(err) != nil {
		return err
	}
	o.Undone, o.Changes, o.Woke = true, takenBack(&undo), undo.Woke
	o.Narrowed = undo.Narrowed()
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

// tooLarge is the conflict of a record whose undo does not fit. Unlike refuse, it does not list the
// record's changes, because memory is short.
func tooLarge(h *state.Hold) Conflict {
	c := Conflict{
		Reason: ReasonRefused,
		Detail: fmt.Sprintf("taking back its %d files at once needs more memory than the smallest node has, "+
			"or more room than one entry of the raft log", len(h.Files)),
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
		err := u.findMovers()
		if m := u.movers[c.Ino]; m.record > h.Num {
			return m.origin, err
		}
		return fs.Origin{}, err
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

func (u *run) findMovers() error {
	if u.movers != nil {
		return nil
	}
	u.movers = map[fs.Ino]mover{}
	return state.EachHold(u.r, 0, math.MaxUint64, false, func(h *state.Hold) bool {
		for i := 0; i < len(h.Steps) && len(h.Calls) > 0 && h.UndoneBy == 0; i++ {
			if s := &h.Steps[i]; s.Kind != state.StepAdd {
				u.movers[s.Ino] = mover{h.Num, fs.Origin{Trigger: h.Trigger, Version: h.Version, Invocation: h.Calls[0].ID}}
			}
		}
		return true
	})
}

// unlessMissing returns nil if err says that there is no such inode, path or record.
func unlessMissing(err error) error {
	if k := fs.KindOf(err); k == fs.KindNotFound || k == fs.KindNotDir {
		return nil
	}
	return err
}
