package e2e

import (
	"errors"
	"os"
	"testing"

	"github.com/wakefs/wakefs/fs"
)

// TestReportedResultsAreOnSlowMount has a mount cache that a result is missing, and then hear
// nothing from the node. Once a command reports the result, that mount must have it too.
func TestReportedResultsAreOnSlowMount(t *testing.T) {
	n := startNode(t)
	link := startRelay(t, n)
	slow := n.mountAt(link.dir)
	n.deploy("copy", `//wake:on arrive /in/*
package main

import "github.com/wakefs/wakefs/triggers/wake"

func Handle(c *wake.Context, e wake.Event) error { return c.WriteFile("/out/"+e.Name, nil) }
`)
	n.write("in/first", "starts a worker, and makes the folders")
	n.ok("function", "wait")
	n.ok("watch", "--name", "w", "--on", "arrive", "/out/watch", "--once")

	for _, command := range [][]string{
		{"function", "wait"},
		{"watch", "--name", "w", "--on", "arrive", "/out/watch", "--count", "1"},
	} {
		name := command[0]
		_, err := os.Stat(slow.path("out", name))
		if !errors.Is(err, os.ErrNotExist) {
			t.Fatalf("before the function has run: %v", err)
		}
		over := link.stall(fs.LeaseExpiry)
		n.write("in/"+name, "input")
		n.ok(command...)
		_, err = os.Stat(slow.path("out", name))
		if err != nil {
			t.Errorf("after %q: %v", command, err)
		}
		<-over
	}
	slow.stop()
	n.stop()
}
