package e2e

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// TestReopenWithoutName writes through /proc to files whose names either mount has taken away.
func TestReopenWithoutName(t *testing.T) {
	n := startNode(t)
	for _, other := range []*testNode{n, n.mount()} {
		for _, change := range []string{"rm file", "mv file moved", "touch new; mv new file"} {
			n.write("file", "old content")
			f, err := os.Open(n.path("file"))
			n.must(err)
			other.script("cd %q; %s", other.mnt, change)

			link := fmt.Sprint("/proc/self/fd/", f.Fd())
			for _, want := range []string{"first", "next"} {
				n.must(os.WriteFile(link, []byte(want), 0))
				if got, err := os.ReadFile(link); string(got) != want {
					t.Errorf("after %s, the file has %q, want %q: %v", change, got, want, err)
				}
			}
			n.must(f.Close())
		}
	}
}

// TestOpenOutlastsReplacements opens a name for writing while another mount keeps replacing and
// removing it. The kernel repeats an open only once, and no program may see ESTALE.
func TestOpenOutlastsReplacements(t *testing.T) {
	n := startNode(t)
	m := n.mount()

	var done atomic.Bool
	var writers sync.WaitGroup
	defer writers.Wait()
	defer done.Store(true)

	// The writers add dentries during each other's second attempts.
	for _, flag := range slices.Repeat([]int{os.O_APPEND, os.O_TRUNC}, 3) {
		writers.Go(func() {
			for !done.Load() {
				f, err := os.OpenFile(m.path("file"), os.O_WRONLY|os.O_CREATE|flag, 0o644)
				if err == nil {
					err = f.Close()
				}
				if err != nil {
					t.Error(err)
					return
				}
			}
		})
	}

	for range 200 {
		n.write("a", "")
		n.write("b", "")
		n.must(errors.Join(os.Rename(n.path("a"), n.path("file")), os.Rename(n.path("b"), n.path("file"))))
		n.must(os.Remove(n.path("file")))
	}
}

// moveAwayScript moves each file to the name that it contains.
const moveAwayScript = `//wake:on ready /in/*
package main

import "github.com/wakefs/wakefs/triggers/wake"

func Handle(c *wake.Context, e wake.Event) error {
	data, err := c.ReadFile(e.Path)
	if err != nil {
		return err
	}
	return c.Rename(e.Path, "/done/"+string(data))
}
`

// TestWriterDoesNotFollowMovedFile rewrites a name that a function keeps moving away.
func TestWriterDoesNotFollowMovedFile(t *testing.T) {
	n := startNode(t)
	n.script("cd %q; mkdir in done", n.mnt)
	n.deploy("move", moveAwayScript)

	for i := range 1000 {
		n.write("in/file", fmt.Sprint(i))
		time.Sleep(time.Duration(i%30) * 100 * time.Microsecond) // to meet each moment of a call
	}
	n.write("in/file", "last")
	n.expect("done/last", "last")

	moved, err := os.ReadDir(n.path("done"))
	n.must(err)
	for _, e := range moved {
		if got, err := os.ReadFile(n.path("done", e.Name())); string(got) != e.Name() {
			t.Errorf("%s was overwritten with %q after its move: %v", e.Name(), got, err)
		}
	}
	n.stop()
}

// TestKeeperReopensWithoutName writes to a deleted file that the successor has never looked up.
// Each open takes two attempts, and takeovers fall between them.
func TestKeeperReopensWithoutName(t *testing.T) {
	k := newNode(t).keep()
	k.write("file", "old")
	f, err := os.Open(k.path("file"))
	k.must(errors.Join(err, os.Remove(k.path("file"))))
	defer f.Close() // it was only read

	k.restart(syscall.SIGTERM)
	link := fmt.Sprint("/proc/self/fd/", f.Fd())
	k.must(os.WriteFile(link, []byte("new"), 0))

	var done atomic.Bool
	var writers sync.WaitGroup
	defer writers.Wait()
	defer done.Store(true)

	for range 8 {
		writers.Go(func() {
			for !done.Load() {
				if err := os.WriteFile(link, nil, 0); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	for _, signal := range []syscall.Signal{syscall.SIGKILL, syscall.SIGTERM, syscall.SIGKILL} {
		k.write("other", "the mount is served")
		k.restart(signal)
	}
}
