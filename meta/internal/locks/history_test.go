package locks

import (
	"errors"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

// TestReclaimLearnsOfOtherHolders lets another session take and release a lock while the holder is
// suspended, or has yet to reach a new leader.
func TestReclaimLearnsOfOtherHolders(t *testing.T) {
	const holder, other = 1, 2
	lock := func(typ fs.LockType, start, end int64) fs.Lock {
		return fs.Lock{Ino: 5, Type: typ, Start: start, End: end}
	}
	for name, c := range map[string]struct {
		held, meanwhile fs.Lock
		lost            bool
	}{
		"a writer":      {lock(fs.LockRead, 0, 9), lock(fs.LockWrite, 9, 20), true},
		"a reader":      {lock(fs.LockWrite, 0, 9), lock(fs.LockRead, 3, 3), true},
		"two readers":   {lock(fs.LockRead, 0, 9), lock(fs.LockRead, 0, 9), false},
		"another range": {lock(fs.LockWrite, 0, 9), lock(fs.LockWrite, 10, 20), false},
	} {
		for _, newLeader := range []bool{false, true} {
			table := New()
			briefly := func(l fs.Lock) error {
				return errors.Join(table.Set(t.Context(), other, l), table.Set(t.Context(), other, lock(fs.Unlock, 0, 99)))
			}
			err := errors.Join(briefly(lock(fs.LockWrite, 0, 99)), table.Set(t.Context(), holder, c.held))
			table.Suspend(holder)
			if newLeader {
				table.Reset(nil)
			}
			err = errors.Join(err, briefly(c.meanwhile))
			table.Resume(holder)
			again := c.held
			again.Again = true
			err = errors.Join(err, table.Set(t.Context(), holder, again))
			found, failed := table.Test(holder, again)
			if err = errors.Join(err, failed); err != nil || (found.Type != fs.Unlock) != c.lost {
				t.Errorf("%s, new leader %v: found %+v, %v", name, newLeader, found, err)
			}
		}
	}
}
