package e2e

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
)

// reports returns an error unless the status has a problem of some kind.
func (n *testNode) reports(kind string) error {
	problems := n.status().Problems
	if !slices.ContainsFunc(problems, func(p admin.Problem) bool { return p.Kind == kind }) {
		return fmt.Errorf("%s is not among the problems %v", kind, problems)
	}
	return nil
}

// TestMetadataDeleted deletes the metadata, or a part of it, under a running node.
func TestMetadataDeleted(t *testing.T) {
	for _, part := range []string{"meta", "meta/wal", "meta/state/*"} {
		t.Run(part, func(t *testing.T) {
			n, _ := diskNode(t)
			n.start()
			n.write("file", block("file"))
			if n.reports(admin.ProblemDataDeleted) == nil {
				t.Fatal("the problem is reported before anything was deleted")
			}
			paths, err := filepath.Glob(filepath.Join(n.data, part))
			if err != nil {
				t.Fatal(err)
			}
			for _, path := range paths {
				testkit.RemoveInUse(t, path)
			}
			if err := n.reports(admin.ProblemDataDeleted); err != nil {
				t.Errorf("without %s: %v", part, err)
			}
			n.expect("file", block("file"))
			n.kill()
		})
	}
}

// TestFileSizeLimit lets a node write small files, such as that of a self-test, but no segment.
func TestFileSizeLimit(t *testing.T) {
	n, _ := diskNode(t)
	n.start()
	limit := unix.Rlimit{Cur: 500_000, Max: unix.RLIM_INFINITY}
	if err := unix.Prlimit(n.cmd.Process.Pid, unix.RLIMIT_FSIZE, &limit, nil); err != nil {
		t.Fatal(err)
	}
	data := make([]byte, 4<<20)
	rand.Read(data)
	if os.WriteFile(n.path("file"), data, 0o644) == nil {
		t.Fatal("the write succeeds")
	}
	n.eventually("the status says so", func() error { return n.reports(admin.ProblemDiskFailed) })
	n.kill()
}
