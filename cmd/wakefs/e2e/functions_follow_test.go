package e2e

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
)

// awaitFunctions runs `function wait`, which must report a failure exactly if one is expected.
func (n *testNode) awaitFunctions(failure bool) {
	n.t.Helper()
	if failure {
		n.exits(exitAttention, "wait", "failed for good")
	} else {
		n.exits(exitOK, "wait")
	}
}

func TestWaitReportsEachFailureOnce(t *testing.T) {
	n := startNode(t)
	n.deploy("sorter", sorter)
	n.deploy("other", handler("//wake:on ready /other/*", "return nil"))

	n.write("in/bad", "bad")
	n.exits(exitOK, "wait") // a rejection is no failure

	// The call has failed before the wait begins.
	n.write("in/a", "fail")
	n.eventually("the call has failed", func() error {
		if n.triggers()["sorter"].Dead == 0 {
			return errors.New("there is no dead letter")
		}
		return nil
	})
	n.exits(exitOK, "wait other")
	n.exits(exitAttention, "wait sorter", "sorter  failed  /in/a: remove /nothing", "1 event has failed for good")
	n.write("in/b", "good")
	n.exits(exitOK, "wait")

	for _, retry := range []string{"retry sorter", "run sorter --state failed"} {
		n.exits(exitOK, retry)
		n.exits(exitAttention, "wait", "/in/a")
		n.exits(exitOK, "wait")
	}

	for i := range 2 * admin.MaxWaitEndFiles {
		n.write(fmt.Sprint("in/many", i), "fail")
	}
	if out := n.exits(exitAttention, "wait", "20 events have failed"); strings.Count(out,
		"/in/many") != admin.MaxWaitEndFiles {
		t.Errorf("the list is not cut:\n%s", out)
	}
}

// deployPipeline deploys three stages. Each word of a delivery becomes a part, and /sums gets them
// joined. last is the last statement of convert.
func (n *testNode) deployPipeline(last string) {
	n.deploy("unpack", handler("//wake:on ready /in/*", `text, err := c.ReadText(e.Path)
		if err != nil { return err }
		word, part := "", 0
		for _, r := range text + " " {
			if r != ' ' { word += string(r); continue }

		if err := c.WriteFile("/parts/"+e.Name+"/"+string(rune('a'+part))+".csv", []byte(word)); err != nil { return err }
			word, part = "", part+1
		}
		return c.WriteFile("/parts/"+e.Name+"/done", []byte(text))`))
	n.deploy("convert", handler("//wake:on ready /parts/*/*.csv\n//wake:attempts 1",
		`text, err := c.ReadText(e.Path)
		if err != nil { return err }
		if text == "fail" { return c.Remove("/nothing") }
		if text == "bad" { return c.Reject(e, "this is no number") }
		if err := c.WriteFile("/converted"+e.Path[len("/parts"):], []byte(text)); err != nil { return err }
		`+last))
	n.deploy("sum", handler("//wake:on ready /parts/*/done\n//wake:needs .",
		`name := e.Path[len("/parts/"):len(e.Path)-len("/done")]
		all := ""
		for part := 'a'; ; part++ {
			text, err := c.ReadText("/converted/"+name+"/"+string(part)+".csv")
			if err != nil { return c.WriteFile("/sums/"+name, []byte(all)) }
			all += text
		}`))
}

// wantTreeLines fails unless the output has lines with some beginnings, in order. A single space
// stands for any between the columns.
func wantTreeLines(t *testing.T, out string, want ...string) {
	t.Helper()
	lines := strings.Split(out, "\n")
	for _, beginning := range want {
		at := slices.IndexFunc(lines, func(line string) bool {
			indent := line[:min(len(line)-len(strings.TrimLeft(line, " ")), 4)]
			return strings.HasPrefix(indent+strings.Join(strings.Fields(line), " "), beginning)
		})
		if at < 0 {
			t.Fatalf("no line begins with %q at its place:\n%s", beginning, out)
		}
		lines = lines[at+1:]
	}
}

func TestFileIsFollowedThroughAllStages(t *testing.T) {
	n := startNode(t)
	n.deployPipeline("return nil")

	n.write("in/d1", "1 2 3 4 5")
	n.exits(exitOK, "wait --file /in/d1")
	n.prints("cat sums/d1", "12345")
	wantTreeLines(t, n.exits(exitOK, "why /in/d1"), "unpack done",
		"    wrote /parts/d1/a.csv, /parts/d1/b.csv, /parts/d1/c.csv and 3 more",
		"  convert done 5 files", "    wrote /converted/d1/a.csv", "  sum done /parts/d1/done", "    wrote /sums/d1")

	n.write("in/d2", "1 fail 3 bad")
	tree := []string{
		"unpack done", "  convert failed /parts/d2/b.csv: remove /nothing",
		"    correct the cause, and then: wakefs function retry convert",
		"  convert rejected /parts/d2/d.csv: this is no number", "  convert done 2 files",
		"  sum waiting /parts/d2/done: it waits for convert, which has",
	}
	wantTreeLines(t, n.exits(exitAttention, "wait --file /in/d2", "a later stage of /in/d2 is not done"), tree...)
	wantTreeLines(t, n.exits(exitOK, "why /in/d2"), tree...)
	n.exits(exitOK, "why /in/d2 --json", `"stages"`, `"function": "convert"`, `"failed": 1`, `"cause": "failed-stage"`)
	n.exits(exitOK, "wait unpack --file /in/d2")
	n.exits(exitOK, "wait --file /in/d1")
	n.exits(exitAttention, "wait --file /parts/d2/done", "it waits for convert")
	n.exits(exitAttention, "wait", "1 event has failed for good", "1 event waits for another function")
	n.exits(exitAttention, "wait sum", "/parts/d2/done: it waits for convert")

	// A corrected part does not descend from the delivery, but its state counts.
	n.exits(exitOK, "dismiss convert /parts/d2/d.csv")
	n.write("parts/d2/b.csv", "2")
	n.exits(exitOK, "wait")
	n.exits(exitOK, "wait --file /in/d2")
	n.prints("cat sums/d2", "123")
	wantTreeLines(t, n.exits(exitOK, "why /in/d2"), "  convert skipped /parts/d2/d.csv",
		"  convert done 3 files", "  sum done")

	n.exits(exitOK, "disable convert")
	n.write("in/d3", "1 2 3 4 5")
	wantTreeLines(t, n.exits(exitAttention, "wait --file /in/d3"), "  convert waiting /parts/d3/",
		"  convert waiting and 2 more", "  sum waiting")
	n.exits(exitAttention, "wait", "it waits for convert")
	n.exits(exitOK, "enable convert")
	n.must(os.Rename(n.path("in/d3"), n.path("filed")))
	n.exits(exitOK, "wait --file /filed")
	n.prints("cat sums/d3", "12345")
}

func TestOpenStagesNeedNoHistory(t *testing.T) {
	n := startNode(t)
	n.ok("history", "off", "--yes")
	n.deployPipeline(`if text == "early" { return wake.RetryAfter(3600e9, nil) }; return nil`)

	n.write("in/d1", "1 bad")
	wantTreeLines(t, n.exits(exitAttention, "wait --file /in/d1"),
		"  convert rejected /parts/d1/b.csv: this is no number", "  sum waiting")
	n.write("in/d1", "1 2")
	n.exits(exitOK, "wait --file /in/d1")
	n.prints("cat sums/d1", "12")

	n.write("in/d2", "early")
	n.exits(exitOK, "wait unpack --file /in/d2")
	wantTreeLines(t, n.exits(exitFailed, "wait --file /in/d2 --timeout 1s",
		"a later stage of /in/d2 is still waiting"), "  convert ")
}

func TestFileIsFollowedWhenStagesRemoveTheirParts(t *testing.T) {
	n := startNode(t)
	n.deployPipeline("return c.Remove(e.Path)")
	n.deploy("mail", handler("//wake:on ready /sums/*\n//wake:attempts 1", `return c.Remove("/nothing")`))

	n.write("in/d1", "1 2")
	wantTreeLines(t, n.exits(exitAttention, "wait --file /in/d1"), "  convert done 2 files", "  sum done",
		"    mail failed /sums/d1")
	wantTreeLines(t, n.exits(exitOK, "why /parts/d1/done"), "sum done", "  mail failed /sums/d1")
}

// One call of convert has the parts of both deliveries, and names the source of each result.
func TestFileIsFollowedThroughABatchAndAQuietFolder(t *testing.T) {
	n := startNode(t)
	n.deploy("unpack", handler("//wake:on ready /in/*", `return c.WriteFile("/parts/"+e.Name, nil)`))
	n.deploy("convert", `//wake:on ready /parts/*
//wake:batch 2 1h
package main
import "github.com/wakefs/wakefs/triggers/wake"
func HandleBatch(c *wake.Context, events []wake.Event) error {
	for _, e := range events {
		if err := c.WriteFileFrom("/converted/"+e.Name+"/a", nil, e.Path); err != nil { return err }
	}
	return nil
}`)
	n.deploy("sum", handler("//wake:on ready /converted/*/\n//wake:settle 100ms\n//wake:attempts 1",
		`if e.Name == "bad" { return c.Remove("/nothing") }; return c.WriteFile("/sums/"+e.Name, nil)`))

	n.write("in/good", "")
	n.write("in/bad", "")
	wantTreeLines(t, n.exits(exitAttention, "wait --file /in/bad"), "  convert done /parts/bad",
		"    sum failed /converted/bad")
	n.exits(exitOK, "wait --file /in/good")
	out := n.exits(exitOK, "why /in/good")
	wantTreeLines(t, out, "  convert done /parts/good", "    wrote /converted/good/a",
		"    sum done /converted/good", "    wrote /sums/good")
	if strings.Contains(out, "bad") {
		t.Errorf("the tree has another file's results:\n%s", out)
	}
}

func TestWhyFindsEventsWithoutARecord(t *testing.T) {
	n := startNode(t)
	n.deploy("pair", handler("//wake:on ready /pairs/*.a\n//wake:needs {stem}.b", "return nil"))
	n.deploy("tidy", handler("//wake:on remove /in/*", "return nil"))
	n.exits(exitOK, "disable tidy")
	for _, name := range []string{"in/x", "in/y"} {
		n.write(name, "")
		n.must(os.Remove(n.path(name)))
	}
	n.write("pairs/1.a", "")

	n.exits(exitOK, "why /in/y", "tidy  waiting", "the function is disabled")
	n.exits(exitOK, "why /in/z", "tidy  none")
	n.wantOutput(`it waits for "/pairs/1.b" to arrive`, "function", "why", "/pairs/1.b")
}

func TestPartThatWasPutAsideCountsUntilTheNextDelivery(t *testing.T) {
	n := startNode(t)
	n.deployPipeline(`if text != "aside" { return nil }
		if err := c.Rename(e.Path, "/failed/"+e.Name); err != nil { return err }
		return c.Reject(e, "this is no part")`)

	n.write("in/d1", "1 aside")
	wantTreeLines(t, n.exits(exitAttention, "wait --file /in/d1"), "  convert rejected /failed/b.csv: this is no part")
	n.write("in/d1", "1")
	n.exits(exitAttention, "wait --file /in/d1", `"/converted/d1/b.csv"`, "a part that the delivery no longer has")
	n.script("rm mnt/converted/d1/b.csv")
	n.exits(exitOK, "wait --file /in/d1")
	n.expect("sums/d1", "1")
}

func TestRunWaitsForSampleWithoutItsMarker(t *testing.T) {
	n := startNode(t)
	n.deploy("sample", handler("//wake:on ready /runs/*/*/done\n//wake:needs .",
		`return c.WriteFile("/samples/"+e.Path[len("/runs/r/"):len(e.Path)-len("/done")], nil)`))
	n.deploy("run", handler("//wake:on ready /runs/*/done\n//wake:needs .", `list, err := c.ReadDir("/samples")
		if err != nil { return err }
		return c.WriteFile("/count", []byte{'0' + byte(len(list))})`))

	for _, name := range []string{"s1/a", "s1/done", "s2/a", "s3/a", "done"} {
		n.write("runs/r/"+name, "x")
	}
	n.exits(exitAttention, "wait --file /runs/r/done", "it waits for sample, which lacks the marker or mate for")
	n.write("runs/r/s3/done", "x")
	n.exits(exitAttention, "wait", `"/runs/r/s2"`)
	n.exits(exitOK, "dismiss sample /runs/r/s2", "dismissed /runs/r/s2")
	n.exits(exitOK, "wait --file /runs/r/done")
	n.prints("cat count", "2")
}

func TestSmallerDeliveryNeedsAPerson(t *testing.T) {
	n := startNode(t)
	n.deploy("convert", handler("//wake:on ready /parts/*/*.p", `if err := c.WriteFile("/final/"+e.Name, nil); err != nil { return err }
		return c.Remove(e.Path)`))
	n.deploy("count", handler("//wake:on ready /parts/*/done\n//wake:needs .", `list, err := c.ReadDir("/final")
		if err != nil { return err }
		return c.WriteFile("/count", []byte{'0' + byte(len(list))})`))
	n.eachThenWait("mkdir -p parts/may; cd parts/may; echo 1 >a.p; echo 2 >b.p; echo >done")
	n.expect("count", "2")

	n.script("cd mnt/parts/may; echo 3 >a.p; echo 4 >c.p; echo again >done")
	n.exits(exitAttention, "wait", `"/final/b.p"`, "a part that the delivery no longer has")
	n.expect("count", "2")

	n.exits(exitOK, "dismiss count /parts/may", "dismissed /parts/may")
	n.exits(exitOK, "wait --file /parts/may/done")
	n.expect("count", "3")
}

func TestQuietFolderWaitsForSourcesOfAnotherName(t *testing.T) {
	n := startNode(t)
	n.deploy("text", handler("//wake:on ready /scans/*/*", `if e.Name == "bad" { return c.Reject(e, "it is blank") }
		return c.WriteFile("/text/volume/"+e.Name, nil)`))
	n.deploy("bind", handler("//wake:on ready /text/*/\n//wake:settle 100ms", `return c.WriteFile("/book", []byte("bound"))`))

	n.write("scans/may/bad", "x")
	n.write("scans/may/good", "x")
	n.exits(exitAttention, "wait --file /scans/may/good", `it waits for text, which has rejected "/scans/may/bad"`)
	n.exits(exitOK, "dismiss text /scans/may/bad")
	n.exits(exitOK, "wait --file /scans/may/good")
	n.prints("cat book", "bound")
}
