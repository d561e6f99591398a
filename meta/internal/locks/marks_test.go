package locks

import (
	"bytes"
	"errors"
	"maps"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/wakefs/wakefs/fs"
)

// noteLog is the log that one leader after another shares.
type noteLog struct {
	mu      sync.Mutex
	notes   map[string][]byte
	commits int
	alone   bool
	gate    chan struct{} // if not nil, Store waits for it
}

func newLog() *noteLog { return &noteLog{notes: map[string][]byte{}} }

func (l *noteLog) Reclaims(fs.SessionID) bool   { return true }
func (l *noteLog) Alone(fs.SessionID) bool      { return l.alone }
func (l *noteLog) Revoked(fs.SessionID, fs.Ino) {}

func (l *noteLog) Store(notes []fs.Op, _ bool) error {
	if l.gate != nil {
		<-l.gate
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.commits++
	for _, op := range notes {
		put := op.(*fs.PutNote)
		if !bytes.Equal(l.notes[put.Name], put.Old) {
			return fs.KindConflict
		}
		l.notes[put.Name] = put.Value
		if put.Value == nil {
			delete(l.notes, put.Name)
		}
	}
	return nil
}

// lead returns the table of the next leader.
func (l *noteLog) lead(live ...fs.SessionID) *Table {
	t := New()
	t.Open(l, Inheritance{Notes: maps.Clone(l.notes), Live: live})
	return t
}

const first, second, third = 1, 2, 3 // sessions

var errWaits = errors.New("the request is waiting")

// start makes a request, and returns a function that yields its result so far, or errWaits.
func start(t *testing.T, table *Table, session fs.SessionID, l fs.Lock) func() error {
	done := make(chan error, 1)
	go func() { done <- table.Set(t.Context(), session, l) }()
	return func() error {
		synctest.Wait()
		select {
		case err := <-done:
			return err
		default:
			return errWaits
		}
	}
}

func expect(t *testing.T, what string, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("%s: %v, want %v", what, got, want)
	}
}

func byteLock(typ fs.LockType, at int64) fs.Lock {
	return fs.Lock{Ino: 7, Type: typ, Start: at, End: at}
}

func again(l fs.Lock) fs.Lock {
	l.Again = true
	return l
}

func write(table *Table, session fs.SessionID) error {
	return table.CheckFence(&fs.Tx{Session: session, Ops: []fs.Op{&fs.Commit{Ino: 7, MinSize: 1}}})
}

func sweep(t *testing.T, table *Table) {
	t.Helper()
	for range idleSweeps {
		expect(t, "sweep", table.Sweep(), nil)
	}
}

func TestNewLeaderWaitsOnlyForConflictingMarks(t *testing.T) {
	held := byteLock(fs.LockRead, 10)
	for name, c := range map[string]struct {
		session fs.SessionID
		lock    fs.Lock
		waits   bool
	}{
		"a conflict":                 {second, byteLock(fs.LockWrite, 10), true},
		"another owner on the mount": {first, fs.Lock{Ino: 7, Owner: 1, Type: fs.LockWrite, End: 10}, true},
		"a shared lock":              {second, held, false},
		"another range":              {second, byteLock(fs.LockWrite, 11), false},
		"another file":               {second, fs.Lock{Ino: 8, Type: fs.LockWrite, End: 10}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				log := newLog()
				expect(t, "the first lock", log.lead().Set(t.Context(), first, held), nil)
				table := log.lead(first, second)
				sweep(t, table)
				request := start(t, table, c.session, c.lock)
				if !c.waits {
					expect(t, "before the reclaim", request(), nil)
					return
				}
				expect(t, "before the reclaim", request(), errWaits)
				expect(t, "the reclaim", table.Set(t.Context(), first, again(held)), nil)
				table.Reclaimed(first)
				expect(t, "after the reclaim", request(), fs.KindWouldBlock)
			})
		})
	}
}

func TestFenceIsStoredBeforeTheLockMoves(t *testing.T) {
	for _, failover := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			log := newLog()
			table := log.lead()
			l := byteLock(fs.LockWrite, 0)
			l.Wait = true
			expect(t, "the first lock", table.Set(t.Context(), first, l), nil)
			if failover {
				table = log.lead(first, second)
			}
			request := start(t, table, second, l)
			expect(t, "beside a live holder", request(), errWaits)
			log.gate = make(chan struct{})
			table.Suspend(first)
			expect(t, "while the fence is stored", request(), errWaits)
			expect(t, "a write meanwhile", write(table, first), fs.KindLockLost)
			close(log.gate)
			expect(t, "after the fence", request(), nil)
			table.ReleaseSession(second)
			sweep(t, table)

			table = log.lead(first)
			expect(t, "a reclaim at the next leader", table.Set(t.Context(), first, again(l)), fs.KindLockLost)
			expect(t, "a write there", write(table, first), fs.KindLockLost)
			expect(t, "the acknowledgement", table.Set(t.Context(), first, byteLock(fs.LockAcknowledge, 0)), nil)
			expect(t, "a write afterwards", write(log.lead(first), first), nil)
		})
	}
}

func TestSuspendedSessionIsNotFencedInVain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := newLog().lead()
		for _, reader := range []fs.SessionID{first, second} {
			expect(t, "a shared lock", table.Set(t.Context(), reader, byteLock(fs.LockRead, 0)), nil)
		}
		table.Suspend(first)
		expect(t, "another range", table.Set(t.Context(), third, byteLock(fs.LockWrite, 1)), nil)
		request := start(t, table, third, fs.Lock{Ino: 7, Type: fs.LockWrite, Wait: true})
		expect(t, "beside a live reader", request(), errWaits)
		expect(t, "the suspended reader's write", write(table, first), nil)
		expect(t, "unlock", table.Set(t.Context(), second, byteLock(fs.Unlock, 0)), nil)
		expect(t, "beside the suspended reader alone", request(), nil)
		expect(t, "its write then", write(table, first), fs.KindLockLost)
	})
}

func TestMarksCostLittleAndEnd(t *testing.T) {
	log := newLog()
	table := log.lead()
	check := func(when string, notes, maxCommits int) {
		t.Helper()
		if len(log.notes) != notes || log.commits > maxCommits {
			t.Fatalf("%s: %d notes after %d commits", when, len(log.notes), log.commits)
		}
	}
	log.alone = true
	expect(t, "lock", table.Set(t.Context(), first, byteLock(fs.LockWrite, 0)), nil)
	sweep(t, table)
	check("the only mount", 0, 0)
	log.alone = false
	sweep(t, table)
	check("another mount has joined", 1, 1)
	for at := range int64(10_000) {
		expect(t, "lock", table.Set(t.Context(), first, byteLock(fs.LockWrite, at)), nil)
		expect(t, "unlock", table.Set(t.Context(), first, byteLock(fs.Unlock, at)), nil)
		expect(t, "sweep", table.Sweep(), nil)
	}
	check("one record after another", 1, 16)
	sweep(t, table)
	check("unused", 0, 17)
	expect(t, "lock", table.Set(t.Context(), first, byteLock(fs.LockWrite, 0)), nil)
	sweep(t, log.lead())
	check("its session has ended", 0, 19)
}
