package state

import (
	"bytes"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
)

func (t *txn) putNote(op *fs.PutNote) error {
	if ino, ok := fileOfNote(op.Name); ok {
		t.noteReleased(ino)
	}

	if op.Name == "" {
		return invalid("a note needs a name")
	}
	t.key = keyString(t.key[:0], tagNote, op.Name)
	old, _, err := t.v.Get(t.key)
	if err != nil {
		return storage(err)
	}
	if !bytes.Equal(old, op.Old) {
		return fs.Errorf("", fs.KindConflict, "", "the note %s has changed", op.Name)
	}
	if len(op.Value) == 0 {
		t.remove(t.key)
		return nil
	}
	t.set(t.key, append(t.buf[:0], op.Value...))
	return nil
}

// Note returns the value stored by PutNote, or nil.
func Note(r kv.Reader, name string) ([]byte, error) {
	v, _, err := r.Get(keyString(nil, tagNote, name))
	if err != nil {
		return nil, storage(err)
	}
	return bytes.Clone(v), nil
}

// Notes returns all notes by name.
func Notes(r kv.Reader) (map[string][]byte, error) { return NotesWithPrefix(r, "") }

// NotesWithPrefix returns the notes whose names begin with prefix, by their whole names.
func NotesWithPrefix(r kv.Reader, prefix string) (map[string][]byte, error) {
	notes := map[string][]byte{}
	err := scanNotes(r, prefix, func(k, v []byte) { notes[string(k[1:])] = bytes.Clone(v) })
	return notes, wrapErr("notes", "", err)
}

// scanNotes calls fn for the notes whose names begin with prefix, which must be ASCII.
func scanNotes(r kv.Reader, prefix string, fn func(k, v []byte)) error {
	end := NoteKey(prefix)
	end[len(end)-1]++
	return scan(r, NoteKey(prefix), end, false, func(k, v []byte) (bool, error) {
		fn(k, v)
		return true, nil
	})
}
