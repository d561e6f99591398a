package meta

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// cluster is a set of voters in this process, connected by in-memory transports.
type cluster struct {
	t      *testing.T
	peers  []Peer
	dirs   []string
	adjust func(*Options)

	mu    sync.Mutex
	nodes []*Node // nil while it is down
	trans []*raft.InmemTransport
	cut   []bool
}

func newCluster(t *testing.T, n int, adjust func(*Options)) *cluster {
	c := &cluster{
		t: t, adjust: adjust, nodes: make([]*Node, n), trans: make([]*raft.InmemTransport, n), cut: make([]bool, n),
	}
	for i := range n {
		name := fmt.Sprintf("n%d", i)
		c.peers = append(c.peers, Peer{Name: name, Addr: name})
		c.dirs = append(c.dirs, t.TempDir())
	}
	for i := range n {
		c.start(i)
	}
	t.Cleanup(func() {
		for i := range c.nodes {
			c.stop(i)
		}
	})
	return c
}

func (c *cluster) start(i int) {
	c.t.Helper()
	o := Options{Dir: c.dirs[i], Name: c.peers[i].Name, Addr: c.peers[i].Addr, Bootstrap: c.peers,
		Election: 200 * time.Millisecond, Logger: testLogger(), FixedPlacement: true, SessionTTL: time.Hour}
	if c.adjust != nil {
		c.adjust(&o)
	}
	_, trans := raft.NewInmemTransportWithTimeout(raft.ServerAddress(o.Addr), 500*time.Millisecond)
	o.Transport = trans
	n, err := Open(o)
	if err != nil {
		c.t.Fatal(err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.nodes[i], c.trans[i] = n, trans
	c.connectLocked()
}

// connectLocked connects all nodes that are up and not isolated.
func (c *cluster) connectLocked() {
	for i, a := range c.trans {
		for k, b := range c.trans {
			if a == nil || b == nil || i == k {
				continue
			}
			if c.cut[i] || c.cut[k] {
				a.Disconnect(b.LocalAddr())
			} else {
				a.Connect(b.LocalAddr(), b)
			}
		}
	}
}

func (c *cluster) isolate(i int, cut bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.cut[i] = cut
	c.connectLocked()
}

func (c *cluster) stop(i int) {
	c.mu.Lock()
	n := c.nodes[i]
	c.nodes[i], c.trans[i] = nil, nil
	c.mu.Unlock()
	if n == nil {
		return
	}
	if err := n.Close(); err != nil {
		c.t.Error(err)
	}
}

func (c *cluster) node(i int) *Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nodes[i%len(c.nodes)]
}

// leader waits for a node that leads and can commit.
func (c *cluster) leader() *Node {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	for ctx.Err() == nil {
		for i := range c.nodes {
			if n := c.node(i); n != nil && n.Leads() && n.leaderCheck.check(ctx) == nil {
				return n
			}
		}
		time.Sleep(5 * time.Millisecond)
	}
	c.t.Fatal("no leader after three minutes")
	return nil
}

// converge waits until all nodes that are up have the same state. The leader reuses its validation,
// while the others store the changes.
func (c *cluster) converge() {
	c.t.Helper()
	deadline := time.Now().Add(3 * time.Minute)
	for {
		sums := map[uint32]int{}
		for i := range c.nodes {
			if n := c.node(i); n != nil {
				sums[storeSum(c.t, n)]++
			}
		}
		if len(sums) == 1 {
			return
		}
		if time.Now().After(deadline) {
			for i := range c.nodes {
				if n := c.node(i); n != nil {
					term, commit := n.log.Position()
					name, _ := n.log.Leader()
					c.t.Logf("n%d: applied %d, committed %d, term %d, leads %v, leader %q, failed %v, state %x",
						i, n.applied.Load(), commit, term, n.Leads(), name, n.failure.Load(), storeSum(c.t, n))
				}
			}
			c.t.Fatalf("the nodes have different states: %v", sums)
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// storeSum returns a checksum of all keys and values, including the applied index. A leader
// acknowledges before it applies, so it is drained first. Otherwise stores that all lack the last
// Tx would count as converged.
func storeSum(t testing.TB, n *Node) uint32 {
	t.Helper()
	_ = n.proposer.drain(t.Context()) // fails on a node that does not lead
	_, sum, err := n.Digest()
	if err != nil {
		t.Fatal(err)
	}
	return sum
}

// client behaves like a remote client: it finds the leader, and replays a Tx until it gets a
// response.
type client struct {
	c  *cluster
	id fs.SessionID
	// seq is the number of the last Tx. The client assigns them itself.
	seq fs.Seq
}

func (c *cluster) client(name string) *client {
	c.t.Helper()
	for range 100 {
		m, err := c.leader().OpenSession(context.Background(), name)
		if err == nil {
			return &client{c: c, id: m.Session()}
		}
	}
	c.t.Fatal("no session")
	return nil
}

// do calls f with one node's service after another, until one responds.
func (k *client) do(ctx context.Context, f func(ctx context.Context, m fs.Meta) error) error {
	for i := 0; ctx.Err() == nil; i++ {
		n := k.c.node(i)
		if n == nil || !n.Leads() {
			time.Sleep(time.Millisecond)
			continue
		}
		try, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
		m, err := n.Attach(try, k.id)
		if err == nil {
			err = f(try, m)
		}
		cancel()
		if err == nil {
			return nil
		}
		switch fs.KindOf(err) {
		case fs.KindUnavailable, fs.KindNotLeader, fs.KindTimeout, fs.KindCanceled:
		default:
			return err
		}
	}
	return ctx.Err()
}

func (k *client) propose(ctx context.Context, ops ...fs.Op) (res fs.Result, err error) {
	k.seq++
	tx := fs.Tx{Seq: k.seq, Time: 1, Ops: ops}
	err = k.do(ctx, func(ctx context.Context, m fs.Meta) (err error) {
		t := tx
		res, err = m.Propose(ctx, &t, fs.Committed)
		return err
	})
	return res, err
}

// injectFaults isolates or restarts nodes, while clients count their operations in completed. Every
// other fault hits the leader.
func (c *cluster) injectFaults(rng *rand.Rand, faults int, completed *atomic.Int64) {
	for fault := range faults {
		progress(c.t, completed)
		i := rng.IntN(len(c.peers))
		if fault%2 == 0 {
			name := c.leader().opts.Name
			i = slices.IndexFunc(c.peers, func(p Peer) bool { return p.Name == name })
		}
		switch rng.IntN(3) {
		case 0:
			c.stop(i)
			time.Sleep(time.Duration(rng.IntN(400)) * time.Millisecond)
			c.start(i)
		default:
			c.isolate(i, true)
			time.Sleep(time.Duration(100+rng.IntN(500)) * time.Millisecond)
			c.isolate(i, false)
		}
	}
	progress(c.t, completed)
}

// TestExactlyOnceAcrossFailovers creates files while the leader changes. Each Tx is applied exactly
// once, however often it is replayed.
func TestExactlyOnceAcrossFailovers(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	rng := testkit.Rand(t)
	c := newCluster(t, 3, nil)
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Minute)
	defer cancel()
	running, stop := context.WithCancel(ctx)
	defer stop()
	k := c.client("w")
	res, err := k.propose(ctx, &fs.Alloc{Inos: 1 << 16, Stripes: 1})
	if err != nil {
		t.Fatal(err)
	}
	first := res.Ops[0].ID
	var completed atomic.Int64
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ; running.Err() == nil; completed.Add(1) {
			made := completed.Load()
			time.Sleep(time.Millisecond)
			op := &fs.Create{
				Parent: fs.RootIno, Name: fmt.Sprint(made), Ino: fs.Ino(first + uint64(made)),
				Mode: fs.ModeRegular | 0o644,
			}
			if _, err := k.propose(ctx, op); err != nil {
				t.Errorf("file %d: %v", made, err) // KindExists: it was applied twice
				return
			}
		}
	}()
	c.injectFaults(rng, 4, &completed)
	stop()
	<-done
	made := int(completed.Load())
	t.Logf("%d files", made)
	var list []fs.Dirent
	err = k.do(ctx, func(ctx context.Context, m fs.Meta) (err error) {
		list, err = m.ReadDir(ctx, fs.RootIno, "", 1<<20)
		return err
	})
	if err != nil || len(list) != made {
		t.Errorf("%d files of %d, %v", len(list), made, err)
	}
	c.converge()
	checkState(t, c.leader())
}

// TestSnapshotInstall adds a node after the start of the log has been compacted.
func TestSnapshotInstall(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, func(o *Options) { o.Retention = 4 })
	lead := c.leader()
	m := openSession(t, lead, "w")
	for i := range 200 {
		if _, err := m.Propose(t.Context(), createTx(t, m, fs.RootIno, fmt.Sprint(i)), fs.Committed); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 2 { // twice, so that a snapshot shares files with an older one
		if err := lead.proposer.drain(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := lead.raft.Internals().Raft.Snapshot().Error(); err != nil {
			t.Fatal(err)
		}
		if _, err := m.Propose(t.Context(), createTx(t, m, fs.RootIno, fmt.Sprint("after", i)), fs.Committed); err != nil {
			t.Fatal(err)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	// Entries continue to be applied while snapshots are taken and sent.
	writing, stop := context.WithCancel(ctx)
	written := make(chan struct{})
	k := c.client("busy")
	go func() {
		defer close(written)
		for i := 0; writing.Err() == nil; i++ {
			if _, err := k.propose(ctx, &fs.SetXattr{
				Ino: fs.RootIno, Name: "user.busy", Value: fmt.Append(nil, i),
			}); err != nil {
				t.Error(err)
				return
			}
		}
	}()
	if err := lead.raft.Internals().Raft.Snapshot().Error(); err != nil {
		t.Fatal(err)
	}
	c.mu.Lock()
	c.peers = append(c.peers, Peer{Name: "n1", Addr: "n1"})
	c.dirs = append(c.dirs, t.TempDir())
	c.nodes, c.trans, c.cut = append(c.nodes, nil), append(c.trans, nil), append(c.cut, false)
	c.mu.Unlock()
	c.adjust = func(o *Options) { o.Join, o.Bootstrap = true, nil }
	c.start(1)
	if err := lead.AddVoter(t.Context(), c.peers[1]); err != nil {
		t.Fatal(err)
	}
	if _, err := c.client("c").propose(ctx, &fs.SetXattr{
		Ino: fs.RootIno, Name: "user.together", Value: []byte("x"),
	}); err != nil {
		t.Fatal(err)
	}
	// The log after the snapshot is retained until it has arrived.
	if got := c.node(1).stats.restored.Load(); got != 1 {
		t.Errorf("the new node restored %d snapshots", got)
	}
	stop()
	<-written
	c.converge()
	checkState(t, c.leader())
	c.stop(1) // it reopens with the restored store
	c.start(1)
	c.converge()
	if got := c.node(1).stats.restored.Load(); got != 0 {
		t.Errorf("opening again restored %d snapshots", got)
	}
}

// TestFollowerRedirects checks that a follower's error names the leader.
func TestFollowerRedirects(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, simulateFollowerRedirects)
}

func simulateFollowerRedirects(t *testing.T) {
	c := newCluster(t, 3, nil)
	lead := c.leader()
	m := openSession(t, lead, "a")
	for i := range c.peers {
		n := c.node(i)
		if n == lead {
			continue
		}
		testkit.Eventually(t, "a follower names the leader", func() error {
			_, err := n.Attach(t.Context(), m.Session())
			if e := new(fs.Error); errors.As(err, &e) && e.Kind == fs.KindNotLeader && e.Path == lead.opts.Name {
				return nil
			}
			return fmt.Errorf("got %v", err)
		})
	}
}

// TestLeadershipChangesAreSignaled cuts off a leader. Watchers that look only after a signal learn
// that it has resigned, and that another node leads.
func TestLeadershipChangesAreSignaled(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, simulateLeadershipChangesAreSignaled)
}

func simulateLeadershipChangesAreSignaled(t *testing.T) {
	c := newCluster(t, 3, nil)
	var leads [3]atomic.Bool
	for i := range leads {
		n := c.node(i)
		go func() {
			for {
				changed := n.LeadershipChanged()
				leads[i].Store(n.Leads())
				select {
				case <-changed:
				case <-t.Context().Done():
					return
				}
			}
		}()
	}
	leaderOtherThan := func(old int) (leader int) {
		testkit.Eventually(t, "the watchers know of one new leader", func() error {
			var known []int
			for i := range leads {
				if leads[i].Load() {
					known = append(known, i)
				}
			}
			if len(known) != 1 || known[0] == old {
				return fmt.Errorf("they know of %v", known)
			}
			leader = known[0]
			return nil
		})
		return leader
	}
	first := leaderOtherThan(len(leads))
	c.isolate(first, true)
	leaderOtherThan(first)
}

// TestAcceptedTxLostInFailover isolates a leader that has an accepted Tx. Sync reports the loss, no
// session sees the Tx, and replaying it at the new leader applies it.
func TestAcceptedTxLostInFailover(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, simulateAcceptedTxLostInFailover)
}

func simulateAcceptedTxLostInFailover(t *testing.T) {
	c := newCluster(t, 3, nil)
	lead := c.leader()
	m := openSession(t, lead, "a")
	first := createTx(t, m, fs.RootIno, "first")
	if _, err := m.Propose(t.Context(), first, fs.Committed); err != nil {
		t.Fatal(err)
	}
	for i := range c.peers {
		if c.node(i) == lead {
			c.isolate(i, true)
			defer c.isolate(i, false)
		}
	}
	tx := createTx(t, m, fs.RootIno, "lost")
	if _, err := m.Propose(t.Context(), tx, fs.Accepted); err != nil {
		t.Fatalf("the leader has just been cut off and refuses a Tx: %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	if err := m.Sync(ctx); fs.KindOf(err) != fs.KindUnavailable {
		t.Errorf("Sync of a lost Tx: %v", err)
	}
	next, err := c.leader().Attach(ctx, m.Session())
	if err != nil {
		t.Fatal(err)
	}
	if _, err := next.Lookup(ctx, fs.RootIno, "lost"); !errors.Is(err, fs.KindNotFound) {
		t.Errorf("the lost file exists: %v", err)
	}
	if _, err := next.Propose(ctx, tx, fs.Committed); err != nil {
		t.Errorf("proposing it again: %v", err)
	}
	if _, err := next.Lookup(ctx, fs.RootIno, "lost"); err != nil {
		t.Errorf("proposed again: %v", err)
	}

	// When the old leader is elected again, it refuses the old attachment, whose next Tx might
	// depend on the lost one.
	for i := range c.peers {
		if c.node(i) == lead {
			c.isolate(i, false)
		}
	}
	until(t, "the old leader to be elected again", func() bool {
		if l := c.leader(); l != lead {
			_ = l.raft.Internals().Raft.LeadershipTransferToServer(raft.ServerID(lead.opts.Name),
				raft.ServerAddress(lead.opts.Addr)).Error()
		}
		return lead.Leads()
	})
	for range 2 {
		if err := m.Sync(ctx); fs.KindOf(err) != fs.KindUnavailable {
			t.Errorf("Sync after the leadership was lost and regained: %v", err)
		}
	}
	if _, err := m.Lookup(ctx, fs.RootIno, "first"); fs.KindOf(err) != fs.KindUnavailable {
		t.Errorf("a look-up: %v", err)
	}
	rests := &fs.Tx{Ops: []fs.Op{&fs.Unlink{Parent: fs.RootIno, Name: "never there"}}}
	if _, err := m.Propose(ctx, rests, fs.Committed); fs.KindOf(err) != fs.KindUnavailable {
		t.Errorf("a Tx: %v", err)
	}
	if again, err := lead.Attach(ctx, m.Session()); err != nil {
		t.Error(err)
	} else if _, err := again.Lookup(ctx, fs.RootIno, "lost"); err != nil {
		t.Error(err)
	}
}
