package e2e

import (
	"fmt"
	"slices"
	"testing"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// TestFirstNodeWithoutItsVolume starts the first of two nodes on an empty data directory.
func TestFirstNodeWithoutItsVolume(t *testing.T) {
	at := testkit.Addr(t)
	first := startNode(t, "--disks", "1", "--listen", at)
	first.write("file", block("file"))
	second := first.join(at)
	first.stop()
	mustMove(t, first.data, first.dir+"/volume")
	first.start()
	first.eventually("the status names the mistake", func() error {
		st := first.status()
		if st.Healthy || !slices.ContainsFunc(st.Problems, func(p admin.Problem) bool { return p.Kind == "wrong-file-system" }) {
			return fmt.Errorf("the problems are %v", st.Problems)
		}
		return nil
	})
	first.stop()
	mustMove(t, first.data, first.dir+"/mistake")
	mustMove(t, first.dir+"/volume", first.data)
	first.start()
	second.expect("file", block("file"))
}
