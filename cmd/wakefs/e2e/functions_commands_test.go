package e2e

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// TestTriggerTest runs a script with no node at all.
func TestTriggerTest(t *testing.T) {
	dir := t.TempDir()
	script, sample := filepath.Join(dir, "upper.go"), filepath.Join(dir, "x.txt")
	if err := errors.Join(os.WriteFile(script, []byte(upperScript), 0o644),
		os.WriteFile(sample, []byte("abc"), 0o644)); err != nil {
		t.Fatal(err)
	}
	out, stderr, code := runWakefs(t, "function", "test", script, "--file", sample)
	if code != 0 || !strings.Contains(out, "/outbox/x.txt (3 bytes)") || !strings.Contains(out, "ABC") ||
		!strings.Contains(out, "got x.txt") {
		t.Errorf("exit %d\n%s%s", code, out, stderr)
	}
	out, stderr, code = runWakefs(t, "function", "test", script, "--file", sample, "--as", "/nomatch/f")
	if want := "warning: arrive \"/nomatch/f\" would not wake upper, which wakes for: arrive /inbox/**/*.txt\n"; code != 0 ||
		stderr != want || !strings.Contains(out, "wrote /outbox/f") {
		t.Errorf("at a path that wakes nothing: exit %d\n%s%s", code, out, stderr)
	}
	_, stderr, _ = runWakefs(t, "function", "test", script, "--file", script)
	if stderr != "" {
		t.Errorf("a sample with another name: %s", stderr)
	}
	if err := os.WriteFile(script, []byte(strings.Replace(upperScript, "\"strings\"", "\"syscall\"", 1)), 0o644); err != nil {
		t.Fatal(err)
	}
	_, stderr, code = runWakefs(t, "function", "test", script, "--file", sample)
	if code == 0 ||
		!strings.Contains(stderr, "upper.go:5:2") {
		t.Errorf("a script that imports syscall: exit %d, %s", code, stderr)
	}
}

// TestLogsFollow checks -f and the filters of `function logs`, and two other commands on the same
// node.
func TestLogsFollow(t *testing.T) {
	detectRaces(t)
	n := startNode(t)
	n.deploy("upper", upperScript)
	cmd := wakefsCommand(t.Context(), "function", "logs", "-f", "--json", "upper", "--data", n.data)
	out := &logBuffer{}
	cmd.Stdout = out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	n.write("inbox/a.txt", "hello")
	n.eventually("the follower prints the invocation", func() error {
		for line := range bytes.Lines([]byte(out.String())) {
			var e funcapi.Entry
			if json.Unmarshal(line, &e) == nil && e.Result == "done" && e.Path == "/inbox/a.txt" {
				return nil
			}
		}
		return errors.New(out.String())
	})
	if err := cmd.Process.Signal(os.Interrupt); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Wait(); err != nil {
		t.Errorf("^C ends following with %v", err)
	}
	for flags, want := range map[string]string{
		"--failed": "", "--grep got.a": "/inbox/a.txt", "--grep ^/inbox --since 1h": "/inbox/a.txt", "--grep nowhere": "",
		"--since 2099-01-01": "",
	} {
		out := n.ok(append([]string{"function", "logs"}, strings.Fields(flags)...)...)
		if !strings.Contains(out, want) || want == "" && out != "" || strings.Contains(out, "deployed") {
			t.Errorf("function logs %s:\n%s", flags, out)
		}
	}
	for _, flag := range []string{"--since=yesterday", "--grep=("} {
		if _, stderr, code := n.run("function", "logs", flag); code != exitUsage {
			t.Errorf("function logs %s: exit %d, %s", flag, code, stderr)
		}
	}
	watchStatus(t, n)

	open, err := os.Open(n.path("inbox/a.txt"))
	if err != nil {
		t.Fatal(err)
	}
	if _, stderr, code := n.run("umount", n.mnt); code != exitFailed || !strings.Contains(stderr, "--lazy") {
		t.Errorf("unmounted while a file is open: exit %d, %s", code, stderr)
	}
	open.Close()
	n.ok("umount", n.mnt)
	if err := <-n.ended; err != nil {
		t.Errorf("unmounted, the node ends with %v", err)
	}
	n.cmd = nil
	n.checkRaces()
	if _, stderr, code := n.run("umount", n.mnt); code != exitFailed ||
		!strings.Contains(stderr, "wakefs is not mounted at") {
		t.Errorf("unmounted twice: exit %d, %s", code, stderr)
	}
}

// watchStatus checks that status --watch runs until ^C.
func watchStatus(t *testing.T, n *testNode) {
	t.Helper()
	cmd := wakefsCommand(t.Context(), "status", "--watch=1ms", "--json", "--data", n.data)
	out := &logBuffer{}
	cmd.Stdout = out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	n.eventually("three times the status", func() error {
		if lines := strings.Count(out.String(), "uptime_seconds"); lines < 3 {
			return fmt.Errorf("%d", lines)
		}
		return nil
	})
	if err := errors.Join(cmd.Process.Signal(os.Interrupt), cmd.Wait()); err != nil {
		t.Errorf("^C ends watching with %v", err)
	}
}

// A waiting event stands only for its own path: not for another hard link, nor for the path to
// which its folder has moved.
func TestRunOverReachesEachName(t *testing.T) {
	n := startNode(t)
	n.write("old/a.txt", "linked")
	if err := os.Link(n.path("old/a.txt"), n.path("old/b.txt")); err != nil {
		t.Fatal(err)
	}
	n.deploy("upper", upperScript)
	n.ok("function", "disable", "upper")
	n.write("inbox/c.txt", "moved")
	mustMove(t, n.path("inbox"), n.path("old/moved"))
	n.ok("function", "run", "upper", "--over", "/old/**", "--outside-rules")
	n.ok("function", "enable", "upper")
	n.expect("outbox/a.txt", "LINKED")
	n.expect("outbox/b.txt", "LINKED")
	n.expect("outbox/c.txt", "MOVED")
}

// TestRunOver backfills a function over existing files.
func TestRunOver(t *testing.T) {
	detectRaces(t)
	n := startNode(t)
	const folders, files = 6, 50
	for d := range folders {
		for f := range files {
			n.write(fmt.Sprintf("old/%d/%d.txt", d, f), "x")
		}
	}
	n.write("old/0/no.csv", "x")
	n.deploy("upper", "//wake:overwrite /out\n"+strings.NewReplacer("/outbox/", "/out/", "/inbox/", "/old/").Replace(upperScript))
	n.ok("function", "disable", "upper")
	dry := n.ok("function", "run", "upper", "--over", "/old/**/*.txt", "--dry-run")
	if !strings.Contains(dry, "/old/0/0.txt\n") || strings.Contains(dry, "no.csv") ||
		!strings.Contains(dry, "300 files; nothing was queued") {
		t.Errorf("dry run: %s", dry)
	}
	if r := n.triggers()["upper"]; r.Queued != 0 {
		t.Errorf("a dry run has queued something: %+v", r)
	}
	const warning = `no rule of upper matches "/old/0/no.csv"; such files are left out`
	if _, stderr, _ := n.run("function", "run", "upper", "--over", "/old/0/*", "--dry-run"); !strings.HasPrefix(stderr, warning) {
		t.Errorf("a run outside the rule: %s", stderr)
	}
	// A dry run shows the effects and commits nothing.
	if out := n.ok("function", "run", "upper", "--over", "/old/0/{1,2}.txt", "--dry-run", "--effects"); !strings.Contains(out,
		"/old/0/1.txt  done") ||
		!strings.Contains(out, "    got 2.txt\n    create out\n    create 2.txt\n    write 1 bytes\n") {
		t.Errorf("effects of a dry run: %s", out)
	}
	if _, err := os.Stat(n.path("out")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a dry run has effects: %v", err)
	}
	if _, stderr, code := n.run("function", "run", "upper", "--over", "/**", "--effects"); code != exitUsage {
		t.Errorf("effects for good: exit %d, %s", code, stderr)
	}
	run := func(flags ...string) (r admin.RunReport) {
		t.Helper()
		out := n.ok(append([]string{"function", "run", "upper", "--json", "--over"}, flags...)...)
		if err := json.Unmarshal([]byte(out), &r); err != nil {
			t.Fatal(err)
		}
		return r
	}
	if r := run("/old/0/{1,2}.txt", "--dry-run", "--effects"); len(r.Previews) != 2 || r.Queued != 0 {
		t.Errorf("effects of a dry run as JSON: %+v", r)
	}
	version := n.triggers()["upper"].Version
	if r := run("/old/**/*.txt", "--since", version[:10]); r.Matched != 0 {
		t.Errorf("since the version, which came after the files: %+v", r)
	}
	if r := run("/old/0/*.txt"); r.Queued != files || r.Waiting != 0 {
		t.Errorf("one folder: %+v", r)
	}
	// A repeated run skips the waiting files.
	if r := run("/old/**/*.txt", "--after", "/old/4/9.txt"); r.Matched != files {
		t.Errorf("behind a path: %+v", r)
	}
	if r := run("/old/**/*.txt"); r.Matched != folders*files || r.Waiting != 2*files || r.Queued != (folders-2)*files {
		t.Errorf("the rest: %+v", r)
	}
	if r := run("/old/**/*.txt", "--since", time.Now().Add(time.Hour).Format(time.RFC3339)); r.Matched != 0 {
		t.Errorf("since tomorrow: %+v", r)
	}
	n.write("old/new.txt", "x")
	if r := run("/old/**/*.txt", "--since", version[:10]); r.Matched != folders*files+1 || r.Waiting != r.Matched {
		t.Errorf("since the version, for which all others wait: %+v", r)
	}
	if _, stderr, code := n.run("function", "run", "upper", "--over", "/old/*", "--since", "0123abcd"); code != exitFailed ||
		!strings.Contains(stderr, "function history upper") {
		t.Errorf("since a version that is not: exit %d, %s", code, stderr)
	}
	if _, stderr, code := n.run("function", "run", "upper", "--over", "/old/*", "--since", "yesterday"); code != exitUsage ||
		!strings.Contains(stderr, "an age (24h) or a version") {
		t.Errorf("since yesterday: exit %d, %s", code, stderr)
	}
	n.ok("function", "enable", "upper")
	n.eventually("all have run", func() error {
		if r := n.triggers()["upper"]; r.Done != folders*files+1 || r.Backlog != 0 {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	n.expect("out/7.txt", "X")
	if _, stderr, code := n.run("function", "run", "nobody", "--over", "/**"); code != exitFailed ||
		!strings.Contains(stderr, "function list") {
		t.Errorf("an unknown function: exit %d, %s", code, stderr)
	}
	if _, stderr, code := n.run("function", "run", "upper"); code != exitUsage || !strings.Contains(stderr, "--over") {
		t.Errorf("without --over: exit %d, %s", code, stderr)
	}
	n.stop()
}

// TestHostPathHint checks the hint for a glob that starts with the mount point.
func TestHostPathHint(t *testing.T) {
	n := startNode(t)
	n.write("old/a.txt", "x")
	n.write("triggers/upper.go", strings.Replace(upperScript, "/inbox/**", n.path("old"), 1))
	n.eventually("the function is live", func() error {
		if _, ok := n.triggers()["upper"]; !ok {
			return errors.New("not yet")
		}
		return nil
	})
	glob := n.path("old") + "/*.txt"
	want := glob + " is a host path below the mount point " + n.mnt +
		"; write /old/*.txt, from the root of the file system\n"
	if out := n.ok("function", "list"); !strings.HasSuffix(out, "\nupper: "+want) {
		t.Errorf("function list:\n%s", out)
	}
	if out := n.ok("function", "show", "upper"); !strings.Contains(out, "\n"+want) {
		t.Errorf("function show:\n%s", out)
	}
	out, stderr, code := n.run("function", "run", "upper", "--over", glob)
	if stderr != "warning: "+want || code != 0 || !strings.HasPrefix(out, "0 files queued") {
		t.Errorf("function run: exit %d, %s%s", code, out, stderr)
	}
	if _, stderr, _ := n.run("function", "run", "upper", "--over", "/none/*"); stderr != "" {
		t.Errorf("function run over nothing: %s", stderr)
	}
	if _, stderr, _ := runWakefs(t, "function", "test", n.path("triggers/upper.go"), "--file",
		n.path("old/a.txt")); !strings.Contains(stderr, "write /old/a.txt, ") {
		t.Errorf("function test: %s", stderr)
	}
	n.write(n.path("old")[1:]+"/b.txt", "x") // a copy of the whole machine
	if out := n.ok("function", "list"); strings.Contains(out, "path of this machine") {
		t.Errorf("although there is such a folder:\n%s", out)
	}
	n.stop()
}

// TestTriggerDiff: what a deployment changed.
func TestTriggerDiff(t *testing.T) {
	n := startNode(t)
	n.deploy("upper", upperScript)
	first := n.triggers()["upper"].Version
	if _, stderr, code := n.run("function", "diff", "upper"); code != exitFailed ||
		!strings.Contains(stderr, "no other version") {
		t.Errorf("with one version: exit %d, %s", code, stderr)
	}
	n.deploy("upper", strings.Replace(upperScript, "ToUpper", "ToTitle", 1))
	n.deploy("upper", strings.Replace(upperScript, "ToUpper", "ToLower", 1))
	if out := n.ok("function", "diff", "upper"); !strings.Contains(out,
		"\n-\treturn c.WriteFile(\"/outbox/\"+e.Name, []byte(strings.ToTitle(string(b))))\n+\treturn c.WriteFile(\"/outbox/\"+e.Name, []byte(strings.ToLower") {
		t.Errorf("against the version before:\n%s", out)
	}
	if out := n.ok("function", "diff", "upper", first[:8]); !strings.Contains(out, "--- upper.go@"+first[:10]) ||
		!strings.Contains(out, "ToUpper") {
		t.Errorf("against the first version:\n%s", out)
	}
	// Completion, and the suggestion for a typo.
	if out, stderr, _ := runWakefs(t, "__complete", "--data", n.data, "function", "diff", ""); out != "upper\n:4\n" {
		t.Errorf("functions to complete: %q %s", out, stderr)
	}
	if out, stderr, _ := runWakefs(t, "__complete", "--data", n.data, "function", "diff", "upper", ""); !strings.Contains(out,
		first[:10]+"\tdeployed") || strings.Count(out, "\n") != 3 {
		t.Errorf("versions to complete: %q %s", out, stderr)
	}
	if _, stderr, code := n.run("function", "show", "uper"); code != exitFailed ||
		!strings.Contains(stderr, "did you mean upper?") {
		t.Errorf("a slip: exit %d, %s", code, stderr)
	}
	n.stop()
}

// TestTriggerRemove checks that a removed function takes its script and waiting events along.
func TestTriggerRemove(t *testing.T) {
	n := newNode(t)
	n.start()
	awaitBacklog := func(want uint64) { // a file arrives at its release, for which close does not wait
		t.Helper()
		n.eventually("the files have arrived", func() error {
			if r := n.triggers()["upper"]; r.Backlog != want {
				return fmt.Errorf("%d events wait, want %d", r.Backlog, want)
			}
			return nil
		})
	}
	n.deploy("upper", upperScript)
	n.write("inbox/a.txt", "x")
	n.expect("outbox/a.txt", "X")
	if out := n.ok("function", "show", "upper"); !strings.Contains(out, "calls/s in the last minute; the last 1: p50 ") {
		t.Errorf("no pace is shown:\n%s", out)
	}
	n.ok("function", "disable", "upper")
	n.write("inbox/b.txt", "x")
	awaitBacklog(1)
	n.write("inbox/c.txt", "x")
	awaitBacklog(2)
	for _, which := range [][]string{nil, {"upper"}} {
		out := n.ok(append([]string{"function", "waiting", "-n", "1"}, which...)...)
		if !strings.Contains(out, "upper  arrive \"/inbox/b.txt\"  ") || strings.Contains(out, "c.txt") ||
			!strings.HasSuffix(out, "and 1 more\n") {
			t.Errorf("function waiting %v:\n%s", which, out)
		}
	}
	if out := n.ok("function", "waiting", "--json"); !strings.Contains(out, `"total": 2`) ||
		!strings.Contains(out, "/inbox/c.txt") {
		t.Errorf("function waiting --json:\n%s", out)
	}
	if _, stderr, code := n.run("function", "waiting", "nobody"); code == 0 ||
		!strings.Contains(stderr, "wakefs function list") {
		t.Errorf("function waiting nobody: exit %d, %s", code, stderr)
	}
	// Drop them one by one. More than one batch of drops follows.
	for _, q := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{"upper", "999999"}, exitFailed, "the function has no event 999999"},
		{[]string{"upper", "1", "--waiting"}, exitUsage, "omit it or the invocation IDs"},
		{[]string{"nobody", "--waiting"}, exitFailed, "wakefs function list"},
		{[]string{"upper"}, 0, "0 discarded\n"},
		{[]string{"upper", fmt.Sprint(n.waiting()[0].ID)}, 0, "1 discarded\n"},
		{[]string{"upper", "--waiting"}, 0, "1 discarded\n"},
	} {
		if out, stderr, code := n.run(append([]string{"function", "drop"}, q.args...)...); code != q.code ||
			!strings.Contains(out+stderr, q.want) {
			t.Errorf("function drop %v: exit %d, %s%s", q.args, code, out, stderr)
		}
	}
	const many = 2500
	for i := range many {
		n.write(fmt.Sprintf("inbox/%d.txt", i), "x")
	}
	awaitBacklog(many)
	if out := n.ok("function", "drop", "upper", "--waiting"); out != fmt.Sprintf("%d discarded\n", many) {
		t.Errorf("dropping many: %s", out)
	}
	n.ok("function", "enable", "upper")
	n.write("inbox/after.txt", "x")
	n.expect("outbox/after.txt", "X") // and no dropped event runs
	if list, err := os.ReadDir(n.path("outbox")); err != nil || len(list) != 2 {
		t.Errorf("in the outbox: %v, %v", list, err)
	}
	n.ok("function", "disable", "upper")
	for i := range many {
		n.write(fmt.Sprintf("inbox/%d.txt", i), "y")
	}
	n.ok("function", "remove", "upper", "--yes")
	if _, ok := n.triggers()["upper"]; ok {
		t.Error("it is still registered")
	}
	if list := n.waiting(); len(list) != 0 {
		t.Errorf("%d events are left of it", len(list))
	}
	n.eventually("its script is gone", func() error {
		if _, err := os.Stat(n.path("triggers/upper.go")); !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("%v", err)
		}
		return nil
	})
	if _, stderr, code := n.run("function", "remove", "upper"); code != exitFailed || !strings.Contains(stderr, "function list") {
		t.Errorf("once more: exit %d, %s", code, stderr)
	}
	n.deploy("upper", upperScript) // it may come back
	n.write("inbox/c.txt", "x")
	n.expect("outbox/c.txt", "X")
	if _, err := os.Stat(n.path("outbox/b.txt")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("what waited for the removed one has run: %v", err)
	}
	n.stop()
}

// TestTriggerNew: the scaffold is a script that runs, with a test that passes, and nothing is
// overwritten.
func TestTriggerNew(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	out, stderr, code := runWakefs(t, "function", "new", "measure")
	if code != 0 || !strings.Contains(out, "function test measure.go") ||
		!strings.Contains(out, "test it:     go mod init measure && go mod edit -replace github.com/wakefs/wakefs=") ||
		!strings.Contains(out, " && go mod tidy && go test") {
		t.Fatalf("exit %d: %s%s", code, out, stderr)
	}
	if err := os.WriteFile("go.mod", []byte("module glue\n\nrequire github.com/wakefs/wakefs v0.1.0\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if out, _, _ := runWakefs(t, "function", "new", "second"); !strings.Contains(out,
		"test it:     mkdir second && mv second.go second_test.go second && cd second && go test\n") {
		t.Errorf("the second in a module: %s", out)
	}
	if err := os.WriteFile("sample", []byte("12345"), 0o644); err != nil {
		t.Fatal(err)
	}
	out, stderr, code = runWakefs(t, "function", "test", "measure.go", "--file", "sample")
	if code != 0 || !strings.Contains(out, "wrote /inbox/sample.length (2 bytes)\n  5") {
		t.Errorf("the scaffold does: exit %d, %s%s", code, out, stderr)
	}
	_, stderr, code = runWakefs(t, "function", "new", "measure")
	if code != exitFailed ||
		!strings.Contains(stderr, "already exists") {
		t.Errorf("once more: exit %d, %s", code, stderr)
	}
	_, stderr, code = runWakefs(t, "function", "new", "x", "--like", "nothing")
	if code != exitUsage ||
		!strings.Contains(stderr, "csv2json") {
		t.Errorf("like nothing: exit %d, %s", code, stderr)
	}
}

// TestTriggerTestEvery: a script of a schedule is tried without a sample.
func TestTriggerTestEvery(t *testing.T) {
	file := filepath.Join(t.TempDir(), "daily.go")
	src := scriptOf("//wake:every @daily", one, "	return c.WriteFile(\"/report\", []byte(string(e.Type)))")
	if err := os.WriteFile(file, []byte(src), 0o644); err != nil {
		t.Fatal(err)
	}
	if out, stderr, code := runWakefs(t, "function", "test", file); code != 0 ||
		!strings.Contains(out, "wrote /report (5 bytes)\n  every") {
		t.Errorf("exit %d: %s%s", code, out, stderr)
	}
}

// TestRollback checks that each rollback without a version goes back one more save, and with
// --previous-save whatever was live in between.
func TestRollback(t *testing.T) {
	n := startNode(t)
	var saved []string
	for _, to := range []string{"ToUpper", "ToLower", "ToTitle"} {
		n.deploy("upper", strings.Replace(upperScript, "ToUpper", to, 1))
		saved = append(saved, n.triggers()["upper"].Version)
	}
	for _, want := range []string{saved[1], saved[0]} {
		n.ok("function", "rollback", "upper")
		if got := n.triggers()["upper"].Version; got != want {
			t.Errorf("rolled back to %.8s, want %.8s of %.8s", got, want, saved)
		}
	}
	if _, stderr, code := n.run("function", "rollback", "upper"); code != exitFailed ||
		!strings.Contains(stderr, "version before "+saved[0][:10]+" of upper: not found: ") {
		t.Errorf("behind the oldest: exit %d, %s", code, stderr)
	}
	if _, stderr, code := n.run("function", "rollback", "upper", "zzz"); code != exitFailed ||
		!strings.Contains(stderr, "version zzz of upper: not found: `wakefs function history upper`") {
		t.Errorf("to no version: exit %d, %s", code, stderr)
	}
	out := n.ok("function", "history", "upper")
	if at := []int{
		strings.Index(out, saved[2][:10]), strings.Index(out, saved[1][:10]), strings.Index(out, saved[0][:10]),
	}; at[0] < 0 || !slices.IsSorted(at) || !strings.HasSuffix(out, "live\n") {
		t.Errorf("the history is not in the order of the saves %.10s:\n%s", saved, out)
	}
	n.ok("function", "rollback", "upper", saved[2][:8])
	n.ok("function", "rollback", "upper", "--previous-save")
	if got := n.triggers()["upper"].Version; got != saved[1] {
		t.Errorf("after a named one it is %.8s, want %.8s", got, saved[1])
	}
	// What is saved once more is the newest.
	n.deploy("upper", strings.Replace(upperScript, "ToUpper", "ToTitle", 1))
	n.deploy("upper", upperScript)
	n.ok("function", "rollback", "upper")
	if got := n.triggers()["upper"].Version; got != saved[2] {
		t.Errorf("before what was saved once more it is %.8s, want %.8s", got, saved[2])
	}
	n.stop()
}

// TestRunSinceVersion checks that --since VERSION finds all that the version may have handled:
// events that waited for it, backfills, and files that arrived whenever it was live.
func TestRunSinceVersion(t *testing.T) {
	n := startNode(t)
	n.write("inbox/before.txt", "x")
	n.write("inbox/old.txt", "x")
	n.deploy("upper", upperScript)
	good := n.triggers()["upper"].Version
	n.write("inbox/good.txt", "x")
	n.expect("outbox/good.txt", "X")
	n.ok("function", "disable", "upper")
	n.write("inbox/waited.txt", "x")
	n.deploy("upper", strings.Replace(upperScript, "ToUpper(", "ToLower(\"bad\" + ", 1))
	bad := n.triggers()["upper"].Version
	n.ok("function", "enable", "upper")
	n.expect("outbox/waited.txt", "badx")
	n.write("inbox/first.txt", "x")
	n.expect("outbox/first.txt", "badx")
	n.ok("function", "rollback", "upper")
	n.ok("function", "rollback", "upper", bad[:8])
	n.write("inbox/second.txt", "x")
	n.expect("outbox/second.txt", "badx")
	n.ok("function", "rollback", "upper", good[:8])

	since := func(version string, want ...string) {
		t.Helper()
		out := n.ok("function", "run", "upper", "--over", "/inbox/*", "--since", version[:8], "--dry-run")
		for _, name := range []string{"before", "old", "good", "waited", "first", "second"} {
			if got := strings.Contains(out, "/inbox/"+name+".txt\n"); got != slices.Contains(want, name) {
				t.Errorf("since %.8s (good %.8s, bad %.8s) %s is among them: %v", version, good, bad, name, got)
			}
		}
	}
	since(bad, "waited", "first", "second")
	since(good, "good", "waited", "first", "second")
	n.ok("function", "rollback", "upper", bad[:8])
	n.ok("function", "run", "upper", "--over", "/inbox/old.txt")
	n.expect("outbox/old.txt", "badx")
	n.ok("function", "rollback", "upper", good[:8])
	since(bad, "old", "good", "waited", "first", "second")
	n.ok("function", "run", "upper", "--over", "/inbox/*", "--since", bad[:8])
	for _, name := range []string{"old", "waited", "first", "second"} {
		n.expect("outbox/"+name+".txt", "X")
	}
	n.stop()
}

// TestRunSkipsExcludedFiles checks that a backfill skips the results that the function's rules
// exclude.
func TestRunSkipsExcludedFiles(t *testing.T) {
	n := startNode(t)
	n.write("photos/a.txt", "x")
	n.write("photos/thumbs/a.txt", "x")
	n.deploy("upper", strings.Replace(upperScript, "/inbox/**/*.txt", "/photos/** !/photos/thumbs/**", 1))
	for glob, want := range map[string]string{
		"/photos/**": "/photos/a.txt", "/photos/thumbs/a.txt": "/photos/thumbs/a.txt",
	} {
		if out := n.ok("function", "run", "upper", "--over", glob, "--outside-rules", "--dry-run"); !strings.Contains(out, want+"\n") ||
			!strings.Contains(out, "1 file;") {
			t.Errorf("over %s: %s", glob, out)
		}
	}
}

// TestWhy checks that `function why` explains each reason for a missing result.
func TestWhy(t *testing.T) {
	n := startNode(t)
	n.write("inbox/old.txt", "x")
	n.deploy("upper", strings.Replace(upperScript, "*.txt", "*.txt !temporary !/inbox/b?.txt", 1))
	n.write("inbox/a.txt", "x")
	n.write("inbox/by.txt", "x")
	n.expect("outbox/a.txt", "X")
	n.ok("function", "disable", "upper")
	n.write("inbox/c.txt", "x")
	n.deploy("picky",
		"//wake:on arrive /picky/*\n//wake:attempts 1\npackage main\n\nimport (\n\t\"errors\"\n\n\t\"github.com/wakefs/wakefs/triggers/wake\"\n)\n\nfunc Handle(*wake.Context, wake.Event) error { return errors.New(\"not this one\") }\n")
	n.write("picky/d", "x")
	n.write("elsewhere/moved/e.txt", "x")
	if err := os.Rename(n.path("elsewhere/moved"), n.path("inbox/moved")); err != nil {
		t.Fatal(err)
	}
	n.deploy("pile",
		"//wake:on arrive /pile/*\n//wake:batch 3 1h\npackage main\n\nimport \"github.com/wakefs/wakefs/triggers/wake\"\n\nfunc HandleBatch(*wake.Context, []wake.Event) error { return nil }\n")
	for _, name := range []string{"1", "2", "3"} {
		n.write("pile/"+name, "x")
	}
	other := n.mount()
	n.eventually("each file's outcome is explained", func() error {
		for _, want := range [][2]string{
			{n.path("inbox/a.txt"), `upper  done  #`},
			{other.path("inbox/a.txt"), `upper  done  #`},
			{"/inbox/by.txt", "upper  excluded  a rule excludes it: arrive /inbox/**/*.txt "},
			{"/inbox/c.txt", "the function is disabled"},
			{"/inbox/old.txt", "wakefs function run upper --over /inbox/old.txt"},
			{"/inbox/moved/e.txt", "//wake:on arrive,folder /inbox/**/*.txt !temporary !/inbox/b?.txt\n"},
			{"/inbox/nosuch.txt", "upper  none  no file with a record has this path"},
			{"/elsewhere", "No function has a rule for /elsewhere"},
			{"/picky/d", "picky  failed  #"}, {"/picky/d", ": not this one"}, {"/pile/1", "pile  done  #"},
			{"/pile/3", "pile  done  #"},
		} {
			if out := n.ok("function", "why", want[0]); !strings.Contains(out, want[1]) {
				return fmt.Errorf("why %s has no %q:\n%s", want[0], want[1], out)
			}
		}
		return nil
	})
	if out := n.ok("function", "why", "/inbox/c.txt", "--json"); !strings.Contains(out, `"state": "waiting"`) ||
		!strings.Contains(out, `"invocation": `) {
		t.Error(out)
	}
	var third []struct{ Invocation uint64 }
	if err := json.Unmarshal([]byte(n.ok("function", "why", "/pile/3", "--json")), &third); err != nil || len(third) != 1 {
		t.Fatal(third, err)
	}
	line := fmt.Sprintf("    #%d  \"/pile/3\"\n", third[0].Invocation)
	if out := n.ok("function", "show", fmt.Sprint(third[0].Invocation)); !strings.Contains(out, "\"/pile/1\" and 2 more") ||
		!strings.Contains(out, line) {
		t.Errorf("the batch does not name its third file:\n%s", out)
	}
	n.eventually("the batch in the file system's log", func() error {
		b, err := os.ReadFile(n.path("triggers", ".log", "pile", "latest.log"))
		if err == nil && !strings.Contains(string(b), line) {
			err = fmt.Errorf("no %q in %q", line, b)
		}
		return err
	})
	if _, stderr, code := n.run("function", "why", "inbox"); code != exitUsage ||
		!strings.Contains(stderr, "begins with /") {
		t.Errorf("%d, %s", code, stderr)
	}
	other.stop()
	n.stop()
}

// A user's function gets no event for a file in a folder that is closed to her.
func TestWhyOfClosedFolder(t *testing.T) {
	testkit.NeedRoot(t)
	n := startNode(t)
	n.write("triggers/.upper", upperScript)
	n.script("mkdir -m 700 mnt/inbox; cd mnt/triggers; chown 4321:4321 .upper; mv .upper upper.go")
	n.exits(exitOK, "wait upper")

	n.write("inbox/a.txt", "x")
	n.exits(exitOK, "wait upper")
	n.exits(exitOK, "why /inbox/a.txt", "upper  skipped", "owner may not list a folder")
	n.stop()
}
