package run

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/script"
)

// Try runs a script once, for one event or a batch, and applies its changes to meta. It needs no
// node, but uses the same sandbox and the same kind of transaction.
func Try(ctx context.Context, meta fs.Meta, stripes *client.Stripes, pool Pool, clock func() int64,
	prog *script.Program, events ...fs.Event,
) (funcapi.Entry, error) {
	r := &Runner{o: &Options{Meta: meta, Stripes: stripes, Pool: pool, Clock: clock}, trial: true}
	SetDefaults(r.o)
	t := registry.Registration(prog)
	call := make([]fs.Invocation, len(events))
	for i, ev := range events {
		call[i] = fs.Invocation{Trigger: t.Name, Event: ev}
	}
	e := EntryOf(call, &t, clock())
	e.Batch, e.Latency = nil, 0 // there is no queue
	end := r.Attempt(ctx, &t, prog, call, &e, nil)
	err := end.Err
	ExplainBudget(err, prog.Spec, nil)
	e.Result = funcapi.ResultDone
	if err != nil {
		e.Result = funcapi.ResultFailed
		e.Error = err.Error()
	}
	if prog.Spec.Failures && end.Kind == EndFailed && end.Failure != nil && !end.Failure.Unfit {
		e.Output += r.tryFailure(ctx, &t, prog, call[0], e.Error)
	}
	return e, err
}

// tryFailure makes the call for the failure of a trial, and returns its lines for the log.
func (r *Runner) tryFailure(ctx context.Context, t *fs.Trigger, prog *script.Program, inv fs.Invocation, reason string) string {
	inv.Attempt, inv.StoredStage = 1, fs.StageGivenUp
	inv.Error = fs.StageGivenUp.ErrorPrefix() + reason

	var e funcapi.Entry
	if err := r.Attempt(ctx, t, prog, []fs.Invocation{inv}, &e, nil).Err; err != nil {
		e.Output += "wakefs: that call has failed too: " + err.Error() + "\n"
	}
	return "wakefs: after its last attempt, the function is called for the failure\n" + e.Output + e.RejectionText()
}
