package meta

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/meta/internal/datadir"
)

// image stops a node and saves its directory. The returned function stops the node and restores
// that image.
func (x *gridNode) image() (rollBack func()) {
	t, saved := x.g.t, x.dir+".image"
	x.stop()
	if err := os.CopyFS(saved, os.DirFS(x.dir)); err != nil {
		t.Fatal(err)
	}
	return func() {
		x.stop()
		if err := errors.Join(os.RemoveAll(x.dir), os.Rename(saved, x.dir)); err != nil {
			t.Fatal(err)
		}
	}
}

// createSome commits files at the leader, each in an entry of its own.
func (g *grid) createSome(t *testing.T, voters int, prefix string, files int) {
	t.Helper()
	s := openSession(t, g.leader(voters).node, prefix)
	for i := range files {
		mustCreate(t, s, fmt.Sprint(prefix, i), fs.Committed)
	}
}

// TestRolledBackSoleVoterStopsMember starts the voter from an old image while the other member is
// down. That member must not continue with a mixture of both histories, whatever the voter does in
// between.
func TestRolledBackSoleVoterStopsMember(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct{ files, restarts int }{
		"shorter log": {1, 0}, "longer log": {30, 0}, "longer log and a later term": {30, 1},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				g, voter := steadyGrid(t, 2)
				member := g.nodes[1]
				rollBack := voter.image()
				voter.start()
				g.createSome(t, 1, "between", 10)
				g.converged()
				want := storeSum(t, member.node)
				member.stop()

				rollBack()
				voter.start()
				g.createSome(t, 1, "after", c.files)
				for range c.restarts {
					voter.stop()
					voter.start()
				}
				member.start()
				until(t, "the member to stop", func() bool { return member.node.Stopped() != nil })
				if _, ok := errors.AsType[*ForkError](member.node.Stopped()); !ok {
					t.Errorf("it has stopped with %v", member.node.Stopped())
				}
				if storeSum(t, member.node) != want {
					t.Error("its metadata has changed")
				}
			})
		})
	}
}

func TestRolledBackSoleVoterDoesNotStart(t *testing.T) {
	t.Parallel()
	for name, demoted := range map[string]bool{"always alone": false, "others were demoted": true} {
		t.Run(name, func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				g, voter := steadyGrid(t, 2)
				member := g.nodes[1]
				furthest := func() (uint64, string) { return member.node.Position(), member.addr }
				voter.adjust = func(o *Options) { o.Furthest = furthest }
				if demoted { // what a demotion leaves until the next election
					if err := os.WriteFile(filepath.Join(voter.dir, datadir.SharedMarker), nil, 0o600); err != nil {
						t.Fatal(err)
					}
				}
				rollBack := voter.image()
				voter.start() // a restart, not a rollback
				g.createSome(t, 1, "between", 1)
				g.converged()
				rollBack()
				_, err := Open(Options{Dir: voter.dir, Furthest: furthest})
				if e, ok := errors.AsType[*RollbackError](err); !ok || e.Peer != member.addr {
					t.Fatalf("it starts with %v", err)
				}
			})
		})
	}
}

func TestRolledBackVoterAmongThreeCatchesUp(t *testing.T) {
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		g, voter := steadyGrid(t, 3)
		rollBack := voter.image()
		voter.start()
		g.createSome(t, 3, "between", 10)
		g.converged()
		rollBack()
		voter.start()
		g.checkStores()
		if _, s := g.client(); len(names(t, s)) != 10 {
			t.Errorf("the root has %q", names(t, s))
		}
	})
}

// TestQuorumThatForgotStopsCrashedMember lets a rolled-back voter form a quorum with one that
// missed the same changes. The third has them only in its log, because it has crashed.
func TestQuorumThatForgotStopsCrashedMember(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	testkit.Simulate(t, func(t *testing.T) {
		g, _ := steadyGrid(t, 3)
		absent, forgetful, witness := g.nodes[0], g.nodes[1], g.nodes[2]
		rollBack := forgetful.image()
		forgetful.start()
		unflushedStore := witness.dir + ".state"
		witness.stop()
		copyTree(t, witness.dir+"/state", unflushedStore)
		witness.start()
		g.converged()
		absent.stop()
		g.createSome(t, 3, "acknowledged", 10)
		witness.stop()
		rollBack()
		if err := errors.Join(os.RemoveAll(witness.dir+"/state"), os.Rename(unflushedStore, witness.dir+"/state")); err != nil {
			t.Fatal(err)
		}

		absent.start()
		forgetful.start()
		// The term must be beyond the witness's, or the witness would win the next election.
		for range 5 {
			lead := g.leader(3)
			lead.stop()
			lead.start()
		}
		g.createSome(t, 3, "after", 1)
		witness.start()
		until(t, "the witness to stop", func() bool { return witness.node.Stopped() != nil })
		if _, ok := errors.AsType[*ForkError](witness.node.Stopped()); !ok {
			t.Errorf("it has stopped with %v", witness.node.Stopped())
		}
	})
}
