package e2e

import (
	"fmt"
	"maps"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// fileStates maps the paths of a function's files to their states.
type fileStates map[string]fs.FileState

func (n *testNode) statesOf(function string) fileStates {
	n.t.Helper()
	states := make(fileStates)
	for _, o := range jsonOf[[]admin.Outcome](n, "function", "files", function) {
		states[o.ExactPath()] = o.State
	}
	return states
}

func (n *testNode) wantStates(function string, want fileStates) {
	n.t.Helper()
	n.ok("function", "wait")
	if got := n.statesOf(function); !maps.Equal(got, want) {
		n.t.Fatalf("the files of %s are %q, want %q", function, got, want)
	}
}

// sorter appends each call to /calls. What it does depends on the file's content.
var sorter = handler("//wake:on arrive /in/**\n//wake:attempts 1", `text, err := c.ReadText(e.Path)
	if err != nil { return err }
	if text == "fail" { return c.Remove("/nothing") }
	if text == "bad" { return c.Reject(e, "this is no table") }
	calls, _ := c.ReadText("/calls")
	return c.WriteFile("/calls", []byte(calls+e.Name+" "))`)

func TestFilesJourney(t *testing.T) {
	n := startNode(t)
	n.write("in/old", "good")
	n.deploy("sorter", sorter)
	n.write("in/good", "good")
	n.wantStates("sorter", fileStates{"/in/old": fs.FileUnknown, "/in/good": fs.FileDone})
	if out := n.exits(exitOK, "files sorter --check"); out != "" {
		t.Errorf("--check prints %q", out)
	}

	// Under arrive, the files of a moved folder get no event.
	n.write("in/bad \xff", "bad")
	n.write("in/fail", "fail")
	n.write("tray/lost", "good")
	n.must(os.Rename(n.path("tray"), n.path("in/tray")))
	n.must(os.Rename(n.path("in/good"), n.path("filed")))
	open := n.opened("in/open", os.O_WRONLY|os.O_CREATE)
	n.appendTo(open, "good")
	want := fileStates{
		"/in/old": fs.FileUnknown, "/filed": fs.FileDone, "/in/bad \xff": fs.FileRejected, "/in/fail": fs.FileFailed,
		"/in/tray/lost": fs.FileMissing, "/in/open": fs.FileWaiting,
	}
	n.awaitFunctions(true)
	n.wantStates("sorter", want)
	n.exits(exitAttention, "files sorter --check", `rejected  "/in/bad \xff"`, "this is no table", "failed    /in/fail",
		"wakefs function retry sorter ", "wakefs function run sorter --missing", "3 files need attention",
		"6 files: 1 done, 1 waiting, 1 rejected, 1 failed, 1 missing, 1 unknown")
	n.exits(exitOK, "why /in/tray/lost", "sorter  missing", "arrive,folder")
	n.exits(exitOK, "list", "sorter: has rejected 1 file;")

	n.exits(exitOK, "run sorter --missing --dry-run", "/in/tray/lost\n1 file; nothing was queued")
	n.exits(exitOK, "run sorter --missing", "1 file queued", "1 unknown file")
	n.exits(exitOK, "run sorter --missing", "no file is missing")
	n.ok("function", "wait")
	n.must(open.Close())
	n.expect("calls", "good lost open ")
	n.ok("function", "drop", "sorter")
	maps.Copy(want, fileStates{"/in/tray/lost": fs.FileDone, "/in/open": fs.FileDone, "/in/fail": fs.FileSkipped})
	n.wantStates("sorter", want)

	n.must(os.Rename(n.path("triggers/sorter.go"), n.path("triggers/renamed.go")))
	n.eventually("the function has its new name alone", func() error {
		if list := n.triggers(); len(list) != 1 || list["renamed"].State != admin.StateLive {
			return fmt.Errorf("the functions are %+v", list)
		}
		return nil
	})
	n.wantStates("renamed", want)

	n.kill()
	n.start()
	n.wantStates("renamed", want)
	n.says(exitOK, []string{"fsck"}, "clean")
	n.stop()
}

func TestRejectionsNeedAPerson(t *testing.T) {
	n := startNode(t)
	n.deploy("sorter", sorter)
	warns := func(want bool, content string, names ...string) {
		t.Helper()
		for _, name := range names {
			n.write("in/"+name, content)
			n.ok("function", "wait")
		}

		got := false
		for _, p := range n.status().Attention {
			got = got || p.Kind == admin.WarningFunctionRejects
		}
		if got != want {
			t.Fatalf("after %s, the status has %+v", names, n.status().Attention)
		}
	}

	warns(false, "bad", "a", "b")
	warns(true, "bad", "a")
	n.says(exitAttention, []string{"status", "--check"}, "sorter has rejected its last 3 files")
	n.exits(exitOK, "files sorter", "wakefs function dismiss sorter")
	warns(false, "good", "d")

	warns(true, "bad", "e", "f", "g")
	n.ok("function", "dismiss", "sorter")
	warns(false, "bad", "h")
	n.stop()
}

func TestFilesOutlastTheLeader(t *testing.T) {
	nodes := threeNodes(t, testkit.Addr(t))
	nodes[0].deploy("sorter", sorter)
	want := make(fileStates)
	for i, n := range nodes {
		n.write(fmt.Sprint("in/good", i), "good")
		n.write(fmt.Sprint("in/bad", i), "bad")
		want[fmt.Sprint("/in/good", i)] = fs.FileDone
		want[fmt.Sprint("/in/bad", i)] = fs.FileRejected
		n.wantStates("sorter", want)
	}

	leader := nodes[0].leader(nodes[:]...)
	leader.kill()
	rest := without(nodes[:], leader)
	rest[0].leader(rest...)
	for _, n := range rest {
		n.wantStates("sorter", want)
		n.exits(exitOK, "run sorter --missing", "no file is missing")
	}
}

// Whoever is sent to `function files` must learn of a dead letter that has no file.
func TestFilesNamesOtherDeadLetters(t *testing.T) {
	n := startNode(t)
	n.deploy("f", handler("//wake:on arrive,remove /in/*\n//wake:attempts 1", `return c.Remove("/nothing")`))
	n.write("in/a", "")
	n.awaitFunctions(true)
	if _, stderr, _ := n.run("function", "files", "f"); stderr != "" {
		t.Errorf("with a failed file: %s", stderr)
	}

	n.must(os.Remove(n.path("in/a")))
	n.awaitFunctions(true)
	if _, stderr, _ := n.run("function", "files", "f"); !strings.Contains(stderr, "see `wakefs function dead f") {
		t.Errorf("with a failed removal: %q", stderr)
	}
}

// mover takes each file away. It rejects a bad one, and handles its own removals too.
var mover = handler("//wake:on ready,remove /in/*\n//wake:attempts 1", `if e.Type == "remove" { return nil }
	text, err := c.ReadText(e.Path)
	if err != nil { return err }
	switch text {
	case "fail": return c.Remove("/nothing")
	case "early": return wake.RetryAfter(3600e9, nil)
	case "junk": err = c.Remove(e.Path)
	default: err = c.Rename(e.Path, "/aside/"+e.Name)
	}
	if err != nil || text == "good" { return err }
	return c.Reject(e, "this is no order")`)

func TestWhyKnowsRejectedFilesThatHaveMoved(t *testing.T) {
	n := startNode(t)
	n.deploy("mover", mover)
	for _, tt := range [][2]string{{"good", "done"}, {"bad", "rejected"}, {"good", "done"}, {"junk", "rejected"}} {
		n.write("in/order", tt[0])
		n.ok("function", "wait")
		n.exits(exitOK, "why /in/order", "mover  "+tt[1])
	}

	n.stop()
	n.start()
	n.exits(exitOK, "why /in/order", "mover  rejected", "this is no order")
	n.exits(exitOK, "why /in/order --json", `"state": "done"`, `"file_state": "rejected"`)
}

// The check fails for whatever the status or the list reports, also if no file needs a person.
func TestCheckCoversTheFunction(t *testing.T) {
	n := startNode(t)
	n.deploy("lost", handler("//wake:on ready /a/*", "return nil"))
	n.deploy("dead", handler("//wake:on ready,remove /b/*\n//wake:attempts 1",
		`if e.Type == "remove" { return c.Remove("/nothing") }; return nil`))
	n.deploy("lower", handler("//wake:on ready /c/*.pdf", "return nil"))
	n.deploy("picky", handler("//wake:on ready /d/*", `c.Remove(e.Path); return c.Reject(e, "no")`))
	for _, name := range []string{"b/x", "c/SCAN.PDF", "d/1", "d/2", "d/3"} {
		n.write(name, "x")
	}
	n.must(os.Remove(n.path("b/x")))
	n.must(os.Remove(n.path("triggers/lost.go")))
	n.awaitFunctions(true)

	n.exits(exitAttention, "files lost --check", "its script is missing")
	n.exits(exitAttention, "files dead --check", "1 dead letter")
	n.exits(exitAttention, "files lower --check", "SCAN.PDF")
	n.exits(exitAttention, "files picky --check", "has rejected its last 3 files")

	n.ok("function", "drop", "dead")
	n.ok("function", "dismiss", "picky")
	n.must(os.Remove(n.path("c/SCAN.PDF")))
	for _, name := range []string{"dead", "lower", "picky"} {
		if out := n.exits(exitOK, "files "+name+" --check"); out != "" {
			t.Errorf("--check prints %q for %s", out, name)
		}
	}
}

func TestWaitForOneFile(t *testing.T) {
	n := startNode(t)
	n.deploy("mover", mover)
	n.deploy("nightly", handler(`//wake:every "0 3 29 2 *" /in/*`, "return nil"))
	n.write("in/early", "early") // it stays in the queue, and holds up no other wait
	n.exits(exitFailed, "wait --file /in/early --timeout 1s", "after 1s")

	for range 5 { // each content follows another verdict on the same path
		n.write("in/order", "good")
		n.exits(exitOK, "wait --file "+n.path("in/order"))
		if moved, err := os.ReadFile(n.path("aside/order")); string(moved) != "good" {
			t.Fatalf("after the wait, the result is %q: %v", moved, err)
		}

		n.write("in/order", "bad")
		n.exits(exitAttention, "wait mover --file /in/order", "mover  rejected", "this is no order")
	}

	n.write("in/order", "fail")
	n.exits(exitAttention, "wait --file /in/order", "mover  failed", "wakefs function retry mover")
	n.exits(exitAttention, "wait --file /in/never", "mover  none")
	n.exits(exitAttention, "wait --file /elsewhere", "no rule with ready or arrive selects /elsewhere")

	n.ok("function", "disable", "mover")
	n.write("in/late", "good")
	n.exits(exitAttention, "wait --file /in/late", "the function is disabled")
}

func TestWaitDoubtsAnEarlierVersionDuringAProblem(t *testing.T) {
	n := startNode(t)
	n.deploy("f", handler("//wake:on ready /in/*", "return nil"))
	n.write("in/old", "1")
	n.exits(exitOK, "wait --file /in/old")

	n.deploy("f", handler("//wake:on ready /in/*", `return c.SetProblem("queue", "old files are left")`))
	n.write("in/new", "1")
	n.exits(exitOK, "wait --file /in/new")
	n.exits(exitAttention, "wait --file /in/old", "old files are left", "may not be done")
}

func TestRetryRunsPostponedEvents(t *testing.T) {
	n := startNode(t)
	n.deploy("book", handler("//wake:on ready /in/*", `_, err := c.ReadText("/key")
	if err != nil { return wake.RetryAfter(3600e9, err) }
	return nil`))
	n.write("in/a", "1")
	n.write("in/b", "2")

	var waiting []admin.Invocation
	n.eventually("both are postponed", func() error {
		waiting = jsonOf[admin.Waiting](n, "function", "waiting").Invocations
		if len(waiting) != 2 || waiting[0].Postponed == "" || waiting[1].Postponed == "" {
			return fmt.Errorf("the events are %+v", waiting)
		}
		return nil
	})

	n.write("key", "new")
	n.exits(exitOK, fmt.Sprint("retry book ", waiting[0].ID), "1 queued")
	n.exits(exitOK, "wait --file "+waiting[0].Event.Path)
	n.exits(exitOK, "retry book", "1 queued")
	n.wantStates("book", fileStates{"/in/a": fs.FileDone, "/in/b": fs.FileDone})
}

func TestReplayOfDisabledFunctionKeepsItsOrder(t *testing.T) {
	n := startNode(t)
	books := func(mark string) string {
		return handler("//wake:on ready /in/*\n//wake:concurrency 1",
			`all, _ := c.ReadText("/book"); return c.WriteFile("/book", []byte(all+e.Name+"`+mark+`"))`)
	}
	n.deploy("book", books("?"))
	bad := n.triggers()["book"].Version
	n.write("in/1", "x")
	n.ok("function", "wait")
	n.deploy("book", books(" "))
	n.write("in/2", "x")
	n.ok("function", "wait")

	n.ok("function", "disable", "book")
	n.ok("function", "undo", "book", bad, "--again", "--replay", "-y")
	n.ok("function", "enable", "book")
	n.expect("book", "1 2 ")
}

func TestRunningFilesByTheirState(t *testing.T) {
	n := startNode(t)
	books := func(body string) string {
		return handler("//wake:on ready /in/**\n//wake:ignore handled\n//wake:attempts 1\n//wake:concurrency 1", body+`
		all, _ := c.ReadText("/book")
		return c.WriteFile("/book", []byte(all+e.Path+" "))`)
	}
	n.deploy("book", books(`switch e.Name {
		case "ignored": return nil
		case "fails", "deleted": return c.Remove("/nothing")
		case "aside": c.Rename(e.Path, "/failed/x"); fallthrough
		case "bad", "spam": return c.Reject(e, "no order")
		}`))
	bad := n.triggers()["book"].Version
	for _, name := range []string{"aside", "bad", "deleted", "fails", "good", "ignored", "spam"} {
		n.write("in/acme/"+name, "x")
	}
	n.awaitFunctions(true)

	n.must(os.Remove(n.path("in/acme/deleted")))
	n.exits(exitOK, "dismiss book /in/acme/spam /in/acme/good", "dismissed /in/acme/spam", "good is done")
	n.exits(exitFailed, "dismiss book /in/none", "no record")
	n.deploy("book", books(""))
	n.exits(exitUsage, "run book --state waiting", "expected one or more")
	n.exits(exitOK, "run book --state rejected --version "+n.triggers()["book"].Version, "no such file is rejected")
	n.exits(exitOK, "run book --state rejected --over /in/acme/aside --version "+bad, "1 file queued", "moved back")
	n.exits(exitOK, "wait --file /in/acme/aside")
	n.exits(exitOK, "run book --state rejected", "1 file queued")
	n.exits(exitOK, "wait --file /in/acme/bad")
	n.exits(exitOK, "run book --state failed", "1 file queued")
	n.ok("function", "wait")
	n.expect("book", "/in/acme/good /in/acme/aside /in/acme/bad /in/acme/fails ")

	// The call for "good" stays, since later ones have changed the book.
	n.exits(exitFailed, "undo book "+bad+" --again", "1 event queued again")
	n.must(os.Rename(n.path("in/acme/good"), n.path("in/acme/paid")))
	n.exits(exitOK, "wait --file /in/acme/good")
	n.ok("function", "wait")
	n.expect("book", "/in/acme/good /in/acme/aside /in/acme/bad /in/acme/fails /in/acme/ignored ")
	if out := n.exits(exitOK, "files book --check"); out != "" {
		t.Errorf("--check prints %q", out)
	}
	n.says(exitOK, []string{"fsck"}, "clean")
}

func TestHalfWrittenLogIsReported(t *testing.T) {
	n := startNode(t)
	n.deploy("pack", handler("//wake:on ready /runs/*/done\n//wake:needs .", "return nil"))
	n.write("runs/1/data", "x")
	n.stalledWriter("runs/1/run.log", copyInput, "half")(syscall.SIGKILL)
	n.awaitUnfinished("runs/1/run.log", "SIGKILL")
	n.write("runs/1/done", "x")

	n.exits(exitOK, "wait --file /runs/1/run.log")
	n.exits(exitOK, "files pack", "done      /runs/1/done", "half-written")
	n.exits(exitOK, "why /runs/1/run.log", "pack  done  with /runs/1/done", "half-written")
}
