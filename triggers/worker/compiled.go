package worker

import (
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"runtime"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// This file is the node's side of a compiled function; exec.go is the worker's.

// An Executable is the code of a compiled function, as a sealed file in memory. All workers of a
// version share its pages. They cannot read the file, so the kernel does not let them be traced.
// The garbage collector closes it.
type Executable struct{ file *os.File }

// Close frees the code at once. No further worker can start with it.
func (e *Executable) Close() error { return e.file.Close() }

// NewExecutable reads the code of a compiled function.
func NewExecutable(code io.Reader) (*Executable, error) {
	f, err := newExecutableFile()
	if err != nil {
		return nil, err
	}

	n, err := io.Copy(f, io.LimitReader(code, script.MaxExecutable+1))
	if n > script.MaxExecutable {
		err = fmt.Errorf("the executable is larger than %s", formatSize(script.MaxExecutable))
	}
	const seals = unix.F_SEAL_SEAL | unix.F_SEAL_SHRINK | unix.F_SEAL_GROW | unix.F_SEAL_WRITE
	if err == nil {
		err = f.Chmod(0o111)
	}
	if err == nil {
		_, err = unix.FcntlInt(f.Fd(), unix.F_ADD_SEALS, seals)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return &Executable{f}, nil
}

func newExecutableFile() (*os.File, error) {
	const name, flags = "wakefs-function", unix.MFD_CLOEXEC | unix.MFD_ALLOW_SEALING
	fd, err := unix.MemfdCreate(name, flags|unix.MFD_EXEC)
	if err == unix.EINVAL { // before Linux 6.3, all of them can be executed
		fd, err = unix.MemfdCreate(name, flags)
	}
	if err != nil {
		return nil, os.NewSyscallError("memfd_create", err)
	}
	return os.NewFile(uintptr(fd), name), nil
}

// mayExecuteMemory reports whether the machine allows that; vm.memfd_noexec can forbid it.
var mayExecuteMemory = sync.OnceValue(func() bool {
	f, err := newExecutableFile()
	if err == nil {
		f.Close()
	}
	return !errors.Is(err, unix.EACCES)
})

// GrantCompiled begins the grants for builds: the protocol's version follows, and for a build of
// one architecture a slash and that.
const GrantCompiled = "--compiled "

func grantOf(b *script.Build) string {
	if len(b.Parts) == 1 {
		return fmt.Sprintf("%s%d/%s", GrantCompiled, b.Protocol, b.Parts[0].Arch)
	}
	return fmt.Sprint(GrantCompiled, b.Protocol)
}

// buildGrants returns the grants of the builds that this node can run.
func buildGrants() (list []string) {
	if !mayExecuteMemory() {
		return nil
	}
	for version := 1; version <= script.Protocol; version++ {
		list = append(list, fmt.Sprint(GrantCompiled, version), fmt.Sprintf("%s%d/%s", GrantCompiled, version, runtime.GOARCH))
	}
	return list
}

// compiled is what a worker needs to become a compiled function.
type compiled struct {
	executable *Executable
	memory     int64 // the budget, in bytes
}

// compiledOf returns what the workers of a script need, or nil if it is interpreted.
func (p *Pool) compiledOf(prog *script.Program, budget *wake.Budget) (*compiled, error) {
	if !prog.Spec.Compiled {
		return nil, nil
	}
	executable, ok := prog.Executable.(*Executable)
	switch {
	case !p.launcher.Load().Policy.Files:
		return nil, &StartError{errors.New("this node runs no compiled functions; start it with " + GrantFiles)}
	case !ok:
		return nil, &StartError{errors.New("the function has no build for " + runtime.GOARCH)}
	}
	return &compiled{executable, budget.Memory}, nil
}

// pipes connect the node to a compiled function. All of its output comes through one, so that it
// stays in order.
type pipes struct {
	output  *os.File
	raw     syscall.RawConn // of output
	started *os.File        // the other end of fdStarting

	mu    sync.Mutex // held during a read of output
	to    *output    // nil between calls
	early []byte     // what came between calls, such as from the initializers of libraries
	buf   [64 << 10]byte
}

// newPipes returns the pipes, and the worker's ends: those for its output and for fdStarting.
func newPipes() (p *pipes, output, starting *os.File, err error) {
	p = new(pipes)
	if p.output, output, err = os.Pipe(); err != nil {
		return nil, nil, nil, err
	}
	if p.started, starting, err = os.Pipe(); err != nil {
		return nil, nil, nil, errors.Join(err, p.output.Close(), output.Close())
	}

	p.raw, _ = p.output.SyscallConn() // it fails only for a nil file
	go p.raw.Read(func(fd uintptr) (ended bool) {
		for {
			if n, err := p.read(fd); n <= 0 {
				return err != unix.EAGAIN
			}
		}
	})
	return p, output, starting, nil
}

func (p *pipes) read(fd uintptr) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()

	n, err := unix.Read(int(fd), p.buf[:])
	switch {
	case n <= 0:
	case p.to != nil:
		p.to.add(p.buf[:n])
	case len(p.early) < len(p.buf):
		p.early = append(p.early, p.buf[:n]...)
	}
	return n, err
}

// redirect gives what is in the pipe to the present output, and all later text to out.
func (p *pipes) redirect(out *output) {
	_ = p.raw.Control(func(fd uintptr) { _, _ = p.read(fd) }) // the buffer is as large as the pipe

	p.mu.Lock()
	defer p.mu.Unlock()
	p.to = out
	if out != nil && len(p.early) > 0 {
		out.add(p.early)
		p.early = nil
	}
}

// awaitStart waits until the function has replaced the worker, whose memory must not count as its.
func (p *pipes) awaitStart(timeout time.Duration) error {
	if err := p.started.SetReadDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	_, err := io.Copy(io.Discard, p.started)
	return err
}

// close closes the node's ends. p may be nil.
func (p *pipes) close() {
	if p != nil {
		p.output.Close()
		p.started.Close()
	}
}

// thaw lets a compiled function run, and sends what it prints to out.
func (p *process) thaw(out *output) {
	if p.pipes != nil {
		p.pipes.redirect(out)
		_ = p.proc.Signal(syscall.SIGCONT) // the exchange notices if it has died
	}
}

// freeze stops a compiled function between calls, when no budget applies. Its claim to have left no
// goroutine cannot be trusted, and a library may have set a timer.
func (p *process) freeze() {
	if p.pipes != nil {
		_ = p.proc.Signal(syscall.SIGSTOP) // it fails only if the function has died
		p.pipes.redirect(nil)
	}
}

// adviseCompiled returns what to add to the error of a compiled function that has tried to use the
// machine, or "". The errors of package wake look the same, so it leaves those to the node.
func adviseCompiled(reason string) string {
	attempt := regexp.MustCompile(`(socket|fork/exec \S+|mkdir \S+|pipe2?): operation not permitted|` +
		`executable file not found|(open|stat) /tmp\S*: permission denied|\$HOME (is|are) not? defined|nor \$HOME are defined`)
	if !attempt.MatchString(reason) {
		return ""
	}
	return "; a compiled function and its libraries have no files, programs or network of the machine: " +
		"use c.Open, c.Command and c.HTTP, and give libraries readers and writers"
}
