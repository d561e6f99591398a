package offsite

import (
	"sync"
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

// The change that loses may find the other one accepted, but not yet on the disk.
func TestUpdateNoteWaitsForAnAcceptedChange(t *testing.T) {
	n, err := meta.Open(meta.Options{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	defer n.Close()
	if err := n.WaitLeader(t.Context()); err != nil {
		t.Fatal(err)
	}
	term, err := n.Term()
	if err != nil {
		t.Fatal(err)
	}

	const pairs = 50
	count := func() {
		if err := updateNote(t.Context(), term, journalNote, func(j *journal) { j.Reserved++ }); err != nil {
			t.Error(err)
		}
	}
	for range pairs {
		var both sync.WaitGroup
		both.Go(count)
		both.Go(count)
		both.Wait()
	}

	j, _, err := readNote[journal](term, journalNote)
	if err != nil || j.Reserved != 2*pairs {
		t.Errorf("the journal has %d of %d changes: %v", j.Reserved, 2*pairs, err)
	}
}
