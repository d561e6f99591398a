package meta

import (
	"errors"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// These tests check what a mount has been told against what the next leader knows.

func (c *cluster) isolateNode(n *Node) {
	for i := range c.peers {
		if c.node(i) == n {
			c.isolate(i, true)
		}
	}
}

func TestMountIsToldOnlyWhatIsCommitted(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		c := newCluster(t, 3, nil)
		lead := c.leader()
		m := openSession(t, lead, fs.SessionMount.Name("a"))
		res, err := m.Propose(t.Context(), createTx(t, m, fs.RootIno, "first"), fs.Accepted)
		if err != nil || !res.Committed {
			t.Fatalf("%+v, %v", res, err)
		}
		c.isolateNode(lead)
		mustCreate(t, m, "queued", fs.Queued)
		_, err = m.Propose(t.Context(), createTx(t, m, fs.RootIno, "claimed"), fs.Accepted)
		if fs.KindOf(err) != fs.KindUnavailable {
			t.Errorf("a change at a leader without a quorum: %v", err)
		}
	})
}

// appendLine returns the Tx of a call that appends a line to a file at the size that it has read.
func appendLine(t *testing.T, m fs.Meta, file fs.Ino, line string) *fs.Tx {
	t.Helper()
	ctx, s := t.Context(), m.Speculate(fs.SpeculateOptions{Chain: []string{"f"}, Time: 1})
	a, err := s.GetAttr(ctx, file)
	if err != nil {
		t.Fatal(err)
	}

	end := fs.Extent{Off: a.Size, Len: int64(len(line)), Inline: []byte(line)}
	write := &fs.Commit{Ino: file, MinSize: end.End(), Extents: []fs.Extent{end}}
	_, err = s.Propose(ctx, &fs.Tx{Ops: []fs.Op{write}}, fs.Accepted)
	tx := s.Tx()
	if err := errors.Join(err, s.Close(ctx)); err != nil {
		t.Fatal(err)
	}
	return tx
}

// TestCallThatHasReadLostChange lets a call read a version that only an isolated leader has
// accepted. Under the next leader, another content gets the same version.
func TestCallThatHasReadLostChange(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		ctx := t.Context()
		propose := func(m fs.Meta, tx *fs.Tx, wait fs.Wait) {
			t.Helper()
			if _, err := m.Propose(ctx, tx, wait); err != nil {
				t.Fatal(err)
			}
		}

		c := newCluster(t, 3, nil)
		lead := c.leader()
		m := openSession(t, lead, "functions")
		create := createTx(t, m, fs.RootIno, "ledger")
		file := create.Ops[0].(*fs.Create).Ino
		propose(m, create, fs.Committed)
		committed := appendLine(t, m, file, "first\n")
		propose(m, committed, fs.Committed)

		// No virtual time passes here, so the entry still waits for its batch delay.
		lost := appendLine(t, m, file, "lost\n")
		propose(m, lost, fs.Accepted)
		dependent := appendLine(t, m, file, "dependent\n")
		c.isolateNode(lead)
		if err := m.Sync(ctx); fs.KindOf(err) != fs.KindUnavailable {
			t.Fatalf("Sync at the isolated leader: %v", err)
		}

		other := openSession(t, c.leader(), "other")
		propose(other, appendLine(t, other, file, "a longer line\n"), fs.Committed)

		m, err := c.leader().Attach(ctx, m.Session())
		if err != nil {
			t.Fatal(err)
		}
		propose(m, committed, fs.Committed) // its replay still gets the earlier result
		for _, tx := range []*fs.Tx{lost, dependent} {
			if _, err := m.Propose(ctx, tx, fs.Committed); fs.KindOf(err) != fs.KindConflict {
				t.Errorf("the Tx that appends %q: %v, want a conflict", tx.Ops[0].(*fs.Commit).Extents[0].Inline, err)
			}
		}
		propose(m, appendLine(t, m, file, "repeated\n"), fs.Committed)

		_, extents, err := other.Extents(ctx, file, 0, fs.MaxSize)
		var content []byte
		for _, e := range extents {
			content = append(content, e.Inline...)
		}
		if want := "first\na longer line\nrepeated\n"; string(content) != want || err != nil {
			t.Errorf("the file has %q, want %q: %v", content, want, err)
		}
	})
}

func TestLockOfMountThatStallsWithItsLeader(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		const ttl = 30 * time.Second
		ctx := t.Context()
		c := newCluster(t, 3, func(o *Options) { o.SessionTTL = ttl })
		lead := c.leader()
		holder := openSession(t, lead, fs.SessionMount.Name("holder"))
		create := createTx(t, holder, fs.RootIno, "file")
		l := fs.Lock{Ino: create.Ops[0].(*fs.Create).Ino, Flock: true, Type: fs.LockWrite}
		create.Ops = append(create.Ops, &fs.Commit{Ino: l.Ino, MinSize: 1})
		_, err := holder.Propose(ctx, create, fs.Accepted)
		if err := errors.Join(err, holder.Lock(ctx, l)); err != nil {
			t.Fatal(err)
		}
		c.isolateNode(lead)
		stalled := time.Now()
		time.Sleep(ttl / 2)

		other := openSession(t, c.leader(), "other")
		err = other.Lock(ctx, fs.Lock{Ino: fs.RootIno, Type: fs.LockWrite})
		if took := time.Since(stalled); err != nil || took >= ttl {
			t.Errorf("a lock on another file, after %v: %v", took, err)
		}
		err = other.Lock(ctx, l)
		if took := time.Since(stalled); err != nil || took < ttl {
			t.Errorf("the held lock, after %v: %v", took, err)
		}
		holder, err = c.leader().Attach(ctx, holder.Session())
		if err != nil {
			t.Fatal(err)
		}
		if _, err := holder.Propose(ctx, create, fs.Accepted); err != nil {
			t.Errorf("the replay of a write from before the loss: %v", err)
		}
		truncate := &fs.Tx{Ops: []fs.Op{&fs.SetAttr{Ino: l.Ino, Set: fs.SetSize}}}
		if _, err := holder.Propose(ctx, truncate, fs.Accepted); !errors.Is(err, fs.KindLockLost) {
			t.Errorf("a truncation after it: %v", err)
		}
	})
}

// TestMountFindsNextLeaderAtOnce checks that its probe does not wait for the locks to be reclaimed.
func TestMountFindsNextLeaderAtOnce(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		g, lead := steadyGrid(t, 3)
		service, plain := g.client()
		if err := plain.Close(t.Context()); err != nil { // the probe could use that session
			t.Fatal(err)
		}
		m := openSession(t, service, fs.SessionMount.Name("remote"))
		mustCreate(t, m, "before", fs.Accepted)
		lead.cutOff(true)
		began := time.Now()
		mustCreate(t, m, "after", fs.Accepted)
		if took := time.Since(began); took > 20*time.Second {
			t.Errorf("the failover took %v", took)
		}
	})
}

// TestOpenFilesAtNextLeader checks that the records survive a term, unless its leader was of a
// release that ignores closes.
func TestOpenFilesAtNextLeader(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for _, maintained := range []bool{true, false} {
		testkit.Simulate(t, func(t *testing.T) {
			c := newCluster(t, 3, nil)
			lead := c.leader()
			m := openSession(t, lead, fs.SessionMount.Name("a"))
			create := createTx(t, m, fs.RootIno, "file")
			create.Use = fs.UseWrite
			ino := create.Ops[0].(*fs.Create).Ino
			if !maintained {
				term, err := m.Note(t.Context(), termNote)
				if err != nil {
					t.Fatal(err)
				}
				create.Ops = []fs.Op{&fs.PutNote{Name: termNote, Old: term, Value: encodeTerm(0)}, create.Ops[0]}
			}
			if _, err := m.Propose(t.Context(), create, fs.Accepted); err != nil {
				t.Fatal(err)
			}
			c.isolateNode(lead)
			time.Sleep(15 * time.Second)
			if writing, err := c.leader().Writing(ino); err != nil || writing != maintained {
				t.Errorf("maintained %v: open for writing: %v, %v", maintained, writing, err)
			}
		})
	}
}
