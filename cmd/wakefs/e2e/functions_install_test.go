package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// greeter returns a script that answers each file in ${In} with its release and two values.
func greeter(release string, more ...string) string {
	return `//wake:on arrive ${In}/*
package main

import "github.com/wakefs/wakefs/triggers/wake"

//wake:param folder
var In = "/in"

// What to say.
//
//wake:param
var Word = "hello"

//wake:param
var Count = 1

func Handle(c *wake.Context, e wake.Event) error { return c.WriteFile("/out/"+e.Name, []byte("` + release + ` "+Word)) }
` + strings.Join(more, "\n") + "\n"
}

// exits runs a subcommand of `wakefs function`, and expects an exit code and texts in its output.
func (n *testNode) exits(want int, line string, texts ...string) string {
	n.t.Helper()
	stdout, stderr, code := n.run(strings.Fields("function " + line)...)
	out := stdout + stderr
	if code != want || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(out, text) }) {
		n.t.Fatalf("function %s: exit %d, want %d and %q\n%s", line, code, want, texts, out)
	}
	return out
}

func (n *testNode) detail(name string) (d admin.FunctionDetail) {
	n.t.Helper()
	if err := json.Unmarshal([]byte(n.ok("function", "show", name, "--json")), &d); err != nil {
		n.t.Fatal(err)
	}
	return d
}

// greets expects that a file which arrives now is answered with a text.
func (n *testNode) greets(name, text string) {
	n.t.Helper()
	n.write(name, "x")
	n.expect("out/"+filepath.Base(name), text)
}

func TestInstallSetAndUpgrade(t *testing.T) {
	n, src := startNode(t), t.TempDir()
	saveFiles(t, src, map[string]string{
		"greeter.go":     greeter("v1", "// \x1b[2Jclears \u202ethe screen", "//wake:param", `var Evil = "a\n  secrets  none"`),
		"greeter.params": "Word: theirs\n", "greeter.lock": `{"source": "/", "sha256": "0"}`,
	})
	review := n.exits(exitFailed, "install "+src, "--yes", "ALL that", `\x1b[2J`)
	if strings.ContainsAny(review, "\x1b\u202e") || strings.Count(review, "\n  secrets") != 1 || len(n.triggers()) > 0 {
		t.Fatalf("the review is not plain text, or has installed something: %q", review)
	}
	n.exits(exitFailed, "install "+src+" --yes --sha256 00", "sha256")
	for _, flag := range []string{"--sha256", "--owner", "--into", "--ref"} {
		n.exits(exitUsage, "install "+src+" --yes "+flag+"=", flag+" is empty")
	}
	n.exits(exitUsage, "install --upload-pack=x")
	n.exits(exitFailed, "install "+src+" --yes --set Wrod=x", "Word")
	n.exits(exitOK, "install "+src+" --yes --name a --set In=/a")
	n.exits(exitOK, "install "+src+" --yes --name team.b --set In=/b* --set Word=mine")
	n.exits(exitFailed, "install "+src+" --yes --name a", "exists")
	n.write("bb/0", "x")
	n.greets("a/1", "v1 hello")
	n.greets("b*/2", "v1 mine")
	n.exits(exitOK, "show team.b", "Word=mine  # What to say.", "from "+src, "ALL that")
	if d := n.detail("team.b"); d.Installed.Source != src || d.Params[1].Value != "mine" || d.Queued != 1 {
		t.Errorf("show gives %+v, %+v, and %d events", d.Installed, d.Params, d.Queued)
	}

	n.exits(exitOK, "set a Word=hi", "Word: hello → hi")
	n.exits(exitOK, "diff a", "+Word: hi")
	n.exits(exitOK, "set a --reset Word")
	n.greets("a/3", "v1 hello")
	n.exits(exitOK, "upgrade a", "up to date")

	saveFiles(t, src, map[string]string{"greeter.go": greeter("v2", "func init() { panic(`broken`) }")})
	n.exits(exitFailed, "upgrade a --yes", "broken")
	saveFiles(t, src, map[string]string{"greeter.go": greeter("v2")})
	n.exits(exitOK, "upgrade a --dry-run", "a.go@", "Evil")
	n.greets("a/4", "v1 hello")
	n.exits(exitOK, "upgrade a --yes")
	n.greets("a/5", "v2 hello")
	n.exits(exitOK, "rollback a")
	n.exits(exitOK, "show a", "edited or rolled back")
	n.exits(exitFailed, "set a Word=hi", "rolled back", "--force")
	n.exits(exitOK, "set a Word=hi --force")
	n.greets("a/6", "v1 hi")
	n.exits(exitFailed, "upgrade a --yes", "edited")
	n.exits(exitOK, "upgrade a --yes --force")
	n.greets("a/7", "v2 hi")

	if err := os.Remove(n.path("triggers/a/a.params")); err != nil {
		t.Fatal(err)
	}
	n.exits(exitOK, "set a Count=2")
	n.greets("a/kept", "v2 hi")

	n.exits(exitOK, "remove a --yes")
	n.exits(exitOK, "install "+src+" --yes --name a")
	n.exits(exitOK, "install csv2json --yes", "is live")
	n.exits(exitOK, "disable csv2json")
	n.write("inbox/waits.csv", "a\n1\n")
	n.eventually("the event waits", func() error {
		if len(n.waiting()) == 0 {
			return errors.New("none does")
		}
		return nil
	})
	n.exits(exitOK, "set csv2json In="+n.path("tables"), "is a host path", "will not handle: 1")
	n.exits(exitOK, "set csv2json --reset In")
	n.exits(exitOK, "enable csv2json")
	n.exits(exitOK, "wait csv2json")
	n.prints("ls outbox", "waits.json\n")
	n.exits(exitOK, "install transcode --dry-run", "needs", "wakefs function allow transcode")

	// A script that lacks a value has never been live.
	n.write("triggers/byhand.go", greeter("v3", "//wake:param", "var Needed int"))
	n.exits(exitOK, "set byhand Needed=1 In=/hand")
	n.greets("hand/8", "v3 hello")
	n.stop()
}

// TestConcurrentChangesOfAFunction: each command that succeeds has its effect.
func TestConcurrentChangesOfAFunction(t *testing.T) {
	n, src := startNode(t), t.TempDir()
	together := func(lines ...string) (codes []int) {
		codes = make([]int, len(lines))
		var running sync.WaitGroup
		for i, line := range lines {
			running.Go(func() { _, _, codes[i] = n.run(strings.Fields("function " + line)...) })
		}
		running.Wait()
		return codes
	}
	saveFiles(t, src, map[string]string{"f.go": greeter("v1")})
	codes := together("install "+src+" --yes --set Word=0", "install "+src+" --yes --set Word=1")
	if codes[0]+codes[1] != exitFailed || n.detail("f").Params[1].Value != fmt.Sprint(slices.Index(codes, exitOK)) {
		t.Fatalf("two installations exit with %v, and leave %+v", codes, n.detail("f").Params)
	}
	saveFiles(t, src, map[string]string{"f.go": greeter("v2")})
	codes = together("upgrade f --yes", "set f Word=set", "set f Count=2")
	d := n.detail("f")
	upgraded := strings.Contains(d.Files["f.go"], "v2")
	if upgraded != (codes[0] == exitOK) || codes[1]+codes[2] != exitOK || d.Params[1].Value+d.Params[2].Value != "set2" {
		t.Errorf("an upgrade and two sets exit with %v, and leave %q", codes, d.Files)
	}
	n.stop()
}

func TestCheckAndApply(t *testing.T) {
	n, dir, src := startNode(t), t.TempDir(), t.TempDir()
	saveFiles(t, src, map[string]string{"lib.go": greeter("lib1"), "lib_test.go": ""})
	n.exits(exitOK, "install "+src+" --into "+dir+" --set In=/lib --yes")
	saveFiles(t, dir, map[string]string{
		"team/g.go": greeter("v1", "//wake:param", "var Needed int"), "byhand.go": greeter("git"), "byhand.params": "In: /hand\n",
	})
	apply := "apply " + dir + " --label ci --yes"
	n.exits(exitOK, "check "+dir, "3 functions")
	n.exits(exitFailed, apply, dir+"/team/g.go:19:5: the parameter Needed has no value")
	saveFiles(t, dir, map[string]string{"team/g.params": "Needed: x\n"})
	n.exits(exitFailed, "check --json "+dir, `"file": "`+dir+`/team/g.params"`, `"line": 1`)
	saveFiles(t, dir, map[string]string{"team/g.params": "Needed: 1\n"})
	saveFiles(t, dir, map[string]string{"team/gg.params": "Word: lost\n"})
	n.exits(exitFailed, "check "+dir, "gg.params", "belongs to no function")
	if err := os.Remove(dir + "/team/gg.params"); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(src+"/lib.go", dir+"/link.go"); err != nil {
		t.Fatal(err)
	}
	n.exits(exitFailed, apply+" --dry-run", "link.go", "stay within")
	if err := os.Remove(dir + "/link.go"); err != nil {
		t.Fatal(err)
	}
	n.deploy("byhand", strings.Replace(greeter("hand"), `"/in"`, `"/hand"`, 1))
	n.exits(exitFailed, apply, "--force")
	n.exits(6, apply+" --force --dry-run --exit-code", "+ lib", "~ byhand", "2 to add, 1 to change")
	if all := n.triggers(); len(all) != 1 {
		t.Fatalf("errors and a dry run have left %+v", all)
	}
	n.exits(exitOK, "disable byhand")
	n.write("hand/1", "x")
	n.exits(exitOK, apply+" --force", "stays disabled")
	n.exits(exitOK, "enable byhand")
	n.expect("out/1", "git hello")
	n.exits(exitOK, "show lib", "from "+src+", by apply --label ci")

	before := n.triggers()
	n.exits(exitOK, apply+" --prune", "0 to add, 0 to change, 0 to remove, 3 unchanged")
	for name, f := range n.triggers() {
		if !f.Deployed.Equal(before[name].Deployed) {
			t.Errorf("an apply without changes has deployed %s", name)
		}
	}

	saveFiles(t, src, map[string]string{"lib.go": greeter("lib2", "//wake:secret token")})
	saveFiles(t, dir, map[string]string{"lib/NOTES": "stay"})
	if err := os.Chmod(dir+"/lib/lib.params", 0o600); err != nil {
		t.Fatal(err)
	}
	n.exits(exitOK, "upgrade lib --into "+dir+" --yes --allow-wider")
	n.prints("stat -c %a "+dir+"/lib/lib.params", "600\n")
	if left, _ := filepath.Glob(dir + "/lib/*"); len(left) != 4 {
		t.Errorf("the local installation has %q", left)
	}
	n.exits(exitFailed, apply, "WIDER", "secrets token", "wakefs secret add token")
	n.exits(exitOK, apply+" --allow-wider")
	n.exits(exitOK, "rollback lib")
	n.exits(exitOK, apply+" --allow-wider", "~ lib")
	n.greets("lib/2", "lib2 hello")

	mustMove(t, dir+"/team", dir+"/.team")
	for _, target := range []string{".team", "missing"} {
		if err := os.Symlink(target, dir+"/team"); err != nil {
			t.Fatal(err)
		}
		n.exits(exitFailed, apply+" --prune", dir+"/team", "is a link")
		if err := os.Remove(dir + "/team"); err != nil {
			t.Fatal(err)
		}
	}
	n.exits(exitUsage, apply+" --owner=", "--owner is empty")
	n.exits(exitUsage, apply+" --label=", "--label is empty")
	n.exits(exitFailed, "apply "+t.TempDir()+" --label ci --prune --yes", "has no function")
	n.exits(exitOK, "apply "+t.TempDir()+" --label other --prune --force --yes", "0 to remove")
	n.exits(exitUsage, "apply "+dir+" --prune --yes", "--label")
	n.exits(exitOK, apply+" --prune", "- team.g (0 waiting events)")
	if all := n.triggers(); len(all) != 2 {
		t.Errorf("--prune has left %+v", all)
	}
	n.stop()
}
