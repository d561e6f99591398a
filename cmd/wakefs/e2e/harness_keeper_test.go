package e2e

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"

	"github.com/wakefs/wakefs/fs/testkit"
)

// keptNode is a node or a mount with a keeper. A shell restarts it, because the test itself can
// start no process while it has a file open on a paused mount: the child's exec would close that.
type keptNode struct {
	*testNode
	keeper *exec.Cmd
	shell  *exec.Cmd
}

// restartLoop runs its arguments again and again, except while the file "hold" exists. The file
// "flags" has more arguments. Standard input has a value of CRASH_AT_POINT for each process.
const restartLoop = `
while read -r point; do
	while [ -e hold ]; do sleep 0.02; done
	CRASH_AT_POINT=$point sh -c 'echo "started $$"; exec "$@"' sh "$@" $(cat flags 2>/dev/null) </dev/null
	echo "exited $?"
done`

// keep starts a node that is not running, and a keeper with the flags.
func (n *testNode) keep(keeperFlags ...string) *keptNode {
	n.t.Helper()
	return n.keepCrashing(strings.Repeat("0\n", 10000), keeperFlags...)
}

// keepCrashing is like keep, with the input for restartLoop.
func (n *testNode) keepCrashing(points string, keeperFlags ...string) *keptNode {
	n.t.Helper()
	testkit.NeedFUSE(n.t)
	self, err := os.Executable()
	if err != nil {
		n.t.Fatal(err)
	}
	n.bin, n.log = cmp.Or(n.bin, self), &logBuffer{}
	k := &keptNode{testNode: n}
	k.startKeeper(keeperFlags...)
	args := []string{"-c", restartLoop, "sh", n.bin, "up", "--data", n.data, "--mount", n.mnt}
	if n.at != "" {
		args = append(args[:4], "mount", n.at, n.mnt)
	}
	k.shell = k.spawn(points, "sh", append(append(args, "--keeper", "keeper.sock"), n.flags...)...)
	n.t.Cleanup(k.end)
	k.awaitProcess(0)
	return k
}

func (k *keptNode) spawn(input, program string, args ...string) *exec.Cmd {
	k.t.Helper()
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Env = k.dir, append(os.Environ(), beWakefs+"=1")
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), k.log, k.log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if args[0] == "keep" { // its "ready" is not the server's
		cmd.Stdout = nil
	}
	if err := k.net.do(cmd.Start); err != nil {
		k.t.Fatal(err)
	}
	return cmd
}

func (k *keptNode) startKeeper(flags ...string) {
	k.keeper = k.spawn("", k.bin, append([]string{"keep", "keeper.sock"}, flags...)...)
}

// end stops all processes, so that programs get errors.
func (k *keptNode) end() {
	if k.shell.ProcessState == nil {
		_ = syscall.Kill(-k.shell.Process.Pid, syscall.SIGKILL) // it may have ended
		_ = k.shell.Wait()                                      // it was killed
	}
	if k.keeper.ProcessState == nil {
		k.stopKeeper()
	}
	k.checkRaces()
}

func (k *keptNode) stopKeeper() {
	if err := errors.Join(k.keeper.Process.Signal(syscall.SIGTERM), k.keeper.Wait()); err != nil {
		k.t.Errorf("stopping the keeper: %v", err)
	}
}

var startedLine = regexp.MustCompile(`^started (\d+)\n`)

// process returns the newest process, and its output.
func (k *keptNode) process() (pid int, output string) {
	log := k.log.String()
	output = log[strings.LastIndex(log, "\nstarted ")+1:]
	if match := startedLine.FindStringSubmatch(output); match != nil {
		pid, _ = strconv.Atoi(match[1]) // it is a number
	}
	return pid, output
}

// awaitProcess waits until a process other than old is ready.
func (k *keptNode) awaitProcess(old int) {
	k.t.Helper()
	testkit.Until(k.t, "the next process is ready", func() bool { return k.replaced(old) })
}

func (k *keptNode) replaced(old int) bool {
	pid, output := k.process()
	return pid != old && strings.Contains(output, "\nready\n")
}

// signal sends a signal to the newest process, and returns that.
func (k *keptNode) signal(signal syscall.Signal) int {
	pid, output := k.process()
	if pid != 0 && !strings.Contains(output, "\nexited ") {
		_ = syscall.Kill(pid, signal) // it may have reached a crash point
	}
	return pid
}

func (k *keptNode) restart(signal syscall.Signal) {
	k.t.Helper()
	k.awaitProcess(k.signal(signal))
}

// hold prevents restarts until release is called, which waits for the next process.
func (k *keptNode) hold() (release func()) {
	k.t.Helper()
	name := filepath.Join(k.dir, "hold")
	k.must(os.WriteFile(name, nil, 0o644))
	pid, _ := k.process()
	return func() {
		k.t.Helper()
		k.must(os.Remove(name))
		k.awaitProcess(pid)
	}
}

// pause ends the process, and starts the next one when resume is called.
func (k *keptNode) pause(signal syscall.Signal) (resume func()) {
	k.t.Helper()
	resume = k.hold()
	k.signal(signal)
	k.awaitOutput("\nexited ")
	return resume
}

// awaitOutput waits for text in the output since the newest process has started.
func (k *keptNode) awaitOutput(text string) {
	k.t.Helper()
	k.eventually("the output", func() error {
		if _, output := k.process(); !strings.Contains(output, text) {
			return fmt.Errorf("it lacks %q:\n%s", text, output)
		}
		return nil
	})
}

func (k *keptNode) kills() int { return strings.Count(k.log.String(), "exited 137\n") }

func (k *keptNode) must(err error) {
	k.t.Helper()
	if err != nil {
		k.t.Fatal(err)
	}
}
