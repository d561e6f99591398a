package client_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/meta/testcluster"
)

const database fs.Ino = 1000 // locks need no inode

// journalTransaction has the requests of SQLite with a rollback journal.
func journalTransaction() []fs.Lock {
	const pending, reserved, shared = 100, 101, 102
	span := func(typ fs.LockType, start, end int64) fs.Lock {
		return fs.Lock{Ino: database, Type: typ, Start: start, End: end, Keep: true}
	}
	return []fs.Lock{
		span(fs.LockRead, pending, pending), span(fs.LockRead, shared, shared+509), span(fs.Unlock, pending, pending),
		span(fs.LockWrite, reserved, reserved), span(fs.LockWrite, pending, pending),
		span(fs.LockWrite, shared, shared+509), span(fs.LockRead, shared, shared+509),
		span(fs.Unlock, pending, reserved), span(fs.Unlock, 0, fs.MaxSize),
	}
}

func TestRepeatedLocksNeedNoRequests(t *testing.T) {
	inLockWorld(t, func(t *testing.T, w *lockWorld) {
		w.a.locks(journalTransaction()...)
		var took time.Duration
		for range 100 {
			time.Sleep(97 * time.Millisecond)
			took += w.a.locks(journalTransaction()...)
		}
		if took > 10*roundTrip { // a request may meet one of the ten renewals
			t.Errorf("the locks of 100 transactions took %d round trips", took/roundTrip)
		}
	})
}

func TestKeptLockBlocksNobody(t *testing.T) {
	inLockWorld(t, func(t *testing.T, w *lockWorld) {
		ino := database
		for _, m := range []*lockMount{w.a, w.b} {
			for _, request := range []string{"F_SETLK", "F_SETLKW", "F_GETLK"} {
				ino++
				w.a.locks(record(ino, fs.LockRead, 1))
				w.a.keeps(record(ino, fs.LockWrite, 0))
				l := record(ino, fs.LockWrite, 0)
				l.Owner = 2
				l.Wait = request == "F_SETLKW"
				if request == "F_GETLK" {
					if held, err := m.Meta().TestLock(t.Context(), l); err != nil || held.Type != fs.Unlock {
						t.Errorf("F_GETLK on mount %s: %+v, %v", m.name, held, err)
					}
				}
				if took := m.locks(l); took > 2*roundTrip {
					t.Errorf("%s on mount %s took %v", request, m.name, took)
				}
				w.a.fails(record(ino, fs.LockWrite, 0), fs.KindWouldBlock)
				w.b.fails(record(ino, fs.LockWrite, 1), fs.KindWouldBlock)
			}
		}
	})
}

func TestTakingTurnsIsNoSlower(t *testing.T) {
	inLockWorld(t, func(t *testing.T, w *lockWorld) {
		ino := database
		turns := func(keep bool, second *lockMount, pause time.Duration) (took time.Duration) {
			ino++
			for i := range 20 {
				m := []*lockMount{w.a, second}[i%2]
				l := fs.Lock{Ino: ino, Owner: uint64(i % 2), Type: fs.LockWrite, Keep: keep}
				took += m.locks(l)
				l.Type = fs.Unlock
				took += m.locks(l)
				time.Sleep(pause)
			}
			return took
		}
		for _, second := range []*lockMount{w.a, w.b} {
			for _, pause := range []time.Duration{0, 333 * time.Millisecond, 3333 * time.Millisecond} {
				if with, without := turns(true, second, pause), turns(false, second, pause); with > without {
					t.Errorf("turns with mount %s, every %v: %v with kept locks, %v without", second.name, pause, with, without)
				}
			}
		}
	})
}

func TestKeptLockMakesNoDeadlock(t *testing.T) {
	inLockWorld(t, func(t *testing.T, w *lockWorld) {
		const released, held, other = database, database + 1, database + 2
		w.a.keeps(record(released, fs.LockWrite, 0))
		w.a.locks(record(held, fs.LockWrite, 0))
		w.b.locks(record(other, fs.LockWrite, 0))
		granted := make(chan error)
		go func() { granted <- w.a.lock(waiting(record(other, fs.LockWrite, 0))) }()
		time.Sleep(5 * roundTrip)
		w.b.locks(waiting(record(released, fs.LockWrite, 0)))
		w.b.fails(waiting(record(held, fs.LockWrite, 0)), fs.KindDeadlock)
		w.b.locks(record(other, fs.Unlock, 0))
		w.must(<-granted)
	})
}

// TestKeptLocksAreGivenBack cuts a mount off after each event that must end the keeping.
func TestKeptLocksAreGivenBack(t *testing.T) {
	inLockWorld(t, func(t *testing.T, w *lockWorld) {
		ino := database
		for name, event := range map[string]func(){
			"a close": func() { w.a.locks(fs.Lock{Ino: ino, Owner: 7, End: fs.MaxSize}) },
			"a pause": func() { w.a.ReturnKeptLocks(t.Context()) },
			"a crash": w.a.crash,
			"two seconds with other locks": func() {
				for range 21 {
					time.Sleep(100 * time.Millisecond)
					w.a.locks(record(ino, fs.LockWrite, 2), record(ino, fs.Unlock, 2))
				}
			},
			"two idle seconds": func() { time.Sleep(2*time.Second + roundTrip) },
			"a new leader": func() {
				w.newLeader()
				time.Sleep(5 * time.Second)
			},
		} {
			ino++
			w.a.locks(record(ino, fs.LockWrite, 1))
			w.a.keeps(record(ino, fs.LockWrite, 0))
			event()
			w.a.cutOff(true)
			if err := w.b.lock(record(ino, fs.LockWrite, 0)); err != nil {
				t.Errorf("after %s: %v", name, err)
			}
			w.a.cutOff(false)
			w.b.fails(record(ino, fs.LockWrite, 1), fs.KindWouldBlock)
		}
	})
}

// TestSilentMountLosesOnlyHeldLocks has another mount ask for a kept lock, for the kept half of a
// downgraded one, or for a held one. It lets each kind of request be the first after the outage.
func TestSilentMountLosesOnlyHeldLocks(t *testing.T) {
	inLockWorld(t, func(t *testing.T, w *lockWorld) {
		ctx := t.Context()
		for _, first := range []string{"fsync", "unlock", "reclaim", "crash"} {
			for asked, want := range []error{nil, nil, fs.KindLockLost} {
				name := first + string(rune('0'+asked))
				h, _, err := w.a.Create(ctx, testcluster.Root, fs.RootIno, name, 0o644, 0, client.Read|client.Write)
				w.must(err)
				ino := h.Ino()
				w.a.locks(record(ino, fs.LockWrite, 2), record(ino, fs.LockWrite, 1), record(ino, fs.LockRead, 1))
				w.a.keeps(record(ino, fs.LockWrite, 0))
				w.must(h.WriteAt(ctx, []byte("buffered"), 0, false))
				w.a.stall()
				began := time.Now()
				w.b.fails(record(ino, fs.LockRead, int64(asked)), fs.KindWouldBlock)
				if took := time.Since(began); took > 2*time.Second {
					t.Errorf("F_SETLK waited for %v", took)
				}
				if took := w.b.locks(waiting(record(ino, fs.LockRead, int64(asked)))); took < 25*time.Second {
					t.Fatalf("the lock was given away after %v", took)
				}
				switch first {
				case "unlock":
					err = w.a.lock(record(ino, fs.Unlock, 1))
				case "reclaim":
					w.a.resume()
				case "crash":
					w.a.crash()
					h, _, err = w.a.Reopen(ctx, ino, h.Flags(), false)
					if fs.KindOf(err) == fs.KindNotFound {
						err = fs.KindLockLost
					}
				}
				if err == nil {
					err = h.Fsync(ctx)
				}
				if !errors.Is(err, want) {
					t.Fatalf("%s, when byte %d was asked for: %v, want %v", first, asked, err, want)
				}
				w.a.stall()
				w.a.resume()
				if want == nil {
					w.b.fails(record(ino, fs.LockWrite, 2), fs.KindWouldBlock)
				}
				w.b.locks(record(ino, fs.LockWrite, 0))
			}
		}
	})
}

func TestSilentMountGrantsNothing(t *testing.T) {
	inLockWorld(t, func(t *testing.T, w *lockWorld) {
		l := record(database, fs.LockWrite, 0)
		w.a.keeps(l)
		w.a.cutOff(true)
		w.newLeader()
		time.Sleep(fs.DelegationTTL)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := w.a.Meta().Lock(ctx, l); fs.KindOf(err) != fs.KindTimeout {
			t.Fatalf("a kept lock, without a leader: %v", err)
		}
		w.b.locks(waiting(l))
		w.a.cutOff(false)
		w.a.fails(l, fs.KindWouldBlock)
	})
}

func TestLockFromDelegationOutlastsItsLeaderAndProcess(t *testing.T) {
	inLockWorld(t, func(t *testing.T, w *lockWorld) {
		for i, fault := range []func(){w.newLeader, w.a.crash} {
			ino := database + fs.Ino(i)
			w.a.locks(record(ino, fs.LockRead, 0))
			l := record(ino, fs.LockWrite, 500) // beyond the first mark
			w.a.keeps(l)
			w.a.locks(l)
			fault()
			w.b.fails(l, fs.KindWouldBlock)
		}
	})
}
