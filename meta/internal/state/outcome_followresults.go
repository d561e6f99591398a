package state

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// This file follows the results that history has of each call; see outcome_follow.go.

// maxFollowed bounds the results that one query examines.
const maxFollowed = 50_000

// results has what one Tx has written or moved, for a call or a batch of calls.
type results struct {
	events map[fs.InvocationID]fs.Event
	own    map[fs.InvocationID][]result
	shared []result // of the whole batch; nil once they have been followed
}

type result struct {
	path    string
	isInput bool // it is the file of the call, which has changed or moved it
}

// recordOf returns nil if history has no results of a call, or if they have been taken back.
func (f *follower) recordOf(id fs.InvocationID) (*results, error) {
	if record, known := f.records[id]; known {
		return record, nil
	}
	h, err := RecordOfCall(f.r, id)
	if err != nil || h.UndoneBy != 0 {
		if fs.KindOf(err) == fs.KindNotFound {
			err = nil
		}
		return nil, err
	}

	record := &results{events: make(map[fs.InvocationID]fs.Event), own: make(map[fs.InvocationID][]result)}
	for _, c := range h.Calls {
		record.events[c.ID], f.records[c.ID] = c.Event, record
	}
	if f.q.OnlyOpen {
		return record, nil
	}
	return record, f.addResults(record, &h)
}

// addResults gives each result of a Tx to its call. It leaves out a file that a call for another
// file has since overwritten.
func (f *follower) addResults(record *results, h *Hold) error {
	callFor := make(map[fs.Ino]fs.InvocationID)
	for _, c := range h.Calls {
		callFor[c.Event.Ino] = c.ID
	}

	for _, file := range resultsOf(h) {
		if id, isInput := callFor[file.Ino]; isInput {
			record.own[id] = append(record.own[id], result{file.Path, true})
			continue
		}
		f.examined++
		if f.examined > maxFollowed {
			break
		}

		if len(h.Calls) == 1 && !f.isSelected(file.Path) { // its origin decides nothing
			record.shared = append(record.shared, result{path: file.Path})
			continue
		}

		_, n, err := f.all.find(file.Path)
		if err != nil {
			return err
		}
		var made fs.Origin
		if n != nil && (file.Edited || n.Ino != file.Ino) {
			made = n.Origin
		}

		_, isOwn := record.events[made.Invocation]
		switch {
		case isOwn && made.Path != "":
			record.own[made.Invocation] = append(record.own[made.Invocation], result{path: file.Path})
		case isOwn, made.Trigger == "", made.Path == file.Path:
			record.shared = append(record.shared, result{path: file.Path})
		}
	}
	return nil
}

// resultsOf returns the files that a Tx has written, and what it has moved, except for the
// function's own state.
func resultsOf(h *Hold) (list []File) {
	moved := make(map[fs.Ino]bool)
	for i := range h.Steps {
		if s := &h.Steps[i]; s.Kind == StepMove {
			moved[s.Ino] = true
		}
	}

	for _, file := range h.Files {
		isWritten := file.Edited && file.Type == fs.ModeRegular
		if file.Exists && (isWritten || (moved[file.Ino] && file.Existed)) && !Within(file.Path, "/state/"+h.Trigger) {
			list = append(list, file)
		}
	}
	return list
}

// followResults visits the stages one after the other, so that a limit leaves out the last ones.
func (f *follower) followResults() error {
	calls := slices.Clone(f.roots)
	heads := make(map[string]bool) // the folders whose units have been looked for
	for i := 0; i < len(calls) && f.examined <= maxFollowed; i++ {
		c := calls[i]
		record, err := f.recordOf(c.id)
		if err != nil {
			return err
		}
		if record == nil {
			continue
		}

		list := slices.Concat(record.own[c.id], record.shared)
		record.shared = nil
		for _, res := range list {
			outcomes, err := f.outcomesOfResult(res.path, !heads[dirOf(res.path)])
			heads[dirOf(res.path)] = true
			if err == nil && !res.isInput {
				err = f.wrote(c.chain, res.path)
			}

			for k := 0; k < len(outcomes) && err == nil; k++ {
				o := &outcomes[k]
				if !f.isNews(o, c.id) {
					continue
				}
				err = f.visit(c.chain, o)
				if o.State == fs.FileDone || o.State == fs.FileRejected {
					calls = append(calls, followedCall{o.Call, chainWith(c.chain, o.Trigger)})
				}
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

func (f *follower) wrote(chain []string, p string) error {
	if !f.named.add(chain[len(chain)-1], p) {
		return nil
	}
	ok, err := f.mayRead(p)
	if ok {
		f.q.Wrote(chain, p)
	}
	return err
}

func (f *follower) isSelected(p string) bool {
	for i := range f.all.functions {
		if a := &f.all.functions[i]; a.selectsFile(p) || a.selectsFolder(p) {
			return true
		}
	}
	return false
}

// outcomesOfResult returns the states of a file and, with head, those of the units that it is in.
func (f *follower) outcomesOfResult(p string, head bool) (list []fs.Outcome, err error) {
	if f.isSelected(p) {
		list, err = f.all.outcomesOfSent(p)
	}

	q := newInquiry(&f.all.folderWalk)
	for i := 0; i < len(f.all.functions) && head && err == nil; i++ {
		var o *fs.Outcome
		if o, err = q.outcomeOfHead(&f.all.functions[i], p); o != nil {
			list = append(list, *o)
		}
	}
	return list, err
}

// isNews reports whether the state of a call's result follows from that call, and has not been
// visited.
func (f *follower) isNews(o *fs.Outcome, call fs.InvocationID) bool {
	if o.State != fs.FileMissing {
		id := eventOf(o)
		isDecided := o.State != fs.FileUnknown && (o.State != fs.FileWaiting || o.Event != nil)
		return isDecided && id > call && !f.seen[id]
	}

	isLatePart := o.Outside && o.Cause == fs.StrayLate.Cause() // the state of its marker says more
	return !isLatePart && o.Path != f.q.Path && f.missed.add(o.Trigger, o.Path)
}

// pathsByFunction is a set.
type pathsByFunction map[[2]string]bool

// add reports whether a pair is new.
func (set pathsByFunction) add(function, p string) bool {
	known := set[[2]string{function, p}]
	set[[2]string{function, p}] = true
	return !known
}
