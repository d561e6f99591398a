package command

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/wakefs/wakefs/triggers/command/internal/sandboxinit"
	"github.com/wakefs/wakefs/triggers/wake"
)

// A Process is a program in its sandbox. Kill, Usage and EachThread may be called at any time; the
// other methods are for one goroutine.
type Process struct {
	*sandbox
	kept    *Kept // nil if the sandbox ends with the program
	job     *sandboxinit.Job
	limits  Limits
	changed func() // see Call
	view    *view
	streams streams
	relay   *relay
	endTurn func() // see Kept.awaitTurn

	cold         ColdCause // why its script has no warm parent, as far as the node knows that
	scratchLimit int64     // bytes
	complaints   complaints
	hasPrinted   bool // to its standard output

	hasDirs     chan struct{}       // closed when sandbox.dirs no longer changes
	done        chan struct{}       // closed when no process or open file of the program is left
	result      sandboxinit.Message // valid after done
	notes       []string            // of the view; valid after done
	loss        loss                // valid after done
	madeNothing bool                // valid after done

	mu    sync.Mutex // a leaf lock
	usage Usage
	left  bool  // it has left its sandbox to kept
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
	left := p.left
	p.mu.Unlock()

	p.relay.kill()
	if !left {
		_ = p.init.Kill() // fails only if it has exited; the kernel ends the others with it
	}
}

// Usage returns the latest sample, or the totals once the program has ended.
func (p *Process) Usage() Usage {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.usage
}

// EachThread calls f with the ID of each thread in the sandbox.
func (p *Process) EachThread(f func(tid int)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	select {
	case <-p.done:
	default:
		if !p.left {
			eachThread(strconv.Itoa(p.init.Pid), f)
		}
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
	exit.TookAnother = p.view.tookAnother()
	exit.MadeNothing = p.madeNothing && !p.relay.hasSent.Load()
	if p.result.Status.Signaled() {
		exit.Signal = p.result.Status.Signal().String()
	}
	switch {
	case p.err != nil:
		return exit, p.err
	case !p.result.Done:
		return exit, errors.New("the sandbox was killed, perhaps because the machine ran out of memory")
	case p.result.KeepsChangingUser:
		return exit, errKeepsChangingUser
	case exit.Code == 0 && p.result.Killed.Unfinished != "":
		return exit, errUnfinished(p.result.Killed.Unfinished)
	case (p.job.AwaitJobs || p.plan.Image != nil) && exit.Code == 0 && p.result.Killed.Jobs != nil:
		return exit, errKilled(p.result.Killed)
	case exit.Code == 0 && p.complaints.err != nil:
		return exit, p.complaints.err
	case exit.Code == 0 && p.result.Error == "":
		return exit, p.checkLoss()
	case p.result.Error == "":
		return exit, nil
	case p.result.Sandbox:
		return exit, &SandboxError{errorOf(p.result)}
	}
	return exit, errorOf(p.result)
}

// Notes says where the sandbox has made a difference that the program may have overlooked. Each
// note follows the program's name. Wait must have returned.
func (p *Process) Notes() []string {
	notes := slices.Clone(p.notes)
	isTyped := p.view.typed != nil
	if d := p.Discarded(); d.Count > 0 {
		notes = append(notes, d.note(isTyped))
	}
	if note := noteKilled(p.result.Killed); note != "" {
		notes = append(notes, note)
	}
	if p.cold != "" {
		notes = append(notes, "did not start warm, because "+string(p.cold))
	} else if p.result.Cold != "" {
		notes = append(notes, "did not start warm, because "+p.result.Cold)
	}
	if p.result.Unwatched != "" {
		notes = append(notes, noteUnwatched(p.result.Unwatched))
	}
	if isTyped && p.result.LowPIDs != "" {
		notes = append(notes, noteLowPIDs(p.result.LowPIDs))
	}
	if isTyped && p.result.Status != 0 && len(p.view.removed) > 0 {
		notes = append(notes, noteTakenBack(p.view.removed))
	}
	return notes
}

// Cold returns why a script that asks for a warm start has not got one, or "". Wait must have
// returned.
func (p *Process) Cold() ColdCause {
	if p.result.Cold != "" {
		return coldImports
	}
	return p.cold
}

// Discarded returns the files that the program has left in its /tmp. Wait must have returned.
func (p *Process) Discarded() Discarded { return Discarded(p.result.Discarded) }

// supervise serves and samples the sandbox until its program has ended, and cleans up.
func (p *Process) supervise() {
	defer close(p.done)
	defer p.endTurn()
	p.awaitResult()
	// The kernel writes a mapped file back after its process has gone, and drops what is still
	// queued when the mount ends. It releases a file only after its last write.
	for p.result.Done && p.view.writing() && !p.failed() {
		time.Sleep(writerPoll)
	}

	hasSucceeded := p.result.Done && p.result.Error == "" && p.result.Status == 0 && noteKilled(p.result.Killed) == ""
	if p.kept != nil && hasSucceeded && !p.failed() {
		p.finishView()
		if p.conn.forget(p.view) && p.leave() {
			p.relay.finish()
			p.warm = p.job.Script > 0 && p.result.Cold == ""
			if p.result.NewParent != 0 {
				p.sighted = p.view.sightingsOf(p.result.NewParent)
				p.memory = p.measure()
			}
			p.kept.put(p.sandbox)
			return
		}
	}

	defer p.release()
	state, err := p.end()
	p.finishView()
	p.relay.finish()

	p.mu.Lock()
	defer p.mu.Unlock()
	p.err = cmp.Or(p.err, err)
	total := p.result.CPU
	if err == nil {
		total = max(total, state.UserTime()+state.SystemTime())
	}
	p.settleLocked(total)
}

// writerPoll is how often a program that has ended looks whether the kernel has released its files.
const writerPoll = 100 * time.Microsecond

// awaitResult samples the sandbox, and takes the messages of its init process up to the last.
func (p *Process) awaitResult() {
	var sampling sync.WaitGroup
	stop := make(chan struct{})
	defer sampling.Wait()
	defer close(stop)
	settleDirs := sync.OnceFunc(func() { close(p.hasDirs) })
	defer settleDirs()
	sample := func() {
		settleDirs()
		s := &sampler{proc: p.dirs[0], tmp: p.dirs[1], cgroup: p.cgroup, limits: p.limits, earlier: p.cpu, unnamed: p.unnamed}
		sampling.Go(func() { s.run(stop, p.publish) })
		if p.scratch != nil {
			sampling.Go(func() { p.watchScratch(stop, s.proc) })
		}
	}
	if p.dirs != nil {
		sample()
	}

	for !p.result.Done {
		m, fds, err := p.receive()
		if err == unix.EMFILE {
			p.fail(&SandboxError{fmt.Errorf("receive its descriptors: %w", err)})
		}
		if err != nil {
			return // the init process has died
		}

		p.result = m
		switch {
		case m.Destination != "":
			p.relay.serve(fds[0], m.Destination)
		case m.Tree != "":
			p.machine.trees = append(p.machine.trees, machineTree{m.Tree, fds[0]})
		case m.AsksChanges:
			p.respond(func(v *view) string { return fmt.Sprint(v.changes, p.streams.captured.Load()) })
		case m.AsksAppends != nil:
			p.respond(func(v *view) string { return fmt.Sprintf("%.1000s\n", v.appendedBy(m.AsksAppends)) })
		case m.IPCLists:
			p.unnamed = &unnamedMemory{ipcLists: fds}
		case m.Watched:
			p.machine.serve(fds[0], p.plan, p.fail)
		case m.Overlay && len(fds) == 0:
			p.overlays = append(p.overlays, -1)
		case m.Overlay:
			p.overlays = append(p.overlays, fds...)
		case len(fds) == 1:
			p.conn = connect(fds[0], p.view)
		case len(fds) == 2:
			p.dirs = fds
			sample()
		}
	}
}

// respond answers a request of the init process with a text, which must not be empty.
func (p *Process) respond(read func(*view) string) {
	p.view.call.Lock.Lock()
	response := []byte(read(p.view))
	p.view.call.Lock.Unlock()

	if err := sandboxinit.SendTo(int(p.socket.Fd()), response); err != nil {
		p.fail(fmt.Errorf("respond to the sandbox: %w", err))
	}
}

// finishView ends the view, unless that has been done. No process of the program may be left.
func (p *Process) finishView() {
	if p.conn == nil || !p.conn.detach() {
		return
	}
	p.view.call.Lock.Lock()
	p.view.finish()
	d := p.view.differences()
	if p.result.Done && p.result.Status == 0 { // a command that fails leaves its temporary links
		d.links = append(d.links, p.view.leftLinks()...)
	}
	_ = p.view.abort(cmp.Or(p.view.checkRefused(p.machine.takeRefused()), p.view.checkWithheld(d), p.view.checkMachine(d)))
	p.loss, p.madeNothing = p.view.findLoss(d), p.view.madeNothing()
	p.notes = d.notes(p.view.typed != nil, p.result.Done && p.result.Status == 0 && !p.view.failed)
	p.view.call.Lock.Unlock()

	if err := p.view.checkRemoved(p.tmps()); err != nil {
		p.fail(err)
	}
	if p.plan.Image != nil && p.dirs != nil {
		p.finishContainer()
	}
}

// leave gives up the sandbox for another program, unless the command has failed.
func (p *Process) leave() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.settleLocked(p.result.CPU)
	p.left = p.err == nil
	return p.left
}

// settleLocked sets the totals of the program, given the CPU time of the sandbox so far.
func (p *Process) settleLocked(total time.Duration) {
	p.usage.Memory, p.usage.Starving = 0, false
	p.usage.CPU = max(p.usage.CPU, total-p.cpu)
	if p.cgroup == "" {
		return
	}

	p.usage.CPU = p.cgroup.cpu() - p.cpu
	if p.cgroup.outOfMemory() {
		p.usage.Peak, p.err = max(p.usage.Peak, p.limits.Memory), ErrMemory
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
	p.checkTasks(u.tasks)

	p.mu.Lock()
	hasChanged := u.CPU != p.usage.CPU || u.Memory != p.usage.Memory
	p.usage = u
	p.mu.Unlock()

	if hasChanged && p.changed != nil {
		p.changed()
	}
}
