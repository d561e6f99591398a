package state

import (
	"fmt"
	"strings"
)

// A function may have taken away many files of one name, such as a daily orders.csv. The undo of
// the last call gives that name to its file. If the function's effects add up, each earlier file
// must run again too, so it returns under a name with its call's number, such as orders-17.csv.

// stepBackBeside repeats stepBack under such a name, if an undo of the same function's call has
// taken the former one. Otherwise it returns taken, the error of stepBack.
func (u *txUndo) stepBackBeside(s *Step, taken error) error {
	h := u.journal.undoes
	if len(h.Calls) == 0 || s.Kind != StepMove && s.Kind != StepRemove || u.replay {
		return taken
	}
	stats, err := u.queue.stat(u.root.trigger)
	if err != nil || stats == nil || !stats.hasOnce {
		return orElse(err, taken)
	}

	beside := *s
	former, p := s.at(), &beside.Path
	if s.Kind == StepMove {
		former, p = s.from(), &beside.OldPath
	}
	if former.dir, err = u.standIn(former.dir); err != nil {
		return err
	}
	isRestored, err := u.isRestoredByOwnUndo(former)
	if err != nil || !isRestored || !u.revised() {
		return orElse(err, taken)
	}

	// The number precedes all endings, so that the files of a pair keep one stem.
	stem, _, _ := strings.Cut(former.name[1:], ".")
	end := 1 + len(stem)
	formerPath := *p
	*p = below(dirOf(*p), fmt.Sprintf("%s-%d%s", former.name[:end], h.Calls[0].ID, former.name[end:]))
	if err := u.stepBack(&beside); err != nil {
		return err
	}

	// No later file has had that name, so the results of the call's file replace none.
	clearMark := func(o *outcome) bool {
		wasSuperseded := o.ledger == stats.id && o.marks&markSuperseded != 0
		if wasSuperseded {
			o.marks &^= markSuperseded
		}
		return wasSuperseded
	}
	for i := 0; i < len(h.Calls) && err == nil; i++ {
		if e := &h.Calls[i].Event; Within(e.Path, formerPath) {
			err = u.editOutcomes(e.Ino, clearMark)
		}
	}
	return err
}

// isRestoredByOwnUndo reports whether an earlier undo of a call of the same function has made an
// entry.
func (u *txUndo) isRestoredByOwnUndo(at nameIn) (bool, error) {
	named, err := namedBy(u.v.Base(), at)
	if err != nil || named == 0 {
		return false, err
	}
	h, err := getHold(u.v, named)
	if err != nil || h.Kind != UndoRecord {
		return false, unlessNotFound(err)
	}

	var root rootCall
	err = root.find(u.txn, &h)
	return root.trigger == u.root.trigger && root.depth%2 == 1, err
}
