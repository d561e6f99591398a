package dispatch

import (
	"context"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/sched"
	"github.com/wakefs/wakefs/triggers/run"
	"github.com/wakefs/wakefs/triggers/wake"
)

// A Meter counts calls. *usage.Meter implements it, and documents the methods.
type Meter interface {
	Want(ctx context.Context, meta fs.Meta, now int64, folders []string) error
	Wanted() bool
	Add(at string, u wake.Usage)
}

// wantUsage tells the nodes' meters which folders the functions ask about.
func (d *Dispatcher) wantUsage(ctx context.Context, functions map[string]run.NeededGrants) {
	if d.o.Meter == nil {
		return
	}

	var folders []string
	for _, f := range functions {
		if f.Usage != "" && d.o.MayReadUsage(f.Owner) {
			folders = append(folders, f.Usage)
		}
	}

	if err := d.o.Meter.Want(ctx, d.o.Meta, d.o.Clock(), folders); err != nil && ctx.Err() == nil && folders != nil {
		d.o.Log.Warn("cannot begin to count the usage that a function asks for; retrying", "err", err)
	}
}

// meter counts a call, with its repetitions. The events of a batch share its CPU time.
func (d *Dispatcher) meter(c *activeCall, used sched.Usage) {
	if used.Withheld || d.o.Meter == nil || !d.o.Meter.Wanted() {
		return
	}

	for i := range c.invocations {
		u := wake.Usage{Owner: c.trigger.Owner.UID, Service: wake.ServiceFunctions, CPU: used.CPU / time.Duration(len(c.invocations))}
		if i == 0 {
			u.Requests = 1
		}
		d.o.Meter.Add(c.invocations[i].Event.Path, u)
	}
}
