package state

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// Deployment scripts often remove a function and install it again. If its effects add up, it then
// gets its ledger back, or the rename of a booked file would book that file again.

// removedNote has the ledgers of the last maxRemoved such functions, oldest first.
const (
	removedNote = "ledgers of removed functions"
	maxRemoved  = 256
)

type removedLedger struct {
	name  string
	owner uint32
	id    ledgerID
}

type removedLedgers []removedLedger

func (l *removedLedgers) decode(d *fs.Decoder) {
	for len(d.B) > 0 && d.Err == nil {
		*l = append(*l, removedLedger{d.String(), d.Uint32(), ledgerID(d.Uint())})
	}
}

func (q *txQueue) putRemoved(list removedLedgers) {
	if len(list) == 0 {
		q.v.Delete(NoteKey(removedNote))
		return
	}

	var b []byte
	for _, r := range list[max(0, len(list)-maxRemoved):] {
		b = fs.AppendUint(fs.AppendUint(fs.AppendBytes(b, r.name), r.owner), r.id)
	}
	q.v.Set(NoteKey(removedNote), b)
}

// retireLedger is for a function that is removed.
func (q *txQueue) retireLedger(s *stats, tr *fs.Trigger) error {
	if !s.hasOnce {
		return nil
	}

	var list removedLedgers
	if _, err := load(q.v, NoteKey(removedNote), list.decode); err != nil {
		return err
	}
	list = slices.DeleteFunc(list, func(r removedLedger) bool { return r.name == tr.Name && r.owner == tr.Owner.UID })
	q.putRemoved(append(list, removedLedger{tr.Name, tr.Owner.UID, s.id}))
	return nil
}

// resumeLedger is for the first version of a function, whose new ledger has no record yet.
func (q *txQueue) resumeLedger(s *stats, tr *fs.Trigger) error {
	var list removedLedgers
	_, err := load(q.v, NoteKey(removedNote), list.decode)
	if at := slices.IndexFunc(list, func(r removedLedger) bool { return r.name == tr.Name && r.owner == tr.Owner.UID }); at >= 0 {
		s.id, s.hasOnce = list[at].id, true
		q.putRemoved(slices.Delete(list, at, at+1))
	}
	return err
}
