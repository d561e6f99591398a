//go:build model

package e2e

import (
	"os"
	"testing"

	"github.com/wakefs/wakefs/cmd/wakefs/e2e/internal/model"
	"github.com/wakefs/wakefs/fs/testkit"
)

const seedsInLongRun = 1000

// TestModelOnOneNode is TestModel with many seeds.
func TestModelOnOneNode(t *testing.T) {
	runModel(t, modelOnOneNode(t), envInt(t, "WAKEFS_SEEDS", seedsInLongRun))
}

// TestModelOnThreeNodes runs the model with mounts on two nodes, and S3 and the console on the
// third.
func TestModelOnThreeNodes(t *testing.T) {
	runModel(t, modelOnThreeNodes(t), envInt(t, "WAKEFS_SEEDS", seedsInLongRun))
}

// TestModelOfTeamsOnThreeNodes is TestModelOfTeams with many seeds, on three nodes.
func TestModelOfTeamsOnThreeNodes(t *testing.T) {
	runTeams(t, modelOnThreeNodes(t), envInt(t, "WAKEFS_SEEDS", seedsInLongRun))
}

func modelOnThreeNodes(t *testing.T) *model.Model {
	testkit.NeedRoot(t)
	listen, s3, console := testkit.Addr(t), testkit.Addr(t), testkit.Addr(t)
	a := startNode(t, "--allow-run", "sh", "--disks", "1", "--listen", listen)
	b := a.join(listen, "--allow-run", "sh")
	a.join(listen, "--allow-run", "sh", "--s3", s3, "--web", console)
	a.spread(3)
	a.allVote()
	return newModel(t, [2]*testNode{a, b}, s3, console)
}

// TestModelScripts checks that the steps which the model prints do the same when they are pasted.
func TestModelScripts(t *testing.T) {
	if os.Getenv("WAKEFS_BIN") == "" {
		t.Skip("the scripts need a built wakefs; run make model")
	}
	m := modelOnOneNode(t)
	first := testkit.Seed(t)
	inParallel(8, func(i int) {
		err := m.CheckScript(first+uint64(i), "../../..", "S3_ADDR="+testkit.Addr(t), "WEB_ADDR="+testkit.Addr(t))
		if err != nil {
			t.Error(err)
		}
	})
}
