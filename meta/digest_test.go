package meta

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
	"github.com/wakefs/wakefs/meta/internal/statestore"
)

// tamper changes a node's store behind raft's back.
func tamper(t *testing.T, n *Node, change func(kv.View)) {
	t.Helper()
	n.storeMu.Lock()
	defer n.storeMu.Unlock()
	b := n.store.(*statestore.Pebble).NewBatch()
	change(b)
	if err := n.store.(*statestore.Pebble).Pebble.Commit(b); err != nil {
		t.Fatal(err)
	}
}

// differing returns the nodes whose digest at a new mark differs from that of from.
func (g *grid) differing(from *gridNode) (names []string) {
	g.t.Helper()
	mark, err := g.leader(3).node.MarkDigest(g.t.Context())
	if err != nil {
		g.t.Fatal(err)
	}
	digest := func(x *gridNode) (sum string) {
		testkit.Eventually(g.t, "the digest of "+x.name, func() (err error) {
			sum, err = x.node.DigestAt(g.t.Context(), mark)
			return err
		})
		return sum
	}
	for _, x := range g.up() {
		if digest(x) != digest(from) {
			names = append(names, x.name)
		}
	}
	return names
}

// TestDivergedMemberGetsSnapshot compares and repairs members while a client keeps writing.
func TestDivergedMemberGetsSnapshot(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for _, role := range []string{"follower", "follower that a quorum needs", "restarted follower", "leader"} {
		t.Run(role, func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				g, sound := steadyGrid(t, 3)
				bad, third := g.otherVoters(sound)[0], g.otherVoters(sound)[1]
				if role == "leader" {
					sound, bad = bad, sound
				}
				_, s := g.client()
				ctx, stop := context.WithCancel(t.Context())
				var writer sync.WaitGroup
				defer writer.Wait()
				defer stop()
				written := 0
				writer.Go(func() {
					for ; fs.Sleep(ctx, 5*time.Millisecond) == nil; written++ {
						if _, err := s.Propose(t.Context(), createTx(t, s, fs.RootIno, fmt.Sprint(written)),
							fs.Committed); err != nil {
							t.Error(err)
							return
						}
					}
				})
				if got := g.differing(sound); len(got) > 0 {
					t.Fatalf("%v differ from the start", got)
				}
				tamper(t, bad.node, func(v kv.View) { v.Set(state.NoteKey("stray"), []byte("x")) })
				if got := g.differing(sound); !slices.Equal(got, []string{bad.name}) {
					t.Fatalf("%v differ, want %s", got, bad.name)
				}

				switch role {
				case "follower that a quorum needs":
					third.stop()
				case "restarted follower":
					bad.partition(true)
				}
				if err := bad.node.Resync(); err != nil {
					t.Fatal(err)
				}
				if role == "restarted follower" {
					bad.stop()
					bad.partition(false)
					bad.start()
				}
				until(t, "the snapshot", func() bool { return !bad.raftLog().Diverged })
				if got := g.differing(sound); len(got) > 0 {
					t.Errorf("%v still differ", got)
				}
				stop()
				writer.Wait()
				if got := len(names(t, s)); got != written {
					t.Errorf("%d of %d files exist", got, written)
				}
				g.checkStores()
			})
		})
	}
}

// dropEntries deletes the dentries of the root directory, as a hole in the log would.
func dropEntries(v kv.View) {
	var keys []string
	prefix := []byte{'d', 0, 0, 0, 0, 0, 0, 0, byte(fs.RootIno)}
	// An error leaves no damage, and fails the test.
	_ = v.Scan(prefix, kv.PrefixEnd(prefix), false, func(k, _ []byte) bool {
		keys = append(keys, string(k))
		return true
	})
	for _, k := range keys {
		v.Delete([]byte(k))
	}
}

func TestCheckRepairsAllMembers(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				g, lead := steadyGrid(t, nodes)
				g.createSome(t, nodes, "f", 3)
				if r, err := lead.node.Check(t.Context(), false); err != nil || r.Found > 0 {
					t.Fatalf("a sound state: %+v, %v", r, err)
				}
				g.converged()
				for _, x := range g.nodes {
					tamper(t, x.node, dropEntries)
				}
				if r, err := lead.node.Check(t.Context(), false); err != nil || r.Found == 0 || r.Left != r.Found {
					t.Fatalf("without repair: %+v, %v", r, err)
				}
				if r, err := lead.node.Check(t.Context(), true); err != nil || r.Found == 0 || r.Left > 0 {
					t.Fatalf("with repair: %+v, %v", r, err)
				}
				g.checkStores()
				if _, s := g.client(); !slices.Equal(names(t, s), []string{"lost+found"}) {
					t.Errorf("the root has %q", names(t, s))
				}
			})
		})
	}
}
