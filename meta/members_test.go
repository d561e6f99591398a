package meta

import (
	"archive/tar"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// TestGrow grows a single node into three while it serves a client, and then fails the leader in
// several ways.
func TestGrow(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, simulateGrow)
}

func simulateGrow(t *testing.T) {
	g := newGrid(t)
	first := g.add("a-new-name", false)
	n := openTest(t, first.dir, nil) // a single node without a network
	m := openSession(t, n, "before")
	mustCreate(t, m, "old", fs.Committed)
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	first.start()
	second, third := g.add("n2", true), g.add("n3", true)
	_, s := g.client()
	want := []string{"old"}
	create := func(name string, wait fs.Wait) time.Duration {
		t.Helper()
		start := time.Now()
		mustCreate(t, s, name, wait)
		want = append(want, name)
		return time.Since(start)
	}
	create("one", fs.Committed)

	second.start()
	until(t, "the second node to be a non-voter", func() bool { return len(first.node.Members()) == 2 })
	g.converged()
	time.Sleep(500 * time.Millisecond) // more than Stable
	if m := g.leader(1); m != first {
		t.Errorf("%s leads alone", m.name)
	}
	third.start()
	if lead := g.leader(3); lead != first {
		t.Errorf("%s leads after growing", lead.name)
	}
	for _, m := range first.node.Members() {
		if m.Name == "meta" && m.Addr != first.addr {
			t.Errorf("the founder's address is still %s", m.Addr)
		}
	}
	create("three", fs.Committed)
	g.converged()

	for round, lose := range []string{"stopped", "cut off", "cut off", "stopped"} {
		lead := g.leader(3)
		for i := range 10 { // accepted by one leader, and perhaps lost with it
			create(fmt.Sprint("accepted", round, ".", i), fs.Accepted)
		}
		if lose == "stopped" {
			lead.stop()
		} else {
			lead.cutOff(true)
		}
		t.Logf("leader %s %s: the next commit took %v", lead.name, lose, create(fmt.Sprint("after", round), fs.Committed))
		if lose == "stopped" {
			lead.start()
		} else {
			lead.cutOff(false)
		}
		slices.Sort(want)
		if got := names(t, s); !slices.Equal(got, want) {
			t.Fatalf("files %v, want %v", got, want)
		}
	}
	g.leader(3)
	g.converged()
}

// TestNoDirectCommitAfterAddingVoter adds an unreachable voter. Even before that configuration is
// applied, no later entry may commit, because it is on only one of two disks.
func TestNoDirectCommitAfterAddingVoter(t *testing.T) {
	t.Parallel()
	_, trans := raft.NewInmemTransport("a")
	n := openTest(t, t.TempDir(), func(o *Options) { o.Name, o.Transport, o.Election = "a", trans, time.Second })
	defer n.Close()
	m := openSession(t, n, "w")
	before := createTx(t, m, fs.RootIno, "before")
	behind := createTx(t, m, fs.RootIno, "behind")
	n.storeMu.RLock() // nothing is applied from now on
	if _, err := m.Propose(t.Context(), before, fs.Committed); err != nil {
		t.Error(err) // it need only be in the log
	}
	log, added := n.raft.Internals(), make(chan error, 1)
	go func() {
		added <- log.Reconfigure(func() raft.IndexFuture { return log.Raft.AddVoter("b", "nowhere", 0, 0) })
	}()
	until(t, "the configuration is stored", func() bool { return len(n.Members()) == 2 })
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	if _, err := m.Propose(ctx, behind, fs.Committed); err == nil {
		t.Error("a Tx is committed that only one of two voters has")
	}
	n.storeMu.RUnlock()
	// Raft commits it with the old quorum, which is why raftlog checks the new one first.
	if err := <-added; err != nil {
		t.Error(err)
	}
}

// unpack extracts a gzipped tar archive.
func unpack(t *testing.T, archive, dir string) {
	t.Helper()
	f, err := os.Open(archive)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	z, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	for r := tar.NewReader(z); ; {
		h, err := r.Next()
		if err == io.EOF {
			return
		}
		name := filepath.Join(dir, h.Name)
		if err == nil && h.Typeflag == tar.TypeDir {
			err = os.MkdirAll(name, 0o700)
		} else if err == nil {
			var b []byte
			if b, err = io.ReadAll(r); err == nil {
				err = os.WriteFile(name, b, 0o600)
			}
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

// TestFirstRelease adds members to a node that was killed under the first release, with its whole
// log still to be executed.
func TestFirstRelease(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, simulateFirstRelease)
}

func simulateFirstRelease(t *testing.T) {
	g := newGrid(t)
	first, second, third := g.add("a-new-name", false), g.add("n2", true), g.add("n3", true)
	unpack(t, "testdata/release-7327b49.tar.gz", first.dir)
	first.start()
	if name := first.node.Name(); name != "meta" {
		t.Errorf("the node is called %s", name)
	}
	second.start()
	third.start()
	g.leader(3)
	for _, m := range first.node.Members() {
		if m.Name == "meta" && m.Addr != first.addr {
			t.Errorf("its address is %s, not %s", m.Addr, first.addr)
		}
	}
	first.stop()
	_, s := g.client()
	if list := names(t, s); len(list) < 49 {
		t.Errorf("%d files, 49 were committed", len(list))
	}
	first.start()
	g.leader(3)
	g.converged()
}

// TestReinstalledVoterJoinsAsNewMember has a voter lose its disk and return at the same address. It
// needs a new identity, because it has forgotten its log and its vote.
func TestReinstalledVoterJoinsAsNewMember(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, simulateReinstalledVoter)
}

func simulateReinstalledVoter(t *testing.T) {
	g := newGrid(t)
	first, second, third := g.add("n1", false), g.add("n2", true), g.add("n3", true)
	first.start()
	second.start()
	third.start()
	g.leader(3)
	_, s := g.client()
	mustCreate(t, s, "a", fs.Committed)
	third.stop()
	// Reinstalling takes time, in which the leader's pipeline to the old node fails. Raft v1.7.3
	// logs that failure with the peer's address, which it reads without its lock (pipelineSend), so
	// a change of the address at the same instant would be a data race inside raft.
	time.Sleep(time.Second)
	again := g.add("n4", true)
	g.mu.Lock()
	again.addr = third.addr
	g.mu.Unlock()
	again.start()
	until(t, "the new node votes in the place of the old one", func() bool {
		names := ""
		for _, m := range g.leader(3).node.Members() {
			if m.Voter {
				names += m.Name
			}
		}
		return names == "n1n2n4"
	})
	mustCreate(t, s, "b", fs.Committed)
	g.converged()
}

// TestMemberThatCannotApplyKeepsVoting simulates a member of an older release that cannot decode an
// entry. It keeps voting, and does not lead.
func TestMemberThatCannotApplyKeepsVoting(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, simulateMemberThatCannotApply)
}

func simulateMemberThatCannotApply(t *testing.T) {
	g := newGrid(t)
	nodes := []*gridNode{g.add("n1", false), g.add("n2", true), g.add("n3", true)}
	for _, x := range nodes {
		x.start()
	}
	_, s := g.client()
	lead := g.leader(3)
	others := slices.DeleteFunc(slices.Clone(nodes), func(x *gridNode) bool { return x == lead })
	old, other := others[0], others[1]
	old.raftLog().FailApply(errors.New("unknown operation"))
	mustCreate(t, s, "all", fs.Committed)
	other.stop()
	mustCreate(t, s, "with the vote of the old one", fs.Committed)
	other.start()
	until(t, "the other one is back", func() bool { return storeSum(t, lead.node) == storeSum(t, other.node) })
	lead.stop()
	mustCreate(t, s, "led by the other one", fs.Committed)
	if old.node.Leads() {
		t.Error("the stalled member leads")
	}
	if err := old.node.notLeading(); fs.KindOf(err) != fs.KindNotLeader {
		t.Errorf("the stalled member returns %v", err)
	}
	lead.start()
	old.stop()
	old.start() // as the newer release
	g.leader(3)
	g.converged()
	if got := names(t, s); len(got) != 3 {
		t.Errorf("files %v", got)
	}
}

// BenchmarkMembers creates files on a single node and on the leader of three, and reports the bytes
// of log per file.
func BenchmarkMembers(b *testing.B) {
	for _, members := range []int{1, 3} {
		for _, workers := range []int{1, 64} {
			b.Run(fmt.Sprintf("members=%d/workers=%d", members, workers), func(b *testing.B) {
				g := newGrid(b)
				for i := range members {
					g.add(fmt.Sprint("n", i+1), i > 0).start()
				}
				n := g.leader(members).node
				m := openSession(b, n, "bench")
				before := n.raft.Internals().BytesWritten
				b.ResetTimer()
				var next atomic.Int64
				var wg sync.WaitGroup
				for range workers {
					wg.Go(func() {
						for i := next.Add(1); i <= int64(b.N); i = next.Add(1) {
							if _, err := m.Propose(context.Background(),
								createTx(b, m, fs.RootIno, fmt.Sprintf("file %d", i)), fs.Committed); err != nil {
								b.Error(err)
								return
							}
						}
					})
				}
				wg.Wait()
				b.StopTimer()
				b.ReportMetric(float64(n.raft.Internals().BytesWritten-before)/float64(b.N), "log-B/op")
			})
		}
	}
}

// TestPromote recovers from losing the only voter of two nodes.
func TestPromote(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, simulatePromote)
}

func simulatePromote(t *testing.T) {
	g := newGrid(t)
	first, second := g.add("n1", false), g.add("n2", true)
	first.start()
	second.start()
	_, s := g.client()
	for i := range 50 {
		mustCreate(t, s, fmt.Sprint(i), fs.Committed)
	}
	g.converged()
	if err := Promote(Options{Dir: second.dir}); fs.KindOf(err) != fs.KindUnavailable {
		t.Errorf("promoting a node that runs: %v", err)
	}
	second.stop()
	first.stop()
	if err := Promote(Options{Dir: second.dir, Logger: testLogger()}); err != nil {
		t.Fatal(err)
	}
	second.start()
	third, fourth := g.add("n3", true), g.add("n4", true)
	third.start()
	fourth.start()
	if lead := g.leader(3); lead != second {
		t.Errorf("%s leads", lead.name)
	}
	mustCreate(t, s, "after", fs.Committed) // the session survives
	if got := names(t, s); len(got) != 51 {
		t.Errorf("%d files", len(got))
	}
	g.converged()
	if err := Promote(Options{Dir: t.TempDir()}); fs.KindOf(err) != fs.KindNotFound {
		t.Errorf("promoting nothing: %v", err)
	}
}

// TestUnreachableCandidate checks that a listed node that never responds gets no vote, and is not
// added over and over.
func TestUnreachableCandidate(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, simulateUnreachableCandidate)
}

func simulateUnreachableCandidate(t *testing.T) {
	g := newGrid(t)
	first, second, third := g.add("n1", false), g.add("n2", true), g.add("n3", true)
	first.start()
	second.start()
	g.mu.Lock()
	third.unreachable = false
	g.mu.Unlock()
	time.Sleep(2500 * time.Millisecond) // more than Away, and a hundred rounds of reconciling
	until(t, "both are members", func() bool { return len(first.node.Members()) >= 2 })
	g.leader(1)
	if last := first.node.raft.Internals().Raft.LastIndex(); last > 15 {
		t.Errorf("the log has %d entries", last)
	}
}

// BenchmarkMembersLookup reads from a single node and from the leader of three.
func BenchmarkMembersLookup(b *testing.B) {
	for _, members := range []int{1, 3} {
		for _, workers := range []int{1, 16} {
			b.Run(fmt.Sprintf("members=%d/workers=%d", members, workers), func(b *testing.B) {
				g := newGrid(b)
				for i := range members {
					g.add(fmt.Sprint("n", i+1), i > 0).start()
				}
				m := openSession(b, g.leader(members).node, "bench")
				if _, err := m.Propose(context.Background(), createTx(b, m, fs.RootIno, "file"), fs.Committed); err != nil {
					b.Fatal(err)
				}
				b.ResetTimer()
				var next atomic.Int64
				var wg sync.WaitGroup
				for range workers {
					wg.Go(func() {
						for next.Add(1) <= int64(b.N) {
							if _, err := m.Lookup(context.Background(), fs.RootIno, "file"); err != nil {
								b.Error(err)
								return
							}
						}
					})
				}
				wg.Wait()
				b.StopTimer()
			})
		}
	}
}

// TestEmptyPeerListRemovesNoMember checks that a leader ignores an empty list of candidates.
func TestEmptyPeerListRemovesNoMember(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, simulateEmptyPeerList)
}

func simulateEmptyPeerList(t *testing.T) {
	g := newGrid(t)
	nodes := []*gridNode{g.add("n1", false), g.add("n2", true), g.add("n3", true)}
	for _, x := range nodes {
		x.start()
	}
	lead := g.leader(3)
	g.mu.Lock()
	all := g.nodes
	g.nodes = nil // as on a node that has just started
	g.mu.Unlock()
	time.Sleep(3 * time.Second) // more than Away
	if got := len(lead.node.Members()); got != 3 {
		t.Errorf("%d members are left", got)
	}
	g.mu.Lock()
	g.nodes = all
	g.mu.Unlock()
	g.leader(3)
}

// TestAllAddressesChange restarts all nodes at new addresses at once, so that every address in
// raft's configuration is wrong.
func TestAllAddressesChange(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, simulateAllAddressesChange)
}

func simulateAllAddressesChange(t *testing.T) {
	g := newGrid(t)
	nodes := []*gridNode{g.add("n1", false), g.add("n2", true), g.add("n3", true)}
	for _, x := range nodes {
		x.start()
	}
	lead := g.leader(3)
	mustCreate(t, openSession(t, lead.node, "w"), "before", fs.Committed)
	for _, x := range nodes {
		x.stop()
	}
	g.mu.Lock()
	nodes[0].addr, nodes[1].addr, nodes[2].addr = nodes[1].addr, "10.0.1.2:7400", "10.0.1.3:7400"
	g.mu.Unlock()
	for _, x := range nodes {
		x.start()
	}
	until(t, "the configuration has the new addresses", func() bool {
		for _, m := range g.leader(3).node.Members() {
			if !slices.ContainsFunc(nodes, func(x *gridNode) bool { return x.name == m.Name && x.addr == m.Addr }) {
				return false
			}
		}
		return true
	})
	_, s := g.client()
	mustCreate(t, s, "after", fs.Committed)
	g.converged()
}

// TestFailoverWhenLeaderDiskHangs checks that the other voters take over from a leader whose disk
// hangs.
func TestFailoverWhenLeaderDiskHangs(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, simulateDiskHangs)
}

func simulateDiskHangs(t *testing.T) {
	g := newGrid(t)
	nodes := []*gridNode{g.add("n1", false), g.add("n2", true), g.add("n3", true)}
	var hangs [3]atomic.Pointer[chan struct{}]
	for i, x := range nodes {
		x.adjust = func(o *Options) {
			o.diskTimeout = 500 * time.Millisecond
			o.beforeSync = func() {
				if c := hangs[i].Load(); c != nil {
					<-*c
				}
			}
		}
		x.start()
	}
	_, s := g.client()
	for range 2 {
		lead := slices.Index(nodes, g.leader(3))
		disk := make(chan struct{})
		hangs[lead].Store(&disk)
		start := time.Now()
		mustCreate(t, s, fmt.Sprint("by another than ", start), fs.Committed)
		t.Logf("the next commit took %v", time.Since(start))
		if nodes[lead].node.Leads() {
			t.Error("the node whose disk hangs still leads")
		}
		hangs[lead].Store(nil)
		close(disk)
		g.leader(3)
		g.converged()
	}
	if got := names(t, s); len(got) != 2 {
		t.Errorf("files %v", got)
	}
}
