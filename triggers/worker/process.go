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
)

// firstUID is the first of the user IDs that workers of a root node get, one each; uidCount is how many there are.
const (
	firstUID = 2_000_000_000
	uidCount = 1_000_000
)

// process is a worker as its node sees it.
type process struct {
	proc   *os.Process
	conn   *conn
	stderr *os.File // what the runtime says when it dies; non-blocking on both ends
	layers []string

	version string // of the script that it has loaded, or ""
	retire  bool   // not to be used again
	used    time.Time
	behind  bool // it gives way to foreground work; guarded by monitor.mu

	statm    *os.File // nil if there is no /proc
	baseline int64    // resident bytes when blank
	pageSize int64

	mu     sync.Mutex // guards killed; leaf
	killed string     // why the node killed it
	once   sync.Once
	state  *os.ProcessState
}

// spawner starts processes from one thread that lives as long as the pool: the kernel kills a worker when the thread
// that started it ends.
type spawner struct {
	requests chan spawnRequest
	stop     chan struct{}

	mu         sync.Mutex // leaf
	namespaces []uintptr  // to try, best first; one once a worker has started
	layers     []string   // of the first worker
}

type spawnRequest struct {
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
	runtime.LockOSThread() // until it ends, and the workers with it
	for {
		select {
		case r := <-s.requests:
			closeAtExec()
			proc, err := os.StartProcess("/proc/self/exe", []string{argv0}, r.attr)
			r.reply <- spawnReply{proc, err}
		case <-s.stop:
			return
		}
	}
}

// closeAtExec marks every descriptor of this process to be closed in those that it starts, but for what they are given: also
// those that it got from a shell, and those that a library opened without the mark.
func closeAtExec() {
	const first = 3
	_ = unix.CloseRange(first, math.MaxInt32, unix.CLOSE_RANGE_CLOEXEC) // since Linux 5.11; before, TestDescriptors would fail
}

func (s *spawner) start(attr *os.ProcAttr) (*os.Process, error) {
	reply := make(chan spawnReply, 1)
	select {
	case s.requests <- spawnRequest{attr, reply}:
		r := <-reply
		return r.proc, r.err
	case <-s.stop:
		return nil, ErrClosed
	}
}

// nsFlags are the namespaces of a worker, best first: what the system refuses, the next entry does without.
var nsFlags = []uintptr{
	unix.CLONE_NEWNET | unix.CLONE_NEWPID | unix.CLONE_NEWNS | unix.CLONE_NEWIPC | unix.CLONE_NEWUTS,
	0,
}

// spawn starts a blank worker and waits until it has confined itself. serial tells workers apart. The first worker decides which
// namespaces the system permits; one that would be held by less than the first is an error, as is one that a busy machine does not start in time.
func (s *spawner) spawn(serial int, probeName string, timeout time.Duration) (*process, error) {
	s.mu.Lock()
	tries := s.namespaces
	s.mu.Unlock()
	var first error
	for i, flags := range tries {
		p, err := s.spawnWith(flags, serial, probeName)
		if err == nil && probeName != "" {
			return p, nil
		}
		if err == nil {
			if err = p.hello(timeout); err == nil {
				p.addNamespaces(flags)
				err = s.holds(p.layers, tries[i:i+1])
			}
			if err == nil {
				return p, nil
			}
			p.kill("did not start")
			p.wait()
			err = fmt.Errorf("%w%s", err, p.lastWords())
			p.release()
		}
		if first == nil {
			first = err
		}
		if !refused(err) {
			break
		}
	}
	return nil, &StartError{first}
}

// refused tells whether a worker did not start because the system does not permit something, which it may permit without.
func refused(err error) bool {
	for _, lack := range []error{ErrClosed, errWeaker, os.ErrDeadlineExceeded, unix.EAGAIN, unix.ENOMEM, unix.EMFILE, unix.ENFILE} {
		if errors.Is(err, lack) {
			return false
		}
	}
	return true
}

// errWeaker: a worker was not held by all that held the first.
var errWeaker = errors.New("the sandbox is weaker than at the start")

// holds compares what holds a worker with what held the first, which it notes.
func (s *spawner) holds(layers []string, namespaces []uintptr) error {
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

// known returns what holds every worker, nil before there was one.
func (s *spawner) known() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.layers)
}

// StartError says that no worker could be started, or that the machine had no memory for one more: the script has not run to its end, and it is
// not to blame.
type StartError struct{ err error }

func (e *StartError) Error() string { return "start worker: " + e.err.Error() }
func (e *StartError) Unwrap() error { return e.err }

func (s *spawner) spawnWith(flags uintptr, serial int, probeName string) (p *process, err error) {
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

	// Starting a process turns the descriptors it gets to blocking; the worker turns them back.
	attr := &os.ProcAttr{
		Dir: "/",
		Env: []string{
			envWorker + "=1", "GOMAXPROCS=1", "GOTRACEBACK=single", "GODEBUG=decoratemappings=0",
			"GORACE=" + os.Getenv("GORACE"), // for a binary with the race detector
		},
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
	proc, err := s.start(attr)
	if err != nil {
		ours.Close()
		stderr.Close()
		return nil, err
	}
	p = &process{proc: proc, conn: newConn(ours), stderr: stderr, pageSize: int64(os.Getpagesize())}
	p.statm, _ = os.Open("/proc/" + strconv.Itoa(proc.Pid) + "/statm") // without it memory is bounded by rlimit alone
	return p, nil
}

// hello waits for the worker to have confined itself.
func (p *process) hello(timeout time.Duration) error {
	if err := p.conn.f.SetReadDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	k, payload, err := p.conn.read()
	if err != nil {
		return err
	}
	d := decoder{b: payload}
	for range d.count() {
		p.layers = append(p.layers, d.string())
	}
	if err := d.end(); err != nil {
		return err
	}
	if k != kindHello {
		return violation("no hello")
	}
	p.baseline = p.resident()
	return p.conn.f.SetReadDeadline(time.Time{})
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

// kill ends the worker. The first reason counts.
func (p *process) kill(reason string) {
	p.mu.Lock()
	if p.killed == "" {
		p.killed = reason
	}
	p.mu.Unlock()
	p.proc.Kill() // fails only if it has ended
}

func (p *process) reason() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.killed
}

// wait waits for the end of a worker that is dying, and returns how it ended.
func (p *process) wait() *os.ProcessState {
	p.once.Do(func() { p.state, _ = p.proc.Wait() })
	return p.state
}

// release gives back what the node holds of a worker that has been waited for.
func (p *process) release() {
	p.conn.f.Close()
	p.stderr.Close()
	if p.statm != nil {
		p.statm.Close()
	}
}

// discard ends a worker that is not needed any more.
func (p *process) discard() {
	p.kill("not needed")
	p.wait()
	p.release()
}

// maxLastWords bounds what is kept of what a dying worker says, in bytes.
const maxLastWords = 8 << 10

// lastWords returns what the runtime of a worker that has ended said, on lines of their own.
func (p *process) lastWords() string {
	var buf bytes.Buffer
	p.stderr.SetReadDeadline(time.Now().Add(time.Second))
	io.Copy(&buf, io.LimitReader(p.stderr, maxLastWords)) // whatever there is
	// The stacks that follow the first paragraph are those of the interpreter.
	text, _, _ := strings.Cut(strings.TrimSpace(buf.String()), "\n\n")
	text = strings.ToValidUTF8(text, "�")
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
	field, _, _ := bytes.Cut(rest, []byte{' '})
	pages, err := strconv.ParseInt(string(field), 10, 64)
	if err != nil {
		return 0
	}
	return pages * p.pageSize
}

// memory returns the memory in use beyond that of a blank worker, in bytes.
func (p *process) memory() int64 { return max(0, p.resident()-p.baseline) }

// cpu returns the processor time used since the start, and false if the worker has been waited for.
func (p *process) cpu() (time.Duration, bool) {
	// The clock of another process: its number, complemented, above three bits of which 2 means user and system.
	clock := int32(^p.proc.Pid<<3 | 2)
	var ts unix.Timespec
	if err := unix.ClockGettime(clock, &ts); err != nil {
		return 0, false
	}
	return time.Duration(ts.Nano()), true
}

// ready tells whether one of the process's threads runs or could.
func (p *process) ready() bool {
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

// load sends the script, whose answer the caller awaits.
func (p *process) load(prog *script.Program, memory int64) error {
	data := prog.Image
	for last := false; !last; {
		n := min(len(data), maxData)
		last = n == len(data)
		c := p.conn
		c.begin(kindLoad)
		c.putInt(memory)
		c.putBool(prog.Spec.Batch > 0)
		c.putBool(last)
		c.putBytes(data[:n])
		if err := c.send(); err != nil {
			return err
		}
		data = data[n:]
	}
	return nil
}
