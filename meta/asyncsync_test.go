package meta

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/testkit"
)

// gate holds up a node's fsync while it is closed.
type gate struct {
	mu     sync.Mutex
	closed chan struct{} // nil while it is open
}

func (g *gate) pass() {
	g.mu.Lock()
	c := g.closed
	g.mu.Unlock()
	if c != nil {
		<-c
	}
}

func (g *gate) close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closed = make(chan struct{})
}

func (g *gate) open() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.closed != nil {
		close(g.closed)
		g.closed = nil
	}
}

// TestCommitWaitsForLeaderFsync lets a follower sync an entry before the leader does. No node may
// act on the entry until the leader has synced too, because a power loss at the leader would leave
// it on a minority.
func TestCommitWaitsForLeaderFsync(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, simulateCommitWaitsForLeaderFsync)
}

func simulateCommitWaitsForLeaderFsync(t *testing.T) {
	g := newGrid(t)
	nodes := []*gridNode{g.add("n1", false), g.add("n2", true), g.add("n3", true)}
	gates, disks := map[*gridNode]*gate{}, map[*gridNode]*disk.Mem{}
	for _, x := range nodes {
		gates[x], disks[x] = &gate{}, disk.NewMem()
		x.adjust = func(o *Options) { o.Dir, o.Disk, o.beforeSync = "", disks[x], gates[x].pass }
		x.start()
	}
	_, s := g.client()
	lead := g.leader(3)
	mustCreate(t, s, "before", fs.Committed)
	var others []*gridNode
	for _, x := range nodes {
		if x != lead {
			others = append(others, x)
		}
	}
	g.converged()

	// With one follower partitioned, the leader and the other follower are the quorum.
	others[0].partition(true)
	gates[lead].close()
	defer gates[lead].open()
	tx := createTx(t, s, fs.RootIno, "late")
	responded := make(chan error, 1)
	go func() {
		_, err := s.Propose(t.Context(), tx, fs.Committed)
		responded <- err
	}()
	has := func(x *gridNode) uint64 { return x.node.raft.Internals().WAL.Durable() }
	until(t, "the entry on the other node's disk", func() bool { return has(others[1]) > has(lead) })
	until(t, "raft to count it as committed", func() bool {
		_, commit := lead.node.log.Position()
		return commit > has(lead)
	})
	time.Sleep(300 * time.Millisecond) // more than raft's CommitTimeout
	select {
	case err := <-responded:
		t.Errorf("the Tx was acknowledged (%v) before the leader synced it", err)
	default:
	}
	for _, x := range []*gridNode{lead, others[1]} {
		if got := x.node.applied.Load(); got > has(lead) {
			t.Errorf("%s has applied entry %d, and the leader's disk ends with %d", x.name, got, has(lead))
		}
	}

	// The leader loses power, and with it everything that was not synced.
	crashed := disks[lead].Crashed(testkit.Rand(t))
	lead.partition(true)
	gates[lead].open()
	lead.stop()
	disks[lead] = crashed
	others[0].partition(false)
	lead.partition(false)
	lead.start()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Patience)
	defer cancel()
	select {
	case err := <-responded: // the next leader has the Tx, or the client replays it
		if err != nil {
			t.Error(err)
		}
	case <-ctx.Done():
		t.Fatal("no response")
	}
	g.leader(3)
	g.converged()
	if got := names(t, s); len(got) != 2 {
		t.Errorf("files %v", got)
	}
}

// A function must not tell a server of a change that a crash takes back. Sync covers the changes of
// its own session. Those of other sessions must stay out of its sight until they are durable.
func TestSpeculationWaitsForFsyncOfOtherSessions(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		x, fsync := newGrid(t).add("n1", false), new(gate)
		x.adjust = func(o *Options) { o.Dir, o.Disk, o.beforeSync = "", disk.NewMem(), fsync.pass }
		x.start()
		until(t, "the node to lead", x.node.Leads)
		writer, reader := openSession(t, x.node, "a"), openSession(t, x.node, "b")
		lookUp := func(s fs.Meta) error {
			_, err := s.Speculate(fs.SpeculateOptions{}).Lookup(t.Context(), fs.RootIno, "new")
			return err
		}
		tx := createTx(t, writer, fs.RootIno, "new")

		fsync.close()
		defer fsync.open()
		if _, err := writer.Propose(t.Context(), tx, fs.Accepted); err != nil {
			t.Fatal(err)
		}
		if err := lookUp(writer); err != nil {
			t.Errorf("the session does not see its own Tx: %v", err)
		}

		seen := make(chan error, 1)
		go func() { seen <- lookUp(reader) }()
		time.Sleep(time.Second)
		if len(seen) > 0 {
			t.Error("the other session has not waited for the fsync")
		}

		fsync.open()
		if err := <-seen; err != nil {
			t.Errorf("after the fsync: %v", err)
		}
	})
}
