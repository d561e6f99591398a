package e2e

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/cmd/wakefs/e2e/internal/isolate"
	"github.com/wakefs/wakefs/cmd/wakefs/e2e/internal/mounts"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/cli"
	"github.com/wakefs/wakefs/fs/node/admin"
	"github.com/wakefs/wakefs/fs/testkit"
	"github.com/wakefs/wakefs/triggers/worker"
)

// The end-to-end tests run wakefs as a user does: as a process of its own, through a real mount.
// That process is the program in WAKEFS_BIN or WAKEFS_RACE_BIN. Where the variable is empty it is
// this test binary, which acts as wakefs when beWakefs is set.
const beWakefs = "WAKEFS_TEST_AS_WAKEFS"

func TestMain(m *testing.M) {
	worker.Main()
	mounts.Main()
	if os.Getenv(beWakefs) == "1" {
		cli.Main()
	}
	if err := selectTests(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
	os.Exit(isolate.Run(m, isolate.Order{Alone: runAlone, Long: runFirst}))
}

// runAlone names the tests beside which no other may run.
var runAlone = []string{
	"TestUmountWithCopyInNamespace", // its namespace would also keep the mounts of other tests
}

// runFirst names long tests that could otherwise end alone, while a processor idles.
var runFirst = []string{
	"TestShareToServer", "TestReleased", "TestCopiesOfSamplesPassTheirTests", "TestOverwritingThreeNodes",
}

// The documented exit codes of wakefs and of its helper for mount(8).
const (
	exitOK        = 0
	exitFailed    = 1
	exitUsage     = 2
	exitNoNode    = 3
	exitDamaged   = 4
	exitRemoved   = 5
	exitAttention = 7

	mountUsage  = 1
	mountFailed = 32
)

// raced is the set of tests that called detectRaces.
var raced sync.Map

// detectRaces makes the test's nodes run WAKEFS_RACE_BIN, a build with the race detector, which
// needs several times the CPU. Together, the tests that call it exercise every part of a node.
func detectRaces(t *testing.T) {
	if slices.Contains(journeys, t.Name()) {
		t.Fatal("a test in journeys never runs under the race detector: move its name to racedJourneys")
	}
	raced.Store(t.Name(), true)
}

// envInt returns the number in an environment variable, or def if it is empty.
func envInt(t *testing.T, name string, def int) int {
	t.Helper()
	n, err := strconv.Atoi(cmp.Or(os.Getenv(name), strconv.Itoa(def)))
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	t.Logf("%s=%d", name, n)
	return n
}

// timeout is how long anything may take on a busy machine with the race detector.
const timeout = testkit.Patience

// testNode is a running node.
type testNode struct {
	t       *testing.T
	dir     string // has data, mnt and what the test puts there
	mnt     string
	data    string
	flags   []string
	at      string // if set, this is only a mount of the node at that address
	service bool   // it has no terminal
	bin     string // empty: this test binary
	net     *netns // nil: the network of the test
	cmd     *exec.Cmd
	log     *logBuffer
	ended   chan error
	cpu     atomic.Int64 // ns, used by its processes that have ended
}

// startNode runs `wakefs up` in a fresh directory and waits for "ready".
func startNode(t *testing.T, flags ...string) *testNode {
	t.Helper()
	n := newNode(t, flags...)
	n.start()
	return n
}

func newNode(t *testing.T, flags ...string) *testNode {
	t.Helper()
	dir, err := os.MkdirTemp("", "wakefs-test-")
	if err != nil {
		t.Fatal(err)
	}
	n := &testNode{t: t, dir: dir, mnt: filepath.Join(dir, "mnt"), data: filepath.Join(dir, "data"), flags: flags}
	n.bin = os.Getenv("WAKEFS_BIN")
	test, _, _ := strings.Cut(t.Name(), "/")
	if _, ok := raced.Load(test); ok {
		n.bin = os.Getenv("WAKEFS_RACE_BIN")
	}
	if err := os.Mkdir(n.mnt, 0o755); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			if b, err := os.ReadFile(filepath.Join(n.data, "logs/functions.jsonl")); err == nil {
				t.Logf("the end of the functions' log:\n%s", b[max(0, len(b)-4000):])
			}
		}
		n.kill()
		if !t.Skipped() { // the report takes a skipped test's last line for the reason
			t.Logf("a node used %.1f s of CPU", time.Duration(n.cpu.Load()).Seconds())
		}
		detach(n.mnt) // if anything is left there
		unseal(n.mnt)
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
		if n.log != nil && t.Failed() {
			t.Logf("the node's output:\n%s", n.log)
		}
	})
	return n
}

// detach removes a FUSE mount, even a dead or busy one, and reports whether there was one.
func detach(dir string) bool {
	if os.Geteuid() == 0 {
		return unix.Unmount(dir, unix.MNT_DETACH) == nil
	}
	return exec.Command("fusermount3", "-uz", dir).Run() == nil
}

// start starts the node and waits for "ready".
func (n *testNode) start() {
	n.t.Helper()
	n.launch()
	n.awaitReady()
}

// startAll starts nodes that wait for each other, such as the voters of a cluster.
func startAll(nodes ...*testNode) {
	nodes[0].t.Helper()
	for _, n := range nodes {
		n.launch()
	}
	for _, n := range nodes {
		n.awaitReady()
	}
}

// launch starts the process and does not wait for it.
func (n *testNode) launch() {
	n.t.Helper()
	testkit.NeedFUSE(n.t)
	args := []string{"up", "--data", n.data, "--mount", n.mnt}
	if n.at != "" {
		args = []string{"mount", n.at, n.mnt}
	}
	args = append(args, n.flags...)
	n.cmd = wakefsCommand(context.Background(), args...)
	if n.bin != "" {
		n.cmd = exec.Command(n.bin, args...)
	}
	n.cmd.Dir = n.dir // no other command runs there
	n.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: n.service}
	n.log = &logBuffer{}
	n.cmd.Stdout, n.cmd.Stderr = n.log, n.log
	if err := n.net.do(n.cmd.Start); err != nil {
		n.cmd = nil
		n.t.Fatal(err)
	}
	n.ended = make(chan error, 1)
	go func(cmd *exec.Cmd, ended chan error) {
		err := cmd.Wait()
		if state := cmd.ProcessState; state != nil {
			n.cpu.Add(int64(state.UserTime() + state.SystemTime()))
		}
		ended <- err
	}(n.cmd, n.ended)
}

func (n *testNode) awaitReady() {
	n.t.Helper()
	n.eventually("the node is ready", func() error {
		select {
		case err := <-n.ended:
			n.cmd = nil
			n.t.Fatalf("the node ended: %v\n%s", err, n.log)
		default:
		}
		if !n.log.hasLine("ready") {
			return errors.New("not ready")
		}
		return nil
	})
}

// mount mounts the file system in one more place, by a process of its own.
func (n *testNode) mount(flags ...string) *testNode {
	n.t.Helper()
	return n.mountAt(n.data, flags...)
}

// mountAt is mount, over an address where the node listens.
func (n *testNode) mountAt(addr string, flags ...string) *testNode {
	n.t.Helper()
	m := newNode(n.t, flags...)
	m.at = addr
	m.start()
	return m
}

// stop stops the node as ^C does, and checks that it exits cleanly.
func (n *testNode) stop() {
	n.t.Helper()
	if err := n.cmd.Process.Signal(syscall.SIGTERM); err != nil {
		n.t.Fatal(err)
	}
	select {
	case err := <-n.ended:
		n.cmd = nil
		if err != nil {
			n.t.Fatalf("the node ended with %v\n%s", err, n.log)
		}
	case <-time.After(timeout):
		n.t.Fatalf("the node does not end\n%s", n.log)
	}
	n.checkRaces()
}

// kill stops the node with SIGKILL.
func (n *testNode) kill() {
	if n.cmd == nil {
		return
	}
	_ = n.cmd.Process.Kill() // it may have ended
	select {
	case <-n.ended:
	case <-time.After(timeout): // a thread waits for its own mount; report that instead of hanging
		n.t.Errorf("the killed node does not end; aborting its mount: %v", unix.Unmount(n.mnt, unix.MNT_FORCE))
		<-n.ended
	}
	n.cmd = nil
	n.checkRaces()
}

func (n *testNode) checkRaces() {
	if strings.Contains(n.log.String(), "DATA RACE") {
		n.t.Errorf("the race detector found a race in the node:\n%s", n.log)
	}
}

// path is a path below the mount.
func (n *testNode) path(elem ...string) string {
	return filepath.Join(append([]string{n.mnt}, elem...)...)
}

func (n *testNode) write(name, content string) {
	n.t.Helper()
	p := n.path(name)
	if err := os.MkdirAll(filepath.Dir(p), 0o755); err != nil {
		n.t.Fatal(err)
	}
	if err := os.WriteFile(p, []byte(content), 0o644); err != nil {
		n.t.Fatal(err)
	}
}

// eventually waits until check has no error.
func (n *testNode) eventually(what string, check func() error) {
	n.t.Helper()
	testkit.Eventually(n.t, what, check)
}

// expect waits until a file below the mount has the content.
func (n *testNode) expect(name, content string) {
	n.t.Helper()
	n.eventually(name, func() error {
		b, err := os.ReadFile(n.path(name))
		if err == nil && string(b) != content {
			err = fmt.Errorf("it has %.200q, want %.200q", b, content)
		}
		return err
	})
}

// run runs a wakefs command against the node and returns what it prints, and its exit code.
func (n *testNode) run(args ...string) (stdout, stderr string, code int) {
	n.t.Helper()
	return runWakefs(n.t, append(args, "--data", n.data)...)
}

// ok runs a command that must succeed.
func (n *testNode) ok(args ...string) string {
	n.t.Helper()
	out, stderr, code := n.run(args...)
	if code != 0 {
		n.t.Fatalf("wakefs %s: exit %d\n%s%s", strings.Join(args, " "), code, out, stderr)
	}
	return out
}

// script runs shell commands in a node's directory, and returns their output.
func (n *testNode) script(format string, args ...any) string {
	n.t.Helper()
	cmd := exec.Command("bash", "-euc", fmt.Sprintf(format, args...))
	cmd.Dir = n.dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		n.t.Fatalf("%s: %v\n%s\n%s", cmd.Args[2], err, out, n.ok("status"))
	}
	return strings.TrimSpace(string(out))
}

// waiting returns the events that wait.
func (n *testNode) waiting() []admin.Invocation {
	n.t.Helper()
	var l admin.Waiting
	if err := json.Unmarshal([]byte(n.ok("function", "waiting", "--json")), &l); err != nil {
		n.t.Fatal(err)
	}
	return l.Invocations
}

// status returns the node's status.
func (n *testNode) status() (st admin.Status) {
	n.t.Helper()
	if err := json.Unmarshal([]byte(n.printedStatus("--json")), &st); err != nil {
		n.t.Fatal(err)
	}
	return st
}

// printedStatus returns what `wakefs status` prints once there is a leader.
func (n *testNode) printedStatus(flags ...string) (out string) {
	n.t.Helper()
	n.eventually("the node has a leader", func() error {
		stdout, stderr, code := n.run(append([]string{"status"}, flags...)...)
		out = stdout
		if strings.Contains(stderr, "no leader responds") && code == exitNoNode {
			return errors.New(out)
		} else if code != exitOK {
			n.t.Fatalf("wakefs status: exit %d\n%s%s", code, out, stderr)
		}
		return nil
	})
	return out
}

// triggers returns the functions by name. It calls the admin socket directly, because tests poll it
// often.
func (n *testNode) triggers() map[string]admin.Function {
	n.t.Helper()
	node := admin.Dial(admin.Socket(n.data))
	defer node.Close()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	rows, err := admin.Call[[]admin.Function](ctx, node, "trigger.list", nil)
	if err != nil {
		n.t.Fatal(err)
	}
	m := make(map[string]admin.Function)
	for _, r := range rows {
		m[r.Name] = r
	}
	return m
}

// deploy saves a script and waits until exactly it is live.
func (n *testNode) deploy(name, src string) {
	n.t.Helper()
	before := n.triggers()[name].Version
	n.write("triggers/"+name+".go", src)
	n.eventually("the script "+name+" is live", func() error {
		r := n.triggers()[name]
		if r.Refused != "" {
			n.t.Fatalf("%s was refused: %s", name, r.Refused)
		}
		if r.Version == "" || r.Version == before {
			return errors.New("not live")
		}
		return nil
	})
}

func runWakefs(t *testing.T, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	cmd := wakefsCommand(ctx, args...)
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	err := cmd.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		t.Fatal(err)
	}
	return out.String(), errs.String(), cmd.ProcessState.ExitCode()
}

func wakefsCommand(ctx context.Context, args ...string) *exec.Cmd {
	exe := "/proc/self/exe"
	if bin := os.Getenv("WAKEFS_BIN"); bin != "" && args[0] != "up" && args[0] != "mount" {
		// Commands start several times faster without the race detector, and only nodes are
		// concurrent.
		exe = bin
	}
	cmd := exec.CommandContext(ctx, exe, args...)
	cmd.Env = append(os.Environ(), beWakefs+"=1", "GORACE=atexit_sleep_ms=0 "+os.Getenv("GORACE"))
	return cmd
}

// logBuffer is a process's output, readable while it grows.
type logBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

func (l *logBuffer) hasLine(want string) bool {
	s := bufio.NewScanner(io.Reader(strings.NewReader(l.String())))
	for s.Scan() {
		if s.Text() == want {
			return true
		}
	}
	return false
}
