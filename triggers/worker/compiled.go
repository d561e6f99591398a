package worker

import (
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/fs/sysmem"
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

	err = copyCode(f, code, sysmem.ThisMachine().Measure)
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

// ErrNoRoomForCode is the error of an executable that would exhaust the machine's memory.
var ErrNoRoomForCode = errors.New("the executable does not fit into the free memory")

// codeStep is how much of an executable is copied between two checks of the memory, in bytes.
const codeStep = 16 << 20

// copyCode copies an executable into memory, where the kernel cannot evict it.
func copyCode(to io.Writer, code io.Reader, measure func() (total, available int64)) error {
	for size := int64(0); ; {
		n, err := io.CopyN(to, code, codeStep)
		size += n
		switch {
		case size > script.MaxExecutable:
			return fmt.Errorf("the executable is larger than %s", formatSize(script.MaxExecutable))
		case err == io.EOF:
			return nil
		case err != nil:
			return err
		}

		if total, available := measure(); total > 0 && available < 2*codeStep {
			return ErrNoRoomForCode
		}
	}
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

func grantOf(b *script.Build) Grant {
	g := Grant{Kind: GrantBuild, Protocol: b.Protocol}
	if len(b.Parts) == 1 {
		g.Name = b.Parts[0].Arch
	}
	return g
}

// buildGrants returns the grants of the builds that this node can run.
func buildGrants() (list []Grant) {
	if !mayExecuteMemory() {
		return nil
	}
	for version := 1; version <= script.NewestProtocol(); version++ {
		list = append(list,
			Grant{Kind: GrantBuild, Protocol: version}, Grant{Kind: GrantBuild, Protocol: version, Name: runtime.GOARCH})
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
		return nil, &StartError{fmt.Errorf("this node runs no compiled functions; run `wakefs function allow %s` on it", prog.Spec.Name)}
	case !ok:
		return nil, &StartError{errors.New("the function has no build for " + runtime.GOARCH)}
	}
	return &compiled{executable, budget.Memory}, nil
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
