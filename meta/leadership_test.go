package meta

import (
	"context"
	"errors"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta/internal/raftlog"
	"github.com/wakefs/wakefs/meta/internal/statestore"
)

// TestRefusedEntryLeavesNoHole creates a directory while raft refuses entries, and a file in it
// after the transfer has timed out.
func TestRefusedEntryLeavesNoHole(t *testing.T) {
	t.Parallel()
	for name, transfer := range map[string]func(*gridNode){
		"HandOver":         func(x *gridNode) { go x.node.HandOver() },
		"directly in raft": func(x *gridNode) { x.raftLog().Raft.LeadershipTransfer() },
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				g, lead := steadyGrid(t, 3)
				_, s := g.client()
				dir, file := createTx(t, s, fs.RootIno, "dir"), createTx(t, s, 0, "file")
				mkdir := dir.Ops[0].(*fs.Create)
				mkdir.Mode, file.Ops[0].(*fs.Create).Parent = fs.ModeDir|0o755, mkdir.Ino
				g.converged()
				// Raft picks the first of the voters that are equally up to date.
				time.Sleep(time.Second)

				g.otherVoters(lead)[0].cutOff(true)
				transfer(lead)
				time.Sleep(100 * time.Millisecond)
				if _, err := s.Propose(t.Context(), dir, fs.Accepted); err != nil {
					t.Fatal(err)
				}
				time.Sleep(4 * time.Second)
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				if _, err := s.Propose(ctx, file, fs.Committed); err != nil {
					t.Fatal(err)
				}
				if got := names(t, s); !slices.Equal(got, []string{"dir"}) {
					t.Errorf("the root has %q", got)
				}
				g.checkStores()
			})
		})
	}
}

// TestElectedWhileTransferHangs covers raft refusing the first barrier of a term while a transfer
// from an earlier term is pending. Whichever node is elected, one must end up serving.
func TestElectedWhileTransferHangs(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		g, _ := steadyGrid(t, 3)
		for range 10 { // each round re-elects the former leader with probability 1/2
			time.Sleep(5 * time.Second)
			lead := g.leader(3)
			others, r := g.otherVoters(lead), lead.raftLog().Raft
			others[0].partition(true)
			r.LeadershipTransfer()
			time.Sleep(20 * time.Millisecond)
			g.net.Partition(lead.addr, others[1].addr, true)
			until(t, "the end of the term", func() bool { return r.State() != raft.Leader })
			g.net.Partition(lead.addr, others[1].addr, false)
			g.leader(3)
			others[0].partition(false)
		}
	})
}

func TestNonVoterConfirmsNoLeadership(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		g, lead := steadyGrid(t, 4)
		for _, x := range g.otherVoters(lead) {
			g.net.Partition(lead.addr, x.addr, true)
		}
		time.Sleep(2 * lead.raftLog().LeaseLength)
		if err := lead.node.leaderCheck.check(t.Context()); err == nil {
			t.Error("the leader serves a read although no other voter has responded")
		}
	})
}

// TestReplicationAloneConfirmsLeadership sends heartbeats to outdated addresses while the
// connections for entries stay open. The leader must still serve reads, because it learns the right
// addresses only by reading.
func TestReplicationAloneConfirmsLeadership(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		g, lead := steadyGrid(t, 3)
		g.createSome(t, 3, "f", 1)
		time.Sleep(time.Second)
		others := g.otherVoters(lead)
		g.mu.Lock()
		for _, x := range others {
			x.addr = "outdated:" + x.name
		}
		g.mu.Unlock()
		time.Sleep(3 * time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		defer context.AfterFunc(ctx, lead.node.stop)() // or the check never ends
		if err := lead.node.leaderCheck.check(ctx); err != nil {
			t.Error(err)
		}
	})
}

// TestApplySkipsEntriesBehindHole also reopens the store between any two entries.
func TestApplySkipsEntriesBehindHole(t *testing.T) {
	n := newNode(Options{}.withDefaults(), statestore.NewMem())
	for i, c := range []struct {
		term, number uint64
		applied      bool
	}{
		{2, 7, true}, // a store from an older release does not record the previous entry
		{2, 8, true},
		{2, 10, false},
		{2, 11, false},
		{3, 2, false},
		{4, 1, true},
		{4, 2, true},
		{4, 1, true}, // older releases may serve a term twice
	} {
		key := []byte{'n', byte(i)}
		e := newEntry(c.term, c.number)
		e.txs = []accepted{{delta: statestore.NewMem().Begin()}}
		e.txs[0].delta.Set(key, []byte("x"))
		e.encode()
		if err := n.apply([]raftlog.Entry{{Index: uint64(i + 1), Term: c.term, Data: e.data}}); err != nil {
			t.Fatal(err)
		}
		if _, applied, _ := n.store.Get(key); applied != c.applied {
			t.Errorf("entry %d of term %d is applied: %v", c.number, c.term, applied)
		}
		n.lastEntry = entryID{}
		if err := n.loadPosition(); err != nil {
			t.Fatal(err)
		}
	}
}

// TestNewMemberStartsFromSnapshot also sends the first entry twice, as a leader does that has
// missed the response.
func TestNewMemberStartsFromSnapshot(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		g, lead := steadyGrid(t, 2)
		member := g.nodes[1]
		_, s := g.client()
		mustCreate(t, s, "f", fs.Committed)
		g.converged()
		if n := member.node.stats.restored.Load(); n == 0 {
			t.Fatal("the new member has replayed the log")
		}

		leader, snapshot := lead.raftLog(), member.raftLog().SnapshotIndex
		var last, next raft.Log
		if err := errors.Join(leader.WAL.GetLog(snapshot, &last), leader.WAL.GetLog(snapshot+1, &next)); err != nil {
			t.Fatal(err)
		}
		if next.Data[0] != entryFormat {
			t.Error("the new member is sent Txs to execute")
		}
		for term, want := range map[uint64]bool{last.Term: true, last.Term + 1: false} {
			var a raft.AppendEntriesResponse
			err := leader.Transport.AppendEntries("n2", raft.ServerAddress(member.addr), &raft.AppendEntriesRequest{
				RPCHeader: raft.RPCHeader{
					ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("n1"), Addr: []byte(lead.addr),
				},
				Term: leader.Raft.CurrentTerm(), PrevLogEntry: snapshot, PrevLogTerm: term, Entries: []*raft.Log{&next},
			}, &a)
			if err != nil || a.Success != want {
				t.Errorf("an entry after one of term %d is taken: %v, %v", term, a.Success, err)
			}
		}
	})
}

// TestTermIsForgottenBeforeServing: the background work may run as soon as the node serves, and
// must not act on what it knew in an earlier term.
func TestTermIsForgottenBeforeServing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHistoryNode(t, time.Minute)
		h.run(time.Second, 0)
		if h.placer.Status(1).Capacity == 0 {
			t.Fatal("the disk has not reported")
		}
		h.resign(raftlog.ErrLeaderChanged)
		h.invocations.mu.Lock() // stops lead right after it has begun to serve
		led := make(chan error, 1)
		go func() { led <- h.lead(h.proposer.term) }()
		for !h.Leads() && len(led) == 0 {
			runtime.Gosched()
		}
		if st := h.placer.Status(1); st.Capacity != 0 {
			t.Errorf("the node serves with a report from its last term: %+v", st)
		}
		h.invocations.mu.Unlock()
		h.must(<-led)
	})
}
