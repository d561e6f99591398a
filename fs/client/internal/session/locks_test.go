package session

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// TestHeldLocks checks that, after random locks and unlocks, replaying the record gives the same
// lock state, and that the record stays short.
func TestHeldLocks(t *testing.T) {
	rng := testkit.Rand(t)
	apply := func(m *[3][16]fs.LockType, l fs.Lock) {
		for i := l.Start; i <= min(l.End, 15); i++ {
			m[l.Owner][i] = l.Type
		}
	}
	var h heldLocks
	var want [3][16]fs.LockType
	for range 20000 {
		a, b := int64(rng.IntN(16)), int64(rng.IntN(16))
		l := fs.Lock{Ino: 1, Owner: uint64(rng.IntN(3)), Type: fs.LockType(rng.IntN(3)), Start: min(a, b), End: max(a, b)}
		if rng.IntN(10) == 0 {
			l.Type, l.Start, l.End = fs.Unlock, 0, fs.MaxSize
		}
		h.record(l)
		apply(&want, l)
		var got [3][16]fs.LockType
		for _, l := range h.list {
			apply(&got, l)
		}
		if got != want {
			t.Fatalf("held %v, but replaying the record gives %v", want, got)
		}
		if len(h.list) > 200 {
			t.Fatalf("%d locks are remembered", len(h.list))
		}
	}
}

// oneLock is a leader that knows one lock, and calls granted before it responds to a request.
type oneLock struct {
	fs.Meta
	term    uint64
	held    fs.LockType
	granted func()
}

func (s *oneLock) Status(context.Context) (fs.MetaStatus, error) {
	return fs.MetaStatus{Term: s.term}, nil
}

func (s *oneLock) Session() fs.SessionID { return 1 }

// Recalls reaches the next leader.
func (s *oneLock) Recalls(context.Context, uint64) ([]fs.Change, uint64, error) {
	s.term++
	s.held = fs.Unlock
	return nil, 1, nil
}

func (s *oneLock) Lock(_ context.Context, l fs.Lock) error {
	s.held = l.Type
	if granted := s.granted; granted != nil {
		s.granted = nil
		granted()
	}
	return nil
}

// TestReassertDuringUpgrade reasserts a read lock while the response to its upgrade is in flight.
func TestReassertDuringUpgrade(t *testing.T) {
	leader, r := &oneLock{}, newReconnecting(nil, "", slog.Default())
	r.mu.session = leader
	read := r.Lock(t.Context(), fs.Lock{Type: fs.LockRead})
	var reasserted error
	leader.granted = func() { reasserted = r.locks.reassert(t.Context(), leader, true) }
	write := r.Lock(t.Context(), fs.Lock{Type: fs.LockWrite})
	if err := errors.Join(read, write, reasserted); err != nil || leader.held != fs.LockWrite {
		t.Errorf("the leader has a lock of type %d: %v", leader.held, err)
	}
}

func TestLeaderChangesAfterReassert(t *testing.T) {
	leader, r := &oneLock{}, newReconnecting(nil, "", slog.Default())
	r.mu.session = leader
	locked := r.Lock(t.Context(), fs.Lock{Type: fs.LockWrite})
	_, _, polled := r.Recalls(t.Context(), 0)
	if err := errors.Join(locked, polled); err != nil || leader.held != fs.LockWrite {
		t.Errorf("the leader has a lock of type %d: %v", leader.held, err)
	}
}
