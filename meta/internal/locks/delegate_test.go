package locks

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// delegated returns a table in which the first session holds byte 0 under a delegation.
func delegated(t *testing.T) (*Table, fs.Delegation) {
	table := newLog().lead(first, second)
	expect(t, "the lock", table.Set(t.Context(), first, byteLock(fs.LockWrite, 0)), nil)
	d := fs.Delegation{Ino: 7, ID: table.Delegate(first, 7)}
	if d.ID == 0 {
		t.Fatal("the file is not delegated")
	}
	return table, d
}

func writeLocks(at ...int64) (list []fs.Lock) {
	for _, i := range at {
		list = append(list, byteLock(fs.LockWrite, i))
	}
	return list
}

// TestLateUpdatesChangeNothing delivers updates from a dead connection after later requests.
func TestLateUpdatesChangeNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		table, d := delegated(t)
		update := func(seq uint64, held, wanted []fs.Lock) error {
			_, err := table.Update(ctx, first, &fs.DelegationUpdate{Delegation: d, Seq: seq, Held: held, Wanted: wanted})
			return err
		}
		expect(t, "an extension", update(2, nil, writeLocks(0, 1)), nil)
		expect(t, "the renewal before it", update(1, nil, writeLocks(0)), fs.KindUnavailable)
		expect(t, "the return", update(3, writeLocks(1), nil), nil)
		expect(t, "an ordinary lock", table.Set(ctx, first, byteLock(fs.LockWrite, 2)), nil)
		if table.Delegate(first, 7) == 0 {
			t.Fatal("the file is not delegated again")
		}
		expect(t, "the extension again", update(2, nil, writeLocks(0, 1)), nil)
		expect(t, "the return again", update(3, writeLocks(1), nil), nil)
		for at, want := range []error{nil, fs.KindWouldBlock, fs.KindWouldBlock} {
			expect(t, "another session's lock", table.Set(ctx, second, byteLock(fs.LockWrite, int64(at))), want)
		}
	})
}

func TestDelegationExpiresBeforeItsLocksAreTaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table, _ := delegated(t)
		began := time.Now()
		table.Suspend(first)
		expect(t, "the lock", table.Set(t.Context(), second, byteLock(fs.LockWrite, 0)), nil)
		if took := time.Since(began); took < fs.DelegationTTL {
			t.Errorf("it was taken after %v", took)
		}
	})
}

func TestFileWithWaiterIsNotDelegated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := newLog().lead(first, second)
		l := byteLock(fs.LockWrite, 0)
		expect(t, "the lock", table.Set(t.Context(), first, l), nil)
		l.Wait = true
		waiter := start(t, table, second, l)
		time.Sleep(time.Minute)
		expect(t, "the waiter", waiter(), errWaits)
		if table.Delegate(first, 7) != 0 {
			t.Error("the holder may keep its lock")
		}
	})
}

// TestUpdateRespectsUnreclaimedLocks extends a delegation into the mark of a mount that has not
// reached the new leader yet.
func TestUpdateRespectsUnreclaimedLocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, log := t.Context(), newLog()
		expect(t, "the old lock", log.lead(second).Set(ctx, second, byteLock(fs.LockWrite, 1)), nil)
		table := log.lead(first, second)
		expect(t, "another lock", table.Set(ctx, first, byteLock(fs.LockWrite, 0)), nil)
		d := fs.Delegation{Ino: 7, ID: table.Delegate(first, 7)}
		renewed, err := table.Update(ctx, first, &fs.DelegationUpdate{Delegation: d, Wanted: writeLocks(0, 1)})
		if d.ID == 0 || renewed || err != nil {
			t.Errorf("delegation %d was renewed: %v, %v", d.ID, renewed, err)
		}
	})
}

// TestExtensionIsMarked checks that the next leader waits for a lock that came with an update.
func TestExtensionIsMarked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table, d := delegated(t)
		_, err := table.Update(t.Context(), first, &fs.DelegationUpdate{Delegation: d, Wanted: writeLocks(0, 500)})
		expect(t, "the extension", err, nil)
		next := table.host.(*noteLog).lead(first, second)
		expect(t, "a lock at the next leader", start(t, next, second, byteLock(fs.LockWrite, 500))(), errWaits)
	})
}
