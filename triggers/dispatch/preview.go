package dispatch

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/run"
	"github.com/wakefs/wakefs/triggers/script"
)

// Preview calls a function for an event, discards its changes, and describes them in the entry. It
// uses another node if this one lacks the function's programs. It returns an error only if the
// function could not be called. A failure of the function is in the entry.
func (d *Dispatcher) Preview(ctx context.Context, t *fs.Trigger, ev fs.Event) (funcapi.Entry, error) {
	prog, err := d.local.Program(ctx, t)
	if err != nil {
		return funcapi.Entry{}, err
	}
	return d.preview(ctx, t, prog, nil, ev)
}

// PreviewDraft is like Preview for a script that is not saved. prog must be compiled from files.
func (d *Dispatcher) PreviewDraft(
	ctx context.Context, name string, files map[string]string, prog *script.Program, owner fs.Cred, ev fs.Event,
) (funcapi.Entry, error) {
	t := registry.Registration(prog)
	t.Owner = owner
	return d.preview(ctx, &t, prog, script.Pack(name, files), ev)
}

func (d *Dispatcher) preview(
	ctx context.Context, t *fs.Trigger, prog *script.Program, draft []byte, ev fs.Event,
) (funcapi.Entry, error) {
	budget, capped := d.Budget(t)
	t = new(*t)
	t.Budget = budget
	call := []fs.Invocation{{Trigger: t.Name, Event: ev}}
	e := run.EntryOf(call, t, d.o.Clock())
	e.Result = funcapi.ResultDone
	e.Latency = 0
	var err error
	if n, here := run.GrantsOf(t, prog.Spec), run.NodeGrants(&d.o.Options); n.MetBy(here) {
		err = d.local.Preview(ctx, t, prog, call, &e, len(draft) > 0).Err
	} else {
		err = d.previewElsewhere(ctx, t, &n, here, call, draft, &e)
	}
	run.ExplainBudget(err, prog.Spec, capped)
	if failed, ok := err.(*run.FunctionError); ok {
		e.Result = funcapi.ResultFailed
		e.Error = failed.Error()
		return e, nil
	}
	return e, err
}
