package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// TestOneOfTwoIsStopped stops the node that may fail, as for an upgrade. Writes go on with one
// copy, or wait if the operator prefers that. Either way, both nodes have the data on its return.
func TestOneOfTwoIsStopped(t *testing.T) {
	content := strings.Repeat("0123456789", 10_000)
	for _, wait := range []bool{false, true} {
		t.Run(fmt.Sprint("wait=", wait), func(t *testing.T) {
			at := testkit.Addr(t)
			a := startNode(t, "--disks", "1", "--listen", at, fmt.Sprint("--wait-for-second-copy=", wait))
			b := a.join(at)
			a.spread(2)
			b.stop()
			written := make(chan error, 1)
			// The writer is a process of its own. If this one had the file open, each of its children
			// would block in closing it, including the node that must end the outage.
			source := filepath.Join(t.TempDir(), "source")
			if err := os.WriteFile(source, []byte(content), 0o644); err != nil {
				t.Fatal(err)
			}
			go func() { written <- exec.CommandContext(t.Context(), "cp", source, a.path("file")).Run() }()
			a.eventually("the write has one copy, or waits", func() error {
				if st := a.status(); wait && st.Writable() || !wait && (len(written) == 0 || st.Degraded == 0) {
					return fmt.Errorf("%d stripes are degraded; groups: %+v", st.Degraded, st.Groups)
				}
				return nil
			})
			if wait && len(written) > 0 {
				t.Fatalf("the write did not wait: %v", <-written)
			}
			b.start()
			if err := <-written; err != nil {
				t.Fatal(err)
			}
			a.eventually("the second copy is made", func() error {
				if n := a.status().Degraded; n > 0 {
					return fmt.Errorf("%d stripes are degraded", n)
				}
				return nil
			})
			a.ok("fsck")
			b.expect("file", content)
		})
	}
}

// TestDrainToFewerDisks moves the files from a node with three disks to one with a single disk.
func TestDrainToFewerDisks(t *testing.T) {
	at, content := testkit.Addr(t), strings.Repeat("0123456789", 10_000)
	a := startNode(t, "--disks", "3", "--listen", at)
	a.write("file", content)
	b := a.join(at)
	b.ok("node", "drain", at)
	b.ok("node", "remove", at)
	b.expect("file", content)
}
