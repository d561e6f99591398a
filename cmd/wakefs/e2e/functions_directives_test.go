package e2e

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/deploy"
)

// scriptOf makes a script of directives and a handler's body. It may use fmt and strings.
func scriptOf(directives, signature, body string) string {
	return directives + `
package main

import (
	"errors"
	"fmt"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

var _, _, _ = errors.New, fmt.Sprint, strings.ToUpper

func ` + signature + ` error {
` + body + `
}
`
}

const (
	one  = "Handle(c *wake.Context, e wake.Event)"
	many = "HandleBatch(c *wake.Context, events []wake.Event)"
)

// TestSettleJourney: a file that is written again and again wakes its function when it has been
// quiet.
func TestSettleJourney(t *testing.T) {
	n := startNode(t)
	n.deploy("calm", scriptOf("//wake:on arrive /in/*\n//wake:settle 1s", one, `
	b, err := c.ReadFile(e.Path)
	if err != nil {
		return err
	}
	return c.WriteFile("/out/"+e.Name, b)`))
	const writes = 100
	for i := range writes {
		n.write("in/busy", fmt.Sprint(i))
	}
	n.write("in/other", "once")
	n.expect("out/busy", fmt.Sprint(writes-1))
	n.expect("out/other", "once")
	// On a machine that stalls for a second, the file was quiet in between.
	if r := n.triggers()["calm"]; r.Queued > writes/4 || r.Queued < 2 {
		t.Errorf("%d invocations for %d writes", r.Queued, writes)
	}
	if out := n.ok("function", "show", "calm"); !strings.Contains(out, "settle 1s") {
		t.Error(out)
	}
	n.stop()
}

// TestEveryJourney checks that a schedule wakes a function, continues after a restart, and pauses
// while the function is disabled.
func TestEveryJourney(t *testing.T) {
	n := startNode(t)
	n.deploy("tick", scriptOf("//wake:every @every 1s", one, `
	if e.Type != wake.Every || e.Path != "" || e.Name != "" {
		return errors.New("told of " + e.Path)
	}
	return c.WriteFile(fmt.Sprintf("/ticks/%d", e.Time.Unix()), nil)`))
	ticks := func(more int) func() error {
		return func() error {
			list, err := os.ReadDir(n.path("ticks"))
			if err == nil && len(list) < more {
				err = fmt.Errorf("%d ticks", len(list))
			}
			return err
		}
	}
	n.eventually("three ticks", ticks(3))
	if out := n.ok("function", "show", "tick"); !strings.Contains(out, "every @every 1s") || !strings.Contains(out, "next") {
		t.Error(out)
	}
	byHand(t, n)
	n.ok("function", "disable", "tick")
	n.eventually("what runs has ended", func() error {
		if r := n.triggers()["tick"]; r.Done+r.Backlog != r.Queued || r.State != "disabled" {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	n.stop()
	n.start()
	paused := n.triggers()["tick"]
	n.ok("function", "enable", "tick")
	n.eventually("it ticks again", func() error {
		if r := n.triggers()["tick"]; r.Done < paused.Done+2 || r.State != "live" {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	r := n.triggers()["tick"]
	list, err := os.ReadDir(n.path("ticks"))
	if err != nil || uint64(len(list)) < r.Done || r.Failed != 0 {
		t.Errorf("%d files of %d ticks (%d failed), %v: a time of the schedule was handled twice",
			len(list), r.Done, r.Failed, err)
	}
	n.stop()
}

// byHand checks that a scheduled function can be run on demand.
func byHand(t *testing.T, n *testNode) {
	t.Helper()
	yearly := scriptOf("//wake:every @yearly\n//wake:on arrive /years/*.in", one, `
	return c.WriteFile("/years/"+string(e.Type)+e.Path, nil)`)
	n.write("triggers/old/yearly/yearly.go", yearly)
	n.deploy("yearly", yearly)
	n.deploy("once.a.year", yearly)
	n.eventually("the one in a folder", func() error {
		if n.triggers()["old.yearly"].State != "live" {
			return errors.New("it is not live")
		}
		return nil
	})
	for _, name := range []string{"yearly", "old.yearly", "once.a.year"} {
		if out := n.ok("function", "run", name, "--dry-run"); out != "it would run once; nothing was queued\n" {
			t.Errorf("%s: %s", name, out)
		}
		if out := n.ok("function", "run", name, "--dry-run", "--effects"); !strings.HasPrefix(out, "every  done in ") ||
			!strings.Contains(out, "    create every\n") {
			t.Errorf("%s: %s", name, out)
		}
		n.ok("function", "run", name)
		n.expect("years/every", "")
		if err := os.Remove(n.path("years/every")); err != nil {
			t.Error(err)
		}
	}
	n.ok("function", "remove", "once.a.year", "--yes")
	n.write("years/a.in", "x")
	n.expect("years/arrive/years/a.in", "")
	n.deploy("never", scriptOf("//wake:on arrive /never/*", one, "\n\treturn nil"))
	if _, stderr, code := n.run("function", "run", "never"); code != exitUsage ||
		!strings.Contains(stderr, "--over is missing") {
		t.Errorf("a function without a schedule: exit %d, %s", code, stderr)
	}
}

// TestBatchJourney checks that many events make one call, and that a failing event does not block
// the others.
func TestBatchJourney(t *testing.T) {
	n := startNode(t)
	n.deploy("bulk", scriptOf("//wake:on arrive /in/*\n//wake:batch 5 1h\n//wake:retry 2", many, `
	var names []string
	for _, e := range events {
		if strings.HasPrefix(e.Name, "bad") {
			return errors.New("bad file " + e.Name)
		}
		names = append(names, e.Name)
	}
	c.Log("batch of", len(events))
	return c.WriteFile("/out/"+names[0], []byte(strings.Join(names, " ")))`))
	// Wait for the deployer's catch-up scan, since a file that it finds also takes a place in a
	// batch.
	n.ok("function", "wait")
	for i := range 10 {
		n.write(fmt.Sprintf("in/%d", i), "x")
	}
	n.expect("out/0", "0 1 2 3 4")
	n.expect("out/5", "5 6 7 8 9")
	for i := range 5 {
		n.write(fmt.Sprintf("in/b%d", i), "x")
	}
	n.expect("out/b0", "b0 b1 b2 b3 b4")
	if r := n.triggers()["bulk"]; r.Queued != 15 {
		t.Errorf("%+v", r)
	}
	for _, name := range []string{"bad", "c1", "c2", "c3", "c4"} {
		n.write("in/"+name, "x")
	}
	n.eventually("one dead letter", func() error {
		if r := n.triggers()["bulk"]; r.Dead != 1 || r.Failed != 6 || r.Done != 19 || r.Backlog != 0 {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	n.expect("out/c4", "c4")
	if out := n.ok("function", "logs", "bulk"); !strings.Contains(out, "and 4 more") ||
		!strings.Contains(out, "batch of 5") || !strings.Contains(out, "bad file bad") {
		t.Error(out)
	}
	if out := n.ok("function", "logs", "--grep", "/in/b3$"); !strings.Contains(out, "/in/b0") {
		t.Errorf("a call is not found by a file that was not the first: %s", out)
	}
	// Each of a batch's invocations shows the call.
	if out := n.ok("function", "show", "3"); !strings.Contains(out, "batch of 5") {
		t.Error(out)
	}
	n.stop()
}

// TestDirectivesSurviveKill checks that settling, batching and retried events survive a kill, and
// are handled exactly once.
func TestDirectivesSurviveKill(t *testing.T) {
	detectRaces(t)
	n := startNode(t)
	n.deploy("calm", scriptOf("//wake:on arrive /in/*\n//wake:settle 3s", one, `
	name := "/calm/" + e.Name
	sizes := ""
	if c.Exists(name) {
		old, err := c.ReadFile(name)
		if err != nil {
			return err
		}
		sizes = string(old)
	}
	return c.WriteFile(name, []byte(sizes+fmt.Sprint(e.Size)))`))

	// Each event adds a byte to its file: one handled twice shows. These files are written only once,
	// because an arrival that meets the next writer of its file is merged with that writer's.
	n.deploy("bulk", scriptOf("//wake:on arrive /batch/*\n//wake:batch 7 2s\n//wake:order none\n//wake:retry 50", many, `
	for _, e := range events {
		name := "/bulk/" + e.Name
		old := []byte{}
		if c.Exists(name) {
			var err error
			if old, err = c.ReadFile(name); err != nil {
				return err
			}
		}
		if err := c.WriteFile(name, append(old, '.')); err != nil {
			return err
		}
	}
	if c.Attempt() == 1 && events[0].Size%2 == 0 {
		return errors.New("not at the first attempt")
	}
	return nil`))
	const files, kills = 60, 3
	for k := range kills {
		for i := range files {
			n.write(fmt.Sprintf("in/%d", i), strings.Repeat("x", k+1))
			n.write(fmt.Sprintf("batch/%d", k*files+i), strings.Repeat("x", k+1))
		}
		n.kill()
		n.start()
	}
	n.eventually("all are handled", func() error {
		rows := n.triggers()
		if b := rows["bulk"]; b.Done != kills*files || b.Backlog != 0 || b.Dead != 0 {
			return fmt.Errorf("%+v", b)
		}
		if c := rows["calm"]; c.Backlog != 0 || c.Dead != 0 {
			return fmt.Errorf("%+v", c)
		}
		return nil
	})
	for i := range kills * files {
		if b, err := os.ReadFile(n.path(fmt.Sprintf("bulk/%d", i))); err != nil || string(b) != "." {
			t.Errorf("the batches of file %d: %q, %v", i, b, err)
		}
	}

	// A later write supersedes an arrival that is still settling, or that waits for this very writer.
	onceEach := []string{"3", "13", "23", "123"}
	calls := 0
	for i := range files {
		b, err := os.ReadFile(n.path(fmt.Sprintf("calm/%d", i)))
		if err != nil || !slices.Contains(onceEach, string(b)) {
			t.Errorf("file %d was quiet at the sizes %q, %v", i, b, err)
		}
		calls += len(b)
	}
	if c := n.triggers()["calm"]; int(c.Done) != calls {
		t.Errorf("the files show %d calls: %+v", calls, c)
	}
	n.stop()
}

// TestOrderJourney: with order trigger, a function gets files in the order in which a program has
// closed, renamed or linked them. It appends to one file, and never conflicts with itself.
func TestOrderJourney(t *testing.T) {
	n := startNode(t)
	n.deploy("append", scriptOf("//wake:on arrive /in/*\n//wake:order trigger", one, `
	old := ""
	if c.Exists("/log") {
		b, err := c.ReadFile("/log")
		if err != nil {
			return err
		}
		old = string(b)
	}
	return c.WriteFile("/log", []byte(old + e.Name + " "))`))
	want := ""
	for i := range 30 {
		n.write(fmt.Sprintf("in/%d", i), "x")
		want += fmt.Sprint(i, " ")
	}

	// The file that was closed last, and whose release may be pending, gets its name first.
	for i, give := range slices.Repeat([]func(from, to string) error{os.Rename, os.Link}, 5) {
		first, second := fmt.Sprint("a", i), fmt.Sprint("b", i)
		n.write("tmp/"+second, "x")
		n.write("tmp/"+first, "x")
		for _, name := range []string{first, second} {
			succeed(t, give(n.path("tmp", name), n.path("in", name)))
			want += name + " "
		}
	}
	n.expect("log", want)
	var conflicts int
	for line := range strings.Lines(n.ok("function", "logs", "append", "--json", "-n", "0")) {
		var e funcapi.Entry
		if err := json.Unmarshal([]byte(line), &e); err != nil {
			t.Fatal(err)
		}
		conflicts += e.Conflicts
	}
	if conflicts > 0 {
		t.Errorf("%d conflicts", conflicts)
	}
	if out := n.ok("function", "show", "append"); !strings.Contains(out, "order trigger") {
		t.Error(out)
	}
	n.stop()
}

// TestRefusedDirectives checks that invalid directives are refused visibly, with their position.
func TestRefusedDirectives(t *testing.T) {
	n := startNode(t)
	for name, tt := range map[string]struct{ directives, want string }{
		"a": {
			"//wake:on arrive /x\n//wake:often", "a.go:2:1: unknown directive //wake:often; valid directives are on, every,",
		},
		"b": {"//wake:every \"* * *\"", "b.go:1:14: \"* * *\" is not a valid schedule"},
		"c": {
			"//wake:on arrive /x\n//wake:order trigger\n//wake:concurrency 8",
			"c.go:3:1: concurrency 8 contradicts //wake:order trigger",
		},
		"d": {"//wake:on arrive /x\n//wake:batch 5 1s", "d.go:3:1: the script needs a func HandleBatch"},
	} {
		n.write("triggers/"+name+".go", scriptOf(tt.directives, one, "	return nil"))
		n.eventually(name+" is refused", func() error {
			if r := n.triggers()[name]; !strings.HasPrefix(r.Refused, tt.want) {
				return fmt.Errorf("%+v", r)
			}
			b := make([]byte, 1<<16)
			size, err := unix.Getxattr(n.path("triggers", name+".go"), deploy.RefusedAttr, b)
			if err == nil && !strings.HasPrefix(string(b[:size]), tt.want) {
				err = fmt.Errorf("its attribute is %q", b[:size])
			}
			return err
		})
	}
	n.write("triggers/a.go", scriptOf("//wake:on arrive /x", one, "	return nil"))
	n.eventually("the attribute is gone", func() error {
		if _, err := unix.Getxattr(n.path("triggers/a.go"), deploy.RefusedAttr, nil); !errors.Is(err, unix.ENODATA) {
			return fmt.Errorf("%v", err)
		}
		return nil
	})
	n.stop()
}

// TestNamespaces checks that scripts in subfolders are deployed and removed like others, from the
// mount and from a host folder.
func TestNamespaces(t *testing.T) {
	host := t.TempDir()
	n := startNode(t, "--triggers", host)
	save := func(name, src string) {
		t.Helper()
		p := filepath.Join(host, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(p), 0o755), os.WriteFile(p, []byte(src), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	state := func(name string, want bool) {
		t.Helper()
		n.eventually(fmt.Sprintf("%s is live: %v", name, want), func() error {
			if r := n.triggers()[name]; (r.State == "live") != want {
				return fmt.Errorf("%+v", r)
			}
			return nil
		})
	}
	n.write("triggers/text/upper.go", upperScript)
	n.write("triggers/text/testdata/ignored.go", upperScript)
	n.write("triggers/text/upper_test.go", upperScript)
	state("text.upper", true)
	n.write("inbox/a.txt", "x")
	n.expect("outbox/a.txt", "X")

	save("deep/er/lower.go", strings.NewReplacer("ToUpper", "ToLower", "outbox", "low").Replace(upperScript))
	state("deep.er.lower", true)
	n.write("inbox/b.txt", "Y")
	n.expect("low/b.txt", "y")
	// the folder is watched
	save("deep/er/lower.go", strings.NewReplacer("ToUpper", "ToLower", "outbox", "lower").Replace(upperScript))
	n.eventually("the second version", func() error {
		n.write("inbox/b.txt", "Z")
		_, err := os.Stat(n.path("lower/b.txt"))
		return err
	})
	if err := os.RemoveAll(filepath.Join(host, "deep")); err != nil {
		t.Fatal(err)
	}
	state("deep.er.lower", false)
	if err := os.RemoveAll(n.path("triggers/text")); err != nil {
		t.Fatal(err)
	}
	state("text.upper", false)
	n.ok("function", "remove", "text.upper", "--yes")
	n.ok("function", "remove", "deep.er.lower", "--yes")
	if rows := n.triggers(); len(rows) != 0 {
		t.Errorf("left: %+v", rows)
	}
	n.stop()
}

// TestLimitJourney checks that calls wait for their function's and their owner's rate limit, and
// that other functions do not.
func TestLimitJourney(t *testing.T) {
	t.Run("of a function", func(t *testing.T) {
		n := startNode(t)
		n.deploy("few", strings.Replace(upperScript, "//wake:on", "//wake:limit calls=2/1h\n//wake:on", 1))
		n.stopsAtLimit("few", 2)
		if out := n.ok("function", "show", "few"); !strings.Contains(out, "limit 2 calls in 1h0m0s") {
			t.Errorf("no limit in\n%s", out)
		}

		n.deploy("few", upperScript) // without the limit, the rest is done at once
		n.handlesAllFive("few")
		n.stop()
	})

	t.Run("of an owner", func(t *testing.T) {
		n := startNode(t, "--owner-limit", "calls=3/1h")
		owner := cmp.Or(os.Geteuid(), 1234) // not root, who has no limit
		n.write("users.go", upperScript)
		n.script("cd mnt; mkdir -m 777 outbox; chown %d users.go; mv users.go triggers/", owner)
		n.ok("function", "wait")
		n.stopsAtLimit("users", 3)
		n.stop()
	})

	t.Run("root has none", func(t *testing.T) {
		testkit.NeedRoot(t)
		n := startNode(t, "--owner-limit", "calls=3/1h")
		n.deploy("roots", upperScript)
		n.sendFive()
		n.handlesAllFive("roots")
		n.stop()
	})

	if _, stderr, code := runWakefs(t, "up", "--owner-limit", "much"); code != exitUsage ||
		!strings.Contains(stderr, "calls=100/1m or cpu=30s/1h") {
		t.Errorf("exit %d, %s", code, stderr)
	}
}

func (n *testNode) sendFive() {
	n.t.Helper()
	for i := range 5 {
		n.write(fmt.Sprintf("inbox/%d.txt", i), "x")
	}
}

// stopsAtLimit sends five files, of which the function handles only limit, even after a restart.
func (n *testNode) stopsAtLimit(function string, limit int) {
	n.t.Helper()
	n.sendFive()

	limited := func() error {
		f := n.triggers()[function]
		if int(f.Done) != limit || int(f.Backlog) != 5-limit || f.LimitedUntil.IsZero() {
			return fmt.Errorf("%+v", f)
		}
		return nil
	}
	n.eventually("the limit", limited)
	n.stop()
	n.start()
	n.eventually("the limit after a restart", limited)
}

func (n *testNode) handlesAllFive(function string) {
	n.t.Helper()
	n.eventually("all five files", func() error {
		if f := n.triggers()[function]; f.Done != 5 || f.Backlog != 0 || f.State != "live" {
			return fmt.Errorf("%+v", f)
		}
		return nil
	})
}
