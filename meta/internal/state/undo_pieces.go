package state

import (
	"errors"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// An undo that is too large for one Tx goes in pieces. The record is read as a list of tasks, and
// each piece takes back the next ones as if they were a record of their own: with all checks, and
// with an undo record for the redo. The record notes how far it has got, and counts as undone only
// with the last piece.
//
// Users see the states in between, so the order is not just the reverse of the Tx:
//
//  1. New files go, before a directory can move or open with them. That also frees quota first.
//  2. Directories that have stayed in place get their attributes, before anything returns to them.
//  3. The other steps are taken back, the last first.
//  4. Files that were edited in place are reverted.
//  5. Deleted files return, straight to their names, in directories that are as they were.
//  6. The remaining directories get their times.
//
// The position in this list is stored, so the list of a record must be the same in every release.

// cursor is how far an undo in pieces has got. It is zero before the first and after the last.
type cursor struct {
	done   int      // tasks
	last   fs.TxNum // the undo record of the last piece, or noHold; see markBegun
	replay bool     // see fs.Undo.Replay
}

// pieceOf has the cursors of a record before and after a piece. It is zero for a whole undo.
type pieceOf struct {
	set           bool
	before, after cursor
}

func (h *Hold) isPiece() bool { return h.piece.set }

// Unfinished reports whether an undo in pieces has taken back a part of the record, and whether
// that undo was to replay it.
func (h *Hold) Unfinished() (unfinished, replay bool) { return h.cursor.last != 0, h.cursor.replay }

// PreviousPiece returns the record of the piece before this undo, or 0.
func (h *Hold) PreviousPiece() fs.TxNum { return h.piece.before.last }

// IsNewestPiece reports whether no later piece is in effect of the undo that has made h, given the
// record which it undoes.
func (h *Hold) IsNewestPiece(of *Hold) bool {
	return h.piece.after.last == 0 || of.cursor.last == h.Num
}

// A task is the least that a piece takes back. One of its fields is set.
type task struct {
	steps []Step
	file  *File
	time  *folderTime
}

// tasks returns the work of a record's undo, in order.
func (h *Hold) tasks() (list []task) {
	added, removed, others := h.divideSteps()
	list = make([]task, 0, max(len(h.Steps), len(h.Files))+len(h.times))
	stepped := inodesOf(h.Steps)
	editedInPlace := func(directories bool) {
		for i := range h.Files {
			if f := &h.Files[i]; !stepped[f.Ino] && (f.Type == fs.ModeDir) == directories {
				list = append(list, task{file: f})
			}
		}
	}

	for i := range slices.Backward(added) {
		list = append(list, task{steps: added[i : i+1]})
	}
	editedInPlace(true)
	for end := len(others); end > 0; {
		start := end - 1
		if start > 0 && others[start].completes(&others[start-1]) {
			start--
		}
		list = append(list, task{steps: others[start:end]})
		end = start
	}
	editedInPlace(false)
	for i := range slices.Backward(removed) {
		list = append(list, task{steps: removed[i : i+1]})
	}
	for i := range h.times {
		list = append(list, task{time: &h.times[i]})
	}
	return list
}

// completes reports whether a step is the second half of an exchange or a replacement.
func (s *Step) completes(first *Step) bool {
	replaces := s.Kind == StepMove && first.Kind == StepRemove && s.at() == first.at()
	return replaces || s.Kind == StepSwapped
}

func inodesOf(steps []Step) map[fs.Ino]bool {
	set := map[fs.Ino]bool{}
	for i := range steps {
		set[steps[i].Ino] = true
	}
	return set
}

// divideSteps returns a step for each last name of a new file, one for each first name of a deleted
// file, and the steps of all other inodes. No step depends on a name of those files in between.
func (h *Hold) divideSteps() (added, removed, others []Step) {
	loose := h.looseFiles()
	gained := map[link]int{} // the index of the step
	for i, s := range h.Steps {
		if !loose[s.Ino] {
			others = append(doubled(others), s)
			continue
		}

		name, loses := s.lost()
		if _, wasGained := gained[name]; loses && !wasGained {
			first := Step{Kind: StepRemove, Ino: s.Ino, Type: s.Type, Path: s.Path, dir: name.dir}
			if s.Kind == StepMove {
				first.Path = s.OldPath
			}
			removed = append(doubled(removed), first)
		}
		delete(gained, name)
		if s.Kind != StepRemove {
			gained[link{s.at(), s.Ino}] = i
		}
	}

	added = make([]Step, 0, len(gained))
	for i, s := range h.Steps {
		if by, ok := gained[link{s.at(), s.Ino}]; ok && by == i {
			added = append(added, Step{Kind: StepAdd, Ino: s.Ino, Type: s.Type, Path: s.Path, dir: s.dir})
		}
	}
	return added, removed, others
}

// looseFiles returns the files that a record's Tx created or deleted, except those that it
// exchanged, or replaced with a file that lives on: their steps come in pairs.
func (h *Hold) looseFiles() map[fs.Ino]bool {
	loose := map[fs.Ino]bool{}
	for i := range h.Files {
		if f := &h.Files[i]; f.Type != fs.ModeDir && (!f.Existed || !f.Exists) {
			loose[f.Ino] = true
		}
	}

	for i := 1; i < len(h.Steps); i++ {
		first, s := &h.Steps[i-1], &h.Steps[i]
		if s.completes(first) && (s.Kind == StepSwapped || !loose[s.Ino]) {
			delete(loose, first.Ino)
			delete(loose, s.Ino)
		}
	}
	return loose
}

// nextPiece returns the next tasks of a record's undo as a record, and the cursors around them.
// Without a size, these are all that remain.
func (u *txUndo) nextPiece(h *Hold, op *fs.Undo) *Hold {
	tasks := h.tasks()
	from, to := min(h.cursor.done, len(tasks)), len(tasks)
	piece := &Hold{Num: h.Num, Kind: UndoRecord, piece: pieceOf{set: true}}
	if h.cursor.last != noHold {
		piece.piece.before = h.cursor
	}
	if op.Piece > 0 && op.Piece < to-from {
		to = from + op.Piece
		piece.piece.after = cursor{to, u.num, op.Replay || h.cursor.replay}
	}

	dirs := map[fs.Ino]bool{}
	for _, k := range slices.Backward(tasks[from:to]) {
		piece.Steps = append(doubled(piece.Steps), k.steps...)
		for _, s := range k.steps {
			dirs[s.dir] = true
			dirs[s.oldDir] = true
			if s.Type == fs.ModeDir {
				dirs[s.Ino] = true
			}
		}
		if k.file != nil {
			piece.Files = append(doubled(piece.Files), *k.file)
		}
		if k.time != nil {
			dirs[k.time.dir] = true
		}
	}

	for _, x := range h.times {
		if dirs[x.dir] {
			piece.times = append(piece.times, x)
		}
	}
	piece.addFiles(h.Files, tasks[:from], tasks[to:])
	return piece
}

// addFiles adds the files of a piece's steps. One with steps in other pieces too is reverted only
// once: with the first if it must come back to life, and else with the last, in its former place.
func (h *Hold) addFiles(files []File, earlier, later []task) {
	here := inodesOf(h.Steps)
	alsoIn := func(tasks []task) map[fs.Ino]bool {
		set := map[fs.Ino]bool{}
		for _, k := range tasks {
			for i := range k.steps {
				if ino := k.steps[i].Ino; here[ino] {
					set[ino] = true
				}
			}
		}
		return set
	}

	began, goesOn := alsoIn(earlier), alsoIn(later)
	for _, f := range files {
		if !here[f.Ino] {
			continue
		}
		if (f.Exists && goesOn[f.Ino]) || (!f.Exists && began[f.Ino]) {
			f.Edited = false
		}
		h.Files = append(doubled(h.Files), f)
	}
}

var errLaterPiece = errors.New("a later piece of the same undo is still in effect")

// checkOrder refuses the redo of a piece before that of the later ones.
func (u *txUndo) checkOrder(h *Hold) error {
	if h.piece.after.last == 0 {
		return nil
	}
	of, err := getHold(u.v, h.Undoes)
	if err != nil || h.IsNewestPiece(&of) {
		return unlessNotFound(err)
	}
	return Conflicts{{Reason: ConflictRefused, Err: errLaterPiece}}.err()
}

// halfRedone returns the last piece of a record's undo if a redo has stopped within it, or else 0.
// The record's cursor is valid only once that piece is taken back whole.
func (u *txUndo) halfRedone(h *Hold) (fs.TxNum, error) {
	if h.cursor.last == 0 {
		return 0, nil
	}
	last, err := getHold(u.v, h.cursor.last)
	if err != nil || last.cursor.last == 0 {
		return 0, unlessNotFound(err)
	}
	return last.Num, nil
}

// markBegun notes that a redo has restored a part of a large file, so that what the undo h has
// taken back no longer counts as undone.
func (u *txUndo) markBegun(h *Hold) error {
	if h.Kind != UndoRecord || h.cursor.last != 0 || !u.revised() {
		return nil
	}
	return u.markUndone(h, pieceOf{after: cursor{last: noHold}})
}

// markUndone notes in a record what this Tx has taken back of it. If that is an undo's, the record
// that it had taken back is in effect again, and so on.
func (u *txUndo) markUndone(first *Hold, piece pieceOf) (err error) {
	by, h := Hold{Num: u.num, piece: piece}, *first
	for range stepExtents {
		u.putHold(&h, -1)
		h.follow(&by)
		u.putHold(&h, 1)
		if h.Kind != UndoRecord {
			return u.recordUndone(&h)
		}

		by = h
		if h, err = getHold(u.v, h.Undoes); err != nil {
			break
		}
	}
	return unlessNotFound(err)
}

// follow sets how much of a record is undone, by the state of its undo.
func (h *Hold) follow(undo *Hold) {
	h.UndoneBy = 0
	switch {
	case undo.UndoneBy != 0:
		h.cursor = undo.piece.before
	case undo.cursor.last != 0: // see halfRedone
		h.cursor = cursor{done: undo.piece.before.done, last: undo.Num}
	case undo.piece.after.last != 0:
		h.cursor = undo.piece.after
	default:
		h.cursor = cursor{}
		h.UndoneBy = undo.Num
	}
}
