package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/testkit"
)

// hasDemotedChild reports whether a process that the node has started runs under SCHED_IDLE.
func (n *testNode) hasDemotedChild() bool {
	// The pattern is valid.
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", n.cmd.Process.Pid))
	for _, list := range lists {
		children, _ := os.ReadFile(list) // the thread may have ended
		for child := range strings.FieldsSeq(string(children)) {
			pid, _ := strconv.Atoi(child)
			if attr, err := unix.SchedGetAttr(pid, 0); err == nil && attr.Policy == unix.SCHED_IDLE {
				return true
			}
		}
	}
	return false
}

// TestFunctionsYieldToRemoteMount leaves the node's own mount alone.
func TestFunctionsYieldToRemoteMount(t *testing.T) {
	testkit.NeedRoot(t) // others may not leave SCHED_IDLE, so their workers never enter it
	n := startNode(t)
	m := n.mount()
	m.write("triggers/f.go", strings.Replace(handler("//wake:on ready /in/*\n//wake:budget wall=1h",
		"time.Sleep(time.Hour)\nreturn nil"), "import", "import \"time\"\nimport", 1))
	n.eventually("the function is live", func() error {
		if n.triggers()["f"].Version == "" {
			return errors.New("not yet")
		}
		return nil
	})
	m.write("in/a", "x")
	n.awaitCall("f")

	for _, writing := range []bool{false, true, false} {
		n.eventually(fmt.Sprint("the worker is demoted: ", writing), func() error {
			for range 20 {
				if writing {
					m.write("file", "x")
				}
				if n.hasDemotedChild() == writing {
					return nil
				}
			}
			return errors.New("not yet")
		})
	}
}
