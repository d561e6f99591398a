package meta

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/meta/internal/state"
)

func memory(t testing.TB, o Options) *Node {
	t.Helper()
	o.Logger = testLogger()
	n, err := Memory(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := n.Close(); err != nil {
			t.Error(err)
		}
	})
	return n
}

// A session sees its own invocation before the commit, and must not pass an earlier one by that.
func TestLongPollSkipsNoInvocation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, log := nodeWithHeldLog(t, Options{})
		mount, calls := openSession(t, n, "mount"), openSession(t, n, "calls")
		mustPropose(t, mount, &fs.PutTrigger{Trigger: fs.Trigger{Name: "f", Version: "v"}, Source: []byte("x")})

		log.hold()
		time.AfterFunc(time.Second, log.release)
		for _, m := range []fs.Meta{mount, calls} {
			if _, err := m.Propose(t.Context(), &fs.Tx{Ops: []fs.Op{&fs.Enqueue{Trigger: "f"}}}, fs.Accepted); err != nil {
				t.Fatal(err)
			}
		}

		if got, err := calls.Waiting(t.Context(), "", 0, 10, true); err != nil || len(got) == 0 || got[0].ID != 1 {
			t.Errorf("%+v, %v", got, err)
		}
	})
}

// A part of the leader reads the store after a refusal, and must find the cause there.
func TestLeaderIsRefusedOnlyByWhatIsApplied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memory(t, Options{})
		m := openSession(t, n, "numbers")
		first, second := createTx(t, m, fs.RootIno, "a"), createTx(t, m, fs.RootIno, "a")
		if _, err := n.propose(t.Context(), nil, first, fs.Accepted); err != nil {
			t.Fatal(err)
		}

		if _, err := n.propose(t.Context(), nil, second, fs.Accepted); !errors.Is(err, fs.KindExists) {
			t.Fatalf("the second file: %v", err)
		}
		if _, err := state.GetAttr(n.store, first.Ops[0].(*fs.Create).Ino); err != nil {
			t.Errorf("the store lacks the first: %v", err)
		}
	})
}

// TestSessionExpires checks that a silent session expires with its locks and orphans, however the
// clock jumps.
func TestSessionExpires(t *testing.T) {
	var clock atomic.Int64
	clock.Store(1)
	// The test calls expireSessions itself.
	n := memory(t, Options{Clock: clock.Load, SessionTTL: time.Hour})
	quiet, awake := openSession(t, n, "quiet"), openSession(t, n, "awake")
	tmp := createTx(t, quiet, fs.RootIno, "")
	if _, err := quiet.Propose(t.Context(), tmp, fs.Committed); err != nil {
		t.Fatal(err)
	}
	if err := quiet.Lock(t.Context(), fs.Lock{Ino: 1, Flock: true, Type: fs.LockWrite}); err != nil {
		t.Fatal(err)
	}
	got := make(chan error, 1)
	go func() { got <- awake.Lock(t.Context(), fs.Lock{Ino: 1, Flock: true, Type: fs.LockWrite, Wait: true}) }()
	for i := range expiryChecks + 1 {
		if _, err := quiet.GetAttr(t.Context(), fs.RootIno); err != nil {
			t.Fatalf("after %d of %d looks: %v", i, expiryChecks, err)
		}
		clock.Add(int64(time.Duration(1-2*(i%2)) * 24 * time.Hour))
		if _, err := awake.KeepAlive(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		n.expireSessions(t.Context())
	}
	if err := <-got; err != nil {
		t.Errorf("the lock of an expired session: %v", err)
	}
	if st, err := n.Status(); err != nil || len(st.Sessions) != 1 || st.Sessions[0].Name != "awake" {
		t.Errorf("the live sessions are %+v, %v", st.Sessions, err)
	}
	until(t, "its orphan is gone", func() bool {
		if err := releaseAll(t.Context(), awake); err != nil {
			t.Fatal(err)
		}
		_, err := awake.GetAttr(t.Context(), tmp.Ops[0].(*fs.Create).Ino)
		return errors.Is(err, fs.KindNotFound)
	})
}

// releaseAll sends keep-alives for a session that has no orphan open.
func releaseAll(ctx context.Context, m fs.Meta) error {
	asked, err := m.KeepAlive(ctx, nil)
	for err == nil && len(asked) > 0 {
		asked, err = m.KeepAlive(ctx, asked)
	}
	return err
}

// TestDiskFull checks that a full disk refuses only Txs that need space.
func TestDiskFull(t *testing.T) {
	n := memory(t, Options{})
	m := openSession(t, n, "a")
	before := createTx(t, m, fs.RootIno, "before")
	if _, err := m.Propose(t.Context(), before, fs.Committed); err != nil {
		t.Fatal(err)
	}
	n.log.(*memLog).full.Store(true)
	if _, err := m.Propose(t.Context(), createTx(t, m, fs.RootIno, "more"), fs.Committed); !errors.Is(err, fs.KindNoSpace) {
		t.Errorf("creating on a full disk: %v", err)
	}
	if _, err := m.Lookup(t.Context(), fs.RootIno, "before"); err != nil {
		t.Errorf("reading on a full disk: %v", err)
	}
	if _, err := m.Propose(t.Context(), &fs.Tx{
		Ops: []fs.Op{&fs.Unlink{Parent: fs.RootIno, Name: "before"}},
	}, fs.Committed); err != nil {
		t.Errorf("deleting on a full disk: %v", err)
	}
}

// TestBackpressure proposes more than the queue holds. Callers wait, and nothing is lost.
func TestBackpressure(t *testing.T) {
	n := memory(t, Options{Queue: 4 << 10})
	m := openSession(t, n, "a")
	for i := range 500 {
		if _, err := m.Propose(t.Context(), createTx(t, m, fs.RootIno, fmt.Sprint(i)), fs.Accepted); err != nil {
			t.Fatal(err)
		}
		n.proposer.Lock()
		if bytes := n.proposer.bytes; bytes > 5<<10 {
			t.Fatalf("%d bytes are accepted and not applied", bytes)
		}
		n.proposer.Unlock()
	}
	if err := m.Sync(t.Context()); err != nil {
		t.Fatal(err)
	}
	if a, err := m.GetAttr(t.Context(), fs.RootIno); err != nil || a.Nlink != 2 {
		t.Errorf("root is %+v, %v", a, err)
	}
}

// TestTxsShareEntries checks that Txs that no caller waits for are batched, and that another
// session's read does not wait for a timer.
func TestTxsShareEntries(t *testing.T) {
	n := openTest(t, t.TempDir(), nil)
	defer n.Close()
	a, b := openSession(t, n, "a"), openSession(t, n, "b")
	if _, _, err := a.Alloc(t.Context()); err != nil {
		t.Fatal(err)
	}
	before := n.stats.entries.Load()
	const txs = 2000
	for i := range txs {
		if _, err := a.Propose(t.Context(), createTx(t, a, fs.RootIno, fmt.Sprint(i)), fs.Accepted); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := b.Lookup(t.Context(), fs.RootIno, fmt.Sprint(txs-1)); err != nil {
		t.Fatal(err)
	}
	if got := n.stats.entries.Load() - before; got > txs/2 {
		t.Errorf("%d Txs took %d entries", txs, got)
	}
	if err := a.Sync(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// TestCloseWakesWaiters checks that blocked calls fail with KindUnavailable when the node closes.
func TestCloseWakesWaiters(t *testing.T) {
	n, err := Memory(Options{})
	if err != nil {
		t.Fatal(err)
	}
	m := openSession(t, n, "a")
	_, at, err := m.Changes(t.Context(), 0)
	if err != nil {
		t.Fatal(err)
	}
	if err := openSession(t, n, "b").Lock(t.Context(), fs.Lock{Ino: 1, Flock: true, Type: fs.LockWrite}); err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 3)
	go func() {
		for err := error(nil); ; {
			if _, at, err = m.Changes(context.Background(), at); err != nil {
				done <- err
				return
			}
		}
	}()
	go func() {
		_, err := m.Waiting(context.Background(), "", 0, 1, true)
		done <- err
	}()
	go func() {
		done <- m.Lock(context.Background(), fs.Lock{Ino: 1, Flock: true, Type: fs.LockWrite, Wait: true})
	}()
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		if err := <-done; !errors.Is(err, fs.KindUnavailable) {
			t.Errorf("a waiting call ended with %v", err)
		}
	}
}

// TestDroppedInvocationIsNotListed checks that another session, such as the dispatcher's, no longer
// sees an invocation once dropping it has been acknowledged.
func TestDroppedInvocationIsNotListed(t *testing.T) {
	n := openTest(t, t.TempDir(), nil)
	defer closeNode(t, n)
	m, dispatcher := openSession(t, n, "admin"), openSession(t, n, "functions")
	do := func(op fs.Op) uint64 {
		t.Helper()
		res, err := m.Propose(t.Context(), &fs.Tx{Time: 1, Ops: []fs.Op{op}}, fs.Committed)
		if err != nil {
			t.Fatal(err)
		}
		return res.Ops[0].ID
	}
	do(&fs.PutTrigger{Trigger: fs.Trigger{Name: "t", Version: "1"}, Source: []byte("x")})
	do(&fs.Enqueue{Trigger: "t"}) // it stays, so that a blocking call returns
	for range 100 {
		id := do(&fs.Enqueue{Trigger: "t"})
		do(&fs.Requeue{IDs: []fs.InvocationID{fs.InvocationID(id)}, Drop: true})
		for _, wait := range []bool{true, false} {
			if list, err := dispatcher.Waiting(t.Context(), "t", 0, 10, wait); err != nil || len(list) != 1 {
				t.Fatalf("with wait = %v, the queue has %d invocations, %v; want 1", wait, len(list), err)
			}
		}
	}
}

// TestQueuedInvocationIsListed checks that another session, such as the console's, sees an
// invocation as soon as queueing it has been acknowledged, which is before it is in the store.
func TestQueuedInvocationIsListed(t *testing.T) {
	for name, stage := range map[string]fs.Wait{"accepted": fs.Accepted, "committed": fs.Committed} {
		t.Run(name, func(t *testing.T) {
			n := openTest(t, t.TempDir(), nil)
			defer closeNode(t, n)
			writer, reader := openSession(t, n, "writer"), openSession(t, n, "admin")
			do := func(op fs.Op) {
				t.Helper()
				if _, err := writer.Propose(t.Context(), &fs.Tx{Time: 1, Ops: []fs.Op{op}}, stage); err != nil {
					t.Fatal(err)
				}
			}
			do(&fs.PutTrigger{Trigger: fs.Trigger{Name: "t", Version: "1"}, Source: []byte("x")})

			for queued := 1; queued <= 100; queued++ {
				do(&fs.Enqueue{Trigger: "t"})
				if list, err := reader.Waiting(t.Context(), "t", 0, 1000, false); err != nil || len(list) != queued {
					t.Fatalf("the queue has %d invocations, %v; want %d", len(list), err, queued)
				}
			}
		})
	}
}

func TestTxResentToNewLeaderWaitsForOldLeases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := memory(t, Options{})
		m := openSession(t, n, "writer")
		tx := createTx(t, m, fs.RootIno, "f")
		if _, err := m.Propose(t.Context(), tx, fs.Committed); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		n.leases.Lead([]fs.SessionInfo{{ID: 99, Name: fs.SessionMount.Name("box:/mnt")}}, began)
		if _, err := m.Propose(t.Context(), tx, fs.Committed); err != nil {
			t.Fatal(err)
		}
		if waited := time.Since(began); waited != fs.LeaseExpiry {
			t.Errorf("acknowledged after %v, and a mount may cache the old state for %v", waited, fs.LeaseExpiry)
		}
	})
}
