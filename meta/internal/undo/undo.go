// Package undo works with the undo records of package state: it selects them, takes them back one
// by one, and describes what they and the snapshots know about a file.
//
// It keeps no state. Every undo marks its record in the same Tx, so a run that is interrupted can
// simply be repeated.
package undo

import (
	"cmp"
	"context"
	"errors"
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
}

// Outcome is what became of one record.
type Outcome struct {
	Record     fs.TxNum
	Time       int64 // ns
	Trigger    string
	Invocation fs.InvocationID
	Undone     bool
	Changes    []Change // of the record's own Tx, as far as they were taken back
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
	Left    uint64 // left whole, because of conflicts
	Already uint64 // were undone before this run
	Queued  uint64 // events

	// Records below Path that only Request.Overwritten and Request.Calls would have selected.
	OtherOverwritten, OtherCalls uint64
}

// A Proposer applies an operation as a Tx of its own.
type Proposer func(*fs.Undo) (fs.OpResult, error)

// Rehearsal returns a Proposer that applies its Txs to a private copy of r, at the time now.
func Rehearsal(r kv.Reader, now int64) Proposer {
	m, view := state.NewMachine(), kv.NewOverlay(r)
	return func(op *fs.Undo) (fs.OpResult, error) {
		res, _, err := m.Apply(view, &fs.Tx{Time: now, Ops: []fs.Op{op}})
		if err != nil {
			return fs.OpResult{}, err
		}
		return res.Ops[0], nil
	}
}

// Run takes back the records in the frozen state r that q selects, newest first. It calls report
// after each; the outcome is nil while events are queued.
func Run(ctx context.Context, r kv.Reader, q Request, propose Proposer, report func(Progress, *Outcome) error,
) (Progress, error) {
	s, err := choose(r, &q)
	if err != nil {
		return Progress{}, err
	}
	p := s.Progress
	for _, num := range s.todo {
		h, err := state.GetHold(r, num)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return p, err
		}
		o, err := takeBack(r, &h, &q, propose)
		if err != nil {
			return p, err
		}
		switch {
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
	// Events are queued only now, so that the function does not change what is still to be undone.
	for _, num := range slices.Backward(s.again) {
		res, err := propose(&fs.Undo{Record: num, Again: true})
		if expired(err) {
			continue
		}
		p.Queued += res.ID
		if err := cmp.Or(err, ctx.Err(), report(p, nil)); err != nil {
			return p, err
		}
	}
	return p, nil
}

// expired reports whether an undo's error says that its record has been released.
func expired(err error) bool {
	var e *fs.Error
	return errors.As(err, &e) && e.Kind == fs.KindNotFound && e.Path == ""
}

// takeBack undoes one record, or finds out why it cannot.
func takeBack(r kv.Reader, h *state.Hold, q *Request, propose Proposer) (Outcome, error) {
	o := Outcome{Record: h.Num, Time: h.Time, Trigger: h.Trigger}
	if len(h.Calls) > 0 {
		o.Invocation = h.Calls[0].ID
	}
	// A program empties a file in order to write it, so such a file has always changed since.
	op := fs.Undo{Record: h.Num, Force: h.Kind == state.RemovalRecord && len(h.Steps) == 0}
	for {
		try := op // the proposer may retain it
		res, err := propose(&try)
		var conflicts state.Conflicts
		switch {
		case err == nil && res.ID2 == 1: // a large file takes several steps
			continue
		case err == nil:
			o.Undone, o.Changes = true, changesOf(h, op.Leave)
			return o, nil
		case errors.As(err, &conflicts):
		case expired(err):
			return o, o.refuse(r, h, ReasonNotKept, "its undo record has just expired")
		case fs.KindOf(err) == fs.KindQuota:
			return o, o.refuse(r, h, ReasonRefused, cause(err))
		default:
			return o, err
		}
		if err := o.note(r, h, conflicts); err != nil {
			return o, err
		}
		for i := range conflicts {
			op.Leave = append(op.Leave, conflicts[i].Ino)
		}
		if !q.Partial || len(changesOf(h, op.Leave)) == 0 {
			return o, nil
		}
	}
}

// cause returns an error's text without the name of the operation.
func cause(err error) string {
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

// note adds the conflicts of one attempt, each path once.
func (o *Outcome) note(r kv.Reader, h *state.Hold, conflicts state.Conflicts) error {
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
		kept, err := keptPath(r, before[c.Path])
		if err != nil {
			return err
		}
		by, err := builtOn(r, h, c)
		if err != nil {
			return err
		}
		o.Conflicts = append(o.Conflicts, Conflict{c.Path, reasons[c.Reason], c.Error(), by, kept})
	}
	return nil
}

// builtOn returns the later call that stands in the way of an undo, if it is one.
func builtOn(r kv.Reader, h *state.Hold, c *state.Conflict) (fs.Origin, error) {
	switch c.Reason {
	case state.ConflictChanged:
		p, err := state.GetProvenance(r, c.Ino)
		if err != nil || p.Edited <= h.Num {
			return fs.Origin{}, unlessMissing(err)
		}
		return p.Origin, nil
	case state.ConflictGone:
		kept, err := state.KeptOf(r, c.Ino, 1)
		if err != nil || len(kept) == 0 || kept[0].Record <= h.Num {
			return fs.Origin{}, err
		}
		later, err := state.GetHold(r, kept[0].Record)
		if err != nil || len(later.Calls) == 0 || later.UndoneBy != 0 {
			return fs.Origin{}, err
		}
		return fs.Origin{Trigger: later.Trigger, Version: later.Version, Invocation: later.Calls[0].ID}, nil
	}
	return fs.Origin{}, nil
}

// unlessMissing returns nil if err says that there is no such inode, path or record.
func unlessMissing(err error) error {
	if k := fs.KindOf(err); k == fs.KindNotFound || k == fs.KindNotDir {
		return nil
	}
	return err
}
