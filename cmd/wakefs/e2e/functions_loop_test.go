package e2e

import (
	"fmt"
	"os"
	"testing"
)

// TestLoopWithTwoResults has a function that makes two thumbnails of each picture, and of each
// thumbnail. Eight levels of that would be 511 files.
func TestLoopWithTwoResults(t *testing.T) {
	n := startNode(t)
	n.deploy("thumb", handler("//wake:on ready /pics/*.jpg\n//wake:concurrency 2", `
		if err := c.WriteFile(e.Path+"-s.jpg", nil); err != nil { return err }
		return c.WriteFile(e.Path+"-m.jpg", nil)`))
	n.write("pics/a.jpg", "x")
	n.eventually("the loop is stopped", func() error {
		if f := n.triggers()["thumb"]; f.Dead == 0 || f.Backlog > 0 {
			return fmt.Errorf("%+v", f)
		}
		return nil
	})

	files, err := os.ReadDir(n.path("pics"))
	if err != nil || len(files) > 100 {
		t.Errorf("one file has become %d: %v", len(files), err)
	}
	n.says(exitOK, []string{"function", "dead"}, "thumb → thumb", "which has the same cause")
	n.says(exitOK, []string{"fsck"}, "clean")
}
