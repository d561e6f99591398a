package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
)

func TestResultsOfBatchNameTheirSources(t *testing.T) {
	n := startNode(t)
	n.write("template", "x")
	n.deploy("f", `//wake:on ready /in/*
//wake:batch 2 1h
package main

import (
	"errors"

	"github.com/wakefs/wakefs/triggers/wake"
)

func HandleBatch(c *wake.Context, events []wake.Event) (err error) {
	data := []byte("x")
	for _, e := range events {
		work, out := wake.WorkDir+"/"+e.Name, "/out/"+e.Name
		err = errors.Join(err,
			c.WriteFileFrom(out+".tmp", data, "/template", e.Path), c.Rename(out+".tmp", out+".renamed"),
			c.WriteFileFrom(work, data, e.Path), c.WriteFileFrom(out+".worked", data, work),
			c.WriteFile(out+".inherited", data), c.Inherit(out+".inherited", e.Path),
			c.WriteFileFrom(out+".other", data, "/template"),
			c.WriteFile(out+".plain", data),
			c.Remove(e.Path))
	}
	return err
}
`)
	n.write("in/a", "x")
	n.write("in/b", "x")
	n.expect("out/b.plain", "x")
	if err := os.Chmod(n.path("out/b.renamed"), 0o600); err != nil {
		t.Fatal(err)
	}

	for _, name := range []string{"a", "b"} {
		for suffix, want := range map[string]string{
			".renamed": "/in/" + name, ".worked": "/in/" + name, ".inherited": "/in/" + name, ".other": "/template",
			".plain": "/in/" + name, // it is named after just that file of the batch
		} {
			if by := jsonOf[[]admin.FileVersion](n, "log", "/out/"+name+suffix)[0].MadeBy; by == nil || by.Input != want {
				t.Errorf("%s was made by %+v, want it for %q", name+suffix, by, want)
			}
		}
	}
}

func TestWhyWithoutTheLog(t *testing.T) {
	n := startNode(t)
	n.write("in/old", "x")
	n.deploy("book", handler("//wake:on ready /in/*\n//wake:attempts 1", `if e.Name == "silent" { return nil }
		if e.Name != "good" { return c.Remove("/nothing") }
		return c.WriteFile("/ledger", nil)`))
	for _, name := range []string{"good", "silent", "bad", "worse"} {
		n.write("in/"+name, "x")
	}
	n.awaitFunctions(true)
	n.shows("function why /in/old", "wakefs function run book")
	if out, stderr, _ := n.run("function", "dead", "-n", "1"); strings.Count(out, "#") != 1 || !strings.Contains(stderr, "more") {
		t.Errorf("one of two dead letters:\n%s%s", out, stderr)
	}

	n.stop()
	if err := os.RemoveAll(filepath.Join(n.data, "logs")); err != nil {
		t.Fatal(err)
	}
	n.start()
	n.write("in/late", "x")

	n.shows("function why /in/good", "book  done  #")
	n.shows("function why /in/bad", "book  failed  #", "/nothing")
	n.shows("function why /in/silent", "book  done  #")
	if out := n.ok("function", "why", "/in/silent"); strings.Contains(out, "function run") {
		t.Errorf("it advises to run a handled file again:\n%s", out)
	}
}
