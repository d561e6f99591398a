package triggers

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/triggers/script"
)

// Registration returns the trigger that a compiled script's directives describe.
func Registration(prog *script.Program) fs.Trigger { return triggerOf(prog.Spec) }

// Try runs a script once, for one event or a batch, and applies its changes to meta. It needs no
// node, but uses the same sandbox and the same kind of transaction.
func Try(ctx context.Context, meta fs.Meta, stripes *client.Stripes, pool Pool, clock func() int64,
	prog *script.Program, events ...fs.Event,
) (Entry, error) {
	r := &Runner{o: Options{Meta: meta, Stripes: stripes, Pool: pool, Clock: clock}, trial: true}
	r.o.setDefaults()
	t := Registration(prog)
	call := make([]fs.Invocation, len(events))
	for i, ev := range events {
		call[i] = fs.Invocation{Trigger: t.Name, Event: ev}
	}
	e := entryOf(call, &t, clock())
	e.Batch, e.Latency = nil, 0 // there is no queue
	err := r.attempt(ctx, &t, prog, call, &e, false)
	e.Result = "done"
	if err != nil {
		e.Result, e.Error = "failed", err.Error()
	}
	return e, err
}
