package state

import (
	"math"

	"github.com/wakefs/wakefs/fs"
)

// A folder is expanded at its present path. If it has moved on since its event, alone or with a
// folder above, the event is overtaken: its files arrive with the move that gave them that path,
// and its own expansion has only renames.
//
// That requires the last move to wake the trigger. It may not if the trigger made it itself, since
// a function can ignore its own changes, or if it undid one of the trigger's calls. A note beside
// the trigger's marks (closed.go) therefore holds the Tx since which all moves have woken it.
// Earlier events, and all of them if the note is missing, are overtaken only within their own Tx.

// allArrived is the fs.Event.Since of an overtaken event.
const allArrived fs.TxNum = math.MaxUint64

func keyWokenSince(w *subscriber) []byte { return NoteKey(marksOf(w.name) + "moves") }

// wokenSince returns the Tx since which all moves of folders have woken the trigger, or 0.
func (t *txn) wokenSince(w *subscriber) (since fs.TxNum, err error) {
	if !t.isNumbered() {
		return 0, nil
	}
	_, err = load(t.v, keyWokenSince(w), func(d *fs.Decoder) { since = fs.TxNum(d.Uint()) })
	return since, err
}

// noteFolderEvent keeps wokenSince true for a folder event of this Tx.
func (t *txn) noteFolderEvent(w *subscriber, e *event) error {
	if !t.isNumbered() || !w.near(fs.EventArrive, e.path) {
		return nil
	}
	since, err := t.wokenSince(w)
	if err != nil {
		return err
	}
	chain := t.tx.Chain
	own := len(chain) > 0 && chain[len(chain)-1] == w.name
	wakes := w.followsFolder(e) && !own && !t.undoesCallOf(w) && len(chain) < fs.MaxChain
	switch {
	case wakes && since == 0 && t.revised():
		t.v.Set(keyWokenSince(w), fs.AppendUint(nil, t.num))
	case !wakes && since != 0 && t.revised():
		t.v.Delete(keyWokenSince(w))
	}
	return nil
}

// overtake spares the expansion of e its arrivals if the folder has left the path at which its
// event was queued. All moves since then must have woken the trigger.
func (t *txn) overtake(w *subscriber, e *event, queuedAt string) error {
	now, err := t.path(e.n)
	if err != nil || now == "" || now == queuedAt {
		return err
	}
	if w.followsFolder(&event{path: now, oldPath: e.oldPath}) && t.revised() {
		e.since = allArrived
	}
	return nil
}
