package command

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/wake"
)

// A Process is a program in its sandbox. Kill, Usage and EachThread may be called at any time; the
// other methods are for one goroutine.
type Process struct {
	init    *os.Process
	socket  *os.File // to the init process
	cgroup  Cgroup
	limits  Limits
	view    *view
	streams streams
	relay   *relay

	awaitsJobs bool // see leftovers.go

	scratch      *scratch // nil if /tmp is in memory
	scratchLimit int64    // bytes

	done   chan struct{} // closed when no process, mount or open file is left
	result message       // valid after done
	notes  []string      // of the view; valid after done

	mu    sync.Mutex // a leaf lock
	usage Usage
	err   error // the first reason for killing the sandbox, or of a write that was lost
}

// ErrKilled is the error of a Process that was ended by Kill.
var ErrKilled = errors.New("the program was killed")

// ErrMemory is the error of a Process that the kernel ended because of Limits.Memory.
var ErrMemory = errors.New("the program exceeded its memory limit")

// Kill ends every process of the sandbox. It does not wait.
func (p *Process) Kill() { p.fail(ErrKilled) }

// fail records why the command fails, and kills the sandbox.
func (p *Process) fail(err error) {
	p.mu.Lock()
	p.err = cmp.Or(p.err, err)
	p.mu.Unlock()
	p.relay.kill()
	_ = p.init.Kill() // fails only if it has exited; the kernel ends the others with it
}

// Usage returns the latest sample, or the totals once the program has ended.
func (p *Process) Usage() Usage {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.usage
}

// EachThread calls f with the ID of each thread in the sandbox.
func (p *Process) EachThread(f func(tid int)) {
	select {
	case <-p.done:
	default:
		eachThread(strconv.Itoa(p.init.Pid), f)
	}
}

// Wait discards the rest of the program's output, and returns how it ended. All that it wrote is in
// the Host then.
func (p *Process) Wait() (wake.Exit, error) {
	p.streams.close()
	<-p.done
	p.mu.Lock()
	defer p.mu.Unlock()
	exit := wake.Exit{Code: p.result.Status.ExitStatus(), Hidden: p.view.hidden, Used: wake.Budget{CPU: p.usage.CPU}}
	if p.result.Status.Signaled() {
		exit.Signal = p.result.Status.Signal().String()
	}
	switch {
	case p.err != nil:
		return exit, p.err
	case !p.result.Done:
		return exit, errors.New("the sandbox was killed, perhaps because the machine ran out of memory")
	case p.awaitsJobs && exit.Code == 0 && p.result.Killed.Jobs != nil:
		return exit, p.result.Killed.err()
	case p.result.Error == "":
		return exit, nil
	case p.result.Sandbox:
		return exit, &SandboxError{p.result.err()}
	}
	return exit, p.result.err()
}

// Notes says where the sandbox has made a difference that the program may have overlooked. Each
// note follows the program's name. Wait must have returned.
func (p *Process) Notes() []string {
	notes := slices.Clone(p.notes)
	isTyped := p.view.typed != nil
	if d := p.Discarded(); d.Count > 0 {
		notes = append(notes, d.note(isTyped))
	}
	if note := p.result.Killed.note(); note != "" {
		notes = append(notes, note)
	}
	if isTyped && p.result.Status != 0 && len(p.view.removed) > 0 {
		notes = append(notes, p.view.takenBack())
	}
	return notes
}

// Discarded returns the files that the program has left in its /tmp. Wait must have returned.
func (p *Process) Discarded() Discarded { return p.result.Discarded }

// supervise serves and samples the sandbox until it has ended, and cleans up.
func (p *Process) supervise() {
	defer close(p.done)
	defer p.release()
	var serving, sampling sync.WaitGroup
	var tmps []string
	stop := make(chan struct{})
	for !p.result.Done {
		fds, err := p.receive()
		if err != nil {
			break // the init process has died
		}
		switch {
		case p.result.Destination != "":
			p.relay.serve(fds[0], p.result.Destination)
		case len(fds) == 1:
			serving.Go(func() { p.notes = p.view.serve(fds[0]) })
		case len(fds) == 2:
			defer unix.Close(fds[0])
			defer unix.Close(fds[1])
			s := &sampler{proc: fds[0], tmp: fds[1], cgroup: p.cgroup, limits: p.limits}
			sampling.Go(func() { s.run(stop, p.publish) })
			tmps = append(tmps, fmt.Sprint("/proc/self/fd/", s.tmp))
			if p.scratch != nil {
				tmps = append(tmps, p.scratch.tmp())
				sampling.Go(func() { p.watchScratch(stop, s.proc) })
			}
		}
	}
	close(stop)
	sampling.Wait()
	// The kernel writes a mapped file back after its process has gone, and drops what is still
	// queued when the mount ends. It releases a file only after its last write.
	for p.result.Done && p.view.writing() && !p.failed() {
		time.Sleep(time.Millisecond)
	}
	_ = p.init.Kill() // fails only if it has exited
	state, err := p.init.Wait()
	serving.Wait()
	p.relay.finish()
	lost := p.view.checkRemoved(tmps)

	p.mu.Lock()
	defer p.mu.Unlock()
	p.usage.Memory, p.usage.Starving = 0, false
	p.err = cmp.Or(p.err, err, lost)
	if err == nil {
		p.usage.CPU = max(p.usage.CPU, state.UserTime()+state.SystemTime())
	}
	if p.cgroup != "" {
		p.usage.CPU = p.cgroup.cpu()
		if p.cgroup.outOfMemory() {
			p.usage.Peak, p.err = max(p.usage.Peak, p.limits.Memory), ErrMemory
		}
	}
}

func (p *Process) watchScratch(stop <-chan struct{}, proc int) {
	if err := p.scratch.watch(stop, proc, p.scratchLimit); err != nil {
		p.fail(err)
	}
}

func (p *Process) failed() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.err != nil
}

func (p *Process) publish(u Usage) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.usage = u
}

// receive reads the next message of the init process into p.result, and returns its descriptors.
func (p *Process) receive() (fds []int, err error) {
	buf, control := make([]byte, maxMessage), make([]byte, unix.CmsgSpace(2*4))
	n, controlLen, flags := 0, 0, 0
	for err = unix.EINTR; err == unix.EINTR; {
		n, controlLen, flags, _, err = unix.Recvmsg(int(p.socket.Fd()), buf, control, unix.MSG_CMSG_CLOEXEC)
	}
	if err != nil {
		return nil, err
	}
	if list, err := unix.ParseSocketControlMessage(control[:controlLen]); err == nil && len(list) == 1 {
		fds, _ = unix.ParseUnixRights(&list[0]) // the init process sends nothing else
	}
	if flags&unix.MSG_CTRUNC != 0 {
		for _, fd := range fds {
			unix.Close(fd)
		}
		err := &SandboxError{fmt.Errorf("receive its descriptors: %w", unix.EMFILE)}
		p.fail(err)
		return nil, err
	}
	p.result = message{}
	return fds, json.Unmarshal(buf[:n], &p.result)
}

// release frees what the node has opened for the sandbox, except the pipes that are still read.
func (p *Process) release() {
	if p.socket != nil {
		p.socket.Close()
	}
	if p.cgroup != "" {
		_ = os.Remove(string(p.cgroup)) // if it stays, the next start of the node removes it
	}
	if p.scratch != nil {
		_ = p.scratch.remove() // likewise
	}
	if p.init == nil {
		p.streams.close()
	}
}
