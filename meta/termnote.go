package meta

import (
	"bytes"
	"maps"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// termNote holds the last term whose leader has maintained the notes about open and locked files.
// Leaders of release 0.4.0 or earlier did not.
const termNote = "term"

func encodeTerm(term uint64) []byte { return fs.AppendUint(nil, term) }

// takeOverNotes returns the operations with which a term begins to maintain those notes. After a
// leader that has not recorded closes, it drops the notes of open files. Their arrivals would
// otherwise wait for writers that are gone. It also drops the marks of closed folders, which that
// leader has not lowered.
func takeOverNotes(r kv.Reader, term uint64) ([]fs.Op, error) {
	maintained, err := state.Note(r, termNote)
	if err != nil {
		return nil, err
	}
	last, err := storedEntryID(r)
	if err != nil {
		return nil, err
	}
	ops := []fs.Op{&fs.PutNote{Name: termNote, Old: maintained, Value: encodeTerm(term)}}
	if bytes.Equal(maintained, encodeTerm(last.term)) {
		return ops, nil
	}
	for _, prefix := range []string{state.OpenFileNotes, state.ClosedFolderNotes} {
		outdated, err := state.NotesWithPrefix(r, prefix)
		if err != nil {
			return nil, err
		}
		for _, name := range slices.Sorted(maps.Keys(outdated)) {
			ops = append(ops, &fs.PutNote{Name: name, Old: outdated[name]})
		}
	}
	return ops, nil
}

// onlyInTerm returns an operation that makes its Tx fail with KindConflict in any other term.
func onlyInTerm(term uint64) fs.Op {
	return &fs.PutNote{Name: termNote, Old: encodeTerm(term), Value: encodeTerm(term)}
}
