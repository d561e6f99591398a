package e2e

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// useCompiled says whether the tests that can run both ways use compiled functions, as in
// `make compiled`.
func useCompiled() bool { return os.Getenv("WAKEFS_COMPILED") != "" }

// newNodeEitherWay returns a node that runs the functions of deployEitherWay.
func newNodeEitherWay(t *testing.T) *testNode {
	if useCompiled() {
		return newNode(t, "--allow-run-files")
	}
	return newNode(t)
}

// deployEitherWay deploys a new script, as it is or compiled.
func (n *testNode) deployEitherWay(name, src string) {
	n.t.Helper()
	if !useCompiled() {
		n.deploy(name, src)
		return
	}

	dir := filepath.Join(n.t.TempDir(), name)
	saveFiles(n.t, dir, map[string]string{name + ".go": "//wake:compiled\n" + src})
	n.exits(exitOK, "build "+dir+thisArch)
	n.prints("cp -r "+dir+" triggers/", "")
	n.eventually("the build of "+name+" is live", func() error {
		if f := n.triggers()[name]; f.Version == "" || f.Refused != "" {
			return errors.New("not live: " + f.Refused)
		}
		return nil
	})
}

const confinedScript = `//wake:on arrive /in/*
//wake:allow read /in
//wake:allow write /out
package main

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/wakefs/wakefs/triggers/wake"
)

func Handle(c *wake.Context, e wake.Event) error {
	report := ""
	for _, p := range []string{e.Path, "/out/f", "/secret/f", "/out/link/f"} {
		_, err := c.ReadFile(p)
		report += fmt.Sprintln(p, !errors.Is(err, fs.ErrPermission), c.WriteFile(p, []byte("changed")) == nil)
	}
	return c.WriteFile("/out/report", []byte(report))
}
`

// TestConfinedFunction has a function report which files it can read and write.
func TestConfinedFunction(t *testing.T) {
	n := newNodeEitherWay(t)
	n.start()
	n.prints("mkdir out secret; echo kept | tee out/f > secret/f; ln -s ../secret out/link", "")
	n.deployEitherWay("confined", confinedScript)

	n.write("in/f", "kept\n")
	n.expect("out/report", "/in/f true false\n/out/f true true\n/secret/f false false\n/out/link/f false false\n")
	n.prints("cat in/f secret/f out/f", "kept\nkept\nchanged")
}
