package state

import (
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// A unit within a unit has no event until its head arrives, such as a sample whose marker has not
// come. This file finds such units, for rule 4 of fs/stage.go.

// searchInner applies rule 4 to the reader's folders, and to those from which several sources have
// come. An inbox has other deliveries too.
func (s *stageSearch) searchInner() error {
	folders := slices.Clone(s.parts)
	for i := 0; s.sources != nil && i < len(s.sources.feeds); i++ {
		if f := &s.sources.feeds[i]; f.only == "" && f.folder != f.inbox {
			folders = append(folders, f.folder)
		}
	}

	for _, name := range s.q.Upstream {
		w := s.index.triggers.named(name)
		for _, folder := range folders {
			if w == nil || !w.hasParts() || !w.maySelectBelow(folder) || s.isOver() {
				continue
			}

			x := innerSearch{stageSearch: s, w: w, outer: folder}
			err := s.inTurn(x.begin)
			if err == nil && x.mayLackMarker {
				err = s.walk(folder, x.visit)
			}
			if err != nil {
				return err
			}
			if x.unmarked != "" && x.isNested && !s.isOver() {
				x.report(x.unmarked)
			}
		}
	}
	return nil
}

// An innerSearch looks for the incomplete units of one function below one folder.
type innerSearch struct {
	*stageSearch
	w     *subscriber
	outer string

	mayLackMarker bool
	unmarked      string // the first folder that has a part, and no marker
	// isNested says that the function's markers are meant for this folder's subfolders. A glob with **
	// fits any folder, so it takes another marker, or a result that the reader's function has read.
	isNested bool
}

func (x *innerSearch) report(p string) {
	x.found = fs.OpenEvent{ID: x.reader.ID, Trigger: x.w.name, Path: p, State: fs.FileUnknown}
}

// begin reports a lone mate, and decides whether to look for markers.
func (x *innerSearch) begin() error {
	err := scanNotesFrom(x.r, fs.StrayNote(x.w.name, below(x.outer, "")), func(k, v []byte) (bool, error) {
		var stray fs.Stray
		if err := parse(k, v, stray.Decode); err != nil || stray.Cause != fs.StrayLoneMate {
			return true, err
		}
		isOpen, err := x.isOpen(&stray)
		if isOpen {
			x.report(stray.Path)
		}
		return !isOpen, err
	})
	if err != nil || !x.w.needsFolder {
		return err
	}

	isMarked, isHandled, err := x.stateOf(x.outer) // such a unit is none within the folder
	if isMarked || isHandled || err != nil {
		return err
	}

	var own stats
	_, err = load(x.r, keyString(nil, tagStats, x.reader.Trigger), own.decode)
	x.mayLackMarker, x.isNested = true, slices.Contains(own.fedBy[:], hashOf(0, x.w.name))
	return err
}

// visit is for stageSearch.walk.
func (x *innerSearch) visit(p string, e *entry) (enter bool, err error) {
	if e.Type != fs.ModeDir {
		if e.Type == fs.ModeRegular && x.unmarked == "" && dirOf(p) != x.outer {
			err = x.visitFile(p)
		}
		return false, err
	}

	isMarked, isHandled, err := x.stateOf(p)
	x.isNested = x.isNested || isMarked || isHandled
	if !isHandled || err != nil {
		return !isMarked, err
	}

	late, err := lateNotes(x.r, x.w.name, p) // they wait for the marker to come again
	for i := 0; i < len(late) && err == nil && !x.isOver(); i++ {
		var isOpen bool
		if isOpen, err = x.isOpen(&late[i].Stray); isOpen {
			x.report(p)
		}
	}
	return false, err
}

// visitFile is for a file in a subfolder that no marker covers.
func (x *innerSearch) visitFile(p string) error {
	folders := x.w.headFoldersAbove(p)
	if len(folders) == 0 || len(folders[0]) <= len(x.outer) {
		return nil
	}
	n, err := x.partAt(p)
	if n == nil {
		return err
	}

	folder := folders[0]
	_, dir, err := entryAt(x.r, folder)
	var s stats
	if err == nil {
		_, err = load(x.r, keyString(nil, tagStats, x.w.name), s.decode)
	}
	if err != nil {
		return err
	}
	list, err := getOutcomes(x.r, dir)
	isDismissed := func(o outcome) bool {
		return o.ledger == s.id.parts() && o.marks&markDismissed != 0 && n.Edited <= o.seen
	}
	if err != nil || slices.ContainsFunc(list, isDismissed) {
		return err
	}

	x.unmarked = folder
	for g := range x.w.readyGlobs {
		x.isNested = x.isNested || (g.mayMatchIn(folder) && !g.name && !strings.Contains(g.pattern, "**"))
	}
	return nil
}

// partAt returns the file at a path if a unit of the function would have it, and else nil. The
// results of the work on the outer folder are no parts.
func (x *innerSearch) partAt(p string) (*inode, error) {
	n, err := x.fileAt(p)
	if n == nil || x.w.excludes(p) || x.w.isTemporary(p) {
		return nil, err
	}

	made := &n.Origin
	isResult := made.Trigger == x.reader.Trigger || (made.Path != "" && made.Ino != n.Ino && Within(made.Path, x.outer))
	if isResult {
		return nil, nil
	}
	return n, nil
}

func (x *innerSearch) isOpen(stray *fs.Stray) (bool, error) {
	n, err := x.partAt(stray.Path)
	if n == nil || stray.Dismissed {
		return false, err
	}
	return x.w.isStillStray(x.r, stray)
}

// stateOf reports whether a folder has a marker, and whether a call has handled one there.
func (x *innerSearch) stateOf(folder string) (isMarked, isHandled bool, err error) {
	if !x.w.mayHaveMarkerIn(folder) {
		return false, false, nil
	}
	if isHandled, err = exists(x.r, NoteKey(fs.HandledNote(x.w.name, folder))); isHandled || err != nil {
		return false, isHandled, err
	}
	isMarked, err = x.w.hasMarkerIn(x.r, folder)
	return isMarked, false, err
}

func (w *subscriber) mayHaveMarkerIn(folder string) bool {
	return w.needsFolder && slices.Contains(w.headFoldersAbove(below(folder, "marker")), folder)
}

func (w *subscriber) hasMarkerIn(r kv.Reader, folder string) (found bool, err error) {
	_, dir, err := entryAt(r, folder)
	_, beginnings := w.markerNames()
	for i := 0; i < len(beginnings) && dir != 0 && !found && err == nil; i++ {
		err = scan(r, keyName(nil, tagEntry, dir, beginnings[i]), key1(nil, tagEntry, dir+1), false, func(k, _ []byte) (bool, error) {
			name := string(k[9:])
			found = w.matches(fs.EventReady, below(folder, name))
			return !found && strings.HasPrefix(name, beginnings[i]), nil
		})
	}
	return found, err
}

// dismissUnmarked lets outer units go on without the files that a folder has now, and its own unit
// with the results that there are now.
func (t *txn) dismissUnmarked(w *subscriber, s *stats, dir *inode, folder string) error {
	if !w.mayHaveMarkerIn(folder) || s.id == 0 {
		return fs.Errorf("", fs.KindNotFound, folder, "no rule of %s selects a marker in this folder", w.name)
	}
	if err := t.events.eachLate(w, folder, t.events.dismissStray); err != nil {
		return err
	}
	return t.noteDismissed(s, dir)
}

// noteDismissed records when a person has dismissed a folder.
func (t *txn) noteDismissed(s *stats, dir *inode) error {
	return t.queue.putBeside(dir, outcome{ledger: s.id.parts(), marks: markDismissed, seen: t.c.History.TxNum})
}
