//go:build soakcluster

package e2e

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	iofs "io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/testkit"
)

// beWriter makes the test binary write files. Its value has three lines: the directory, a file for
// acknowledgements, and a prefix for names.
const beWriter = "WAKEFS_TEST_AS_WRITER"

func init() {
	if job := strings.Split(os.Getenv(beWriter), "\n"); len(job) == 3 {
		writeAlways(job[0], job[1], job[2])
	}
}

// contentOf returns up to 300 KB of content that depend only on the name.
func contentOf(name string) []byte {
	h := fnv.New64a()
	io.WriteString(h, name) // never fails
	rng := rand.New(rand.NewPCG(h.Sum64(), 1))
	b := make([]byte, rng.IntN(300<<10)>>rng.IntN(12))
	for i := range b {
		b[i] = byte(rng.Uint32())
	}
	return b
}

func writeAlways(dir, acks, prefix string) {
	f, err := os.OpenFile(acks, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		panic(err)
	}
	for i := 0; ; i++ {
		name := fmt.Sprint(prefix, ".", time.Now().UnixNano(), ".", i)
		if err := os.WriteFile(filepath.Join(dir, name), contentOf(name), 0o644); err != nil {
			fmt.Fprintln(f, "error", name, err)
			time.Sleep(100 * time.Millisecond)
			continue
		}
		fmt.Fprintln(f, "done", name)
		time.Sleep(20 * time.Millisecond)
	}
}

// clusterSoak is five nodes, of which up to two may be down.
type clusterSoak struct {
	t       *testing.T
	rng     *rand.Rand
	nodes   []*testNode
	writers []*exec.Cmd
	acks    string // folder
	down    map[int]func()
	// snapshots counts those that were acknowledged. Each has contentOf its name in one file.
	snapshots int
	wrecks    []*wreck // all are undone
	undos     undoCount
}

// TestSoakCluster (`make soak-cluster`) keeps killing or freezing up to two of five nodes for
// WAKEFS_SOAK_CLUSTER, while every running node is written to. Nothing acknowledged may be lost,
// every file must be counted once, and an undo that a fault interrupts must give its folder back.
func TestSoakCluster(t *testing.T) {
	span, err := time.ParseDuration(cmp.Or(os.Getenv("WAKEFS_SOAK_CLUSTER"), "20m"))
	if err != nil {
		t.Fatalf("WAKEFS_SOAK_CLUSTER: %v", err)
	}
	t.Logf("WAKEFS_SOAK_CLUSTER=%v", span)
	s := &clusterSoak{t: t, rng: testkit.Rand(t), acks: t.TempDir(), down: map[int]func(){}}
	at := testkit.Addr(t)
	first := newNode(t, "--disks", "1", "--listen", at)
	first.start()
	s.nodes = append(s.nodes, first)
	for range 4 {
		token := strings.TrimSpace(first.ok("token", "--role", "node"))
		n := newNode(t, "--disks", "1", "--listen", testkit.Addr(t), "--join", at, "--token", token)
		n.start()
		s.nodes = append(s.nodes, n)
	}
	for _, dir := range []string{"in", "seen"} {
		if err := os.Mkdir(first.path(dir), 0o777); err != nil {
			t.Fatal(err)
		}
	}
	first.write("triggers/count.go", `package main

import (
	"fmt"
	"path"

	"github.com/wakefs/wakefs/triggers/wake"
)

//wake:on arrive /in/*
//wake:attempts 50
func Handle(c *wake.Context, e wake.Event) error {
	w, err := c.Append("/seen/" + path.Base(e.Path))
	if err == nil {
		_, err = fmt.Fprintln(w, "once")
	}
	if err == nil {
		err = w.Close()
	}
	return err
}
`)
	first.eventually("five vote, and the function is live", func() error {
		for _, o := range first.nodes() {
			if o.Metadata != "leads" && o.Metadata != "votes" {
				return fmt.Errorf("%+v", o)
			}
		}
		if out := first.ok("function", "list"); !strings.Contains(out, " live ") {
			return errors.New(out)
		}
		return nil
	})
	s.writers = make([]*exec.Cmd, len(s.nodes))
	for i := range s.nodes {
		s.write(i)
	}
	injected := 0
	for end := time.Now().Add(span); time.Now().Before(end); injected++ {
		i := s.rng.IntN(len(s.nodes))
		switch back, gone := s.down[i], len(s.down); {
		case back != nil:
			back()
			delete(s.down, i)
		case gone < 2 && s.rng.IntN(2) == 0:
			s.interruptUndo()
		case gone < 2:
			s.injectFault(i)
		}
		s.snapshot()
		time.Sleep(time.Duration(s.rng.IntN(4000)) * time.Millisecond)
	}
	for i, back := range s.down {
		back()
		delete(s.down, i)
	}
	for i := range s.writers {
		s.stopWriter(i)
	}
	s.check(injected)
	for i := len(s.nodes) - 1; i >= 0; i-- {
		s.nodes[i].stop()
	}
}

// running returns the nodes that are not down, in random order.
func (s *clusterSoak) running() (list []*testNode) {
	for _, i := range s.rng.Perm(len(s.nodes)) {
		if s.down[i] == nil {
			list = append(list, s.nodes[i])
		}
	}
	return list
}

// snapshot rewrites a file on a running node, and takes a snapshot there.
func (s *clusterSoak) snapshot() {
	n, name := s.running()[0], fmt.Sprint("s", s.snapshots)
	n.write("archived", string(contentOf(name)))
	n.prints("mkdir .past/"+name+"; sync .past", "")
	s.snapshots++
}

// interruptUndo damages a folder and begins to undo that. It then kills or freezes the leader, or
// less often the node that was asked, and has a running node finish the undo.
func (s *clusterSoak) interruptUndo() {
	w := newWreck(s.running()[0], s.rng, fmt.Sprint("wreck", len(s.wrecks)))
	asked := s.running()[0]
	victim := asked
	if s.rng.IntN(4) > 0 {
		victim = asked.leader(s.running()...)
	}
	w.begin(asked, s.rng)
	s.injectFault(slices.Index(s.nodes, victim))
	w.finish(s.running()[0], &s.undos)
	s.wrecks = append(s.wrecks, w)
}

// write starts the writer of a node.
func (s *clusterSoak) write(i int) {
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), beWriter+"="+strings.Join([]string{
		s.nodes[i].path("in"), filepath.Join(s.acks, fmt.Sprint(i)), fmt.Sprint("w", i),
	}, "\n"))
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.writers[i] = cmd
	s.t.Cleanup(func() { _ = cmd.Process.Kill() })
}

func (s *clusterSoak) stopWriter(i int) {
	_ = s.writers[i].Process.Kill()
	_ = s.writers[i].Wait() // it was killed
}

// injectFault kills or freezes a node.
func (s *clusterSoak) injectFault(i int) {
	n := s.nodes[i]
	if s.rng.IntN(2) == 0 {
		if err := n.cmd.Process.Signal(syscall.SIGSTOP); err != nil {
			s.t.Fatal(err)
		}
		s.down[i] = func() {
			if err := n.cmd.Process.Signal(syscall.SIGCONT); err != nil {
				s.t.Fatal(err)
			}
		}
		return
	}
	n.kill()
	s.checkNoEIO(i)
	s.stopWriter(i)
	s.down[i] = func() {
		n.start()
		s.write(i)
	}
}

// checkNoEIO fails the test if a node has returned EIO to a program.
func (s *clusterSoak) checkNoEIO(i int) {
	for line := range strings.Lines(s.nodes[i].log.String()) {
		if strings.Contains(line, "failed with EIO") {
			s.t.Errorf("node %d: %s", i, line)
		}
	}
}

// check looks for every acknowledged file, on every node.
func (s *clusterSoak) check(injected int) {
	var done []string
	failed := 0
	for i := range s.nodes {
		s.checkNoEIO(i)
		b, err := os.ReadFile(filepath.Join(s.acks, fmt.Sprint(i)))
		if err != nil {
			s.t.Fatal(err)
		}
		for lines := bufio.NewScanner(bytes.NewReader(b)); lines.Scan(); {
			what, rest, _ := strings.Cut(lines.Text(), " ")
			if what == "done" {
				done = append(done, rest)
				continue
			}
			failed++
			if !strings.Contains(rest, "transport endpoint") &&
				!strings.Contains(rest, "software caused") && !strings.Contains(rest, "input/output error") {
				// the errors of a killed mount; see checkNoEIO
				s.t.Errorf("a writer met %s", rest)
			}
		}
	}
	first := s.nodes[0]
	first.eventually("functions have nothing left to do", func() error {
		if out := first.ok("function", "waiting"); !strings.Contains(out, "No") {
			return errors.New(out)
		}
		return nil
	})
	for k, n := range s.nodes {
		for i, name := range done {
			if i%len(s.nodes) != k && k > 0 { // the first node checks all files
				continue
			}
			got, err := os.ReadFile(n.path("in", name))
			if err != nil || sha256.Sum256(got) != sha256.Sum256(contentOf(name)) {
				s.t.Errorf("%s on node %d: %d bytes, %v", name, k, len(got), err)
			}
			if k > 0 {
				continue
			}
			// If its writer was killed between close and release, it arrives when the session ends.
			n.eventually("the function saw a file", func() error {
				seen, err := os.ReadFile(n.path("seen", name))
				if err == nil && string(seen) != "once\n" {
					s.t.Errorf("the function saw %s %q", name, seen)
				}
				return err
			})
		}
	}
	for i := range s.snapshots {
		name := fmt.Sprint("s", i)
		if got, err := os.ReadFile(s.nodes[i%len(s.nodes)].path(".past", name, "archived")); !bytes.Equal(got, contentOf(name)) || err != nil {
			s.t.Errorf("snapshot %s: %d bytes, %v", name, len(got), err)
		}
	}
	for i, w := range s.wrecks {
		w.check(s.nodes[i%len(s.nodes)])
	}
	s.t.Log(s.undos)
	extra := 0
	err := filepath.WalkDir(first.path("seen"), func(_ string, _ iofs.DirEntry, err error) error { extra++; return err })
	if err != nil {
		s.t.Error(err)
	}
	s.t.Logf("%d faults, %d files acknowledged (%d writes failed as their node was killed), %d counted",
		injected, len(done), failed, extra-1)
	if out := first.ok("fsck"); !strings.Contains(out, "clean") {
		s.t.Error(out)
	}
}
