package worker

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

// A node that runs as root gives each worker one of uidCount user IDs, starting at firstUID.
const (
	firstUID = 2_000_000_000
	uidCount = 1_000_000
)

// process is the node's handle to a worker.
type process struct {
	proc   *os.Process
	conn   *protocol.Conn
	stderr *os.File // the runtime's crash output; non-blocking on both ends
	layers []string
	pipes  *pipes // nil unless it is a compiled function

	version string // of the script that it has loaded, or ""
	retire  bool   // must not be reused
	used    time.Time
	demoted bool // it yields to foreground work; guarded by monitor.mu

	statm    *os.File // nil if there is no /proc
	baseline int64    // resident bytes when blank
	pageSize int64

	mu     sync.Mutex // guards killed; a leaf lock
	killed error      // why the node killed it
	once   sync.Once
	state  *os.ProcessState
}

// spawner starts processes from one thread that lives as long as the pool, because the kernel kills
// a worker when the thread that started it exits (PR_SET_PDEATHSIG).
type spawner struct {
	requests chan spawnRequest
	stop     chan struct{}

	mu sync.Mutex // a leaf lock
	// clone flags to try, best first; a single entry once a worker has started
	namespaces []uintptr
	layers     []string // of the first worker
}

type spawnRequest struct {
	name  string
	attr  *os.ProcAttr
	reply chan<- spawnReply
}

type spawnReply struct {
	proc *os.Process
	err  error
}

func newSpawner() *spawner {
	s := &spawner{requests: make(chan spawnRequest), stop: make(chan struct{}), namespaces: nsFlags}
	go s.loop()
	return s
}

func (s *spawner) loop() {
	// never unlocked: the thread exits with the loop, which kills the workers
	runtime.LockOSThread()
	for {
		select {
		case r := <-s.requests:
			closeOnExec()
			restoreSlack()
			proc, err := os.StartProcess("/proc/self/exe", []string{r.name}, r.attr)
			r.reply <- spawnReply{proc, err}
		case <-s.stop:
			return
		}
	}
}

// closeOnExec sets close-on-exec on all descriptors of this process above stderr, so that a worker
// gets only those passed to it. That covers descriptors inherited from a shell and those that a
// library opened without the flag.
func closeOnExec() {
	const first = 3
	// needs Linux 5.11; TestDescriptors fails on older kernels
	_ = unix.CloseRange(first, math.MaxInt32, unix.CLOSE_RANGE_CLOEXEC)
}

func (s *spawner) start(name string, attr *os.ProcAttr) (*os.Process, error) {
	reply := make(chan spawnReply, 1)
	select {
	case s.requests <- spawnRequest{name, attr, reply}:
		r := <-reply
		return r.proc, r.err
	case <-s.stop:
		return nil, ErrClosed
	}
}

// nsFlags lists the sets of namespaces to try for a worker, best first.
var nsFlags = []uintptr{
	unix.CLONE_NEWNET | unix.CLONE_NEWPID | unix.CLONE_NEWNS | unix.CLONE_NEWIPC | unix.CLONE_NEWUTS,
	0,
}

// spawn starts a blank worker and waits until it has entered its sandbox. serial distinguishes
// workers. The first worker determines which namespaces the system permits. It is an error if a
// later worker has fewer sandbox layers, or if a worker does not start within the timeout. If c
// is not nil, the worker becomes that function once it is confined.
func (s *spawner) spawn(c *compiled, serial int, probeName string, timeout time.Duration) (*process, error) {
	s.mu.Lock()
	tries := s.namespaces
	s.mu.Unlock()
	var first error
	for i, flags := range tries {
		p, err := s.spawnWith(c, flags, serial, probeName)
		if err == nil && probeName != "" {
			return p, nil
		}

		forbidden := err != nil && maybeForbidden(err)
		if err == nil {
			if err = p.hello(timeout); err == nil {
				p.addNamespaces(flags)
				err = s.checkLayers(p.layers, tries[i:i+1])
			}
			if err == nil {
				return p, nil
			}
			p.kill(errors.New("did not start"))
			forbidden = brokeFilter(p.wait())
			err = fmt.Errorf("%w%s", err, p.crashOutput())
			p.release()
		}
		if first == nil {
			first = err
		}
		if !forbidden {
			break
		}
	}
	return nil, &StartError{first}
}

// brokeFilter reports whether the system's own seccomp filter has ended a worker, as it may for a
// mount in the new namespace. Any other death says nothing about what the system permits.
func brokeFilter(state *os.ProcessState) bool {
	return state != nil && state.Sys().(syscall.WaitStatus).Signal() == syscall.SIGSYS
}

// maybeForbidden reports whether the kernel may have refused a process because the system forbids
// its namespaces, so that trying without them makes sense.
func maybeForbidden(err error) bool {
	for _, lack := range []error{ErrClosed, unix.EAGAIN, unix.ENOMEM, unix.EMFILE, unix.ENFILE} {
		if errors.Is(err, lack) {
			return false
		}
	}
	return true
}

// errWeaker means that a worker lacks a sandbox layer that the first worker had.
var errWeaker = errors.New("the sandbox is weaker than that of the first worker")

// checkLayers records the sandbox layers of the first worker, and checks that later workers have
// all of them.
func (s *spawner) checkLayers(layers []string, namespaces []uintptr) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.layers == nil {
		s.layers, s.namespaces = layers, namespaces
	}
	for _, l := range s.layers {
		if !slices.Contains(layers, l) {
			return fmt.Errorf("%w: it has no %s", errWeaker, l)
		}
	}
	return nil
}

// known returns the sandbox layers of every worker, or nil before the first has started.
func (s *spawner) known() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.layers)
}

// StartError reports that no worker could be started, or that the machine had no memory for another
// invocation. The script has not run to its end, and is not at fault.
type StartError struct{ err error }

func (e *StartError) Error() string { return "start worker: " + e.err.Error() }
func (e *StartError) Unwrap() error { return e.err }

func (s *spawner) spawnWith(c *compiled, flags uintptr, serial int, probeName string) (p *process, err error) {
	const sockFlags = unix.SOCK_STREAM | unix.SOCK_CLOEXEC | unix.SOCK_NONBLOCK
	fds, err := unix.Socketpair(unix.AF_UNIX, sockFlags, 0)
	if err != nil {
		return nil, os.NewSyscallError("socketpair", err)
	}
	ours, theirs := os.NewFile(uintptr(fds[0]), "worker"), os.NewFile(uintptr(fds[1]), "node")
	defer theirs.Close()
	var pipe [2]int
	if err := unix.Pipe2(pipe[:], unix.O_CLOEXEC|unix.O_NONBLOCK); err != nil {
		ours.Close()
		return nil, os.NewSyscallError("pipe2", err)
	}
	stderr, errIn := os.NewFile(uintptr(pipe[0]), "worker stderr"), os.NewFile(uintptr(pipe[1]), "stderr")
	defer errIn.Close()

	// Starting a process puts the descriptors passed to it in blocking mode; the worker undoes
	// that.
	attr := &os.ProcAttr{
		Dir: "/",
		// GORACE is for a binary with the race detector.
		Env:   append([]string{envWorker + "=1", "GORACE=" + os.Getenv("GORACE")}, runtimeEnv...),
		Files: []*os.File{nil, errIn, errIn, theirs},
		Sys:   &syscall.SysProcAttr{Cloneflags: flags, Pdeathsig: syscall.SIGKILL, Setpgid: true},
	}
	if probeName != "" {
		attr.Env = append(attr.Env, envProbe+"="+probeName)
	}
	if flags != 0 {
		attr.Env = append(attr.Env, envMountNS+"=1")
	}
	if os.Geteuid() == 0 {
		attr.Env = append(attr.Env, envUID+"="+strconv.Itoa(firstUID+serial%uidCount))
	} else if flags != 0 {
		attr.Sys.Cloneflags |= unix.CLONE_NEWUSER
		attr.Sys.UidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Geteuid(), Size: 1}}
		attr.Sys.GidMappings = []syscall.SysProcIDMap{{ContainerID: 0, HostID: os.Getegid(), Size: 1}}
	}

	var pipes *pipes
	if c != nil {
		var output, starting *os.File
		if pipes, output, starting, err = newPipes(stderr); err != nil {
			return nil, errors.Join(err, ours.Close(), stderr.Close())
		}
		defer output.Close()
		defer starting.Close()
		attr.Files = []*os.File{nil, output, errIn, theirs, c.executable.file, starting}
		attr.Env = append(attr.Env, envCompiled+"="+strconv.FormatInt(c.memory, 10))
	}

	proc, err := s.start(argv0, attr)
	if err != nil {
		pipes.close()
		ours.Close()
		stderr.Close()
		return nil, err
	}
	p = &process{proc: proc, conn: protocol.NewConn(ours), stderr: stderr, pipes: pipes, pageSize: int64(os.Getpagesize())}
	// without it, only the rlimit bounds memory
	p.statm, _ = os.Open("/proc/" + strconv.Itoa(proc.Pid) + "/statm")
	return p, nil
}

// hello waits until the worker has entered its sandbox.
func (p *process) hello(timeout time.Duration) error {
	if err := p.conn.File.SetReadDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	k, payload, err := p.conn.Read()
	if err != nil {
		return err
	}
	d := protocol.Decoder{Rest: payload}
	for range d.Count() {
		p.layers = append(p.layers, d.Text())
	}
	if err := d.End(); err != nil {
		return err
	}
	if k != protocol.KindHello {
		return protocol.Violation("no hello")
	}

	if p.pipes == nil {
		p.baseline = p.resident()
	} else if err := p.pipes.awaitStart(timeout); err != nil {
		return err
	}
	return p.conn.File.SetReadDeadline(time.Time{})
}

func (p *process) addNamespaces(flags uintptr) {
	for _, ns := range []struct {
		flag uintptr
		name string
	}{{unix.CLONE_NEWNET, layerNetNS}, {unix.CLONE_NEWPID, layerPIDNS}, {unix.CLONE_NEWNS, layerMountNS},
		{unix.CLONE_NEWIPC, layerIPCNS}} {
		if flags&ns.flag != 0 {
			p.layers = append(p.layers, ns.name)
		}
	}
	if flags != 0 && os.Geteuid() != 0 {
		p.layers = append(p.layers, layerUserNS)
	}
}

// kill kills the worker. Only the first reason is recorded.
func (p *process) kill(reason error) {
	p.mu.Lock()
	if p.killed == nil {
		p.killed = reason
	}
	p.mu.Unlock()
	p.proc.Kill() // fails only if it has already exited
}

func (p *process) reason() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.killed
}

// wait waits for a dying worker to exit, and returns its exit status.
func (p *process) wait() *os.ProcessState {
	p.once.Do(func() { p.state, _ = p.proc.Wait() })
	return p.state
}

// release closes the node's descriptors for a worker that has been waited for.
func (p *process) release() {
	p.conn.File.Close()
	p.stderr.Close()
	p.pipes.close()
	if p.statm != nil {
		p.statm.Close()
	}
}

// discard stops a worker that is no longer needed.
func (p *process) discard() {
	p.kill(errors.New("not needed"))
	p.wait()
	p.release()
}

// maxCrashOutput limits the stderr output kept from a dead worker, in bytes.
const maxCrashOutput = 8 << 10

// crashOutput returns what a dead worker's runtime wrote to stderr, preceded by a newline, or "".
func (p *process) crashOutput() string {
	var text string
	if p.pipes != nil {
		text = p.pipes.errorText()
	} else {
		p.stderr.SetReadDeadline(time.Now().Add(time.Second))
		all, _ := io.ReadAll(io.LimitReader(p.stderr, maxCrashOutput)) // best effort
		// The stack traces after the first paragraph are the interpreter's.
		text, _, _ = strings.Cut(strings.TrimSpace(string(all)), "\n\n")
	}

	text = strings.ToValidUTF8(strings.TrimSpace(text), "�")
	if text == "" {
		return ""
	}
	return "\n" + text
}

// resident returns the memory in use, in bytes, or 0 if it is unknown.
func (p *process) resident() int64 {
	if p.statm == nil {
		return 0
	}
	var buf [128]byte
	n, _ := p.statm.ReadAt(buf[:], 0)
	// size resident shared …, in pages
	_, rest, _ := bytes.Cut(buf[:n], []byte{' '})
	field, rest, _ := bytes.Cut(rest, []byte{' '})
	pages, err := strconv.ParseInt(string(field), 10, 64)
	if err != nil {
		return 0
	}

	// A compiled function has no baseline, since it could choose that. It can share only the pages
	// of its executable, which do not count.
	if p.pipes != nil {
		field, _, _ = bytes.Cut(rest, []byte{' '})
		shared, _ := strconv.ParseInt(string(field), 10, 64) // otherwise all pages count
		pages -= shared
	}
	return pages * p.pageSize
}

// memory returns the memory in use beyond that of a blank worker, in bytes.
func (p *process) memory() int64 { return max(0, p.resident()-p.baseline) }

// cpu returns the CPU time that the worker has used. It reports false if the worker has been waited
// for.
func (p *process) cpu() (time.Duration, bool) {
	// The CPU clock ID of another process is its complemented PID, shifted left by three bits. The
	// 2 selects user plus system time.
	clock := int32(^p.proc.Pid<<3 | 2)
	var ts unix.Timespec
	if err := unix.ClockGettime(clock, &ts); err != nil {
		return 0, false
	}
	return time.Duration(ts.Nano()), true
}

// runnable reports whether any thread of the process is running or runnable.
func (p *process) runnable() bool {
	dir := "/proc/" + strconv.Itoa(p.proc.Pid) + "/task"
	tasks, err := os.ReadDir(dir)
	if err != nil {
		return false
	}
	for _, t := range tasks {
		stat, err := os.ReadFile(dir + "/" + t.Name() + "/stat")
		if err == nil && bytes.Contains(stat, []byte(") R ")) {
			return true
		}
	}
	return false
}

// load sends the script. The caller reads the response.
func (p *process) load(prog *script.Program, memory int64) error {
	data := prog.Image
	for last := false; !last; {
		n := min(len(data), protocol.MaxData)
		last = n == len(data)
		c := p.conn
		c.Begin(protocol.KindLoad)
		c.PutInt(memory)
		c.PutBool(prog.Spec.Batch > 0)
		c.PutBool(last)
		c.PutBytes(data[:n])
		if err := c.Send(); err != nil {
			return err
		}
		data = data[n:]
	}
	return nil
}
