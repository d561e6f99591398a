package e2e

import (
	"errors"
	"os"
	"testing"
	"time"
)

// TestScriptWithOldDate deploys a script that keeps its date, as a restored one does. Files that
// were there before must not wake it.
func TestScriptWithOldDate(t *testing.T) {
	n := startNode(t)
	n.write("stamp.go", `//wake:on arrive /inbox/*
package main

import "github.com/wakefs/wakefs/triggers/wake"

func Handle(c *wake.Context, e wake.Event) error { return c.WriteFile("/outbox/"+e.Name, nil) }
`)
	n.write("triggers/README", "makes the folder")
	n.ok("function", "wait")
	n.write("inbox/before", "x")
	n.ok("function", "wait")
	old := time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)
	err := errors.Join(os.Chtimes(n.path("stamp.go"), old, old), os.Rename(n.path("stamp.go"), n.path("triggers/stamp.go")))
	if err != nil {
		t.Fatal(err)
	}
	n.write("inbox/after", "x")
	n.ok("function", "wait")
	results, err := os.ReadDir(n.path("outbox"))
	if err != nil || len(results) != 1 || results[0].Name() != "after" {
		t.Errorf("the results are %v, %v", results, err)
	}
}
