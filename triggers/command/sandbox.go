package command

import (
	"encoding/gob"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/command/internal/sandboxinit"
)

// A sandbox is an init process with its namespaces and mounts, as the node sees it.
type sandbox struct {
	plan    *sandboxinit.Plan
	init    *os.Process // nil until it has started
	socket  *os.File    // to the init process
	cgroup  Cgroup
	scratch *scratch    // nil if /tmp is in memory
	conn    *connection // nil until it has mounted the view
	machine machineFS
	unuse   func()         // gives its image back to the cache; nil if it has none
	dirs    []int          // its /proc and /dev/shm; nil until it has them
	unnamed *unnamedMemory // nil unless it is a container

	// See kept.go.
	purpose purpose
	born    time.Time
	policy  uint32        // of the scheduler, at its start
	cpu     time.Duration // what its earlier programs have used
	warm    bool          // it has a parent that has made a script's imports
	sighted []sighting    // by that parent
	memory  int64         // bytes that it holds with that parent
	idle    *time.Timer
	waited  time.Duration // for a program, in whole maxIdle

	// See keptpaths.go.
	bound    []os.FileInfo // what the binds were before its start
	overlays []int         // a descriptor from fspick(2) for each, or -1
}

// spawn starts the init process. The caller must release the sandbox if that fails.
func (s *sandbox) spawn(l *Launcher, spec *Spec) (err error) {
	if spec.Scratch > 0 {
		if s.scratch, err = newScratch(l.Policy.Scratch); err != nil {
			return fmt.Errorf("create its scratch space: %v", err) // not %w: the advice would not fit
		}
		s.plan.Scratch, s.scratch.container = s.scratch.tmp(), s.plan.Image
	}

	s.bound = identify(s.plan.Binds)
	sys := namespaces(s.plan)
	if l.Cgroup != "" {
		if s.cgroup, err = l.Cgroup.child(s.plan.TmpSize, s.plan.Tasks+sandboxinit.SpareThreads); err != nil {
			return fmt.Errorf("create a cgroup: %w", err)
		}
		dir, err := os.Open(string(s.cgroup))
		if err != nil {
			return err
		}
		defer dir.Close()
		sys.UseCgroupFD, sys.CgroupFD = true, int(dir.Fd())
	}

	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_SEQPACKET|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return os.NewSyscallError("socketpair", err)
	}
	s.socket = os.NewFile(uintptr(pair[0]), "sandbox")
	theirs := os.NewFile(uintptr(pair[1]), "node")
	defer theirs.Close()
	null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer null.Close()
	planFile, err := encodeFile(s.plan)
	if err != nil {
		return err
	}
	defer planFile.Close()
	layers, err := detachLayers(s.plan)
	for _, f := range layers {
		defer f.Close()
	}
	if err != nil {
		return err
	}

	s.init, err = l.Spawn(sandboxinit.Name, &os.ProcAttr{
		Dir: "/", Files: append([]*os.File{null, null, null, theirs, planFile}, layers...), Sys: sys,
		Env: []string{sandboxinit.Variable + "=1", "GOMAXPROCS=1", "GORACE=" + os.Getenv("GORACE")},
	})
	if err != nil {
		return fmt.Errorf("create its namespaces: %w", err)
	}
	if attr, err := unix.SchedGetAttr(s.init.Pid, 0); err == nil { // otherwise it has ended
		s.policy = attr.Policy
	}
	return nil
}

func namespaces(p *sandboxinit.Plan) *syscall.SysProcAttr {
	sys := &syscall.SysProcAttr{
		Cloneflags: unix.CLONE_NEWNS | unix.CLONE_NEWPID | unix.CLONE_NEWNET | unix.CLONE_NEWIPC | unix.CLONE_NEWUTS,
		Pdeathsig:  syscall.SIGKILL, Setpgid: true,
	}
	if !p.UserNS {
		return sys
	}

	sys.Cloneflags |= unix.CLONE_NEWUSER
	sys.UidMappings = []syscall.SysProcIDMap{{ContainerID: p.UID, HostID: os.Geteuid(), Size: 1}}
	sys.GidMappings = []syscall.SysProcIDMap{{ContainerID: p.UID, HostID: os.Getegid(), Size: 1}}
	sys.AmbientCaps = []uintptr{unix.CAP_SYS_ADMIN}
	if p.Network.Loopback {
		sys.AmbientCaps = append(sys.AmbientCaps, unix.CAP_NET_ADMIN, unix.CAP_NET_BIND_SERVICE)
	}
	if p.Image != nil {
		adjustForImage(sys, p.Image)
	}
	return sys
}

// pipeOwner returns the owner for a program's pipes, or -1 if that is the node's user.
func pipeOwner(p *sandboxinit.Plan) int {
	if p.Image != nil && p.Image.HasUsers {
		return ImageOwner() + p.UID
	}
	if p.Image != nil {
		return ImageOwner()
	}
	if p.UserNS {
		return -1
	}
	return p.UID
}

// encodeFile returns a file in memory that holds a value. JSON would not do: arguments are any
// bytes.
func encodeFile(value any) (*os.File, error) {
	fd, err := unix.MemfdCreate("plan", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("memfd_create", err)
	}
	f := os.NewFile(uintptr(fd), "plan")
	if err := gob.NewEncoder(io.NewOffsetWriter(f, 0)).Encode(value); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// request sends a job to the init process, or without files asks for a scrub.
func (s *sandbox) request(files ...*os.File) error {
	var fds []int
	for _, f := range files {
		fds = append(fds, int(f.Fd()))
	}
	return sandboxinit.SendTo(int(s.socket.Fd()), []byte{0}, fds...)
}

// receive returns the next message of the init process, and its descriptors.
func (s *sandbox) receive() (m sandboxinit.Message, fds []int, err error) {
	data, fds, err := sandboxinit.ReceiveFrom(int(s.socket.Fd()))
	if err == unix.ECONNRESET { // it has ended with a job unread, and may have said why
		data, fds, err = sandboxinit.ReceiveFrom(int(s.socket.Fd()))
	}
	if err != nil {
		return m, nil, err
	}
	return m, fds, json.Unmarshal(data, &m)
}

// tmps returns the paths by which the node reaches /tmp and /dev/shm.
func (s *sandbox) tmps() (paths []string) {
	if s.dirs != nil {
		paths = append(paths, fmt.Sprint("/proc/self/fd/", s.dirs[1]))
	}
	if s.scratch != nil {
		paths = append(paths, s.scratch.tmp())
	}
	return paths
}

// end kills the init process, and waits until no process or mount is left.
func (s *sandbox) end() (*os.ProcessState, error) {
	_ = s.init.Kill() // fails only if it has exited
	s.machine.end()
	state, err := s.init.Wait()

	sandboxinit.CloseAll(s.overlays) // one of them has the view as a layer
	s.overlays = nil
	if s.conn != nil {
		<-s.conn.ended
	}
	return state, err
}

// release frees what the node has opened for the sandbox.
func (s *sandbox) release() {
	sandboxinit.CloseAll(s.dirs)
	if s.unnamed != nil {
		sandboxinit.CloseAll(s.unnamed.ipcLists)
	}
	if s.socket != nil {
		s.socket.Close()
	}
	if s.cgroup != "" {
		_ = os.Remove(string(s.cgroup)) // if it stays, the next start of the node removes it
	}
	if s.scratch != nil {
		_ = s.scratch.remove() // likewise
	}
	if s.unuse != nil {
		s.unuse()
	}
}

// errorOf returns the error that a message reports.
func errorOf(m sandboxinit.Message) error { return &causedError{m.Error, m.Errno} }
