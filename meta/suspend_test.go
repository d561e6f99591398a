package meta

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
)

// silence suspends all sessions.
func silence(t *testing.T, n *Node) {
	t.Helper()
	for range expiryChecks + 1 {
		n.expireSessions(t.Context())
	}
	if st, err := n.Status(); err != nil || len(st.Sessions) != 0 {
		t.Fatalf("the live sessions are %+v, %v", st.Sessions, err)
	}
}

// TestResumedSessionDeduplicates replays one Tx that was applied before an outage and one that was
// not, through the old handle and through a new one.
func TestResumedSessionDeduplicates(t *testing.T) {
	for _, attach := range []bool{false, true} {
		n := memory(t, Options{SessionTTL: time.Hour})
		m := openSession(t, n, "mount")
		applied, lost := createTx(t, m, fs.RootIno, "applied"), createTx(t, m, fs.RootIno, "lost")
		if _, err := m.Propose(t.Context(), applied, fs.Committed); err != nil {
			t.Fatal(err)
		}
		lost.Session, lost.Seq = applied.Session, applied.Seq+1
		silence(t, n)
		if attach {
			var err error
			if m, err = n.Attach(t.Context(), m.Session()); err != nil {
				t.Fatal(err)
			}
		}
		for _, tx := range []*fs.Tx{applied, lost, createTx(t, openSession(t, n, "other"), fs.RootIno, "new")} {
			create := tx.Ops[0].(*fs.Create)
			if res, err := m.Propose(t.Context(), tx, fs.Committed); err != nil || res.Ops[0].Attr.Ino != create.Ino {
				t.Errorf("attach %v, %s: %+v, %v", attach, create.Name, res, err)
			}
		}
		if m.Session() != applied.Session {
			t.Errorf("session %d continues as %d", applied.Session, m.Session())
		}
	}
}

// TestResumedSessionKeepsUncontestedLocks checks that an outage costs only the locks on the files
// that another session has locked meanwhile.
func TestResumedSessionKeepsUncontestedLocks(t *testing.T) {
	n := memory(t, Options{SessionTTL: time.Hour})
	lock := func(m fs.Meta, ino fs.Ino) error {
		return m.Lock(t.Context(), fs.Lock{Ino: ino, Type: fs.LockWrite})
	}
	silent := openSession(t, n, "silent")
	if err := errors.Join(lock(silent, 10), lock(silent, 20)); err != nil {
		t.Fatal(err)
	}
	silence(t, n)
	other := openSession(t, n, "other")
	if err := lock(other, 10); err != nil {
		t.Fatalf("the lock of a suspended session: %v", err)
	}
	if err := lock(silent, 10); !errors.Is(err, fs.KindWouldBlock) {
		t.Errorf("the lock that was lost: %v", err)
	}
	if err := lock(other, 20); !errors.Is(err, fs.KindWouldBlock) {
		t.Errorf("the lock that was kept: %v", err)
	}
}

func TestSuspendedSessionIsClosedEventually(t *testing.T) {
	synctest.Test(t, testSuspendedSessionIsClosedEventually)
}

func testSuspendedSessionIsClosedEventually(t *testing.T) {
	n := memory(t, Options{SessionTTL: time.Hour})
	m := openSession(t, n, "mount")
	for _, c := range []struct {
		away time.Duration
		want error
	}{{keepSuspended, nil}, {keepSuspended + 1, fs.KindStale}} {
		silence(t, n)
		n.closeSuspended(t.Context())
		time.Sleep(c.away)
		n.closeSuspended(t.Context())
		if _, err := m.GetAttr(t.Context(), fs.RootIno); !errors.Is(err, c.want) {
			t.Errorf("a read after %v: %v, want %v", c.away, err, c.want)
		}
	}
	if _, err := m.KeepAlive(t.Context(), nil); err != nil {
		t.Errorf("KeepAlive of a closed session: %v", err)
	}
	if _, err := m.GetAttr(t.Context(), fs.RootIno); err != nil {
		t.Errorf("a read after the session was reopened: %v", err)
	}
}
