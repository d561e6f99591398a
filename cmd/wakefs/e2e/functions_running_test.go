package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// TestRunningIsListed checks that running events are listed with their start time.
func TestRunningIsListed(t *testing.T) {
	n := startNode(t)
	n.deploy("slow", `//wake:on arrive /in/*
//wake:budget wall=5m
package slow

import (
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

func Handle(c *wake.Context, e wake.Event) error {
	for {
		if _, err := c.Stat("/go on"); err == nil {
			return nil
		}
		time.Sleep(10 * time.Millisecond)
	}
}
`)
	if err := os.Mkdir(n.path("in"), 0o755); err != nil {
		t.Fatal(err)
	}
	n.write("in/scan.tif", "x")
	n.eventually("the call is listed", func() error {
		if out := n.ok("function", "waiting"); !strings.Contains(out, `"/in/scan.tif"`) ||
			!strings.Contains(out, "running for") {
			return fmt.Errorf("%s", out)
		}
		return nil
	})
	if out := n.ok("function", "waiting", "--json"); !strings.Contains(out, `"running_since"`) {
		t.Error(out)
	}
	n.write("go on", "")
	n.ok("function", "wait")
	if out := n.ok("function", "waiting"); !strings.Contains(out, "No events are waiting") {
		t.Error(out)
	}
	n.stop()
}
