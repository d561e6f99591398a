package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// jsonOf runs a command with --json, and decodes what it prints.
func jsonOf[T any](n *testNode, args ...string) (v T) {
	n.t.Helper()
	if err := json.Unmarshal([]byte(n.ok(append(args, "--json")...)), &v); err != nil {
		n.t.Fatal(err)
	}
	return v
}

// says runs a command, which must end with the code and print each of the texts.
func (n *testNode) says(code int, args []string, texts ...string) string {
	n.t.Helper()
	stdout, stderr, got := n.run(args...)
	for _, text := range texts {
		if got != code || !strings.Contains(stdout+stderr, text) {
			n.t.Fatalf("wakefs %v: exit %d, want %d and %q\n%.3000s%s", args, got, code, text, stdout, stderr)
		}
	}
	return stdout
}

// soonPrints waits until a command line in the mount prints want. A sole mount learns of a
// function's changes asynchronously.
func (n *testNode) soonPrints(line, want string) {
	n.t.Helper()
	n.eventually(line, func() error {
		out, err := n.shellAs(uint32(os.Geteuid()), line)
		if err != nil || out != want {
			return fmt.Errorf("%v: %.2000q, want %q", err, out, want)
		}
		return nil
	})
}

func handler(directives, body string) string {
	return directives + "\npackage main\n\nimport \"github.com/wakefs/wakefs/triggers/wake\"\n\n" +
		"func Handle(c *wake.Context, e wake.Event) error {\n" + body + "\n}\n"
}

// TestUndoOfFaultyFunction has one call overwrite 1,000 files and remove 1,000, and takes it back.
func TestUndoOfFaultyFunction(t *testing.T) {
	n := startNode(t, "--durability", "fsync")
	for i := range 1000 {
		n.write(fmt.Sprint("t/keep/", i), fmt.Sprint("report ", i))
		n.write(fmt.Sprint("t/old/", i), fmt.Sprint("letter ", i))
	}
	const listing = `find t -type f -printf '%p %i %s %T@ %m\n' | sort | cksum; cat t/*/*7 | cksum`
	before, err := n.shellAs(uint32(os.Geteuid()), listing)
	if err != nil {
		t.Fatal(before, err)
	}
	const rules = "//wake:on arrive /in/* /t/old/*\n//wake:budget cpu=1m wall=3m"
	n.deploy("tidy", handler(rules, `all, _ := c.Glob("/t/keep/*")
		for _, p := range all { c.WriteFile(p, []byte("oops")) }
		return c.RemoveAll("/t/old")`))
	faulty := n.triggers()["tidy"].Version
	n.write("in/go", "x")
	n.ok("function", "wait")
	n.expect("t/keep/7", "oops")

	log := jsonOf[[]admin.FileVersion](n, "log", n.path("t/keep/7"))
	made := log[0].MadeBy
	if len(log) != 2 || made == nil || made.Trigger != "tidy" || made.Input != "/in/go" || !strings.HasPrefix(faulty, made.Version) {
		t.Fatalf("%+v, made by %+v", log, made)
	}
	n.expect(log[1].Path, "report 7")
	id := strconv.FormatUint(made.Invocation, 10)
	shown := n.says(exitOK, []string{"function", "show", id}, "removed /t/old\n")
	if strings.Count(shown, "changed /t/keep/") != 1000 || strings.Count(shown, "removed /t/old/") != 1000 {
		t.Errorf("function show:\n%.2000s", shown)
	}
	if c := jsonOf[admin.CallChanges](n, "function", "show", id); len(c.Changes) != 2001 {
		t.Errorf("function show --json has %d changes", len(c.Changes))
	}
	n.says(exitOK, []string{"function", "why", "/t/old/7"}, "deleted by tidy, invocation #"+id)

	undo := []string{"function", "undo", "tidy", faulty[:8]}
	n.says(exitOK, append(undo, "--dry-run"), "revert  /t/keep/7\n", "restore /t/old/7\n", "1 call would be undone (2,001 paths)")
	n.says(exitFailed, append(undo, "--again"), "--again needs another live version")
	n.expect("t/keep/7", "oops")
	n.says(exitOK, undo, "1 call undone (2,001 paths)", "still live", "not handled again")
	n.soonPrints(listing, before)
	if queued := n.triggers()["tidy"].Queued; queued != 1 {
		t.Errorf("the undo has woken the function: %d events", queued)
	}

	n.says(exitOK, append(undo, "--redo"), "1 call redone")
	n.soonPrints("cat t/keep/7; ls t", "oopskeep\n")
	n.write("t/keep/7", "mine")
	n.says(exitFailed, undo, "leave   /t/keep/7: it has been changed since", "/.past/deleted/t/keep/7~", "--partial")
	n.soonPrints("cat t/keep/8", "oops")
	n.deploy("tidy", handler(rules, `b, err := c.ReadFile("`+log[1].Path+`")
		if err != nil { return err }
		return c.WriteFile("/fixed", b)`))
	n.says(exitFailed, append(undo, "--partial", "--again"), "1 of them in part, 1 event queued again")
	n.soonPrints("cat t/keep/7 t/keep/8 t/old/9", "minereport 8letter 9")
	n.expect("fixed", "report 7")
	n.says(exitOK, []string{"fsck"}, "clean")
}

func TestFunctionDeclinesHistory(t *testing.T) {
	n := startNode(t)
	n.deploy("cache", handler("//wake:on arrive /in/*\n//wake:history off", `return c.WriteFile("/out", []byte("x"))`))
	n.write("in/go", "x")
	n.expect("out", "x")
	n.says(exitOK, []string{"function", "undo", "cache", n.triggers()["cache"].Version}, "History has no call of this version")
	n.says(exitOK, []string{"log", "/out"}, "made by cache")
	n.says(exitFailed, []string{"function", "undo", "cach", "abcd"}, "did you mean cache?")
	n.says(exitUsage, []string{"undo", "/out"}, "--since is missing")
	n.says(exitUsage, []string{"log", "out"}, "is in no mount")

	other := startNode(t)
	n.says(exitFailed, []string{"undo", other.path("out"), "--since", "1h"}, "has no mount at "+other.mnt)
}

// TestUndoAndQuotaOnFollower gives all commands to a follower, about the files of an ordinary user.
func TestUndoAndQuotaOnFollower(t *testing.T) {
	testkit.NeedRoot(t)
	nodes := threeNodes(t, testkit.Addr(t))
	leader := nodes[0].leader(nodes[:]...)
	n := without(nodes[:], leader)[0]
	if err := os.Chmod(n.dir, 0o755); err != nil {
		t.Fatal(err)
	}
	const ada, odd = 1000, "caf\xe9\x1b[2J"
	asAda := func(line string) string {
		t.Helper()
		out, err := n.shellAs(ada, line)
		if err != nil {
			t.Fatalf("%s: %v\n%s", line, err, out)
		}
		return out
	}
	n.ok("history", "on", "--min-age", "0s")
	n.prints("mkdir -p home/ada; chown 1000:1000 home/ada", "")
	asAda("cd home/ada; mkdir -p p/sub; head -c 3000000 /dev/urandom >p/big; ln p/big p/sub/link; ln -s big p/sym\n" +
		"echo x >'p/" + odd + "'; chmod 700 p/sub")
	const listing = `cd home/ada; find p -printf '%p %i %U %m %n %l\n' | sort; cksum p/big`
	before := asAda(listing)

	asAda("rm -rf home/ada/p")
	undo := []string{"undo", n.path("home/ada/p"), "--since", "1h"}
	n.says(exitOK, []string{"log", n.path("home/ada/p", odd)}, "deleted at", "by uid 1000")
	if out := n.says(exitOK, append(undo, "--dry-run"), "restore "+n.path("home/ada/p/big")); strings.Contains(out, "\x1b") {
		t.Errorf("a name controls the terminal: %q", out)
	}
	asAda("test ! -e home/ada/p")
	if r := jsonOf[admin.UndoReport](n, undo...); r.Undone != 6 || len(r.Outcomes) != 6 || r.Left != 0 {
		t.Errorf("%+v", r)
	}
	if after := asAda(listing); after != before {
		t.Errorf("after the undo:\n%s\nbefore:\n%s", after, before)
	}

	quota := func(want admin.Quota, args ...string) {
		t.Helper()
		if got := jsonOf[[]admin.Quota](n, append([]string{"quota"}, args...)...); len(got) != 1 || got[0] != want {
			t.Fatalf("quota %v: %+v, want %+v", args, got, want)
		}
	}
	const held = 3_000_002 // a symbolic link has no bytes, and a hard link counts once
	quota(admin.Quota{Path: "/home/ada", Bytes: held, MaxBytes: 4 << 20, Files: 5, MaxFiles: 7},
		n.path("home/ada"), "4MiB", "--files", "7")
	if got := strings.Fields(asAda("df --output=size,itotal,iused -B1M home/ada/p | tail -n 1")); fmt.Sprint(got) != "[4 7 5]" {
		t.Errorf("df: %v", got)
	}
	n.refuses(ada, "dd if=/dev/zero of=home/ada/more bs=1M count=9", "error writing 'home/ada/more': Disk quota exceeded")
	n.refuses(0, "cp home/ada/p/big home/ada/copy", "Disk quota exceeded")
	n.refuses(ada, "mkdir home/ada/eighth", "Disk quota exceeded")
	more, err := os.Stat(n.path("home/ada/more")) // its size depends on how the kernel splits writes
	if err != nil || more.Size() < 1<<20 {
		t.Fatal(more, err)
	}
	quota(admin.Quota{Path: "/home/ada", Bytes: held + more.Size(), MaxBytes: 4 << 20, Files: 7, MaxFiles: 7})

	n.deploy("fill", strings.Replace(handler("//wake:on arrive /in/*", `err := c.WriteFile("/home/ada/copy", make([]byte, 1<<20))
		if !errors.Is(err, wake.ErrQuota) { return c.WriteFile("/said", []byte("not refused")) }
		return c.WriteFile("/said", []byte("refused"))`), "import", "import \"errors\"\nimport", 1))
	n.write("in/go", "x")
	n.expect("said", "refused")

	n.prints("mv home/ada/p moved; rm home/ada/more; stat -c %h moved/big", "2\n")
	quota(admin.Quota{Path: "/home/ada", MaxBytes: 1 << 20, Files: 1, MaxFiles: 7}, "/home/ada", "1MiB")
	entries, err := os.ReadDir(n.path("moved"))
	n.must(err)
	n.refuses(0, "mv moved home/ada/p", "Disk quota exceeded")
	// The folder is not split.
	n.prints("test ! -e home/ada/p && ls -A moved | wc -l", fmt.Sprintln(len(entries)))
	n.says(exitOK, []string{"quota", "/home/ada", "--remove"}, "No quota applies")
	n.prints("cp moved/big home/ada/copy", "")
	leader.says(exitOK, []string{"fsck"}, "clean")
}

// TestUndoOfYoungFiles deletes what other processes have just made, and a scratch file of its own.
func TestUndoOfAWorkingDirectory(t *testing.T) {
	n := startNode(t)
	n.prints("mkdir p; echo one >p/a", "")
	held, err := os.Open(n.path("p"))
	if err != nil {
		t.Fatal(err)
	}
	defer held.Close()
	n.prints("rm -r p", "")
	n.ok("undo", "/p", "--since", "1h")
	n.soonPrints("echo two >p/b; cat p/*", "one\ntwo\n")
}

func TestHistoryRemoveThroughANewLink(t *testing.T) {
	n := startNode(t)
	n.prints("mkdir conf new; echo secret >conf/env; echo other >new/env", "")
	n.prints("rm -r conf; ln -s new conf", "")
	n.says(exitUsage, []string{"history", "remove", n.path("conf/env")}, "give /conf/env for those, or /new/env")
	n.prints("ln -s new alias", "")
	n.says(exitOK, []string{"history", "remove", n.path("alias/env"), "--dry-run"}, "at /new/env")
}

func TestUndoOfYoungFiles(t *testing.T) {
	n := startNode(t)
	n.ok("history", "on", "--min-age", "1h")
	n.ok("snapshot", "add", "start")
	n.prints("mkdir -p p/sub; echo one >p/sub/a; echo two >p/b; sed -i s/two/three/ p/b", "")
	// These are different threads of this process, since each ends with its goroutine.
	for _, step := range []func(string) error{func(p string) error { return os.WriteFile(p, []byte("x"), 0o644) }, os.Remove} {
		done := make(chan error)
		go func() {
			runtime.LockOSThread()
			done <- step(n.path("p/scratch"))
		}()
		if err := <-done; err != nil {
			t.Fatal(err)
		}
	}
	const listing = `find p -printf '%p %i %m %T@\n' | sort; cat p/b p/sub/a`
	before, err := n.shellAs(uint32(os.Geteuid()), listing)
	if err != nil {
		t.Fatal(before, err)
	}
	n.prints("rm -r p; cd .past/deleted/p; cat b b~*; ls | wc -l", "three\ntwo\n3\n")
	n.says(exitOK, []string{"undo", "/p", "--since", "7d", "--dry-run"}, "4 changes would be undone")
	n.says(exitFailed, []string{"undo", "/q", "--since", "start"}, "nothing has this path")
	n.says(exitUsage, []string{"undo", "/p", "--since", "stat"}, "wakefs snapshot list")
	n.says(exitOK, []string{"undo", "/p", "--since", "start"}, "4 changes undone")
	n.soonPrints(listing, before)
}
