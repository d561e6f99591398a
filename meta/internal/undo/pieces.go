package undo

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// An attempt takes back one record or, for a redo, the records of all pieces of one undo. If that
// is too much for one Tx, it goes in pieces. These are all rehearsed first, so that only a change
// that is made meanwhile can stop it halfway.
type attempt struct {
	ctx  context.Context
	op   fs.Undo
	made func(record fs.TxNum) error // is called for each undo record that the target makes

	records []sizedRecord // newest first
	sizes   []int         // the fs.Undo.Piece of each piece that has fitted in the rehearsal
}

// sizedRecord is a record with the number of its files or names.
type sizedRecord struct {
	record fs.TxNum
	items  int
}

// run returns the errors of fs.Undo. KindTooBig means that a single file does not fit.
func (a *attempt) run(target Target, h *state.Hold) error {
	if h.PreviousPiece() == 0 {
		if err := a.whole(target); fs.KindOf(err) != fs.KindTooBig {
			return err
		}
	}

	st := target.Stage()
	err := target.Read(func(r kv.Reader) error {
		if err := a.findRecords(r, *h); err != nil {
			return err
		}
		private := st.rehearse(r)
		err := a.rehearse(private)
		private.view.close()
		return cmp.Or(st.failure, err)
	})
	if err != nil {
		return err
	}
	return a.inPieces(target)
}

func (a *attempt) whole(target Target) error {
	res, err := a.propose(target, a.op)
	if err != nil {
		return err
	}
	return a.made(fs.TxNum(res.ID))
}

// propose makes one undo or piece, after the steps that its large files need.
func (a *attempt) propose(target Target, op fs.Undo) (fs.OpResult, error) {
	for {
		if err := a.ctx.Err(); err != nil {
			return fs.OpResult{}, err
		}
		try := op // the proposer may retain it
		res, err := target.Propose(&try)
		if err != nil || res.ID != 0 || res.ID2 != fs.UndoContinues {
			return res, err
		}
	}
}

// fit makes one piece, and halves op.Piece until that fits.
func (a *attempt) fit(target Target, op *fs.Undo) (fs.OpResult, error) {
	for {
		res, err := a.propose(target, *op)
		if fs.KindOf(err) != fs.KindTooBig || op.Piece == 1 {
			return res, err
		}
		op.Piece /= 2
	}
}

func (a *attempt) findRecords(r kv.Reader, h state.Hold) (err error) {
	for err == nil {
		a.records = append(a.records, sizedRecord{h.Num, max(len(h.Files), len(h.Steps), 1)})
		if h.PreviousPiece() == 0 {
			break
		}
		h, err = state.GetHold(r, h.PreviousPiece())
	}
	return err
}

// growAfter is how many pieces must fit in a row before one of twice the size is tried.
const growAfter = 4

// rehearse finds the sizes of the pieces. It goes on after a conflict, in order to return them all.
func (a *attempt) rehearse(private Target) error {
	var all state.Conflicts
	op := a.op
	op.Leave = slices.Clone(op.Leave)
	for _, x := range a.records {
		op.Record = x.record
		op.Piece = (x.items + 3) / 4 // each piece rewrites the record, so there should be few
		for more := true; more; {
			res, err := a.fit(private, &op)
			var found state.Conflicts
			if errors.As(err, &found) && leave(&op, found) {
				all = append(all, found...)
				continue
			}
			if err != nil {
				return err
			}

			a.sizes = append(a.sizes, op.Piece)
			if n := len(a.sizes); n >= growAfter && a.sizes[n-growAfter] == op.Piece {
				op.Piece *= 2
			}
			more = res.ID2 == fs.UndoContinues
		}
	}

	if len(all) > 0 {
		return all
	}
	return nil
}

// leave makes an undo leave the files of some conflicts alone, and reports whether that is new.
func leave(op *fs.Undo, conflicts state.Conflicts) bool {
	if slices.Contains(op.Leave, conflicts[0].Ino) {
		return false
	}
	for i := range conflicts {
		op.Leave = append(op.Leave, conflicts[i].Ino)
	}
	return true
}

func (a *attempt) inPieces(target Target) error {
	op, sizes := a.op, a.sizes
	for _, x := range a.records {
		op.Record = x.record
		for more := true; more; {
			if len(sizes) > 0 {
				op.Piece = sizes[0]
				sizes = sizes[1:]
			}
			res, err := a.fit(target, &op)
			if err != nil {
				return err
			}
			if err := a.made(fs.TxNum(res.ID)); err != nil {
				return err
			}
			more = res.ID2 == fs.UndoContinues
		}
	}
	return nil
}
