package state

import (
	"math"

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
	replaced := map[fs.SessionID]bool{}
	err := eachNumber(t.v, tagSession, 0, math.MaxInt, func(k, v []byte) error {
		var s session
		err := parse(k, v, s.decode)
		if id := fs.SessionID(number(k)); s.Suspended != 0 && s.Name == name && id < by {
			replaced[id] = true
		}
		return err
	})
	if err != nil || len(replaced) == 0 {
		return err
	}

	files, err := filesOf(t.v, replaced)
	if err != nil {
		return err
	}
	for _, f := range files {
		t.noteReleased(f.ino)
	}
	return nil
}
