package e2e

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// calls returns a function's log entries from a node, ordered by start time.
func (n *testNode) calls(function string) (list []admin.Entry) {
	n.t.Helper()
	lines := bufio.NewScanner(strings.NewReader(n.ok("function", "logs", function, "--json", "--last", "0")))
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		var e admin.Entry
		if err := json.Unmarshal(lines.Bytes(), &e); err != nil {
			n.t.Fatal(err)
		}
		if e.Invocation != 0 {
			list = append(list, e)
		}
	}
	slices.SortFunc(list, func(a, b admin.Entry) int { return a.Time.Compare(b.Time) })
	return list
}

// allVote waits until every node is a voter.
func (n *testNode) allVote() {
	n.t.Helper()
	n.eventually("all nodes vote", func() error {
		for _, o := range n.nodes() {
			if o.Metadata != admin.MetaLeads && o.Metadata != admin.MetaVotes {
				return fmt.Errorf("%+v", o)
			}
		}
		return nil
	})
}

// leader waits until n reports one of the given nodes as the leader, and returns it.
func (n *testNode) leader(among ...*testNode) (leader *testNode) {
	n.t.Helper()
	n.eventually("one of the nodes leads", func() error {
		list := n.nodes()
		for _, leader = range among {
			if list[leader.listen()].Metadata == admin.MetaLeads {
				return nil
			}
		}
		return fmt.Errorf("%+v", list)
	})
	return leader
}

// without returns all nodes but one.
func without(nodes []*testNode, one *testNode) []*testNode {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *testNode) bool { return n == one })
}

// threeNodes starts a cluster whose first node listens on at, and waits until all replicate the
// metadata and take calls.
func threeNodes(t *testing.T, at string, flags ...string) [3]*testNode {
	t.Helper()
	a := startNode(t, append(flags, "--disks", "1", "--listen", at)...)
	b := a.join(at, flags...)
	c := a.join(at, flags...)
	a.spread(3)
	a.allVote()
	return [3]*testNode{a, b, c}
}

const filesOnAllNodes = 300

// callOnAllNodes writes files on three nodes for the functions mark and line, waits for all calls,
// and checks that mark had its effect once for each file. It returns the raft term from before
// the calls.
func callOnAllNodes(t *testing.T) (nodes [3]*testNode, term uint64) {
	t.Helper()
	nodes = threeNodes(t, testkit.Addr(t))
	a := nodes[0]
	for _, dir := range []string{"in", "out"} {
		if err := os.Mkdir(a.path(dir), 0o777); err != nil {
			t.Fatal(err)
		}
	}
	a.deploy("mark", `package main

import (
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

//wake:on arrive /in/*
//wake:concurrency 60
func Handle(c *wake.Context, e wake.Event) error {
	time.Sleep(50 * time.Millisecond)
	w, err := c.Append("/out/" + e.Name)
	if err == nil {
		_, err = w.Write([]byte("x"))
	}
	if err == nil {
		err = w.Close()
	}
	c.Log("marked", e.Name)
	return err
}
`)
	a.deploy("line", `package main

import "github.com/wakefs/wakefs/triggers/wake"

//wake:on create /in/*
//wake:concurrency 1
//wake:order trigger
func Handle(c *wake.Context, e wake.Event) error {
	w, err := c.Append("/line")
	if err == nil {
		_, err = w.Write([]byte(e.Name + "\n"))
	}
	if err == nil {
		err = w.Close()
	}
	return err
}
`)
	a.ok("function", "disable", "mark") // builds a backlog that one node cannot run at once
	term = a.status().Term
	const files = filesOnAllNodes
	written := make(chan error)
	for i, n := range nodes {
		go func() {
			var err error
			for k := i; k < files && err == nil; k += len(nodes) {
				err = os.WriteFile(n.path("in", fmt.Sprint(k)), []byte("data"), 0o644)
			}
			written <- err
		}()
	}
	for range nodes {
		if err := <-written; err != nil {
			t.Fatal(err)
		}
	}
	a.ok("function", "enable", "mark")
	a.ok("function", "wait", "--timeout", timeout.String())

	for i := range files {
		if got, err := os.ReadFile(a.path("out", fmt.Sprint(i))); err != nil || string(got) != "x" {
			t.Errorf("file %d was marked %q, %v", i, got, err)
		}
	}
	return nodes, term
}

// TestFunctionsOnAllNodes: files that are written on three nodes make one call each, wherever it
// runs, and a function with an order sees each writer's files in that order. This holds across
// elections; TestCallLogOnAllNodes checks what holds only under one leader.
func TestFunctionsOnAllNodes(t *testing.T) {
	nodes, _ := callOnAllNodes(t)
	line, err := os.ReadFile(nodes[1].path("line"))
	if err != nil {
		t.Fatal(err)
	}
	next := []int{0, 1, 2} // of each writer
	names := strings.Fields(string(line))
	for _, name := range names {
		k, err := strconv.Atoi(name)
		if err != nil || k != next[k%len(nodes)] {
			t.Fatalf("%s is out of order, or there twice, in %v", name, names)
		}
		next[k%len(nodes)] += len(nodes)
	}
	if len(names) != filesOnAllNodes {
		t.Errorf("the ordered function saw %d files of %d", len(names), filesOnAllNodes)
	}
	for _, n := range nodes {
		n.leader(nodes[:]...)
		on := make(map[string]int)
		for _, e := range n.calls("mark") {
			on[e.NodeID]++
		}
		if len(on) != len(nodes) || on[""] != 0 {
			t.Errorf("the calls ran on %v", on)
		}
	}
}

// listen returns the node's --listen address.
func (n *testNode) listen() string { return n.flags[slices.Index(n.flags, "--listen")+1] }

// TestRunningNodeLost freezes one node and kills another while they run functions. Other nodes must
// take the calls over, and each must take effect once.
func TestRunningNodeLost(t *testing.T) {
	nodes := threeNodes(t, testkit.Addr(t), "--workers", "2")
	a := nodes[0]
	for _, dir := range []string{"in", "out"} {
		if err := os.Mkdir(a.path(dir), 0o777); err != nil {
			t.Fatal(err)
		}
	}
	a.deploy("held", `package main

import (
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

//wake:on arrive /in/*
//wake:concurrency 6
//wake:attempts 1
//wake:budget wall=10m
func Handle(c *wake.Context, e wake.Event) error {
	for !c.Exists("/go" + e.Name[:1]) {
		time.Sleep(20 * time.Millisecond)
	}
	w, err := c.Append("/out/" + e.Name)
	if err == nil {
		_, err = w.Write([]byte("x"))
	}
	if err == nil {
		err = w.Close()
	}
	return err
}
`)
	// Two calls run on each node. The leader is spared.
	lose := func(round string, how syscall.Signal, others int) *testNode {
		t.Helper()
		for i := range 2 + 2*others {
			a.write("in/"+round+fmt.Sprint(i), "data")
		}
		var victim *testNode
		a.eventually("every node runs some", func() error {
			by := a.nodes()
			busy := 0
			for _, n := range nodes {
				o := by[n.listen()]
				if o.Running == 2 {
					busy++
					if o.Metadata != admin.MetaLeads {
						victim = n
					}
				}
			}
			if busy < 1+others || victim == nil {
				return fmt.Errorf("%+v", by)
			}
			return nil
		})
		if err := victim.cmd.Process.Signal(how); err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		alive := nodes[slices.IndexFunc(nodes[:], func(n *testNode) bool { return n != victim })]
		if err := os.WriteFile(alive.path("go"+round), nil, 0o644); err != nil {
			t.Fatal(err)
		}
		alive.eventually("its calls are taken over", func() error {
			for i := range 2 + 2*others {
				if got, err := os.ReadFile(alive.path("out", round+fmt.Sprint(i))); err != nil || string(got) != "x" {
					return fmt.Errorf("%d: %q, %v", i, got, err)
				}
			}
			return nil
		})
		t.Logf("all calls are done %v after the loss", time.Since(began).Round(10*time.Millisecond))
		return victim
	}
	term := a.status().Term
	frozen := lose("1", syscall.SIGSTOP, 2)
	if err := frozen.cmd.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	killed := lose("2", syscall.SIGKILL, 2)
	<-killed.ended
	killed.cmd = nil
	alive := nodes[slices.IndexFunc(nodes[:], func(n *testNode) bool { return n != killed })]
	moved := 0
	for _, e := range alive.calls("held") {
		moved += e.TakenOver
		if e.Result != "done" {
			t.Errorf("%+v", e)
		}
	}
	if moved == 0 && alive.status().Term == term { // unless the leader changed instead
		t.Error("the log has no call that was taken over")
	}
	alive.ok("function", "wait", "--timeout", timeout.String())
	if r := alive.triggers()["held"]; r.Done != 12 || r.Failed != 0 || r.Dead != 0 {
		t.Errorf("%+v", r)
	}
	for _, name := range []string{"10", "15", "20", "25"} {
		if got, err := os.ReadFile(alive.path("out", name)); err != nil || string(got) != "x" {
			t.Errorf("%s in the end: %q, %v", name, got, err)
		}
	}
}
