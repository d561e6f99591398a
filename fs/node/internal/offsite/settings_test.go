package offsite

import (
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta"
)

// A stopped writer's change of the journal may arrive after `offsite set` has read that note.
func TestUpdateNoteKeepsALateChange(t *testing.T) {
	n, err := meta.Memory(meta.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	term, err := n.Term()
	if err != nil {
		t.Fatal(err)
	}

	late := &fs.PutNote{Name: journalNote, Value: []byte(`{"reserved": 7}`)}
	err = updateNote(t.Context(), term, journalNote, func(j *journal) {
		if j.Reserved == 0 {
			if err := term.Commit(t.Context(), late); err != nil {
				t.Fatal(err)
			}
		}
		j.Schedule.Keep = day
	})
	if err != nil {
		t.Fatal(err)
	}

	j, raw, err := readNote[journal](term, journalNote)
	if err != nil || j.Reserved != 7 || j.Schedule.Keep != day {
		t.Errorf("the journal lacks one of the two changes: %s, %v", raw, err)
	}
}
