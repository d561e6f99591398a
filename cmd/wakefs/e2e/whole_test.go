package e2e

import (
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// In these tests, writers reopen a few files and append numbered records in two halves. Functions
// with a rule `ready` and no guard archive and remove the files. Each record must be archived once
// and whole. TestWholeFiles in cmd/wakefs/internal/node adds saves, mates and failovers.

// recordsPerWriter returns how many records each writer of a recordTrial adds.
func recordsPerWriter(t *testing.T) int { return envInt(t, "WAKEFS_RECORDS", 40) }

func TestWholeFilesOnOneNode(t *testing.T) {
	n := startNode(t)
	r := newRecordTrial(n, "ready")
	r.writeOn(n, n.appendInHalves)
}

// All nodes have writers, so those of two are on a follower's mount.
func TestWholeFilesInACluster(t *testing.T) {
	nodes := threeNodes(t, testkit.Addr(t))
	follower := without(nodes[:], nodes[0].leader(nodes[:]...))[0]
	r := newRecordTrial(follower, "ready")
	r.writeOn(follower, nodes[0].appendInHalves, nodes[1].appendInHalves, nodes[2].appendInHalves)
}

func TestWholeFilesWithFolderToken(t *testing.T) {
	n := startNode(t, "--disks", "1", "--listen", testkit.Addr(t))
	lab := n.labMachine()
	lab.start()

	r := newRecordTrial(n, "ready")
	r.writeOn(lab, lab.appendInHalves)
}

func TestWholeFilesByS3(t *testing.T) {
	n := startNode(t, "--s3", "127.0.0.1:0")
	r := newRecordTrial(n, "ready")
	r.writeOn(n, n.appendInHalves, r.uploadBy(n.s3Client("uploader", "--all-buckets")))
}

// The node is killed and stopped while the writers have their files open.
func TestWholeFilesWithKeeper(t *testing.T) {
	k := newNode(t).keep()
	r := newRecordTrial(k.testNode, "ready")
	r.killWriters(k.testNode)

	const count = 5 // records of each writer, for each restart
	signals := []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL}
	for round := range recordsPerWriter(t) / count {
		underway := r.records.Load() + int64(2*count*len(archivers))
		r.startWriters(count, k.appendInHalves)
		testkit.Until(t, "the writers are under way", func() bool { return r.records.Load() >= underway })
		k.restart(signals[round%len(signals)])
		r.writers.Wait()
	}

	r.rewriteUnfinished(k.testNode)
	r.judge()
}

// writeOn runs the writers beside files whose writers were killed on a mount, and judges them.
func (r *recordTrial) writeOn(mount *testNode, ways ...recordWay) {
	r.killWriters(mount)
	r.startWriters(recordsPerWriter(r.n.t), ways...)
	r.writers.Wait()

	r.rewriteUnfinished(mount)
	r.judge()
}

// killWriters leaves half a record in each inbox.
func (r *recordTrial) killWriters(mount *testNode) {
	for _, a := range archivers {
		mount.script(`! sh -c 'exec >"$0"; printf "<half"; kill -KILL $$' %s`, mount.path(recordInbox, a.name, "killed"))
	}
}

// rewriteUnfinished checks that the files of killWriters are listed, and writes them again.
func (r *recordTrial) rewriteUnfinished(mount *testNode) {
	r.n.t.Helper()
	for _, a := range archivers {
		name := recordInbox + a.name + "/killed"
		r.n.eventually(name+" is listed", func() error {
			out, stderr, _ := r.n.run("function", "dead", a.name)
			if !strings.Contains(out, name) || !strings.Contains(out, "unfinished:") {
				return fmt.Errorf("the dead letters are: %s%s", out, stderr)
			}
			return nil
		})
		mount.write(name, r.nextRecord())
	}
}
