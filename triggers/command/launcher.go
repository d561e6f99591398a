package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/command/image"
	"github.com/wakefs/wakefs/triggers/command/internal/sandboxinit"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// A Launcher starts programs. It is safe for concurrent use.
type Launcher struct {
	Policy *Policy
	Cgroup Cgroup // if not empty, each sandbox gets a cgroup below it
	Kept   *Kept  // if not nil, sandboxes may serve several programs
	Images *image.Cache
	// Spawn starts this binary with the given name, from a thread that outlives the process.
	Spawn func(name string, attr *os.ProcAttr) (*os.Process, error)
}

// A Spec describes one run of a program. Its first fields are those of wake.Cmd.
type Spec struct {
	Args, Env   []string
	Dir         string
	Paths, From []string
	Results     string
	State       string
	Terminal    *wake.Terminal
	Stdin       bool // Process.Next asks for input
	Combined    bool // standard error goes to standard output

	// These come from the script's directives; see script.Spec.
	TCP       []string
	Loopback  bool
	Scratch   int64
	File      string // of the program; empty if the node decides
	NodePaths []string
	Image     string // the digest of the image that has the program, or ""
	User      string // replaces the image's USER, unless it is empty
}

// A Call is the function that a program runs for.
type Call struct {
	Host   Host   // nil for a probe, whose program sees no file of wakefs
	Owner  uint32 // the user as whom the function runs
	Meter  Meter
	Lock   sync.Locker // held while Host or Meter is used
	Limits Limits
	// Changed, unless it is nil, is called when a sample has found another CPU time or memory use.
	Changed func()
	// Version identifies the function and its version. If it is empty, the sandbox is a new one.
	Version string
	// Dial connects to one of Spec.TCP. It is called by several goroutines, without Lock.
	Dial func(ctx context.Context, destination string) (wake.HostConn, error)
}

// Limits are what is left of a call's budget. The caller enforces them, by Process.Usage; here they
// size /tmp and the cgroup, and set the pace of sampling.
type Limits struct {
	CPU    time.Duration
	Memory int64         // bytes
	Wall   time.Duration // of the whole call
}

// A Meter charges a program's file operations to its call. An error ends the program, and is the
// error of its Process.
type Meter interface {
	CountOp() error
	CountRead(bytes int) error
	CountWrite(bytes int) error
	WriteLeft() int64 // bytes
}

// A SandboxError reports that this node could not build a sandbox. The function is not at fault.
type SandboxError struct{ err error }

func (e *SandboxError) Unwrap() error { return e.err }

func (e *SandboxError) Error() string {
	text := "cannot build the sandbox: " + e.err.Error()
	switch {
	case errors.Is(e.err, unix.ENOSYS):
		return text + "; it needs Linux 5.12"
	case !errors.Is(e.err, fs.ErrPermission) && !errors.Is(e.err, unix.ENOSPC):
		return text
	case os.Geteuid() == 0:
		return text + "; a container needs CAP_SYS_ADMIN, /dev/fuse, a /proc that is not masked, " +
			"and a seccomp profile that allows pivot_root, which Docker's default does not"
	}
	return text + "; " + AdviseUser()
}

// maxTasks limits the processes and threads of a sandbox. Programs size their thread pools by the
// number of CPUs.
func maxTasks() uint64 { return uint64(max(256, 16*runtime.NumCPU())) }

// Start starts a program. The caller must call Next until the program has ended, or Kill and Wait.
// It must not hold call.Lock during any of these.
func (l *Launcher) Start(spec *Spec, call Call) (*Process, error) {
	if err := l.Policy.check(spec); err != nil {
		return nil, err
	}
	if spec.Image != "" {
		return l.startInImage(spec, call)
	}

	policy, err := l.Policy.forCommand(spec, call)
	if err != nil {
		return nil, blameHanging(err)
	}
	wanted := purpose{version: call.Version, policy: l.Policy}
	l = &Launcher{Policy: policy, Cgroup: l.Cgroup, Kept: l.Kept, Spawn: l.Spawn}

	file, err := l.find(spec.Args[0], call)
	if err != nil {
		return nil, blameHanging(err)
	}
	return l.start(file, spec, call, wanted)
}

// blameHanging makes a path that does not answer the node's fault, so that the call waits for it.
func blameHanging(err error) error {
	if errors.Is(err, ErrHangs) {
		return &SandboxError{err}
	}
	return err
}

// find returns the file of a program, as the sandbox has it.
func (l *Launcher) find(program string, call Call) (string, error) {
	if !script.IsProgramFile(program) {
		return l.Policy.Find(program)
	}
	call.Lock.Lock()
	defer call.Lock.Unlock()
	return program, call.Host.CheckProgram(program)
}

func (l *Launcher) start(file string, spec *Spec, call Call, wanted purpose) (*Process, error) {
	j := &sandboxinit.Job{File: file, Args: append([]string{file}, spec.Args[1:]...), Dir: cmp.Or(spec.Dir, "/tmp")}
	wanted.user, wanted.home = "wakefs", "/tmp"
	wanted.execView = script.IsProgramFile(spec.Args[0]) || slices.Contains(namedPaths(spec), wake.FilesDir)
	wanted.owner = call.Owner
	t, err := typedOf(spec, call)
	if err != nil {
		return nil, err
	}
	if t != nil {
		t.realHome = l.Policy.Home
		t.arrange(spec, l.Policy)
		t.adjust(spec, j, &wanted)
	}
	j.Env = environment(append(j.Env, spec.Env...), wanted.home)
	if t != nil && len(spec.From) > 0 {
		j.Env = withPythonGuard(j.Env)
	}

	p := newProcess(j, spec, call)
	if j.Script > 0 && l.Kept != nil && call.Version != "" && whyNotKept(spec, nil) == "" {
		l.Kept.awaitTurn(wanted, runtime.NumCPU(), warmWait(call.Limits.Wall))
		p.endTurn = func() { l.Kept.endTurn(wanted) }
	}

	p.sandbox = l.choose(spec, call, wanted)
	whyNew := whyNotKept(spec, p.plan.Binds)
	if whyNew == "" && call.Version != "" {
		p.kept = l.Kept
	}
	if j.Script > 0 && whyNew != "" {
		j.Script, p.cold = 0, whyNew
	}
	if j.Script > 0 && p.kept != nil && p.kept.wasEvicted(call.Version) && !p.warm {
		p.cold = coldMemory
	}
	return p.launch(l, spec, call, t)
}

func newProcess(j *sandboxinit.Job, spec *Spec, call Call) *Process {
	j.Memory = call.Limits.Memory
	return &Process{
		job: j, limits: call.Limits, changed: call.Changed, scratchLimit: spec.Scratch,
		done: make(chan struct{}), endTurn: func() {},
	}
}

// launch runs the job in the process's sandbox.
func (p *Process) launch(l *Launcher, spec *Spec, call Call, t *typed) (*Process, error) {
	if err := p.begin(l, spec, call, t); err != nil {
		p.streams.close()
		if p.init != nil {
			_, _ = p.end() // it has run no program
		}
		p.release()
		p.endTurn()
		return nil, err
	}
	p.streams.start(p.done)
	go p.supervise()
	return p, nil
}

// choose returns a kept sandbox, or one that has not started yet.
func (l *Launcher) choose(spec *Spec, call Call, wanted purpose) *sandbox {
	if l.Kept != nil && whyNotKept(spec, nil) == "" {
		if s := l.Kept.take(&wanted, call.Limits.Memory); s != nil {
			return s
		}
	}

	p := &sandboxinit.Plan{
		User: wanted.user, Home: wanted.home, ExecView: wanted.execView, Binds: l.Policy.binds(len(spec.TCP) > 0),
		TmpSize: call.Limits.Memory, Tasks: maxTasks(), Network: planNetwork(spec.Loopback, spec.TCP),
		Users: wanted.users, Groups: wanted.groups, WatchPrograms: wanted.watchesPrograms,
		Watched: strings.FieldsFunc(wanted.watched, func(r rune) bool { return r == 0 }),
	}
	p.UID, p.UserNS = chooseUser()
	p.PIDStart = sandboxinit.NextPIDStart()
	return &sandbox{plan: p, purpose: wanted, born: time.Now()}
}

// begin gives the sandbox its view and its job.
func (p *Process) begin(l *Launcher, spec *Spec, call Call, t *typed) error {
	scope, err := scopeOf(spec, t, p.plan.Binds, call)
	if err != nil {
		return err
	}
	p.relay = newRelay(call, p.fail)
	if call.Host != nil { // a trial of the sandbox has none
		call.Host.BeginProgram(spec.State, spec.From)
	}
	owner := fuse.Owner{Uid: uint32(p.plan.UID), Gid: uint32(p.plan.UID)}
	if p.plan.Image != nil {
		owner.Gid = uint32(p.plan.Image.GID)
	}
	p.view = newView(call, scope, spec, t, owner, p.plan.Binds, p.fail)
	p.hasDirs = make(chan struct{})
	p.view.mayHoldLock, p.view.procLink, p.view.lineage = p.mayHoldLock, p.procLink, p.lineage

	if p.init != nil {
		p.conn.attach(p.view)
		p.job.Reimport = p.warm && p.job.Script > 0 && p.view.differsFrom(p.sighted)
	} else if err := p.spawn(l, spec); err != nil {
		return &SandboxError{err}
	}
	if err := p.sendJob(spec); err != nil {
		return &SandboxError{err}
	}
	return nil
}

func (p *Process) sendJob(spec *Spec) error {
	streams, err := p.streams.open(spec, pipeOwner(p.plan))
	for _, f := range streams {
		defer f.Close() // the init process has its own
	}
	if err != nil {
		return err
	}
	file, err := encodeFile(p.job)
	if err != nil {
		return err
	}
	defer file.Close()

	err = p.request(append([]*os.File{file}, streams...)...)
	if err == unix.EPIPE || err == unix.ECONNRESET { // it has ended, and its last message says why
		return nil
	}
	return err
}

// The user IDs of programs. A node that runs as root picks one of uidCount from firstUID on, which
// follow those of workers, and precede image.FirstID.
const (
	firstUID     = 2_001_000_000
	uidCount     = 1_000_000
	nobodyUID    = 65534 // where large IDs are not mapped
	namespaceUID = 1000  // in a user namespace; programs would take 0 for root
)

// chooseUser returns the user ID for a program, and whether it needs a user namespace for it.
func chooseUser() (uid int, userNS bool) { return availableUser(firstUID + rand.IntN(uidCount)) }

// availableUser is chooseUser, given the ID that it prefers.
func availableUser(preferred int) (uid int, userNS bool) {
	if os.Geteuid() != 0 {
		return namespaceUID, true
	}
	for _, uid := range []int{preferred, nobodyUID} {
		if hasIDs("uid_map", uid, 1) {
			return uid, false
		}
	}
	return namespaceUID, true
}

// hasIDs reports whether a map of the node's user namespace has a range. The root of a container
// may have few IDs to give.
func hasIDs(file string, id, n int) bool {
	ranges, _ := os.ReadFile("/proc/self/" + file) // without it, there are none
	for line := range strings.Lines(string(ranges)) {
		var first, outside, count int
		if _, err := fmt.Sscan(line, &first, &outside, &count); err == nil && id >= first && id+n <= first+count {
			return true
		}
	}
	return false
}

// environment adds a command's variables to the defaults.
func environment(own []string, home string) []string {
	return lastValues(slices.Concat([]string{
		"PATH=" + strings.Join(searchPath, ":"), "HOME=" + home, "TMPDIR=/tmp", "LANG=C.UTF-8", "TZ=UTC",
		"PYTHONDONTWRITEBYTECODE=1",
	}, own))
}

// lastValues keeps the last variable of each name.
func lastValues(all []string) []string {
	var env []string
	set := map[string]bool{}
	for _, variable := range slices.Backward(all) {
		if name, _, _ := strings.Cut(variable, "="); !set[name] {
			env, set[name] = append(env, variable), true
		}
	}
	return env
}

// Probe builds a sandbox and runs the program true in it, with the loopback interface and scratch
// space if they are allowed. It returns the names of the sandbox's layers. It first deletes the
// scratch space that a killed node has left.
func (l *Launcher) Probe() (layers []string, err error) {
	file := search("true")
	if file == "" {
		return nil, errors.New("the program true is not installed, so the sandbox cannot be tested")
	}
	spec := &Spec{Args: []string{"true"}, Loopback: l.Policy.Loopback}
	if dir := l.Policy.Scratch; dir != "" {
		spec.Scratch = 1 << 20
		sweepScratch(dir)
	}
	p, err := l.start(file, spec, Call{
		Lock: new(sync.Mutex), Limits: Limits{CPU: time.Minute, Memory: 64 << 20},
	}, purpose{})
	if err != nil {
		return nil, err
	}
	if exit, err := p.Wait(); err != nil {
		return nil, err
	} else if exit.Code != 0 {
		return nil, fmt.Errorf("the sandbox does not work: %w", &wake.ExitError{Exit: exit, Name: file})
	}
	layers = []string{"private root", "namespaces", "no capabilities", "rlimits", "seccomp"}
	if _, userNS := chooseUser(); !userNS {
		layers = append(layers, "own uid")
	}
	if p.result.Landlock {
		layers = append(layers, "landlock")
	}
	if l.Cgroup != "" {
		layers = append(layers, "cgroup ("+strings.Join(l.Cgroup.controllers(), " ")+")")
	}
	return layers, nil
}
