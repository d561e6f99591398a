package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

func firstLine(s string) string {
	line, _, _ := strings.Cut(s, "\n")
	return line
}

func (n *testNode) awaitHealthy() {
	n.t.Helper()
	n.eventually("the status is healthy", func() error {
		if out := n.printedStatus(); firstLine(out) != "healthy" {
			return errors.New(out)
		}
		return nil
	})
}

// awaitProblem waits until n reports that another node has a problem of a kind.
func (n *testNode) awaitProblem(kind string, of *testNode) (p admin.Problem) {
	n.t.Helper()
	n.eventually("the status reports "+kind, func() error {
		st := n.status()
		i := slices.IndexFunc(st.Problems, func(p admin.Problem) bool {
			return p.Kind == kind && strings.Contains(p.What, of.listen())
		})
		if i < 0 || st.Healthy {
			return fmt.Errorf("healthy is %v, with %v", st.Healthy, st.Problems)
		}
		p = st.Problems[i]
		return nil
	})
	return p
}

// paste runs a line in a shell that has wakefs on its PATH.
func paste(t *testing.T, line string) error {
	bin := t.TempDir()
	exe, err := os.Executable()
	if err := errors.Join(err, os.Symlink(exe, filepath.Join(bin, "wakefs"))); err != nil {
		t.Fatal(err)
	}
	sh := exec.CommandContext(t.Context(), "sh", "-c", line)
	sh.Env = append(os.Environ(), beWakefs+"=1", "PATH="+bin+":"+os.Getenv("PATH"))
	if out, err := sh.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", line, err, out)
	}
	return nil
}

// TestStatusOnABadDay fills the leader's metadata disk and then loses a node. The cluster must go
// on, and the status must say what is wrong, with advice that works.
func TestStatusOnABadDay(t *testing.T) {
	testkit.NeedRoot(t) // to mount small disks
	var nodes []*testNode
	for i := range 3 {
		n := newNode(t)
		small := n.dir + "/it's small"
		if err := errors.Join(os.Mkdir(small, 0o755), unix.Mount("tmpfs", small, "tmpfs", 0, "size=128m")); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { n.kill(); _ = unix.Unmount(small, unix.MNT_DETACH) })
		n.data = small + "/data"
		nodes = append(nodes, n)
		if i > 0 {
			n.rejoin(nodes[0], nodes[0].listen())
			continue
		}
		n.flags = append(n.ownDisk(), "--listen", testkit.Addr(t))
		n.start()
	}
	nodes[0].awaitHealthy()
	nodes[0].write("before", block("before"))

	full := nodes[0].leader(nodes...)
	others := without(nodes, full)
	filler := filepath.Join(filepath.Dir(full.data), "filler")
	if err := os.WriteFile(filler, make([]byte, 128<<20), 0o644); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("filling the disk: %v", err)
	}
	others[0].leader(others...)
	for i, n := range nodes {
		n.write(fmt.Sprint("full", i), block("full"))
		n.awaitProblem(admin.ProblemMetadataFull, full)
	}
	if row := others[0].nodes()[full.listen()]; row.State == admin.NodeOK {
		t.Errorf("the full node is listed as %+v", row)
	}
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	full.awaitHealthy()

	gone, n := others[0], others[1]
	gone.kill()
	advice := n.awaitProblem(admin.ProblemUnreachable, gone).Command
	if out := n.printedStatus(); !strings.HasPrefix(out, "NOT HEALTHY: ") || strings.Contains(out, "all healthy") {
		t.Errorf("the status with a node gone:\n%s", out)
	}
	n.eventually("the advice removes the node", func() error {
		if _, listed := n.nodes()[gone.listen()]; !listed {
			return nil
		}
		return errors.Join(errors.New("it is listed"), paste(t, advice))
	})
	n.eventually("its mount is not listed", func() error {
		if row := n.mountOf(gone); row != nil {
			return fmt.Errorf("%+v", row)
		}
		return nil
	})
	n.expect("before", block("before"))
}
