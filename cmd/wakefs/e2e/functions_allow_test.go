package e2e

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/fs/trust"
	"github.com/wakefs/wakefs/fs/wire"
)

// askingScript returns a script that saves the value of out, which statements declare.
func askingScript(directives, statements string) string {
	return fmt.Sprintf(`//wake:on ready /in/*
%s
package main

import "github.com/wakefs/wakefs/triggers/wake"

func Handle(c *wake.Context, e wake.Event) error {
	%s
	if err != nil {
		return wake.Permanent(err)
	}
	return c.WriteFile("/out/"+e.Name, out)
}
`, directives, statements)
}

func TestAllowWithoutRestart(t *testing.T) {
	allowRun(t, "cat")
	dir := t.TempDir()
	env := dir + "/env"
	n := startNode(t)
	n.script("cd %s && mkdir 1 2 && echo one >1/a && echo two >2/a && ln -s 1 env && chmod -R a+rX ..", dir)
	source := func(more string) string {
		return askingScript("//wake:allow run show=/usr/bin/cat\n//wake:allow path "+env+more,
			fmt.Sprintf(`out, err := c.Command("show", %q).Output()`, env+"/a"))
	}

	n.write("triggers/f.go", source(""))
	n.exits(exitUsage, "allow f", "show=/usr/bin/cat", "which leads to "+dir+"/1", "--yes")
	n.exits(exitOK, "allow --list", "No grants")
	n.write("in/1", "x")
	n.exits(exitOK, "allow f --yes", "Allowed")
	n.expect("out/1", "one\n")
	n.exits(exitOK, "allow f", "already allows")
	if _, stderr, _ := n.run("disk", "add", dir+"/1"); !strings.Contains(stderr, "programs would see") {
		t.Errorf("a disk in an allowed path: %s", stderr)
	}

	// The grants outlast a restart, even while their path is missing.
	n.stop()
	if log := n.log.String(); !strings.Contains(log, `)" action=grant.add function=f`) {
		t.Errorf("the log does not name who made the grant:\n%s", log)
	}
	succeed(t, os.Remove(env))
	n.start()
	n.exits(exitOK, "allow --list --json", "does not have "+env, fmt.Sprint("uid ", os.Geteuid()))

	// A new target needs new consent, which does not cover a later save.
	succeed(t, os.Symlink("2", env))
	n.write("in/2", "x")
	socket := admin.Dial(admin.Socket(n.data))
	defer socket.Close()
	plan, err := admin.PlanGrants.Call(t.Context(), socket, admin.GrantRequest{Function: "f"})
	if err != nil || len(plan.New) != 1 || plan.New[0].Target != dir+"/2" {
		t.Fatalf("the plan is %+v, %v", plan, err)
	}
	n.deploy("f", source("\n//wake:allow run cat"))
	_, err = admin.AddGrants.Call(t.Context(), socket, admin.GrantRequest{Function: "f", Rights: plan.New})
	succeed(t, err)
	n.exits(exitOK, "list", "no node may run cat:")
	n.exits(exitOK, "allow f --yes")
	n.expect("out/2", "two\n")

	n.write("triggers/g.go", source(" "+n.data+" "+n.path("in")+"\n//wake:allow run no-such-program"))
	n.exits(exitFailed, "allow g --yes", "files of "+n.data, "files of "+n.mnt, "not installed")
	n.exits(exitOK, "allow f --revoke", "granted for g")
	n.exits(exitOK, "allow g --revoke")
	n.exits(exitOK, "allow --list", "No grants")
	n.exits(exitOK, "show f", "no node may run cat or run /usr/bin/cat or show programs "+env)
}

// A path that one user was granted may lie in her private folder.
func TestAllowedPathIsNotForOtherUsers(t *testing.T) {
	testkit.NeedRoot(t) // to save the scripts of other users
	n := startNode(t, allowRun(t, "cat")...)
	private := t.TempDir() + "/.env"
	succeed(t, os.WriteFile(private, []byte("password"), 0o644))
	n.script("mkdir -m 777 mnt/in mnt/out")

	for name, owner := range map[string]int{"ada": 2001, "eve": 2002} {
		n.write(name+".go", askingScript("//wake:allow run cat\n//wake:allow path "+private,
			fmt.Sprintf("out, err := c.Command(`cat`, %q).Output()\ne.Name = c.Trigger()", private)))
		n.script("cd mnt; chown %d:%[1]d %s.go; mv %[2]s.go triggers", owner, name)
	}
	n.exits(exitOK, "allow ada --yes")
	n.write("in/1", "")
	n.expect("out/ada", "password")
	n.shows("function list", "no node may show programs "+private)
	n.prints("ls out", "ada\n")

	// Only its user learns what has become of it.
	succeed(t, os.Rename(private, private+".away"))
	n.shows("function show ada", "does not have "+private)
	if out := n.exits(exitOK, "show eve", "no node may show programs"); strings.Contains(out, "does not have") {
		t.Errorf("the other user is told:\n%s", out)
	}
	succeed(t, os.Rename(private+".away", private))

	n.exits(exitUsage, "allow eve", "user 2002", private)
	n.exits(exitOK, "allow eve --yes")
	n.expect("out/eve", "password")
}

func TestAllowOnEachNode(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "hello")
	}))
	defer server.Close()
	at := testkit.Addr(t)
	a := startNode(t, "--disks", "1", "--listen", at)
	b := a.join(at)
	a.write("triggers/f.go", askingScript("//wake:allow http "+server.URL+"/private",
		fmt.Sprintf("r, err := c.HTTP(wake.Request{URL: %q})\nout := r.Body", server.URL+"/private")))

	b.exits(exitOK, "allow f --yes", "Repeat this command on", at)
	refusesGrantsOverTheNetwork(a, at)
	a.exits(exitOK, "allow --list", "No grants")
	if out := a.exits(exitOK, "allow f --yes", "Allowed"); strings.Contains(out, "Repeat") {
		t.Errorf("both nodes allow it:\n%s", out)
	}
	a.write("in/1", "x")
	a.expect("out/1", "hello")
	if strings.Contains(a.log.String(), "/private") {
		t.Errorf("the log has the URL's path, which may be a secret:\n%s", a.log)
	}

	b.exits(exitOK, "allow f --revoke", "Repeat this command on", at)
	a.exits(exitOK, "allow f --revoke")
	a.write("in/2", "x")
	a.shows("function dead", "run `wakefs function allow f` on every node")
}

// refusesGrantsOverTheNetwork sends the calls about grants with each kind of credentials.
func refusesGrantsOverTheNetwork(n *testNode, at string) {
	t := n.t
	mount, err := trust.Join(t.Context(), t.TempDir(), at, strings.TrimSpace(n.ok("token", "add", "--all-files")), "mount")
	succeed(t, err)

	dir := disk.NewMem()
	token := strings.TrimSpace(n.ok("token", "--role", "node"))
	id, err := trust.JoinNode(t.Context(), dir, at, token, "node", func() error { return nil })
	succeed(t, err)
	node, err := trust.Open(dir, id, nil, time.Now)
	succeed(t, err)
	succeed(t, node.IssueCertificate(trust.SystemAt(t.Context(), at)))

	q := admin.GrantRequest{Function: "f", Rights: []admin.Right{{Kind: admin.GrantRunFiles}}}
	for who, dial := range map[string]wire.Dialer{"mount": mount.Dial, "node": node.Identity().Dial} {
		client := wire.NewAdmin(wire.ClientOptions{Dial: dial}, at)
		if _, err := admin.ListTokens.Call(t.Context(), client, admin.None{}); who == "node" && err != nil {
			t.Errorf("the node's credentials do not work: %v", err)
		}
		for _, call := range []string{"grant.plan", "grant.add", "grant.revoke", "grant.list"} {
			if _, err := admin.Call[any](t.Context(), client, call, q); fs.KindOf(err) != fs.KindPermission {
				t.Errorf("%s from a %s peer: %v", call, who, err)
			}
		}
		client.Close()
	}
}
