package e2e

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/fs/wire"
)

// The releases before newestRelease, whose data must still open.
const (
	beforeHistory = "10a41b0"  // 0.2.0
	beforeFormat5 = "c5384dd"  // 0.3.0
	withFormat5   = "60de0a81" // 0.4.0
	withKeptLocks = "8b0e8247" // 0.5.0
	beforeReady   = "be4ffdab" // 0.6.0
	withReady     = "52885d1c" // 0.7.0
	withPasses    = "4c61b5ae" // 0.8.0
	withOutcomes  = "09575d3e" // 0.9.0
)

// TestUpgradeFromReleasedData starts three nodes on the data of release 0.2.0, and restarts them
// one by one under load.
func TestUpgradeFromReleasedData(t *testing.T) {
	upgradeUnderLoad(t, beforeHistory, "")
}

// upgradeUnderLoad starts the cluster of a release, and a mount that stores nothing, with the
// program old, or with this version if that is empty. It then replaces the nodes one by one, while
// programs write on all other mounts, starts history, and replaces the mount. No write may fail,
// and each file must have its function's effect once.
func upgradeUnderLoad(t *testing.T, release, old string) {
	releasedCluster := "testdata/released/" + release + "/cluster"
	testkit.NeedRoot(t) // the released files belong to several users
	nodes := releasedNodes(t, releasedCluster+".tar.zst")
	var want released
	exact(t, unzstd(t, releasedCluster+".json.zst"), &want)
	current := nodes[0].bin
	start := func(n *testNode) {
		if old != "" {
			n.bin = old
		}
		n.launch()
	}
	for _, n := range nodes {
		start(n)
	}
	for _, n := range nodes {
		n.awaitReady()
	}
	client := newNode(t, "--token", strings.TrimSpace(nodes[0].ok("token", "add", "--all-files")), "--state", t.TempDir())
	client.at, client.net = nodes[0].listen(), nodes[0].net
	start(client)
	client.awaitReady()
	mounts := append(slices.Clone(nodes), client)
	if old != "" { // a mount may also be upgraded first
		ahead := newNode(t, "--token", strings.TrimSpace(nodes[0].ok("token", "add", "--all-files")), "--state", t.TempDir())
		ahead.at, ahead.net = client.at, client.net
		ahead.start()
		mounts = append(mounts, ahead)
	}

	writers := make([]*steadyWriter, len(mounts))
	for i, n := range mounts {
		writers[i] = &steadyWriter{n: n, prefix: fmt.Sprintf("w%d-", i)}
		writers[i].start()
		t.Cleanup(writers[i].stop)
	}
	awaitWrites := func(except int) {
		t.Helper()
		for i, w := range writers {
			if i != except {
				w.awaitProgress()
			}
		}
	}
	awaitWrites(-1)
	for i, n := range nodes {
		writers[i].stop()
		n.stop()
		awaitWrites(i)
		n.bin = current
		n.start()
		writers[i].start()
		n.awaitHealthy() // as an operator would, before the next node
		awaitWrites(-1)
		if old != "" && i < len(nodes)-1 {
			n.says(exitOK, []string{"status"}, "different releases", "0.10.0", wire.ReleaseVersion)
		}
	}
	nodes[0].ok("history", "on")
	nodes[1].ok("snapshot", "add", "upgraded")
	awaitWrites(-1)
	if _, err := os.Stat(client.path(".past/upgraded")); err != nil {
		t.Error(err)
	}
	nodes[2].expectNewestFormat()

	clientWriter := writers[len(nodes)]
	clientWriter.stop()
	client.stop()
	client.bin = current
	client.start()
	clientWriter.start()
	awaitWrites(-1)

	var written []string
	for _, w := range writers {
		w.stop()
		written = append(written, w.names...)
	}
	t.Logf("%d files were written", len(written))
	want.Effects.Lines = append(want.Effects.Lines, written...)
	want.Later = append(want.Later, "in/tally")
	delete(want.Files, "in/tally") // its time has changed
	delete(want.Files, want.Effects.File)
	for _, name := range written {
		want.Later = append(want.Later, "in/tally/"+name)
	}
	nodes[0].ok("function", "wait", "tally")
	want.compareTriggers(t, nodes[0])
	for _, n := range []*testNode{nodes[1], client} {
		want.compareFiles(t, n)
		for _, name := range written {
			if b, err := os.ReadFile(n.path("in/tally", name)); err != nil || string(b) != block(name) {
				t.Errorf("%s on %s: %d bytes, %v", name, n.mnt, len(b), err)
			}
		}
	}
	if out, stderr, code := nodes[2].run("fsck"); code != exitOK {
		t.Errorf("fsck: exit %d\n%s%s", code, out, stderr)
	}
}

// A steadyWriter writes and syncs one file after another into the folder of the function tally.
type steadyWriter struct {
	n      *testNode
	prefix string

	names   []string // of the files written; valid after stop
	count   atomic.Int64
	stopped atomic.Bool
	running sync.WaitGroup
}

func (w *steadyWriter) start() {
	w.stopped.Store(false)
	w.running.Go(func() {
		for ; !w.stopped.Load(); time.Sleep(100 * time.Millisecond) {
			name := fmt.Sprint(w.prefix, len(w.names))
			f, err := os.OpenFile(w.n.path("in/tally", name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
			if err == nil {
				_, err = f.WriteString(block(name))
				err = errors.Join(err, f.Sync(), f.Close())
			}
			if err != nil {
				w.n.t.Errorf("a write during the upgrade: %v", err)
				w.stopped.Store(true)
				return
			}
			w.names = append(w.names, name)
			w.count.Add(1)
		}
	})
}

func (w *steadyWriter) stop() {
	w.stopped.Store(true)
	w.running.Wait()
}

// awaitProgress waits until some more files are written.
func (w *steadyWriter) awaitProgress() {
	w.n.t.Helper()
	goal := w.count.Load() + 3
	w.n.eventually("files are written on "+w.n.mnt, func() error {
		if w.stopped.Load() {
			w.n.t.FailNow() // the writer has reported why
		}
		if now := w.count.Load(); now < goal {
			return fmt.Errorf("%d of %d", now, goal)
		}
		return nil
	})
}
