package meta

import (
	"fmt"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// withFiles starts history on a new cluster, and creates empty files named by numbers.
func withFiles(t *testing.T, nodes, files int) *cluster {
	c := newCluster(t, nodes, nil)
	if _, err := c.leader().proposeOne(t.Context(), &fs.SetHistory{Mode: fs.HistoryOn}, fs.Committed); err != nil {
		t.Fatal(err)
	}
	m := openSession(t, c.leader(), "files")
	for i := range files {
		mustCreate(t, m, fmt.Sprint(i), fs.Committed)
	}
	return c
}

// TestUndoAcrossFailover cuts off the leader in the middle of an undo. The run must not claim what
// was lost, and a repetition at the new leader completes it.
func TestUndoAcrossFailover(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		const files = 10
		c := withFiles(t, 3, files)
		for i := range files {
			op := &fs.Unlink{Parent: fs.RootIno, Name: fmt.Sprint(i)}
			if _, err := c.leader().proposeOne(t.Context(), op, fs.Committed); err != nil {
				t.Fatal(err)
			}
		}
		lead, q := c.leader(), UndoRequest{Path: "/"}
		_, err := lead.Undo(t.Context(), q, false, func(p UndoProgress, _ *UndoOutcome) error {
			for i := range c.peers {
				if c.node(i) == lead && p.Undone == files/2 {
					time.Sleep(time.Second) // the first half is committed
					c.isolate(i, true)
				}
			}
			return nil
		})
		if err == nil {
			t.Fatal("an undo that was lost has succeeded")
		}
		p, err := c.leader().Undo(t.Context(), q, false, func(UndoProgress, *UndoOutcome) error { return nil })
		if want := (UndoProgress{Total: files / 2, Undone: files / 2, Already: files / 2}); err != nil || p != want {
			t.Fatalf("repeated: %+v, %v; want %+v", p, err, want)
		}
		if got := names(t, openSession(t, c.leader(), "reader")); len(got) != files {
			t.Errorf("the files are %v", got)
		}
	})
}

// TestLeaderFinishesQuotaCount leaves a quota as a crash would, with and without its snapshot.
func TestLeaderFinishesQuotaCount(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		c := withFiles(t, 1, 3)
		for _, released := range []bool{false, true} {
			res, err := c.leader().proposeOne(t.Context(), &fs.SetQuota{Dir: fs.RootIno, MaxFiles: 9}, fs.Committed)
			if err == nil && released {
				_, err = c.leader().proposeOne(t.Context(), &fs.Release{Hold: fs.TxNum(res.ID)}, fs.Committed)
			}
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(61 * time.Second)
			list, err := c.leader().Quotas(t.Context(), "/")
			want := Quota{fs.Quota{Dir: fs.RootIno, MaxFiles: 9, Files: 3}, "/"}
			if err != nil || len(list) != 1 || list[0] != want {
				t.Fatalf("released %t: %+v, %v; want %+v", released, list, err, want)
			}
			if err := c.leader().SetQuota(t.Context(), fs.SetQuota{Dir: fs.RootIno, Remove: true}); err != nil {
				t.Fatal(err)
			}
		}
	})
}

// BenchmarkUndo takes back calls that each wrote 4 KiB and removed their input.
func BenchmarkUndo(b *testing.B) {
	n := openTest(b, b.TempDir(), nil)
	defer n.Close()
	m := openSession(b, n, "bench")
	do := func(ops ...fs.Op) uint64 {
		res, err := m.Propose(b.Context(), &fs.Tx{Ops: ops}, fs.Accepted)
		if err != nil {
			b.Fatal(err)
		}
		return res.Ops[0].ID
	}
	write := func(name string) []fs.Op {
		create := createTx(b, m, fs.RootIno, name).Ops[0].(*fs.Create)
		return []fs.Op{create, &fs.Commit{Ino: create.Ino, Extents: []fs.Extent{{Len: 4096, Inline: make([]byte, 4096)}}}}
	}
	do(&fs.SetHistory{Mode: fs.HistoryOn})
	do(&fs.PutTrigger{Trigger: fs.Trigger{Name: "f", Version: "v1"}, Source: []byte("x")})
	for i := range b.N {
		in := fmt.Sprint("in", i)
		do(write(in)...)
		id := do(&fs.Enqueue{Trigger: "f", Event: fs.Event{Type: fs.EventArrive, Path: "/" + in}})
		do(append(write(fmt.Sprint("out", i)), &fs.Unlink{Parent: fs.RootIno, Name: in}, &fs.Ack{ID: fs.InvocationID(id)})...)
	}
	b.ResetTimer()
	p, err := n.Undo(b.Context(), UndoRequest{Trigger: "f", Version: "v1"}, false,
		func(UndoProgress, *UndoOutcome) error { return nil })
	b.StopTimer()
	if err != nil || p.Undone != uint64(b.N) {
		b.Fatalf("%+v, %v", p, err)
	}
}
