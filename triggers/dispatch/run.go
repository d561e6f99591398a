package dispatch

import (
	"context"
	"errors"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/sched"
)

// run takes a picked call through the steps 4 to 8. It returns the invocations that go back to the
// queue, in their updated state.
func (d *Dispatcher) run(c *activeCall) (again []fs.Invocation, used sched.Usage) {
	withheld := sched.Usage{Withheld: true}
	saved, err := d.awaitsSave(c)
	if err != nil {
		return d.retryLater(c.invocations, wait.ForMetadata(err)), withheld
	}
	if saved {
		return dueNow(c.invocations), withheld
	}

	if others, stopped := d.loopStopped(c); stopped {
		return others, withheld
	}

	if again, waits := d.lacksSpace(c); waits {
		return again, withheld
	}

	prog, err := d.local.Program(c.ctx, &c.trigger)
	if err != nil {
		return d.awaitScript(c.ctx, c.invocations, &c.trigger, err), withheld
	}

	call, err := d.atPresentStep(c)
	if err == nil {
		call, err = d.beginPasses(c, call)
	}
	if err != nil {
		return d.retryLater(c.invocations, wait.ForMetadata(err)), withheld
	}

	a, again := d.admit(c, prog.Spec, call)
	if len(a.call) == 0 {
		return again, withheld
	}
	return d.execute(c, prog, a)
}

// awaitScript delays the events of a function whose live version cannot be loaded. If it does not
// compile, as can happen after an upgrade, they wait for a new version, like those of a disabled
// function.
func (d *Dispatcher) awaitScript(ctx context.Context, call []fs.Invocation, t *fs.Trigger, err error) []fs.Invocation {
	if ctx.Err() != nil {
		return call
	}
	if errs := (funcapi.ScriptErrors)(nil); errors.As(err, &errs) {
		if _, known := d.broken.LoadOrStore(t.Name+"@"+t.Version, true); !known {
			d.o.Log.Error("a function no longer compiles; its events wait until it is saved again", "trigger", t.Name,
				"err", err)
			err = d.Refresh(ctx)
		}
	}
	if err != nil {
		d.o.Log.Warn("cannot load a function; retrying", "trigger", t.Name, "err", err)
	}
	return d.retryLater(call, wait.Reason{Cause: wait.Script})
}

func (d *Dispatcher) record(e *funcapi.Entry) { d.o.Output.AddOrWarn(*e, d.o.Log) }

// bytesOf returns the total size of a call's files.
func bytesOf(call []fs.Invocation) (n int64) {
	for i := range call {
		if e := &call[i].Event; e.Type != fs.EventRemove {
			n += e.Size
		}
	}
	return n
}
