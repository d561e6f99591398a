package e2e

import (
	"io"
	"os"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/testkit"
)

// The kernel judges who can read what commands write and move.
func TestResultsGainNoReader(t *testing.T) {
	testkit.NeedRoot(t)
	const ada, bob = 1001, 1002
	n := startNode(t)
	n.script(`chmod 755 .; install -d -m 777 mnt/in; install -d -m 700 -o %d mnt/in/ada
		echo 'cat "$(dirname "$1")"/*.csv >"$2/all.csv"; cat "$1" >"$2/$(basename "$1")"' >merge.sh`, ada)
	n.inFolder(`wakefs function new merge --in /in --out /merged --match '*.csv' -- bash merge.sh {file} {out}
		wakefs function new show --in /in --out /shown --match '*.csv' --publish --stdout '{out}/{name}' -- cat {file}
		wakefs function new file --in /in --out /filed --match '*.jpg' --flat -- mv {file} {out}
		for f in merge show file; do wakefs function install ./$f --allow --yes; done`, "publishes  /shown")

	for _, step := range []struct {
		uid  uint32
		line string
	}{{bob, "echo lunch >in/first.csv"}, {ada, "echo photo >in/ada/a.jpg; umask 077; echo salary >in/ada.csv"}} {
		if out, err := n.shellAs(step.uid, step.line); err != nil {
			t.Fatal(out, err)
		}
		n.ok("function", "wait")
	}
	n.wantReaders(bob, "merged/first.csv shown/ada.csv", "merged/all.csv merged/ada.csv filed/a.jpg")
	n.wantReaders(ada, "merged/all.csv merged/ada.csv filed/a.jpg", "")

	if out, err := n.shellAs(bob, "echo dinner >in/second.csv"); err != nil {
		t.Fatal(out, err)
	}
	n.ok("function", "wait")
	n.wantReaders(bob, "", "merged/all.csv merged/second.csv")
	n.shows("function logs merge", `who cannot read "/in/ada.csv"`, "--publish")
}

// What a command writes beside its script is its state. A table there is no log.
func TestTableBesideTheScript(t *testing.T) {
	testkit.NeedRoot(t)
	n := startNode(t)
	n.script(`chmod 755 .; mkdir mnt/in; echo 'cat "$1" >>table.csv; sort table.csv >"$2/all.csv"' >all.sh`)
	n.inFolder(`wakefs function new all --in /in --out /out --flat -- bash all.sh {file} {out}
		wakefs function install ./all --allow --yes`)

	for _, line := range []string{"umask 077; echo salary >a", "echo lunch >b", "mv a c; mv b d"} {
		n.script("cd mnt/in; %s", line)
		n.ok("function", "wait")
	}
	n.expect("out/all.csv", "lunch\nsalary\n")
	n.wantReaders(1002, "in/d", "out/all.csv")
}

func TestConverterThatComparesRunsAgain(t *testing.T) {
	n := startNode(t)
	n.deploy("copy", handler("//wake:on ready /in/**", `text, err := c.ReadText(e.Path)
		if err != nil { return err }
		if old, _ := c.ReadText("/copies/"+e.Name); old == text { return nil }
		return c.WriteFile("/copies/"+e.Name, []byte(text))`))
	n.deploy("merge", handler("//wake:on ready /parts/**", `text, err := c.ReadText(e.Path)
		if err != nil { return err }
		old, _ := c.ReadText("/merged/"+e.Name)
		return c.WriteFile("/merged/"+e.Name, []byte(old+text))`))

	for _, line := range []string{
		"mkdir -p in parts/may; echo draft >in/scan; echo may >parts/may/sales", "echo text >in/scan", "mv in/scan in/letter",
		"mv parts/may parts/05",
	} {
		n.script("cd mnt; %s", line)
		n.ok("function", "wait")
	}
	n.expect("copies/letter", "text\n")
	n.expect("merged/sales", "may\n")
}

// A descriptor survives a change of permissions, and the trash has earlier versions.
func TestOpenResultShowsNoPrivateContent(t *testing.T) {
	testkit.NeedRoot(t)
	n := startNode(t)
	n.deploy("last", handler("//wake:on ready /in/*", `w, err := c.Create("/out/link")
		if err != nil { return err }
		data, err := c.ReadFile(e.Path)
		if err != nil { return err }
		w.Write(data)
		return w.Close()`))
	n.script("chmod 755 .; mkdir mnt/in mnt/out; ln -s last mnt/out/link; echo public >mnt/in/a")
	n.expect("out/last", "public\n")

	held, err := os.Open(n.path("out/last"))
	if err != nil {
		t.Fatal(err)
	}
	defer held.Close()
	n.script("umask 077; echo secret >mnt/in/b")
	n.ok("function", "wait")
	n.expect("out/link", "secret\n")

	if seen, err := io.ReadAll(held); strings.Contains(string(seen), "secret") {
		t.Errorf("the descriptor reads %q (%v)", seen, err)
	}
	if out, _ := n.shellAs(1002, "grep -rls secret out .past"); out != "" {
		t.Errorf("another user reads the content in %s", out)
	}
}

func TestTwoFilesOneResult(t *testing.T) {
	n := startNode(t)
	const body = `data, err := c.ReadFile(e.Path)
		if err != nil { return err }
		if err := c.WriteFile("/OUT/latest.txt", data); err != nil { return err }
		return c.WriteFile("/OUT/"+e.Name, data)`
	n.deploy("flat", handler("//wake:on ready /in/**", strings.ReplaceAll(body, "OUT", "flat")))
	n.deploy("newest", handler("//wake:on ready /in/**\n//wake:overwrite /newest", strings.ReplaceAll(body, "OUT", "newest")))
	const collides = "echo june >in/june/report.txt"
	step := func(line string) {
		n.script("cd mnt; mkdir -p in/may in/june; %s", line)
		n.awaitFunctions(line == collides)
	}

	step("echo may >in/may/report.txt; echo other >in/other.txt")
	step("echo corrected >in/may/new.tmp; mv in/may/new.tmp in/may/report.txt")
	step("mv in/may in/05")
	n.expect("flat/report.txt", "corrected\n")

	step(collides)
	n.wantStates("flat", fileStates{"/in/other.txt": fs.FileDone, "/in/05/report.txt": fs.FileDone, "/in/june/report.txt": fs.FileFailed})
	n.shows("function files flat", `is the result of "/in/05/report.txt"`, "//wake:overwrite /flat")
	n.expect("flat/report.txt", "corrected\n")
	n.expect("newest/report.txt", "june\n")

	step("mv in/june/report.txt in/june/report-june.txt")
	n.expect("flat/report-june.txt", "june\n")
}

func TestMoveReplacesNoOtherFile(t *testing.T) {
	n := startNode(t)
	n.deploy("archive", handler("//wake:on ready /in/**", `return c.Rename(e.Path, "/archive/"+e.Name)`))
	for _, file := range [][2]string{{"may", "draft"}, {"may", "may"}, {"june", "june"}} {
		n.write("in/"+file[0]+"/report.txt", file[1])
		n.awaitFunctions(file[0] == "june")
	}

	n.expect("archive/report.txt", "may")
	n.expect("in/june/report.txt", "june")
	n.shows("function files archive", "failed", `is the result of "/in/may/report.txt"`)
}

func TestTwoFilesOfBatchOneResult(t *testing.T) {
	n := startNode(t)
	for name, write := range map[string]string{
		"plain":    `c.WriteFile("/plain/"+e.Name, []byte(e.Path))`,
		"named":    `c.WriteFileFrom("/named/"+e.Name, []byte(e.Path), e.Path)`,
		"mirrored": `c.WriteFile("/mirrored"+e.Path, nil)`,
	} {
		n.deploy(name, `//wake:on ready /in/**
//wake:batch 2 1h
package main

import "github.com/wakefs/wakefs/triggers/wake"

func HandleBatch(c *wake.Context, events []wake.Event) error {
	for _, e := range events {
		if err := `+write+`; err != nil {
			return err
		}
	}
	return nil
}
`)
	}
	n.write("in/may/a", "x")
	n.write("in/june/a", "x")

	n.awaitFunctions(true)
	n.wantStates("mirrored", fileStates{"/in/may/a": fs.FileDone, "/in/june/a": fs.FileDone})
	for _, name := range []string{"plain", "named"} {
		states := n.statesOf(name)
		if states["/in/may/a"] != fs.FileFailed && states["/in/june/a"] != fs.FileFailed {
			t.Errorf("%s has one result for two files, which are %q", name, states)
		}
	}
}
