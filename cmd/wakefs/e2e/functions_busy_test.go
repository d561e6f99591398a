package e2e

import (
	"fmt"
	"os"
	"sync"
	"testing"
	"time"
)

// TestIndexOfBusyFolder checks that a function which lists a folder and reads a log completes while
// both keep changing and another function keeps reading its result.
func TestIndexOfBusyFolder(t *testing.T) {
	n := startNode(t)
	n.write("run.log", "")
	files := 1000
	for i := range files {
		n.write(fmt.Sprintf("run/old%d", i), "x")
	}
	n.deploy("index", `//wake:on arrive /run/*
//wake:batch 1000 100ms
package main

import (
	"fmt"

	"github.com/wakefs/wakefs/triggers/wake"
)

func HandleBatch(c *wake.Context, events []wake.Event) error {
	list, err := c.ReadDir("/run")
	if err != nil {
		return err
	}
	lines := 0
	if err := c.EachLine("/run.log", func(string) error { lines++; return nil }); err != nil {
		return err
	}
	return c.WriteFile("/index", []byte(fmt.Sprintln(len(list), lines)))
}
`)
	n.deploy("lookup", `//wake:on arrive /run/*
package main

import "github.com/wakefs/wakefs/triggers/wake"

func Handle(c *wake.Context, e wake.Event) error {
	known := []byte("nothing")
	if c.Exists("/index") {
		var err error
		if known, err = c.ReadFile("/index"); err != nil {
			return err
		}
	}
	return c.WriteFile("/known/"+e.Name, known)
}
`)
	log, err := os.OpenFile(n.path("run.log"), os.O_APPEND|os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	stop, instruments := make(chan struct{}), sync.WaitGroup{}
	every := func(do func(i int) error) { // nothing else rests for longer
		instruments.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				case <-time.After(time.Millisecond):
				}
				if err := do(i); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	added, lines := 0, 0
	every(func(i int) error {
		added++
		return os.WriteFile(n.path("run", fmt.Sprint("new", i)), nil, 0o600)
	})
	every(func(i int) error {
		lines++
		_, err := fmt.Fprintln(log, "line", i)
		return err
	})
	known := 0
	for range 5 {
		n.eventually("the index advances", func() error {
			now := 0
			b, err := os.ReadFile(n.path("index"))
			if err == nil {
				_, err = fmt.Sscan(string(b), &now)
			}
			if err == nil && now <= known {
				err = fmt.Errorf("it knows of %d files", now)
			}
			if err == nil {
				known = now
			}
			return err
		})
	}
	close(stop)
	instruments.Wait()
	if err := log.Close(); err != nil {
		t.Error(err)
	}
	n.write("run/last", "") // lines alone wake no function
	n.expect("index", fmt.Sprintln(files+added+1, lines))
	if f := n.triggers()["index"]; f.Failed > 0 || f.Dead > 0 {
		t.Errorf("%d attempts failed, %d events are dead letters", f.Failed, f.Dead)
	}
}
