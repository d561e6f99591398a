package meta

import (
	"fmt"
	"runtime"
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/wal"
)

const tableSize = 64 * 16000

func mustPropose(t *testing.T, m fs.Meta, ops ...fs.Op) fs.Result {
	t.Helper()
	res, err := m.Propose(t.Context(), &fs.Tx{Ops: ops}, fs.Committed)
	if err != nil {
		t.Fatal(err)
	}
	return res
}

// inlineTable creates a file whose tableSize bytes are all in the metadata.
func inlineTable(t *testing.T, m fs.Meta) fs.Ino {
	ino := mustPropose(t, m, createTx(t, m, fs.RootIno, "table").Ops...).Ops[0].Attr.Ino
	for off := int64(0); off < tableSize; off += 16000 {
		mustPropose(t, m, &fs.Commit{Ino: ino, Extents: []fs.Extent{{Off: off, Len: 16000, Inline: make([]byte, 16000)}}})
	}
	return ino
}

// copies returns a small Tx with large changes.
func copies(t *testing.T, m fs.Meta, table fs.Ino, prefix string, count int) *fs.Tx {
	tx := &fs.Tx{}
	for i := range count {
		create := createTx(t, m, fs.RootIno, fmt.Sprint(prefix, i)).Ops[0].(*fs.Create)
		tx.Ops = append(tx.Ops, create, &fs.Clone{Src: table, Dst: create.Ino, Len: tableSize})
	}
	return tx
}

// TestTooLargeTxIsRefused proposes Txs on both sides of each limit.
func TestTooLargeTxIsRefused(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	smallLog := func(o *Options) { o.maxTxBytes = 6 << 20 }
	smallMemory := func(o *Options) { o.TxMemory = 24 << 20 }
	for name, c := range map[string]struct {
		nodes  int
		limit  func(*Options)
		onlyOn string // a node that does not lead
	}{
		"log of a cluster":     {3, smallLog, ""},
		"log of one node":      {1, smallLog, ""},
		"memory of one node":   {1, smallMemory, ""},
		"memory of a follower": {2, smallMemory, "n2"},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				g := newGrid(t)
				for i := range c.nodes {
					x := g.add(fmt.Sprint("n", i+1), i > 0)
					if c.onlyOn == "" || c.onlyOn == x.name {
						x.adjust = c.limit
					}
					x.start()
				}
				n := g.nodes[0].node
				until(t, "all nodes to be members", func() bool { return n.Leads() && len(n.Members()) == c.nodes })
				until(t, "a heartbeat", func() bool { return c.onlyOn == "" || n.log.LeastTxMemory() > 0 })
				m := openSession(t, n, "test")
				table := inlineTable(t, m)

				_, err := m.Propose(t.Context(), copies(t, m, table, "large", 8), fs.Committed)
				if fs.KindOf(err) != fs.KindTooBig {
					t.Fatalf("eight copies: %v", err)
				}
				mustPropose(t, m, copies(t, m, table, "small", 5).Ops...)
				g.converged()
				if all := names(t, m); slices.Contains(all, "large0") || !slices.Contains(all, "small4") {
					t.Errorf("the files are %q", all)
				}
			})
		})
	}
}

// TestLargeTxsWaitForEachOther proposes Txs of which only one at a time fits into memory.
func TestLargeTxsWaitForEachOther(t *testing.T) {
	t.Parallel()
	n := openTest(t, t.TempDir(), func(o *Options) { o.TxMemory = 24 << 20 })
	defer n.Close()
	m := openSession(t, n, "test")
	table := inlineTable(t, m)

	for _, prefix := range []string{"a", "b", "c"} {
		if _, err := m.Propose(t.Context(), copies(t, m, table, prefix, 5), fs.Accepted); err != nil {
			t.Fatal(err)
		}
	}
	if all := names(t, m); len(all) != 16 {
		t.Errorf("the files are %q", all)
	}
}

// TestRefusalStopsEarly checks that a Tx does not take the memory for which it is refused.
func TestRefusalStopsEarly(t *testing.T) {
	n := openTest(t, t.TempDir(), func(o *Options) { o.TxMemory = 24 << 20 })
	defer n.Close()
	m := openSession(t, n, "test")
	tx := copies(t, m, inlineTable(t, m), "copy", 1000)

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := m.Propose(t.Context(), tx, fs.Committed)
	runtime.ReadMemStats(&after)
	if taken := after.TotalAlloc - before.TotalAlloc; fs.KindOf(err) != fs.KindTooBig || taken > 100*tableSize {
		t.Errorf("1,000 copies allocate %d bytes: %v", taken, err)
	}
}

// TestSpeculationsShareMemory lets the transactions of calls grow beside each other.
func TestSpeculationsShareMemory(t *testing.T) {
	t.Parallel()
	n := openTest(t, t.TempDir(), func(o *Options) { o.TxMemory = 24 << 20 })
	defer n.Close()
	m, other := openSession(t, n, "test"), openSession(t, n, "other")
	table := inlineTable(t, m)
	calls := fs.InvocationID(0)
	grow := func(m fs.Meta, count int, want fs.Kind) fs.Speculation {
		t.Helper()
		calls++
		s := m.Speculate(fs.SpeculateOptions{Chain: []string{"f"}, Call: calls})
		for _, op := range copies(t, m, table, fmt.Sprint(calls, "-"), count).Ops {
			// A careless function ignores errors too.
			_, _ = s.Propose(t.Context(), &fs.Tx{Ops: []fs.Op{op}}, fs.Accepted)
		}
		if err := s.TxErr(); fs.KindOf(err) != want {
			t.Fatalf("call %d with %d copies: %v; want %v", calls, count, err, want)
		}
		if want == fs.KindLast {
			return s
		}
		if _, err := m.Propose(t.Context(), s.Tx(), fs.Committed); fs.KindOf(err) != fs.KindConflict {
			t.Fatalf("the commit of a refused call: %v", err)
		}
		return s
	}

	grow(m, 8, fs.KindBudget)
	first := grow(m, 5, fs.KindLast)
	grow(m, 3, fs.KindWouldBlock)
	if err := first.Close(t.Context()); err != nil {
		t.Fatal(err)
	}

	grow(other, 5, fs.KindLast)
	if err := n.suspendSession(t.Context(), n.sessions.get(other.Session())); err != nil {
		t.Fatal(err)
	}
	if _, err := m.Propose(t.Context(), grow(m, 3, fs.KindLast).Tx(), fs.Committed); err != nil {
		t.Fatal(err)
	}
	if all := names(t, m); len(all) != 4 {
		t.Errorf("the files are %q", all)
	}
}

func TestEncodedSize(t *testing.T) {
	rng := testkit.Rand(t)
	changes := kv.NewOverlay(kv.NewMem())
	for range 1000 {
		if key := fmt.Append(nil, rng.IntN(5000)); rng.IntN(4) == 0 {
			changes.Delete(key)
		} else {
			changes.Set(key, make([]byte, rng.IntN(300)))
		}
	}
	if size, want := encodedSize(changes), len(appendChanges(nil, changes)); size != want {
		t.Errorf("the size is %d, want %d", size, want)
	}
}

// TestTooLargeEntryIsNoDiskFailure passes the log an entry that the leader should have refused.
func TestTooLargeEntryIsNoDiskFailure(t *testing.T) {
	t.Parallel()
	n := openTest(t, t.TempDir(), nil)
	defer n.Close()
	if err := n.Drain(t.Context()); err != nil {
		t.Fatal(err)
	}

	before, _ := n.log.Position()
	n.log.Append(make([]byte, wal.MaxRecord+1))
	until(t, "the next term", func() bool {
		term, _ := n.log.Position()
		return n.Stopped() != nil || term > before && n.Leads()
	})
	if err := n.Stopped(); err != nil {
		t.Fatal(err)
	}
}
