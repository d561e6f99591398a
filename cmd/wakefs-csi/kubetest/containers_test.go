//go:build kubernetes

package kubetest

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/wakefs/wakefs/fs/testkit"
)

// processOf waits until a container in the namespace wakefs-csi runs, and returns its process ID.
// The names of the containers there are unique.
func processOf(t *testing.T, container string) int {
	t.Helper()
	query := fmt.Sprintf(`{..containerStatuses[?(@.name=="%s")].containerID}`, container)
	task := await(t, `id=$(kubectl -n wakefs-csi get pods -o jsonpath='%s')
		ctr task list | grep "^${id#containerd://} .* RUNNING"`, query)
	pid, err := strconv.Atoi(strings.Fields(task)[1])
	must(t, err)
	return pid
}

// kill sends SIGKILL to a container's process, and waits until kubelet has started the next.
func kill(t *testing.T, container string) {
	t.Helper()
	old := processOf(t, container)
	must(t, syscall.Kill(old, syscall.SIGKILL))
	testkit.Until(t, container+" restarts", func() bool { return processOf(t, container) != old })
}

// fileOf returns the path at which the test finds a container's file.
func fileOf(t *testing.T, container, file string) string {
	t.Helper()
	return fmt.Sprintf("/proc/%d/root%s", processOf(t, container), file)
}

// flagOf returns the value that the manifest gives to a container's flag.
func flagOf(t *testing.T, container, flag string) string {
	t.Helper()
	cmdline, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", processOf(t, container)))
	must(t, err)
	for arg := range strings.SplitSeq(string(cmdline), "\x00") {
		if value, ok := strings.CutPrefix(arg, flag+"="); ok {
			return value
		}
	}
	t.Fatalf("%s has no flag %s", container, flag)
	return ""
}
