package state

import (
	"bytes"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

// This file keeps the notes of type fs.Stray. A note goes when its name does, or when a call has
// handled its unit, so there are no more notes than names. Release 0.7.0 removed
// none, so the reader checks each against the tree.

// noteStray records that the file at p has not woken the trigger. key is p, or a folder above it.
func (ev *txEvents) noteStray(w *subscriber, key, p string, cause fs.StrayCause) {
	if ev.revised() {
		stray := fs.Stray{Path: p, Cause: cause, Time: ev.tx.Time}
		ev.v.Set(NoteKey(fs.StrayNote(w.name, key)), stray.Append(nil))
	}
}

func (ev *txEvents) dropStray(w *subscriber, key string) error {
	note := NoteKey(fs.StrayNote(w.name, key))
	_, found, err := ev.v.Get(note)
	if err != nil {
		return storage(err)
	}
	if found && ev.revised() {
		ev.v.Delete(note)
	}
	return nil
}

// forgetStrays deletes the note of the name that an event has taken away.
func (ev *txEvents) forgetStrays(w *subscriber, e *event) error {
	if left := e.formerName(); left != "" {
		return ev.dropStray(w, left)
	}
	return nil
}

// formerName returns the path that a file has lost by the event, or "".
func (e *event) formerName() string {
	if e.typ == fs.EventRemove {
		return e.path
	}
	return e.oldPath
}

// noteNearMiss records an arrival that only a guess about its name, or its case, keeps from a rule.
func (ev *txEvents) noteNearMiss(w *subscriber, p string) {
	if folder, _ := w.quietFolderOf(p); folder != "" || w.matches(fs.EventArrive, p) {
		return
	}

	for i := range w.on {
		rule := &w.on[i]
		if len(rule.guessed) == 0 || rule.types&fs.EventArrive == 0 || anyMatches(rule.named, p) {
			continue
		}

		if anyMatches(rule.globs, p) && anyMatches(rule.guessed, p) {
			ev.noteStray(w, p, p, fs.StrayTemporary)
		}
		if missed := rule.matchIgnoringCase(p); missed != "" && !anyMatches(rule.temporary, p) {
			ev.noteStray(w, missed, missed, fs.StrayOtherCase)
		}
	}
}

// matchIgnoringCase returns the path, or the folder above it, that the rule selects if case is
// ignored, or "".
func (rule *pattern) matchIgnoringCase(p string) string {
	if anyMatches(rule.lowered, strings.ToLower(p)) {
		return p
	}
	for dir := dirOf(p); len(rule.folders) > 0 && dir != "/"; dir = dirOf(dir) {
		if anyMatches(rule.lowered, strings.ToLower(dir)+"/") && !anyMatches(rule.named, dir) {
			return dir
		}
	}
	return ""
}

// noteLate records an arrival below a folder whose marker has been handled.
func (ev *txEvents) noteLate(w *subscriber, p string) error {
	if !w.needsFolder || w.excludes(p) || w.isTemporary(p) {
		return nil
	}

	for dir := p; dir != "/"; {
		dir = dirOf(dir)
		h, found, err := ev.handled(w, dir)
		if err != nil {
			return err
		}
		if !found {
			continue
		}
		if waits, err := exists(ev.v, key1(nil, tagInvocation, h.Next)); waits || err != nil {
			return err
		}

		late, err := lateNotes(ev.v, w.name, dir)
		if countOpen(late) < maxLate {
			ev.noteStray(w, p, p, fs.StrayLate)
		}
		return err
	}
	return nil
}

// maxLate bounds the notes about the late files of one folder, other than dismissed ones.
const maxLate = 100

// A strayNote is a stray with the key of its note.
type strayNote struct {
	fs.Stray
	key string
}

// lateNotes returns the first notes about late files below a folder. Release 0.9.0 kept only one,
// under the path of the folder.
func lateNotes(r kv.Reader, trigger, dir string) (list []strayNote, err error) {
	prefix := NoteKey(fs.StrayNote(trigger, ""))
	add := func(k, v []byte) (bool, error) {
		note := strayNote{key: string(k[len(prefix):])}
		err := parse(k, v, note.Decode)
		if note.Cause == fs.StrayLate {
			list = append(list, note)
		}
		return len(list) < maxLate || countOpen(list) < maxLate, err
	}

	own := NoteKey(fs.StrayNote(trigger, dir))
	if err := scan(r, own, append(own[:len(own):len(own)], 0), false, add); err != nil {
		return nil, err
	}
	err = scanNotesFrom(r, fs.StrayNote(trigger, below(dir, "")), add)
	return list, err
}

func countOpen(notes []strayNote) (n int) {
	for i := range notes {
		if !notes[i].Dismissed {
			n++
		}
	}
	return n
}

// eachLate calls change with the key of each note about a late file below a folder.
func (ev *txEvents) eachLate(w *subscriber, dir string, change func(w *subscriber, key string) error) error {
	late, err := lateNotes(ev.v, w.name, dir)
	for i := 0; i < len(late) && err == nil; i++ {
		err = change(w, late[i].key)
	}
	return err
}

// dismissStray marks a note, if there is one. It stays, since no call has seen its file.
func (ev *txEvents) dismissStray(w *subscriber, key string) error {
	var stray fs.Stray
	note := NoteKey(fs.StrayNote(w.name, key))
	found, err := load(ev.v, note, stray.Decode)
	if found && err == nil {
		stray.Dismissed = true
		ev.v.Set(note, stray.Append(nil))
	}
	return err
}

// dropNotes deletes the notes about a trigger's strays, folders and former names.
func (ev *txEvents) dropNotes(trigger string) error {
	var keys [][]byte
	for _, prefix := range []string{fs.StrayNote(trigger, ""), fs.HandledNote(trigger, "")} {
		if err := scanNotesFrom(ev.v, prefix, func(k, _ []byte) (bool, error) {
			keys = append(keys, bytes.Clone(k))
			return true, nil
		}); err != nil {
			return err
		}
	}

	former := NoteKey(fs.FormerNote(trigger))
	if found, err := exists(ev.v, former); err != nil {
		return err
	} else if found {
		keys = append(keys, former)
	}

	if len(keys) > 0 && ev.revised() {
		for _, k := range keys {
			ev.v.Delete(k)
		}
	}
	return nil
}

// Strays returns up to limit notes of a trigger's strays, by their names.
func Strays(r kv.Reader, trigger string, limit int) (map[string][]byte, error) {
	notes := make(map[string][]byte)
	err := scanNotesFrom(r, fs.StrayNote(trigger, ""), func(k, v []byte) (bool, error) {
		notes[string(k[1:])] = bytes.Clone(v)
		return len(notes) < limit, nil
	})
	if err == nil && len(notes) > 0 {
		err = dropJoined(r, trigger, notes)
	}
	return notes, wrapErr("strays", trigger, err)
}

// dropJoined takes those mates out of a trigger's notes that are no longer alone.
func dropJoined(r kv.Reader, trigger string, notes map[string][]byte) error {
	list, err := Triggers(r)
	at := slices.IndexFunc(list, func(t fs.Trigger) bool { return t.Name == trigger })
	if err != nil || at < 0 {
		return err
	}

	w := subscriberOf(&list[at])
	for name, note := range notes {
		var stray fs.Stray
		if err := parse(NoteKey(name), note, stray.Decode); err != nil {
			return err
		}
		holds, err := w.isStillStray(r, &stray)
		if err != nil {
			return err
		}
		if !holds {
			delete(notes, name)
		}
	}
	return nil
}

// isStillStray is false for a lone mate whose head is there. The note outlasts that arrival if the
// function had other rules then, or was being renamed.
func (w *subscriber) isStillStray(r kv.Reader, s *fs.Stray) (bool, error) {
	if s.Cause != fs.StrayLoneMate {
		return true, nil
	}

	for _, dir := range w.headFoldersAbove(s.Path) {
		_, folder, err := entryAt(r, dir)
		if err != nil {
			return false, err
		}

		for _, n := range w.needs {
			values := n.valuesIn(strings.TrimPrefix(s.Path[len(dir):], "/"))
			names, err := filesBeginning(r, folder, w.beginningsOf(n, values))
			if err != nil || slices.ContainsFunc(names, func(name string) bool {
				head := below(dir, name)
				return w.matches(fs.EventReady, head) && Within(s.Path, w.matePath(n, head))
			}) {
				return false, err
			}
		}
	}
	return true, nil
}

// scanNotesFrom scans the notes whose names begin with prefix, which ends in a slash.
func scanNotesFrom(r kv.Reader, prefix string, fn func(k, v []byte) (bool, error)) error {
	return scan(r, NoteKey(prefix), notesEnd(prefix), false, fn)
}

// notesEnd returns the first key after the notes with a prefix.
func notesEnd(prefix string) []byte {
	end := NoteKey(prefix)
	end[len(end)-1]++
	return end
}
