package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/fs/wire"
)

const echoScript = `//wake:on arrive /in/*
//wake:attempts 1
package main

import (
	"errors"

	"github.com/wakefs/wakefs/triggers/wake"
)

func Handle(c *wake.Context, e wake.Event) error {
	c.Log(e.Path)
	if e.Size > 1 {
		return errors.New(e.Path)
	}
	return c.WriteFile("/out/"+e.Name, nil)
}
`

func TestNamesDoNotControlTheTerminal(t *testing.T) {
	const odd = "\x1b[2J\u009b2J\a"
	n := startNode(t)
	name, good, bad := "f"+odd, "/in/good"+odd, "/in/bad"+odd
	n.deploy(name, echoScript)
	n.deploy(name, echoScript+"// "+odd+"\n")
	n.write("triggers/refused.go", "//wake:"+odd+"\npackage main\n")
	n.ok("watch", "--name", "text", "--once")
	n.ok("watch", "--name", "json", "--once")
	n.write(good, "x")
	n.write(bad, "xx")
	n.awaitFunctions(true)
	n.ok("function", "disable", name)
	n.write(good+"2", "x")

	printed := map[string]string{}
	for _, args := range [][]string{
		{"function", "list"}, {"function", "list", "--json"}, {"function", "show", name},
		{"function", "show", name + "x"}, {"function", "logs"}, {"function", "logs", "--json"},
		{"function", "dead"}, {"function", "why", bad}, {"function", "waiting"}, {"function", "diff", name},
		{"function", "run", name, "--over", "/in/*", "--dry-run"},
		{"function", "run", name, "--over", "/in/*", "--dry-run", "--effects"},
		{"function", "test", n.path("triggers", name+".go"), "--file", n.path(good)},
		{"watch", "--name", "text", "--once"}, {"watch", "--name", "json", "--once", "--json"},
	} {
		stdout, stderr, _ := n.run(args...) // errors are output too
		printed[fmt.Sprintf("%q", args)] = stdout + stderr
	}
	n.eventually("the log has both calls", func() error {
		b, err := os.ReadFile(n.path("triggers/.log", name, "latest.log"))
		printed["latest.log"] = string(b)
		if err == nil && strings.Count(string(b), " arrive ") < 2 {
			err = fmt.Errorf("it has %q", b)
		}
		return err
	})
	for what, text := range printed {
		if strings.ContainsAny(text, "\x1b\u009b\a") || !strings.Contains(text, "2J") {
			t.Errorf("%s: %q", what, text)
		}
	}
}

// filesWithKey returns the files of a node's data directory that hold the authority's key.
func filesWithKey(t *testing.T, n *testNode, key []byte) (found []string) {
	t.Helper()
	err := filepath.WalkDir(n.data, func(name string, e os.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		b, err := os.ReadFile(name)
		if strings.Contains(string(b), string(key)) || e.Name() == "session.key" {
			found = append(found, name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

func TestRemovedNodeWipesItsKeys(t *testing.T) {
	at := testkit.Addr(t)
	a := startNode(t, "--disks", "1", "--listen", at)
	a.write("file", "content")
	b := a.join(at)
	var stored struct{ Key json.RawMessage }
	text, err := os.ReadFile(b.data + "/trust.json")
	if err := errors.Join(err, json.Unmarshal(text, &stored)); err != nil || len(stored.Key) < 32 {
		t.Fatal(err, stored)
	}
	a.ok("node", "drain", b.flags[3])
	a.ok("node", "remove", b.flags[3])
	if err := <-b.ended; err == nil {
		t.Errorf("the removed node ended without an error:\n%s", b.log)
	}
	b.cmd = nil
	for _, flags := range [][]string{{"--disks", "1"}, b.flags} { // the second has its used token
		if found := filesWithKey(t, b, stored.Key); len(found) > 0 {
			t.Errorf("the removed node has keys in %q", found)
		}
		_, stderr, code := b.run(append([]string{"up"}, flags...)...)
		if code != exitRemoved || !strings.Contains(stderr, "was removed from the cluster") {
			t.Errorf("started again with %q: exit %d, %s", flags, code, stderr)
		}
	}
}

func TestNodeRemovedWhileStoppedWipesItsKeys(t *testing.T) {
	at := testkit.Addr(t)
	a := startNode(t, "--disks", "1", "--listen", at)
	b := a.join(at)
	a.ok("node", "drain", b.flags[3])
	b.stop()
	a.ok("node", "remove", b.flags[3])
	if _, stderr, code := b.run(append([]string{"up"}, b.flags...)...); code != exitRemoved {
		t.Errorf("exit %d, %s", code, stderr)
	}
	if text, err := os.ReadFile(b.data + "/trust.json"); err != nil || !strings.Contains(string(text), `"key": null`) {
		t.Errorf("trust.json has a key; %v", err)
	}
}

// claimant listens with a certificate of an authority of its own that names a file system.
func claimant(t *testing.T, system fs.SystemID) (addr string) {
	t.Helper()
	a, err := trust.Open(disk.NewMem(), trust.NewID(), nil, time.Now)
	if err == nil {
		err = a.IssueCertificate(system)
	}
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := wire.NewServer(wire.ServerOptions{Log: slog.New(slog.DiscardHandler)})
	go func() { _ = s.Serve(a.Listener(l)) }() // ErrServerClosed, after:
	t.Cleanup(func() {
		if err := s.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	return l.Addr().String()
}

func TestUnverifiedClaimKeepsNoNodeOut(t *testing.T) {
	at := testkit.Addr(t)
	a := startNode(t, "--disks", "1", "--listen", at)
	a.write("file", "content")
	b := a.join(at)
	b.stop()
	b.flags = append(b.flags[:4:4], "--join", claimant(t, trust.SystemAt(t.Context(), at)))
	b.start()
	b.expect("file", "content")

	b.stop()
	a.stop()
	_, stderr, code := b.run(append([]string{"up"}, b.flags...)...)
	if code != exitRemoved || !strings.Contains(stderr, "cannot be verified") {
		t.Errorf("while no known node serves: exit %d, %s", code, stderr)
	}
}
