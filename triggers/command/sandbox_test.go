package command

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/command/internal/sandboxinit"
)

// TestMachineIsOutOfReach tries files, sockets and a process that it has made itself. Each attempt
// must work outside the sandbox.
func TestMachineIsOutOfReach(t *testing.T) {
	testkit.Slow(t)
	dir := t.TempDir()
	outside, shown, socket := filepath.Join(dir, "outside"), filepath.Join(dir, "shown"), filepath.Join(dir, "s")
	abstract := fmt.Sprint("@wakefs-test-", os.Getpid())
	err := errors.Join(os.Mkdir(shown, 0o777), os.WriteFile(outside, nil, 0o666), os.WriteFile(shown+"/file", nil, 0o666))
	if err != nil {
		t.Fatal(err)
	}
	var tcp string
	for _, at := range [][2]string{{"unix", socket}, {"unix", shown + "/s"}, {"unix", abstract}, {"tcp", "127.0.0.1:0"}} {
		l, err := net.Listen(at[0], at[1])
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		tcp = l.Addr().String()
	}
	for _, p := range []string{dir, shown, shown + "/file", shown + "/s", outside, socket} {
		if err := os.Chmod(p, 0o777); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("CANARY", "x")
	w := newWorld(t, nil, shown)
	w.ok(act("read", encode(shown+"/file")))
	for _, args := range [][]string{
		{"read", encode(outside)}, {"read", encode(shown + "/../outside")},
		{"write", encode(shown + "/file")}, {"write", encode(shown + "/new")},
		{"dial", "tcp", encode(tcp)}, {"dial", "unix", encode(socket)}, {"dial", "unix", encode(abstract)},
		{"dial", "unix", encode(shown + "/s")}, {"read", encode("/proc/version")},
		{"read", encode("/proc/sys/kernel/random/boot_id")},
		{"signal", strconv.Itoa(os.Getpid())}, {"getenv", "CANARY"}, {"memfd"},
	} {
		if err := actions[args[0]](args[1:]); err != nil {
			t.Errorf("%q does not work outside the sandbox either: %v", args, err)
		}
		if args[0] != "signal" || os.Getpid() > int(maxTasks()) { // or the sandbox could have that ID too
			w.refused(act(args...))
		}
	}
	w.ok(shell("cat /proc/cpuinfo /proc/meminfo /proc/sys/kernel/random/uuid /proc/$$/stat"))
	w.refused(act("namespace"))
	w.refused(act("read", encode("/proc/1/root"+outside)))
	w.refused(act("read", encode("/proc/1/environ")))
	got := w.ok(shell(`grep -E '^(CapEff|CapPrm|CapAmb|NoNewPrivs|Seccomp):' /proc/self/status; id -u; ls /proc/self/fd`))
	none := "0000000000000000"
	want := []string{"CapPrm:", none, "CapEff:", none, "CapAmb:", none, "NoNewPrivs:", "1", "Seccomp:", "2"}
	if words := strings.Fields(got); len(words) < 11 || !slices.Equal(words[:10], want) || words[10] == "0" ||
		!slices.Equal(words[11:], []string{"0", "1", "2", "3"}) { // 3 is the directory that ls reads
		t.Errorf("the program's privileges, user and descriptors:\n%s", got)
	}
}

// No overlay can be mounted on a directory with a colon in its name, so its sockets are masked. A
// socket that --run-path names itself is meant to be used.
func TestSocketsOfRunPath(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	shown := filepath.Join(dir, "a:b")
	if err := os.Mkdir(shown, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, at := range []string{shown + "/s", dir + "/named"} {
		l, err := net.Listen("unix", at)
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		if err := os.Chmod(at, 0o777); err != nil {
			t.Fatal(err)
		}
	}
	w := newWorld(t, nil, shown, dir+"/named")
	w.refused(act("dial", "unix", encode(shown+"/s")))
	w.ok(act("dial", "unix", encode(dir+"/named")))
}

func TestRunPathCanBeListed(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := errors.Join(os.Chmod(dir, 0o755), os.WriteFile(dir+"/file", nil, 0o644)); err != nil {
		t.Fatal(err)
	}
	if got := newWorld(t, nil, dir).ok(shell(`ls "$1"`, dir)); got != "file\n" {
		t.Errorf("the directory has %q", got)
	}
}

func TestHarmlessCalls(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil)
	w.ok(shell("chrt --batch 0 true"))
	w.refused(shell("chrt --fifo 1 true"))
}

// Java sizes its heap by what getconf prints here. The second job has the first one's sandbox.
func TestBudgetIsTheMachinesMemory(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil)
	w.call.Version = "one"
	for _, budget := range []int64{256 << 20, 250 << 20} {
		w.call.Limits.Memory = budget
		got := w.ok(shell(`echo $(($(getconf _PHYS_PAGES) * $(getconf PAGESIZE))) $JAVA_TOOL_OPTIONS`))
		if got != fmt.Sprintln(budget) {
			t.Errorf("with a budget of %d bytes, the memory and Java's options are %s", budget, got)
		}
	}
}

// marked returns the IDs of the processes that have mark among their arguments.
func marked(mark string) (pids []string) {
	all, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, file := range all {
		if b, _ := os.ReadFile(file); slices.Contains(strings.Split(string(b), "\x00"), mark) {
			pids = append(pids, filepath.Base(filepath.Dir(file)))
		}
	}
	return pids
}

func TestNoProcessIsLeft(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil)
	mark := fmt.Sprint("mark-", os.Getpid())
	const daemon = `mkfifo /tmp/f; setsid sh -c 'echo > /tmp/f; sleep 1000; :' "$1" & read x < /tmp/f; echo started`
	w.ok(shell(daemon, mark))
	if len(marked(mark)) > 0 {
		t.Error("a daemon has outlived its program")
	}

	spec := shell(daemon+"; sleep 1000; :", mark)
	p, err := w.launcher.Start(&spec, w.call)
	if err != nil {
		t.Fatal(err)
	}
	if e := p.Next(time.Hour); string(e.Data) != "started\n" || len(marked(mark)) < 2 {
		t.Errorf("%+v, with the processes %v", e, marked(mark))
	}
	p.Kill()
	if _, err := p.Wait(); err != ErrKilled || len(marked(mark)) > 0 {
		t.Errorf("after Kill: %v, with the processes %v", err, marked(mark))
	}
}

// The child writes most of its result after the program has ended, with a pause that is longer than
// the time for which an idle child is spared.
func TestChildFinishesItsResult(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil)
	const script = `mkfifo /tmp/f; (echo one; echo > /tmp/f; sleep 1; echo two) > "$1" & read x < /tmp/f`
	w.ok(shell(script, "/out/result"))
	if got := w.Read("/out/result"); got != "one\ntwo\n" {
		t.Errorf("the result is %q", got)
	}
}

func TestEndings(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil)
	if _, exit, err := w.run(shell("exit 7")); err != nil || exit.Code != 7 {
		t.Errorf("%+v, %v", exit, err)
	}
	if _, exit, err := w.run(shell("kill -KILL 0")); err != nil || exit.Code != -1 || exit.Signal != "killed" {
		t.Errorf("%+v, %v", exit, err)
	}
	spec := shell("true")
	spec.Dir = "/none"
	if _, _, err := w.run(spec); !errors.Is(err, fs.ErrNotExist) || errors.As(err, new(*SandboxError)) {
		t.Errorf("with a missing working directory: %v", err)
	}
	spec = shell(`echo "$HOME $A"`)
	spec.Env = []string{"A=1", "HOME=/h", "A=2"}
	if got := w.ok(spec); got != "/h 2\n" {
		t.Errorf("got %q", got)
	}
	if layers, err := w.launcher.Probe(); err != nil || !slices.Contains(layers, "seccomp") {
		t.Errorf("probe: %q, %v", layers, err)
	}
}

func TestProcessLimit(t *testing.T) {
	t.Parallel()
	w := newWorld(t, nil)
	out, exit, err := w.run(shell(`i=0; while [ $i -lt $1 ]; do sleep 1000 & i=$((i+1)); done`, fmt.Sprint(maxTasks()+1)))
	if err != nil || exit.Code == 0 || !strings.Contains(out, "fork") {
		t.Errorf("%+v, %v: %s", exit, err, out)
	}
}

// The init process may need another thread while it ends the processes that have used up the limit.
func TestSandboxOutlastsItsProcessLimit(t *testing.T) {
	t.Parallel()
	const fill = `pipe $full, $report; if (fork) { sysread $full, $_, 1; exit }
		while (1) {
			$child = fork;
			if (!defined $child) { syswrite $report, "x" unless $reported++; select undef, undef, undef, 0.001 }
			elsif (!$child) { sleep }
		}`
	w := newWorld(t, nil)
	w.ok(shell(`perl -e "$1"`, fill))

	// The init process lowers a program's hard limit only after its start, so the script waits.
	spec := shell(`for i in $(seq 3000); do grep -q "^Max processes .* $1 " /proc/$$/limits || break; sleep 0.01; done
		grep "^Max processes" /proc/$$/limits`,
		fmt.Sprint(maxTasks()+sandboxinit.SpareThreads))
	want := fmt.Sprint(maxTasks(), maxTasks())
	if limits := w.ok(spec); !strings.Contains(strings.Join(strings.Fields(limits), " "), want) {
		t.Errorf("a program has %q, want the limits %s", limits, want)
	}
}

// TestCgroup needs a cgroup v2 that it may divide. `make kernels` provides one with controllers.
func TestCgroup(t *testing.T) {
	own, err := ownCgroup()
	if err != nil {
		t.Skip("no cgroup: ", err)
	}
	dir, err := os.MkdirTemp(string(own), "wakefs-test-")
	if err != nil {
		t.Skip("needs permission to create a cgroup")
	}
	g := Cgroup(dir)
	if g.delegated() {
		t.Error("a new cgroup counts as delegated")
	}
	if err := g.adopt(); err != nil {
		t.Skip("cannot enter a cgroup: ", errors.Join(err, os.Remove(dir+"/"+nodeCgroup), os.Remove(dir)))
	}
	defer func() {
		if err := g.Release(); err != nil {
			t.Error(err)
		}
		if enabled := strings.Fields(string(g.get("cgroup.subtree_control"))); len(enabled) > 0 {
			t.Errorf("the controllers %q are left enabled, so no process can enter the cgroup", enabled)
		}
		// This fails if the node's cgroup or a sandbox's is left.
		err := errors.Join(own.set("cgroup.procs", os.Getpid()), os.Remove(dir))
		if err != nil {
			t.Error(err)
		}
	}()
	w := newWorld(t, nil)
	w.launcher.Cgroup = g
	if out, exit, err := w.run(act("unwaited")); err != nil || exit.Code != 0 || exit.Used.CPU < burnTime {
		t.Errorf("a child that nobody waits for: %+v, %v: %s", exit, err, out)
	}
	if !slices.Contains(g.controllers(), "memory") {
		if os.Getenv("WAKEFS_CGROUP_CONTROLLERS") != "" {
			t.Errorf("the cgroup has only %q", g.controllers())
		}
		return
	}
	// Nothing else enforces the limit here.
	w.call.Limits.Memory = 32 << 20
	if out, exit, err := w.run(shell(`x=a; while :; do x=$x$x; done`)); err != ErrMemory {
		t.Errorf("a program that takes all memory: %+v, %v: %s", exit, err, out)
	}
	// The page cache is charged to the cgroup too, but is reclaimed.
	w.ok(shell(`dd if=/dev/zero of="$1" bs=1M count=100; cat "$1" > /dev/null`, "/large"))
}

// TestAsOrdinaryUser repeats tests in a user namespace, as for a node that is not root.
func TestAsOrdinaryUser(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	if os.Getenv("WAKEFS_ORDINARY_USER") != "" {
		if _, err := newWorld(t, nil).launcher.Probe(); errors.Is(err, fs.ErrPermission) || errors.Is(err, syscall.ENOSPC) {
			fmt.Println("no sandbox:", err)
		}
		return
	}
	testkit.NeedRoot(t) // to become another user
	testkit.NeedFUSE(t)
	self, err := os.ReadFile("/proc/self/exe")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	bin := filepath.Join(dir, "test")
	syscall.ForkLock.RLock() // a process that is forked now would keep the file busy
	err = os.WriteFile(bin, self, 0o755)
	syscall.ForkLock.RUnlock()
	if err := errors.Join(err, os.Chmod(dir, 0o755), os.Chmod(filepath.Dir(dir), 0o755)); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(bin, "act", "ordinary", "-test.run", "AsOrdinaryUser|AsOnAMachine|SeesWhatIsNamed|OutOfReach|NoProcessIsLeft|Mapped|Network|Scratch|Kept|Warm|MachinesMemory|Container")
	cmd.Dir, cmd.Env = dir, []string{"WAKEFS_ORDINARY_USER=1", "PATH=" + os.Getenv("PATH"), "GORACE=atexit_sleep_ms=0"}
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	out, err := cmd.CombinedOutput()
	if _, why, found := strings.Cut(string(out), "no sandbox:"); found {
		t.Skipf("this machine gives ordinary users no sandbox: %.200s", why)
	}
	if err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
