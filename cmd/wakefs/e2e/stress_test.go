//go:build stress

package e2e

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// TestIdleJourney checks that on a busy machine idle functions wait and others do not.
func TestIdleJourney(t *testing.T) {
	n := startNode(t)
	n.deploy("lazy", scriptOf("//wake:on arrive /in/*\n//wake:idle", one, "	return nil"))
	n.deploy("prompt", scriptOf("//wake:on arrive /in/*", one, "	return nil"))
	var stop atomic.Bool
	var burners sync.WaitGroup
	for range 2 * runtime.NumCPU() {
		burners.Go(func() {
			for n := 0; !stop.Load(); n++ {
			}
		})
	}
	end := func() { stop.Store(true); burners.Wait() }
	defer end()
	wrote := 0
	// poll interval
	for deadline := time.Now().Add(timeout / 2); ; time.Sleep(20 * time.Millisecond) {
		n.write(fmt.Sprintf("in/%d", wrote), "x")
		wrote++
		rows := n.triggers()
		if rows["lazy"].Backlog >= 5 && rows["prompt"].Backlog == 0 {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("%.2f of the machine is idle, and the lazy one does not wait, or the prompt one does: %+v",
				n.status().CPUIdle, rows)
		}
	}
	end()
	if out := n.ok("function", "show", "lazy"); !strings.Contains(out, ", idle") {
		t.Error(out)
	}
	// poll interval
	for deadline := time.Now().Add(timeout / 4); ; time.Sleep(20 * time.Millisecond) {
		l := n.triggers()["lazy"]
		if l.Backlog == 0 && l.Done == uint64(wrote) {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("%.2f of the machine is idle, and the lazy one still waits: %+v", n.status().CPUIdle, l)
		}
	}
	n.stop()
}

// TestSlowDiskLatency: one of three disks starts to take a second for each write. After two
// seconds most files no longer wait for it.
func TestSlowDiskLatency(t *testing.T) {
	n, delay := slowDiskNode(t)
	content := string(make([]byte, 200_000)) // too large to be inline
	write := func(name string) time.Duration {
		began := time.Now()
		n.write(name, content)
		return time.Since(began)
	}
	before := write("before")
	delay.Store(int64(time.Second))
	began := time.Now()
	worst := time.Duration(0)
	for i := 0; time.Since(began) < 2*time.Second; i++ {
		worst = max(worst, write(fmt.Sprint("first", i)))
	}
	var after []time.Duration
	for i := range 41 {
		after = append(after, write(fmt.Sprint("after", i)))
	}
	slices.Sort(after)
	t.Logf("a file took %v before; at most %v in the first two seconds; then %v at the median, %v at most",
		before, worst, after[20], after[40])
	if after[20] > 500*time.Millisecond {
		t.Errorf("half of the files wait for the slow disk")
	}
	delay.Store(0)
	n.stop()
}

// TestCallLogOnAllNodes: every node reports one log entry for each call, calls with an order do not
// overlap, and the log outlasts a change of leader. An election while calls run repeats some and
// loses their entries, so this needs a machine on which a leader lasts.
func TestCallLogOnAllNodes(t *testing.T) {
	const files = filesOnAllNodes
	nodes, term := callOnAllNodes(t)
	a := nodes[0]
	if now := a.status().Term; now != term {
		t.Fatalf("there was an election without a fault: term %d, then %d", term, now)
	}
	for _, n := range nodes { // all must agree
		on := make(map[string]int)
		seen := make(map[string]bool)
		for _, e := range n.calls("mark") {
			if e.Result != "done" || seen[e.Path] || !strings.HasPrefix(e.Output, "marked ") {
				t.Errorf("a call of %s: %+v", e.Path, e)
			}
			seen[e.Path] = true
			on[e.NodeID]++
		}
		if len(seen) != files {
			t.Errorf("the log has %d calls", len(seen))
		}
		if len(on) != len(nodes) || on[""] != 0 {
			t.Errorf("they ran on %v", on)
		}
		t.Logf("calls on each node: %v", on)
	}
	var want bytes.Buffer
	var last admin.Entry
	for i, e := range a.calls("line") {
		if i > 0 && (e.Invocation < last.Invocation || e.Time.Before(last.Time.Add(last.Wall))) {
			t.Errorf("call %d at %v for event %d is not after that at %v for %d, which took %v",
				i, e.Time, e.Invocation, last.Time, last.Invocation, last.Wall)
		}
		last = e
		fmt.Fprintln(&want, e.Path[len("/in/"):])
	}
	if got, err := os.ReadFile(nodes[1].path("line")); err != nil || !bytes.Equal(got, want.Bytes()) ||
		bytes.Count(got, []byte("\n")) != files {
		t.Errorf("what runs alone and in order wrote %d lines, %v, other than the log has them",
			bytes.Count(got, []byte("\n")), err)
	}

	// Now a node leads that dispatched none of them.
	first := a.leader(nodes[:]...)
	others := without(nodes[:], first)
	other := others[0]
	if err := first.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	other.leader(others...)
	if err := first.cmd.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	other.eventually("the log still has all calls", func() error {
		if got := len(other.calls("mark")); got != files {
			return fmt.Errorf("%d", got)
		}
		return nil
	})
	other.stop() // the rest have a quorum without it
}

// TestOldKernelKeepsRecordsWhole appends records that cross pages, which such a kernel sends in two
// requests, while other programs commit the file. A mount waits only so long for the second.
func TestOldKernelKeepsRecordsWhole(t *testing.T) {
	const size, each = 1000, 500
	n := startNode(t)
	m := n.mountAsOnOldKernel()
	n.write("log", "")
	var writers sync.WaitGroup
	for i, on := range []*testNode{n, m, m, m} {
		writers.Go(func() {
			for range each {
				f, err := os.OpenFile(on.path("log"), os.O_RDWR|os.O_APPEND, 0)
				if err == nil {
					_, err = f.Write(bytes.Repeat([]byte{'a' + byte(i)}, size))
					err = errors.Join(err, f.Close())
				}
				if err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	writers.Wait()
	log, err := os.ReadFile(n.path("log"))
	if err != nil || len(log) != 4*each*size {
		t.Fatalf("the log has %d bytes: %v", len(log), err)
	}
	for record := range slices.Chunk(log, size) {
		if bytes.Count(record, record[:1]) != size {
			t.Fatalf("a record is torn: %q", slices.Compact(record))
		}
	}
}

// TestOldKernelShrinksUnderLock lets two mounts rewrite a file in turns, while a program on each
// keeps opening it without a lock.
func TestOldKernelShrinksUnderLock(t *testing.T) {
	n := startNode(t)
	mounts := []*testNode{n.mountAsOnOldKernel(), n.mountAsOnOldKernel()}
	files := openOnBoth(t, "f", 0, mounts...)
	turn := func(f *os.File, size int) error {
		if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX); err != nil {
			return err
		}
		got := make([]byte, 16<<10)
		read, err := syscall.Pread(int(f.Fd()), got, 0)
		if err == nil && bytes.Contains(got[:read], []byte{0}) {
			err = fmt.Errorf("read zeros among %d bytes", read)
		}
		_, written := f.WriteAt(bytes.Repeat([]byte{'x'}, size), 0)
		return errors.Join(err, written, f.Truncate(int64(size)), syscall.Flock(int(f.Fd()), syscall.LOCK_UN))
	}
	var holders, readers sync.WaitGroup
	var done atomic.Bool
	for i, m := range mounts {
		readers.Go(func() {
			for !done.Load() {
				if _, err := os.ReadFile(m.path("f")); err != nil {
					t.Error(err)
					return
				}
			}
		})
		holders.Go(func() {
			for round := 0; round < 2000 && !t.Failed(); round++ {
				if err := turn(files[i], 1+(round*7919+i*4001)%9000); err != nil {
					t.Errorf("round %d: %v", round, err)
				}
			}
		})
	}
	holders.Wait()
	done.Store(true)
	readers.Wait()
}
