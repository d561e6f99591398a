package e2e

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// grantsScript is confined, and runs a program of the file system that needs all four grants.
const grantsScript = `//wake:on arrive /in/*
//wake:allow read /in
//wake:allow write /out
//wake:allow run /tools/job
//wake:allow loopback
//wake:allow tcp %s
//wake:budget memory=64MiB scratch=100MiB
package main

import "github.com/wakefs/wakefs/triggers/wake"

func Handle(c *wake.Context, e wake.Event) error {
	out, err := c.Command("/tools/job", e.Name).Output()
	if err != nil {
		return wake.Permanent(err)
	}
	return c.WriteFile("/out/"+e.Name, out)
}
`

const grantsProgram = `#!/bin/bash -e
if echo >>"$0" || ls /tools/other; then exit 9; fi 2>/dev/null
head -c "$1" /dev/zero >/tmp/big
cat </dev/tcp/%s
`

func TestTCPScratchAndProgramInWakefs(t *testing.T) {
	address := testkit.Addr(t)
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	var connections atomic.Int64
	go func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			connections.Add(1)
			_, _ = io.WriteString(c, "greeting")
			c.Close()
		}
	}()
	scratch := t.TempDir()
	n := startNode(t)
	n.write("tools/job", fmt.Sprintf(grantsProgram, strings.Replace(address, ":", "/", 1)))
	n.write("tools/other", "")
	chmod := func(mode os.FileMode) {
		if err := os.Chmod(n.path("tools/job"), mode); err != nil {
			t.Fatal(err)
		}
	}
	says := func(want string, args ...string) {
		t.Helper()
		n.eventually(fmt.Sprint(args, " says ", want), func() error {
			if out, errs, _ := n.run(args...); !strings.Contains(out+errs, want) {
				return errors.New(out + errs)
			}
			return nil
		})
	}
	chmod(0o755)
	n.deploy("f", fmt.Sprintf(grantsScript, address))
	n.write("in/80M", "")
	advice := "scratch space or connect to " + address + ": run `wakefs function allow f --scratch DIR`"
	says(advice, "function", "list")
	says(advice, "function", "why", n.path("in/80M"))

	n.exits(exitFailed, "allow f --yes", "run-files", "loopback", address, "name one with --scratch DIR")
	n.exits(exitOK, "allow f --yes --scratch "+scratch, scratch)
	n.expect("out/80M", "greeting")
	n.exits(exitOK, "allow f --revoke")
	n.write("in/3", "")
	says(advice, "function", "why", n.path("in/3"))

	n.stop()
	settings := filepath.Join(n.dir, "settings.yaml")
	text := fmt.Sprintf("allow-tcp: [%q]\nallow-loopback: true\nallow-run-files: true\nscratch: %s\n", address, scratch)
	if err := os.WriteFile(settings, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	n.flags = []string{"--config", settings}
	n.start()
	n.expect("out/3", "greeting")
	says("tcp: "+address+": sent 0 bytes, received 8", "function", "show", "1")
	says(address, "status")

	before := connections.Load()
	says("tcp: "+address+": not connected", "function", "run", "f", "--over", "/in/80M", "--dry-run", "--effects")
	if connections.Load() != before {
		t.Error("a dry run has connected")
	}
	n.write("in/120M", "")
	says("scratch budget of 100MiB exceeded", "function", "logs", "f")
	chmod(0o757)
	n.write("in/1", "")
	says("every user may write /tools/job", "function", "logs", "f")
	chmod(0o755)
	l.Close()
	n.write("in/2", "")
	says("tcp: "+address+": connect: connection refused", "function", "logs", "f")
	n.stop()
	if left, err := os.ReadDir(scratch); len(left) > 0 || err != nil {
		t.Errorf("left in the scratch folder: %v, %v", left, err)
	}
}
