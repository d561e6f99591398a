//go:build upgrade

package e2e

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestReadyDuringUpgrade saves functions with `ready` beside nodes of the previous release. Files
// arrive on all nodes under leaders of both releases. Each must be archived once.
func TestReadyDuringUpgrade(t *testing.T) {
	old := buildRelease(t, newestRelease)

	t.Run("saved under the release", func(t *testing.T) {
		c := startMixedCluster(t, old)
		r := newRecordTrial(c[0], "arrive")
		c[0].ok("function", "wait")
		c.deliver(r)

		r.saveArchivers("ready")
		c.deliver(r)
		c[0].replaceProgram()
		c.finishUpgrade(r)
	})

	t.Run("saved beside the release", func(t *testing.T) {
		c := startMixedCluster(t, old)
		c[0].replaceProgram()
		c.favor(c[0])
		c.finishUpgrade(newRecordTrial(c[0], "ready"))
	})
}

// A mixedCluster is three nodes, which are upgraded in their order.
type mixedCluster []*testNode

// startMixedCluster starts all nodes with the program old.
func startMixedCluster(t *testing.T, old string) (c mixedCluster) {
	for i := range 3 {
		n := newNode(t, "--allow-run-files", "--disks", "1", "--listen", testkit.Addr(t))
		if i > 0 {
			token := strings.TrimSpace(c[0].ok("token", "--role", "node"))
			n.flags = append(n.flags, "--join", c[0].listen(), "--token", token)
		}
		n.bin = old
		n.start()
		c = append(c, n)
	}

	c[0].allVote()
	c[0].awaitHealthy()
	return c
}

// replaceProgram restarts a node with this version.
func (n *testNode) replaceProgram() {
	n.stop()
	n.bin = os.Getenv("WAKEFS_BIN")
	n.start()
	n.allVote()
}

// finishUpgrade lets each release lead, upgrades all nodes after the first, and judges the trial.
func (c mixedCluster) finishUpgrade(r *recordTrial) {
	c[0].eventually("the functions with ready are live", func() error {
		c.favor(c[0])
		return r.allReady()
	})
	c.deliver(r)
	c[0].eventually("the functions run beside the release", func() error {
		c.favor(c[0])
		return r.drained()
	})

	for _, n := range c[1:] {
		c.favor(n)
		c.deliver(r)
		n.replaceProgram()
		c.deliver(r)
	}

	r.judge()
	r.n.must(r.allReady())
}

// allReady returns an error unless the live version of each archiver has a rule `ready`.
func (r *recordTrial) allReady() (err error) {
	functions := r.n.triggers()
	for _, a := range archivers {
		f := functions[a.name]
		if f.Refused != "" || !strings.Contains(fmt.Sprint(f.On), "ready") {
			err = errors.Join(err, fmt.Errorf("%s is %+v", a.name, f))
		}
	}
	return err
}

// favor makes a node the leader, until the next election. Of the two nodes that run at one point,
// it has the longer log.
func (c mixedCluster) favor(n *testNode) {
	leader := n.leader(c...)
	if leader == n {
		return
	}

	behind := without(without(c, n), leader)[0]
	behind.stop()
	n.write("election", "an entry that one node lacks")
	leader.stop()
	behind.start()
	leader.start()

	n.allVote()
	n.t.Logf("%s was favored, and %s leads", n.listen(), n.leader(c...).listen())
}

// deliver writes records on all nodes. Each gets a file of its own.
func (c mixedCluster) deliver(r *recordTrial) {
	r.startWriters(5, func(rng *rand.Rand, name, record string) error {
		return c[rng.IntN(len(c))].appendInHalves(rng, name+record, record)
	})
	r.writers.Wait()
}
