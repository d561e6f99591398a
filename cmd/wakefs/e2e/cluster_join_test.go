package e2e

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// join starts another node in n's cluster.
func (n *testNode) join(at string, flags ...string) *testNode {
	n.t.Helper()
	token := strings.TrimSpace(n.ok("token", "--role", "node"))
	m := newNode(n.t, append(flags, "--disks", "1", "--listen", testkit.Addr(n.t), "--join", at, "--token", token)...)
	m.start()
	return m
}

// nodes returns the cluster's nodes by address. Only a leader can list them, so it waits out an
// election.
func (n *testNode) nodes() map[string]admin.Node {
	n.t.Helper()
	var list []admin.Node
	var out string
	n.eventually("a leader lists the nodes", func() error {
		stdout, stderr, code := n.run("node", "list", "--json")
		out = stdout
		if code != exitOK {
			return fmt.Errorf("exit %d: %s", code, stderr)
		}
		return nil
	})
	if err := json.Unmarshal([]byte(out), &list); err != nil {
		n.t.Fatal(err)
	}
	by := make(map[string]admin.Node)
	for _, o := range list {
		by[o.Addr] = o
	}
	return by
}

// spread waits until every placement group survives the loss of a node.
func (n *testNode) spread(nodes int) {
	n.t.Helper()
	n.eventually("every stripe bears the loss of a node", func() error {
		st := n.status()
		if got := len(n.nodes()); got != nodes {
			return fmt.Errorf("%d nodes", got)
		}
		for _, g := range st.Groups {
			if g.Scheme == "1+0" || len(g.Next) > 0 {
				return fmt.Errorf("group %+v", g)
			}
		}
		return nil
	})
}

// TestNodesJoin joins nodes to one that already has data, then kills, restarts and removes them.
// All nodes must show the same files.
func TestNodesJoin(t *testing.T) {
	detectRaces(t)
	at := testkit.Addr(t)
	a := startNode(t, "--disks", "1", "--listen", at)
	data := make([]byte, 9<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data) // never fails
	put := func(n *testNode, name string) {
		t.Helper()
		if err := os.WriteFile(n.path(name), data, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	same := func(n *testNode, names ...string) {
		t.Helper()
		for _, name := range names {
			if got, err := os.ReadFile(n.path(name)); err != nil || !bytes.Equal(got, data) {
				t.Errorf("%s on %s: %d bytes, %v", name, n.mnt, len(got), err)
			}
		}
	}
	if _, stderr, code := a.run("node", "drain", at); code != exitFailed || !strings.Contains(stderr, "no other node") {
		t.Errorf("to drain the only node: exit %d, %s", code, stderr)
	}
	put(a, "before")
	a.write("triggers/count.go", `package main

import "github.com/wakefs/wakefs/triggers/wake"

//wake:on arrive /in/*
func Handle(c *wake.Context, e wake.Event) error { return c.WriteFile("/seen", []byte(e.Path)) }
`)
	b := a.join(at)
	c := a.join(at)
	a.spread(3)
	a.allVote() // keeps the voters fixed while nodes fail below
	put(b, "b")
	c.write("in/1", "x")
	c.eventually("a function ran for a file of another node", func() error {
		got, err := os.ReadFile(c.path("seen"))
		if err == nil && string(got) != "/in/1" {
			err = fmt.Errorf("%q", got)
		}
		return err
	})
	if out := c.ok("function", "list"); !strings.Contains(out, "count") {
		t.Errorf("functions as another node lists them:\n%s", out)
	}

	c.kill()
	same(a, "before", "b")
	same(b, "before", "b")
	put(b, "without c")
	c.flags = c.flags[:len(c.flags)-4] // it no longer needs --join and --token
	c.start()
	same(c, "before", "b", "without c")

	if _, stderr, code := a.run("node", "drain", a.nodes()[at].Name); code != exitFailed ||
		!strings.Contains(stderr, a.nodes()[at].ID+" at "+at) {
		t.Errorf("a name that all three have: exit %d, %s", code, stderr)
	}
	if out := a.ok("explain", at); !strings.Contains(out, "("+at+")") {
		t.Errorf("a node by its address:\n%s", out)
	}
	id := a.nodes()[b.flags[3]].ID
	if _, stderr, code := runWakefs(t, "node", "remove", id, "--data", a.data); code != exitFailed ||
		!strings.Contains(stderr, "drain") {
		t.Errorf("taking out a node that is needed: exit %d, %s", code, stderr)
	}
	c.ok("node", "drain", id)
	a.ok("node", "remove", id)
	if err := <-b.ended; err == nil || !strings.Contains(b.log.String(), "was removed from the cluster") {
		t.Errorf("the node that was taken out ended with %v:\n%s", err, b.log)
	}
	b.cmd = nil
	same(a, "before", "b", "without c")
	same(c, "before", "b", "without c")
	if out := a.ok("fsck"); !strings.Contains(out, "clean") {
		t.Error(out)
	}
	c.stop()
	a.stop()
}

// TestNewMachine moves a file system to a new machine, and removes the old one.
func TestNewMachine(t *testing.T) {
	at := testkit.Addr(t)
	old := startNode(t, "--disks", "1", "--listen", at)
	photo := strings.Repeat("photo", 100_000)
	old.write("photo", photo)
	old.deploy("upper", upperScript)
	b := old.join(at)
	b.ok("node", "drain", at)
	b.ok("node", "remove", at)
	if err := <-old.ended; err == nil || !strings.Contains(old.log.String(), "was removed from the cluster") {
		t.Errorf("the old node ended with %v:\n%s", err, old.log)
	}
	old.cmd = nil
	b.expect("photo", photo)
	b.stop()
	b.flags = b.flags[:len(b.flags)-4] // it no longer needs --join and --token
	b.start()
	b.expect("photo", photo)
	b.write("inbox/a.txt", "a")
	b.expect("outbox/a.txt", "A")
	b.stop()
}

// TestFarNode checks that a far node leaves the metadata service, unless no other node could hold
// it.
func TestFarNode(t *testing.T) {
	at := testkit.Addr(t)
	a := startNode(t, "--disks", "1", "--listen", at)
	b := a.join(at)
	near := b.flags[3]
	parts := func(ofA, ofB string) {
		t.Helper()
		b.eventually("the parts in the metadata", func() error {
			// fails during a leadership transfer
			out, stderr, code := b.run("node", "list", "--json")
			var list []admin.Node
			if code != 0 {
				return errors.New(stderr)
			}
			if err := json.Unmarshal([]byte(out), &list); err != nil {
				return err
			}
			for i := range list {
				if want := map[string]string{at: ofA, near: ofB}[list[i].Addr]; list[i].Metadata != want {
					return fmt.Errorf("%+v", list)
				}
			}
			return nil
		})
	}
	b.ok("node", "far", at)
	parts(admin.MetaFar, admin.MetaLeads)
	if _, stderr, code := b.run("node", "far", near); code != exitFailed || !strings.Contains(stderr, "no other node") {
		t.Errorf("the last one that could have the metadata: exit %d, %s", code, stderr)
	}
	testkit.Until(t, "the new leader hears from the far node", func() bool { return b.nodes()[at].State == admin.NodeOK })
	b.ok("node", "drain", near)
	b.eventually("the only near node cannot be removed", func() error {
		if _, stderr, code := b.run("node", "remove", near); code != exitFailed || !strings.Contains(stderr, "far --undo") {
			return fmt.Errorf("exit %d, %s", code, stderr)
		}
		return nil
	})
	b.ok("node", "drain", "--undo", near)
	a.write("f", "x")
	b.expect("f", "x")
	a.stop()
	b.write("g", "x") // needs no quorum with the far node
	a.start()
	a.expect("g", "x")
	m := a.mountAt(at, "--token", strings.TrimSpace(a.ok("token", "add", "--all-files")), "--state", t.TempDir())
	m.expect("g", "x")
	m.stop()
	a.ok("function", "list")
	a.ok("node", "far", "--undo", at)
	parts(admin.MetaCopy, admin.MetaLeads)
	a.stop()
	b.stop()
}

// TestLeaderLost kills the leader. Files, locks and functions must keep working on the other nodes,
// and the old leader must catch up. Its own mount keeps a lock until its session is suspended.
func TestLeaderLost(t *testing.T) {
	detectRaces(t)
	nodes := threeNodes(t, testkit.Addr(t))
	a := nodes[0].leader(nodes[:]...)
	others := without(nodes[:], a)
	at, b, c := a.listen(), others[0], others[1]
	a.write("triggers/echo.go", `package main

import (
	"path"

	"github.com/wakefs/wakefs/triggers/wake"
)

//wake:on arrive /in/*
func Handle(c *wake.Context, e wake.Event) error {
	b, err := c.ReadFile(e.Path)
	if err == nil {
		err = c.WriteFile("/out/"+path.Base(e.Path), append(b, b...))
	}
	return err
}
`)
	for _, dir := range []string{"in", "out", "many"} {
		if err := os.Mkdir(a.path(dir), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	a.eventually("the function is live", func() error {
		if out, stderr, _ := b.run("function", "list"); !strings.Contains(out, " live ") {
			return errors.New(out + stderr)
		}
		return nil
	})

	lock := func(n *testNode) (*os.File, error) {
		f, err := os.OpenFile(n.path("lock"), os.O_CREATE|os.O_RDWR, 0o644)
		if err != nil {
			t.Fatal(err)
		}
		return f, syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	}
	held, err := lock(b)
	if err != nil {
		t.Fatal(err)
	}

	lastHeard := time.Now()
	dying, err := os.Create(a.path("leader's lock"))
	if err == nil {
		err = syscall.Flock(int(dying.Fd()), syscall.LOCK_EX)
	}
	if err != nil {
		t.Fatal(err)
	}

	// attached to the node that will be killed
	m := a.mountAt(at, "--token", strings.TrimSpace(a.ok("token", "add", "--all-files")), "--state", t.TempDir())
	stop, written := make(chan struct{}), make(chan int, 3)
	end := sync.OnceFunc(func() { close(stop) })
	defer end()
	for i, n := range []*testNode{b, c, m} {
		go func() {
			k := 0
			for ; ; k++ {
				select {
				case <-stop:
					written <- k
					return
				default:
				}
				if err := os.WriteFile(n.path("many", fmt.Sprint(i, ".", k)), []byte(fmt.Sprint(k)), 0o644); err != nil {
					t.Errorf("writing while the leader is lost: %v", err)
					<-stop
				}
			}
		}()
	}
	a.kill()
	if err := os.WriteFile(b.path("in/f"), []byte("x"), 0o644); err != nil {
		t.Error(err)
	}
	c.eventually("a function runs on another node", func() error {
		got, err := os.ReadFile(c.path("out/f"))
		if err == nil && string(got) != "xx" {
			err = fmt.Errorf("%q", got)
		}
		return err
	})
	other, err := lock(c)
	if !errors.Is(err, syscall.EWOULDBLOCK) {
		t.Errorf("a lock that is held since before the loss: %v", err)
	}
	if err := errors.Join(held.Close(), syscall.Flock(int(other.Fd()), syscall.LOCK_EX), other.Close()); err != nil {
		t.Error(err)
	}
	end()
	want := <-written + <-written + <-written
	_ = dying.Close() // its mount is gone
	next, err := os.Open(c.path("leader's lock"))
	if err == nil {
		err = errors.Join(syscall.Flock(int(next.Fd()), syscall.LOCK_EX), next.Close())
	}
	if silent := time.Since(lastHeard); err != nil || silent < 30*time.Second {
		t.Errorf("the lock of the leader's mount, after %v: %v", silent, err)
	}
	m.stop()
	a.start()
	for _, n := range []*testNode{a, b, c} {
		list, err := os.ReadDir(n.path("many"))
		if err != nil || len(list) != want {
			t.Errorf("%d files of %d on %s, %v", len(list), want, n.mnt, err)
		}
		for _, e := range list {
			_, k, _ := strings.Cut(e.Name(), ".")
			if got, err := os.ReadFile(n.path("many", e.Name())); err != nil || string(got) != k {
				t.Errorf("%s: %q, %v", e.Name(), got, err)
			}
		}
	}
	if out := a.ok("fsck"); !strings.Contains(out, "clean") {
		t.Error(out)
	}
	c.stop()
	b.stop()
	a.stop()
}
