package state

import (
	"maps"
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// Whenever a Tx can turn Writing from true to false, the file is among its Effects.Changes or its
// Effects.Released. So those who wait for a writer need not poll.

// noteReleased records that a file may have lost its last writer.
func (t *txContext) noteReleased(ino fs.Ino) {
	if n := len(t.eff.Released); n == 0 || t.eff.Released[n-1].Ino != ino {
		t.eff.Released = append(t.eff.Released, fs.Change{Ino: ino})
	}
}

// noteReplaced calls noteReleased for the files of the suspended sessions that a live one replaces.
func (t *txn) noteReplaced(by fs.SessionID, name string) error {
	suspended, err := SuspendedSessions(t.v)
	if err != nil {
		return err
	}

	for _, id := range slices.Sorted(maps.Keys(suspended)) {
		info, err := GetSession(t.v, id)
		if err != nil {
			return err
		}
		if info.Name != name || id > by {
			continue
		}

		files, err := filesOf(t.v, id)
		if err != nil {
			return err
		}
		for _, f := range files {
			t.noteReleased(f.ino)
		}
	}
	return nil
}
