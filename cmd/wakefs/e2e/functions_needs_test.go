package e2e

import (
	"errors"
	"os"
	"strings"
	"testing"
)

// beginUpload writes the first part of a file, and keeps it open. finish writes the rest.
func (n *testNode) beginUpload(name, first string) (finish func(rest string)) {
	n.t.Helper()
	f, err := os.Create(n.path(name))
	if err != nil {
		n.t.Fatal(err)
	}
	n.t.Cleanup(func() { f.Close() })

	_, err = f.WriteString(first)
	if err := errors.Join(err, f.Sync()); err != nil {
		n.t.Fatal(err)
	}
	return func(rest string) {
		n.t.Helper()
		_, err := f.WriteString(rest)
		if err := errors.Join(err, f.Close()); err != nil {
			n.t.Fatal(err)
		}
	}
}

// breakUpload leaves a file whose writer was killed.
func (n *testNode) breakUpload(name string) {
	n.t.Helper()
	n.script(`bash -c 'exec >"$0"; echo half; kill -9 $$' %q || true`, n.path(name))
}

// TestNeedsJourney follows units of several files, and a watch for whole files.
func TestNeedsJourney(t *testing.T) {
	n := startNode(t)
	pairInEitherOrder(t, n)
	folderWithMarker(n)
	watchWholeFiles(t, n)
	n.stop()
}

func pairInEitherOrder(t *testing.T, n *testNode) {
	n.deploy("pair", docFiles(t)["pair.go"])
	n.shows("function show pair", " ready /reads/*_R1.fq\nneeds ", " {stem}_R2.fq\n")

	const missing = `it waits for "/reads/a_R2.fq" to arrive`
	n.write("reads/a_R1.fq", "1")
	n.shows("function waiting", missing)
	n.shows("function why /reads/a_R1.fq", missing)
	n.shows("function why /reads/a_R2.fq", missing)
	n.eventually("`function wait` names the mate", func() error {
		_, stderr, code := n.run("function", "wait", "--timeout", "300ms")
		if code == 0 {
			t.Fatal("`function wait` has succeeded without the mate")
		}
		if !strings.Contains(stderr, missing) {
			return errors.New(stderr)
		}
		return nil
	})
	if f := n.triggers()["pair"]; f.Waits != missing || !f.WaitsForFile() {
		t.Errorf("the status would not name the mate: %q", f.Waits)
	}

	n.write("reads/b_R2.fq", "4")
	n.write("reads/b_R1.fq", "3")
	n.expect("reads/b.both", "34")

	finish := n.beginUpload("reads/a_R2.fq", "2")
	n.shows("function waiting", `it waits until "/reads/a_R2.fq" is closed`)
	finish("2")
	n.ok("function", "wait")
	n.expect("reads/a.both", "122")
	if f := n.triggers()["pair"]; f.Done != 2 || f.Failed != 0 {
		t.Errorf("two pairs took %d calls and %d failed attempts", f.Done, f.Failed)
	}

	n.write("reads/c_R2.fq", "6")
	n.breakUpload("reads/c_R1.fq")
	n.shows("function dead", "held back\n    unfinished: ", "add its number to the retry")
	n.shows("function why /reads/c_R1.fq", "unfinished: ")
	n.shows("status", "function pair holds back 1 unfinished file")

	advice := strings.Split(n.ok("function", "retry", "pair"), "`")
	if len(advice) != 3 || !strings.HasPrefix(advice[0], "0 queued") {
		t.Fatalf("a retry of all dead letters printed %q", advice)
	}
	n.ok(strings.Fields(advice[1])[1:]...)
	n.expect("reads/c.both", "half\n6")
}

func folderWithMarker(n *testNode) {
	n.deploy("run", scriptOf("//wake:on ready /runs/*/done\n//wake:needs .", one, `
	info, err := c.Stat("/runs/1/raw/data")
	if err != nil {
		return err
	}
	return c.WriteFile("/size", []byte(fmt.Sprint(info.Size())))`))

	n.script("mkdir -p mnt/runs/1/raw")
	finish := n.beginUpload("runs/1/raw/data", "12")
	n.write("runs/1/done", "")
	n.shows("function waiting run", `it waits until "/runs/1/raw/data" is closed`)

	finish("34")
	n.expect("size", "4")
}

func watchWholeFiles(t *testing.T, n *testNode) {
	watch := []string{"watch", "/seen/**", "--on", "ready", "--name", "seen", "--once"}
	expect := func(want string) {
		t.Helper()
		got := ""
		n.eventually("the watch prints "+want, func() error {
			got += n.ok(watch...)
			if got == "" {
				return errors.New("nothing yet")
			}
			return nil
		})
		if got != want {
			t.Fatalf("the watch printed %q, want %q", got, want)
		}
	}
	n.ok(watch...)
	n.shows("watch list", " ready /seen/**\n")

	n.script("mkdir mnt/seen; cd mnt/seen; echo 1 | tee a.part gone again; rm gone")
	n.breakUpload("seen/broken")
	finish := n.beginUpload("seen/again", "2")
	n.write("seen/whole", "3")
	expect("arrive /seen/whole\n")

	finish("2")
	expect("arrive /seen/again\n")

	n.write("seen/broken", "whole")
	expect("arrive /seen/broken\n")
}
