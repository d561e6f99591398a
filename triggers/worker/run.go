package worker

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/wakefs/wakefs/triggers/command"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

// errStale means that an idle worker was found dead before it was given any work.
var errStale = errors.New("worker had died")

// run is one invocation on one worker. It runs entirely on the goroutine that called Invoke.
type run struct {
	pool    *Pool
	p       *process
	prog    *script.Program
	events  []wake.Event
	attempt int
	key     string
	server  server
	out     output

	started time.Time
	cpu     time.Duration // the process's CPU clock at the start
}

// completion is a worker's report on how an invocation ended.
type completion struct {
	result   Result
	reason   string
	advice   protocol.RetryAdvice
	leftover bool
}

// do runs the invocation once there is memory for it. The wait does not count against its budget.
func (r *run) do(ctx context.Context) (Outcome, error) {
	watch, version := &watched{p: r.p, budget: r.server.budget}, r.prog.Spec.Version
	if err := r.pool.awaitRoom(ctx, watch, version); err != nil {
		r.p.kill(context.Canceled)
		r.p.wait()
		r.pool.remove(r.p)
		return Outcome{}, err
	}

	o, err := r.doWatched(ctx, watch)
	peak := o.Memory
	if len(r.events) == 0 { // it has only loaded the script
		peak = 0
	}
	r.pool.monitor.leave(watch, version, peak)
	return o, err
}

func (r *run) doWatched(ctx context.Context, watch *watched) (Outcome, error) {
	r.started = time.Now()
	r.out.limit = r.pool.opt.MaxOutput
	var cancel context.CancelFunc
	r.server.ctx, cancel = context.WithDeadline(ctx, r.started.Add(r.server.budget.Wall))
	defer cancel()
	var known bool
	r.cpu, known = r.p.cpu()
	if !known {
		return Outcome{}, r.stale()
	}
	programs := &r.server.programs
	programs.launcher, programs.left = r.pool.launcher.Load(), r.left
	programs.changed = r.pool.monitor.endRest
	r.server.work = r.server.newWorkFolder(programs.launcher.Policy.Scratch)
	watch.programs, watch.workMemory = programs, r.server.work.memory
	watch.started, watch.polled = r.started, r.started
	watch.cpu, watch.polledCPU = r.cpu, r.cpu
	r.pool.monitor.add(watch)
	stop := context.AfterFunc(ctx, func() { watch.kill(context.Canceled) })
	fresh := r.p.version == ""
	r.p.thaw(&r.out)
	done, err := r.exchange()
	r.p.freeze()
	stop()
	peak := r.pool.monitor.remove(watch)
	r.server.close()

	used, ran := r.server.used(), programs.usage()
	o := Outcome{CPU: ran.CPU, Read: used.Read, Written: used.Write, Ops: used.Ops}
	peak = max(peak, ran.Peak)
	if err == nil && r.p.reason() == nil {
		cpu, _ := r.p.cpu()
		o.CPU, o.Memory = o.CPU+cpu-r.cpu, max(peak, r.p.memory())
		o.Result, o.Reason, o.Permanent, o.RetryAfter = done.result, done.reason, done.advice.Never, done.advice.After
		if o.Result == Failed && programs.failed && !namesServer(o.Reason, r.prog.Spec.TCP) {
			o.Reason += programs.launcher.Policy.Advice(o.Reason, r.server.command)
		}
		if o.Failed() && r.prog.Spec.Compiled {
			o.Reason += adviseCompiled(o.Reason)
		}
		r.p.retire = done.leftover || done.result == Panicked || done.result == Broken
		r.finish(&o)
		r.pool.put(r.p)
		return o, nil
	}
	o.Memory = peak
	if !fresh && errors.Is(err, syscall.EPIPE) && used.Ops == 0 {
		return Outcome{}, r.stale()
	}
	if err := r.terminate(&o, err); err != nil {
		if ctx.Err() != nil {
			err = ctx.Err()
		}
		r.finish(&o)
		return o, err
	}
	r.finish(&o)
	return o, nil
}

// left returns what the worker has left of the budget. A program gets some memory in any case: if
// there is none, the monitor is about to end the invocation.
func (r *run) left() command.Limits {
	cpu, _ := r.p.cpu()
	memory := r.server.budget.Memory - r.p.memory() - r.server.work.memory()
	return command.Limits{CPU: r.server.budget.CPU - (cpu - r.cpu), Memory: max(1<<20, memory), Wall: r.server.budget.Wall}
}

func (r *run) stale() error {
	r.p.kill(errStale)
	r.p.wait()
	r.pool.remove(r.p)
	return errStale
}

// finish fills in the fields that every outcome has.
func (r *run) finish(o *Outcome) {
	o.Wall = time.Since(r.started)
	o.Permanent = o.Permanent || o.Budget.isRepeatable()
	o.Output, o.Truncated = strings.ToValidUTF8(string(r.out.text), "�"), r.out.cut
	if r.out.cut {
		o.Output += cutNote
	}
	r.server.notes.apply(o)
}

// exchange loads the script if necessary, starts the handler and serves its calls until it is done.
func (r *run) exchange() (completion, error) {
	if r.p.version == "" {
		if err := r.p.load(r.prog, r.server.budget.Memory); err != nil {
			return completion{}, err
		}
		reason, err := r.awaitLoaded()
		if err != nil {
			return completion{}, err
		}
		if reason != "" {
			return completion{result: Broken, reason: reason}, nil
		}
		r.p.version = r.prog.Spec.Version
	}
	if len(r.events) == 0 {
		return completion{result: Succeeded}, nil
	}
	c := r.p.conn
	c.Begin(protocol.KindInvoke)
	c.PutUint(uint64(len(r.events)))
	for i := range r.events {
		c.PutEvent(&r.events[i])
	}
	c.PutString(r.prog.Spec.Name)
	c.PutString(r.key)
	c.PutInt(int64(r.attempt))
	c.PutTime(r.started)
	c.PutBudget(&r.server.budget)
	if err := c.Send(); err != nil {
		return completion{}, err
	}
	for {
		k, payload, err := c.Read()
		if err != nil {
			return completion{}, err
		}
		switch k {
		case protocol.KindCall:
			err = r.server.serve(payload)
		case protocol.KindOutput:
			err = r.takeOutput(payload)
		case protocol.KindDone:
			return r.takeDone(payload)
		default:
			err = protocol.Violation("unexpected frame %d", k)
		}
		if err != nil {
			return completion{}, err
		}
	}
}

// awaitLoaded returns why the script could not be loaded, or "".
func (r *run) awaitLoaded() (string, error) {
	for {
		k, payload, err := r.p.conn.Read()
		if err != nil {
			return "", err
		}
		switch k {
		case protocol.KindOutput: // from an init function
			if err := r.takeOutput(payload); err != nil {
				return "", err
			}
		case protocol.KindLoaded:
			d := protocol.Decoder{Rest: payload}
			reason := d.Text()
			return reason, d.End()
		default:
			return "", protocol.Violation("unexpected frame %d", k)
		}
	}
}

func (r *run) takeOutput(payload []byte) error {
	if r.p.pipes != nil { // another goroutine writes to r.out
		return protocol.Violation("output of a compiled function in a frame")
	}
	d := protocol.Decoder{Rest: payload}
	r.out.add(d.Bytes(protocol.MaxString))
	return d.End()
}

func (r *run) takeDone(payload []byte) (completion, error) {
	d := protocol.Decoder{Rest: payload}
	failed, panicked, leftover := d.Bool(), d.Bool(), d.Bool()
	a := completion{result: Succeeded, leftover: leftover}
	if failed {
		a.result, a.reason, a.advice = Failed, d.Text(), d.Advice()
	}
	if panicked {
		a.result = Panicked
		a.reason = strings.TrimPrefix(a.reason, "panic: ")
	}
	if err := d.End(); err != nil {
		return a, err
	}
	if panicked && !failed || failed && a.reason == "" {
		return a, protocol.Violation("inconsistent done frame")
	}
	// A worker that sends unsolicited data must not be reused.
	a.leftover = a.leftover || r.p.conn.Pending()
	return a, nil
}

// terminate kills a worker after err and determines why the invocation ended. It returns an error
// if the script is not at fault.
func (r *run) terminate(o *Outcome, err error) error {
	var over *budgetError
	switch {
	case errors.As(err, &over):
		r.p.kill(over)
	case errors.Is(err, protocol.ErrViolation):
		r.p.kill(err)
	}
	// If the worker is still alive, it is dying or has closed its socket.
	r.p.proc.Kill()
	state := r.p.wait()
	stderr := r.p.crashOutput()
	r.pool.remove(r.p)
	if state != nil {
		o.CPU += max(0, state.UserTime()+state.SystemTime()-r.cpu)
	}

	cause := r.p.reason()
	if start, ok := errors.AsType[*StartError](err); ok && cause == nil {
		return start
	}
	switch {
	case cause == ErrClosed || cause == context.Canceled:
		return cause
	case cause == errNoMemoryForAnother:
		return &StartError{cause}
	case cause == nil:
		cause = r.crash(state, stderr)
		if errors.As(cause, &over) { // an allocation failed, so the memory was never resident
			o.Memory = max(o.Memory, r.server.budget.Memory)
		}
		if r.p.pipes == nil { // otherwise the output has it already
			r.out.add([]byte(strings.TrimPrefix(stderr, "\n") + "\n"))
		}
	}

	o.Result, o.Reason = Crashed, cause.Error()
	if errors.As(cause, &over) {
		o.Result, o.Budget = Exceeded, over.resource
	} else if cause == errNoMemoryLeft {
		o.Result = Exceeded
	}
	return nil
}

// killedReason is the reason for a worker that was killed by something other than its node.
const killedReason = "the worker was killed, probably by the kernel because the machine ran out of memory"

// crash returns the cause of the death of a worker that the node did not kill.
func (r *run) crash(state *os.ProcessState, stderr string) error {
	memory := &budgetError{Memory, formatSize(r.server.budget.Memory)}
	switch {
	case strings.Contains(stderr, "out of memory") || strings.Contains(stderr, "cannot allocate memory") ||
		strings.Contains(stderr, "failed to create new OS thread") || strings.Contains(stderr, "stack exceeds") ||
		strings.Contains(stderr, "failed to allocate"): // the race detector's message
		return memory
	case strings.Contains(stderr, "SIGSEGV: ") && strings.Contains(stderr, "addr=0x0") && !strings.Contains(stderr, "panic: "):
		// The garbage collector used an allocation without checking that it succeeded. A script's
		// nil dereference would be a panic instead.
		return memory
	}
	if state != nil {
		if ws, ok := state.Sys().(syscall.WaitStatus); ok && ws.Signaled() && ws.Signal() == syscall.SIGSYS {
			return errors.New("the worker made a forbidden system call")
		} else if ok && ws.Signaled() && ws.Signal() == syscall.SIGKILL {
			return errors.New(killedReason)
		}
	}
	for line := range strings.Lines(stderr) {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "panic: ") || strings.HasPrefix(line, "fatal error: ") {
			return errors.New(protocol.Clip(line))
		}
	}
	return fmt.Errorf("the worker exited: %v", state)
}
