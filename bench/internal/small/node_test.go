package small

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

const s3Address = "127.0.0.1:9000" // the booted machine has no other servers

// A node runs in a cgroup of its own, with its workers.
type node struct {
	t                   *testing.T
	data, mount, cgroup string
	process             *exec.Cmd
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// newNode starts a node. limit is the value for memory.max.
func newNode(t *testing.T, limit string) *node {
	disk := os.Getenv("WAKEFS_GUEST_DISK")
	if disk == "" {
		t.Skip("needs the booted machine of `make small`")
	}
	n := &node{
		t: t, data: filepath.Join(disk, "node"), mount: t.TempDir(), cgroup: filepath.Join("/sys/fs/cgroup", t.Name()),
	}
	must(t, os.Mkdir(n.cgroup, 0o755))
	must(t, os.WriteFile(filepath.Join(n.cgroup, "memory.max"), []byte(limit), 0))
	n.start()
	t.Cleanup(n.stop) // before TempDir removes all that is in the mount
	return n
}

func (n *node) command(args ...string) *exec.Cmd {
	cmd := exec.Command(os.Getenv("WAKEFS_BIN"), args...)
	cmd.Env = append(os.Environ(), "WAKEFS_DATA="+n.data)
	cmd.Stderr = os.Stderr
	return cmd
}

func (n *node) run(args ...string) string {
	n.t.Helper()
	out, err := n.command(args...).Output()
	must(n.t, err)
	return string(out)
}

func (n *node) start() {
	cgroup, err := os.Open(n.cgroup)
	must(n.t, err)
	defer cgroup.Close()

	n.process = n.command("up", "--mount", n.mount, "--s3", s3Address, "--sample", "thumbnail")
	n.process.SysProcAttr = &syscall.SysProcAttr{UseCgroupFD: true, CgroupFD: int(cgroup.Fd())}
	out, err := n.process.StdoutPipe()
	must(n.t, err)
	must(n.t, n.process.Start())

	for lines := bufio.NewScanner(out); lines.Scan(); {
		if lines.Text() == "ready" {
			return
		}
	}
	n.t.Fatalf("the node has not started: %v", n.process.Wait())
}

func (n *node) stop() {
	if n.process.ProcessState != nil {
		return
	}
	must(n.t, n.process.Process.Signal(syscall.SIGTERM))
	must(n.t, n.process.Wait())
}

// field returns the rest of the line of a file that starts with name.
func (n *node) field(path, name string) string {
	text, err := os.ReadFile(path)
	must(n.t, err)
	_, rest, _ := strings.Cut("\n"+string(text), "\n"+name)
	line, _, _ := strings.Cut(rest, "\n")
	return strings.TrimSpace(line)
}
