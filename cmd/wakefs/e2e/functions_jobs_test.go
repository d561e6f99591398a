package e2e

import (
	"cmp"
	"fmt"
	"os"
	"strings"
	"testing"
)

// gatedScript returns a function that runs body once /gate/NAME exists for its file, or /gate/all.
func gatedScript(directives, body string) string {
	return directives + `
//wake:budget wall=10m ops=10000000
package main

import (
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

func Handle(c *wake.Context, e wake.Event) error {
	if !c.Exists("/gate/"+e.Name) && !c.Exists("/gate/all") {
		return wake.RetryAfter(100*time.Millisecond, nil)
	}
	` + body + `
}
`
}

func (n *testNode) wantOutput(want string, args ...string) {
	n.t.Helper()
	n.eventually("wakefs "+strings.Join(args, " "), func() error {
		if out := n.ok(args...); !strings.Contains(out, want) {
			return fmt.Errorf("it lacks %q:\n%s", want, out)
		}
		return nil
	})
}

// TestNightlyJob runs a user's schedule over a tree with a log that stays open, and a folder that
// is hidden from her.
func TestNightlyJob(t *testing.T) {
	n := startNode(t)
	owner := cmp.Or(os.Geteuid(), 1234) // not root, whose function would find data/private
	n.script(`cd mnt; mkdir -p data/{a,b,private} gate; touch gate/all
		for i in $(seq 150); do echo $i > data/a/$i.log; done
		touch data/b/busy.log data/b/half.log.part data/b/other.txt data/private/secret.log
		chmod 0 data/private; chown -R %d data/a data/b`, owner)
	busy, err := os.OpenFile(n.path("data/b/busy.log"), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer busy.Close()
	if _, err := busy.WriteString("line\n"); err != nil || busy.Sync() != nil {
		t.Fatal(err)
	}

	n.write("mark.go", gatedScript(`//wake:every "0 3 * * *" Europe/Berlin /data/**/*.log`, `w, err := c.Append(e.Path + ".marks")
	if err != nil {
		return err
	}
	w.Write([]byte("x"))
	return w.Close()`))
	n.script(`chown %d mnt/mark.go; mv mnt/mark.go mnt/triggers/`, owner)
	n.wantOutput("every 0 3 * * * Europe/Berlin /data/**/*.log", "function", "list")

	n.ok("function", "run", "mark")
	n.wantOutput("mark: pass over /data/**/*.log: 150 of 151 files", "function", "list")
	n.wantOutput("began a pass over 151 files", "function", "logs", "mark", "--grep", "began")
	if _, stderr, code := n.run("function", "wait", "--timeout", "1s"); code != 1 || !strings.Contains(stderr, "a pass of mark") {
		t.Errorf("wait exits with %d: %s", code, stderr)
	}

	if err := busy.Close(); err != nil {
		t.Fatal(err)
	}
	n.ok("function", "wait")
	n.ok("function", "run", "mark")
	n.ok("function", "wait")
	n.script("chmod 700 mnt/data/private")
	if got := n.script(`find mnt/data -name '*.marks' -printf '%%s\n' | uniq -c`); got != "151 2" {
		t.Errorf("the marks, by number: %s", got)
	}
	n.stop()
}

// TestPassOutlastsItsNode stops and kills a node amid a pass, cancels another, and puts a file
// first.
func TestPassOutlastsItsNode(t *testing.T) {
	n := startNode(t)
	n.script(`cd mnt; mkdir old other gate out; for i in $(seq 100 499); do : > old/$i; done; for i in $(seq 200); do : > other/o$i; done`)
	n.deploy("count", gatedScript("//wake:on ready /old/* /other/*", `w, err := c.Append("/out/" + e.Name)
	if err != nil {
		return err
	}
	w.Write([]byte("x"))
	return w.Close()`))

	n.ok("function", "disable", "count")
	n.wantOutput("400 files queued", "function", "run", "count", "--over", "/old/*")
	n.ok("function", "run", "count", "--over", "/other/*")
	if backlog := n.triggers()["count"].Backlog; backlog != 600 {
		t.Errorf("the backlog is %d", backlog)
	}
	n.wantOutput("200 of 200 files get no call", "function", "cancel", "count", "--over", "/other/*")
	n.wantOutput("it is next", "function", "run", "count", "--now", "/old/200")
	if _, stderr, code := n.run("function", "run", "count", "--now", "--over", "/old/*"); code != 1 || !strings.Contains(stderr, "400 files") {
		t.Errorf("--now with many files exits with %d: %s", code, stderr)
	}

	n.script(`touch mnt/gate/{100..250}`)
	n.ok("function", "enable", "count")
	n.wantOutput("151 of 400 files", "function", "list")
	n.kill()
	n.start()

	n.script(`mv mnt/triggers/count.go mnt/triggers/tally.go`)
	n.wantOutput("tally: pass over /old/*", "function", "list")
	n.write("gate/all", "")
	n.ok("function", "wait")
	if got := n.script(`find mnt/out -type f -printf '%%s\n' | uniq -c`); got != "400 1" {
		t.Errorf("the calls, by number: %s", got)
	}
	n.stop()
}

const pagingScript = `//wake:on ready /jobs/*
package main

import (
	"errors"
	"strconv"

	"github.com/wakefs/wakefs/triggers/wake"
)

func Handle(c *wake.Context, e wake.Event) error {
	last, err := c.ReadText(e.Path)
	if err != nil {
		return err
	}

	cursor, _ := c.ReadFile("/cursors/" + e.Name)
	cursor = append(cursor, 'x')
	err = c.WriteFile("/cursors/"+e.Name, cursor)
	if strconv.Itoa(len(cursor)) == last {
		return err
	}
	return errors.Join(err, c.Again())
}
`

func TestWorkInSteps(t *testing.T) {
	n := startNode(t)
	n.script(`mkdir mnt/jobs; printf 20 > twenty`)
	n.deploy("paging", pagingScript)
	n.wantOutput("this was step 20", "function", "test", n.path("triggers/paging.go"), "--file", n.dir+"/twenty")

	n.write("jobs/endless", "never")
	n.wantOutput("is at step", "function", "list")
	n.write("jobs/short", "30")
	n.expect("cursors/short", strings.Repeat("x", 30))

	n.wantOutput("1 canceled", "function", "cancel", "paging")
	n.awaitFunctions(true)
	if f := n.triggers()["paging"]; f.Done != 1 || f.Dead != 1 || len(f.Stepping) > 0 {
		t.Errorf("%+v", f)
	}
	n.stop()
}

// TestUndoOfSteps takes back all steps of an event, and runs it again once.
func TestUndoOfSteps(t *testing.T) {
	n := startNode(t)
	n.script(`mkdir mnt/jobs mnt/cursors`)
	n.deploy("paging", strings.Replace(pagingScript, "'x'", "'b'", 1))
	bad := n.triggers()["paging"].Version
	n.write("jobs/a", "5")
	n.expect("cursors/a", "bbbbb")

	n.deploy("paging", pagingScript)
	n.says(exitOK, []string{"function", "undo", "paging", bad, "--again"}, "5 calls undone", "1 event queued again")
	n.ok("function", "wait")
	n.expect("cursors/a", "xxxxx")
	n.says(exitOK, []string{"fsck"}, "clean")
	n.stop()
}
