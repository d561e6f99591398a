package run

import (
	"context"
	"fmt"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/funcapi/chain"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/run/egress"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/wake"
)

// prepare builds the host on which the function runs. The error is a *FailoverError or a
// *FunctionError, and the attempt then has no host.
func (a *attempt) prepare(ctx context.Context) (err error) {
	r := a.runner
	if a.prog, err = r.Runnable(ctx, a.prog); err != nil {
		return err
	}

	owner, err := registry.PresentOwner(ctx, r.o.Accounts, a.trigger.Owner)
	if err == nil && a.pass != nil {
		err = r.checkOwner(ctx, owner.UID)
	}
	if err != nil {
		return &FailoverError{Err: err}
	}
	a.trigger = new(*a.trigger)
	a.trigger.Owner = owner

	meta := r.o.Meta
	if r.Clustered.Load() {
		meta = clusterMeta{Meta: meta}
	}
	a.host = a.newHost(ctx, meta)
	a.openNetwork(meta)
	a.live = a.newLiveHost(ctx)
	return nil
}

// checkOwner returns an error if a user's functions are disabled. The dispatcher may not know yet.
func (r *Runner) checkOwner(ctx context.Context, uid uint32) error {
	if uid == 0 {
		return nil
	}
	bar, err := r.o.Accounts.Barred(ctx, uid)
	if bar != "" {
		return fmt.Errorf("the account of user %d is %s", uid, bar)
	}
	return err
}

// newHost returns the function's view of the files, limited to what its script declares.
func (a *attempt) newHost(ctx context.Context, meta fs.Meta) *host.Host {
	o, t, spec := a.runner.o, a.trigger, a.prog.Spec
	noting := client.NoteFullDisks(client.NoteOutages(client.InBackground(ctx), &a.waited), &a.fullDisks)

	h := host.New(noting, meta, o.Stripes, o.Clock, t, chain.Extend(chainOf(a.call), t.Name), a.call[0].ID)
	h.Writing = o.Writing
	h.Account = func(uid uint32) (*fs.Cred, error) {
		cred, _, err := o.Accounts.Identity(ctx, uid)
		if err != nil {
			a.waited.Store(true)
		}
		return cred, err
	}

	h.Confine(spec)
	h.Declare(spec)
	h.ServeFiles(a.prog.Files)
	h.AllowAppends(spec)
	h.SetEventFiles(filesOf(a.call))
	if a.pass != nil {
		h.Admit(a.call, a.pass)
		h.OfferState(spec)
	}
	return h
}

// openNetwork gives the host the servers and the secrets that the script declares.
func (a *attempt) openNetwork(meta fs.Meta) {
	r, h := a.runner, a.host
	mode := egress.Live
	if r.trial {
		mode = egress.Trial
	} else if a.dryRun {
		mode = egress.DryRun
	}

	h.Scope = egress.NewScope(r.o.HTTP, r.o.Secrets, a.prog.Spec, a.trigger.Owner.UID, a.call, mode)
	h.Scope.MaxSilence = time.Duration(a.trigger.Budget.Wall) / 2

	// A call sees the changes of this node's earlier calls before they are durable. If a crash took
	// one back after a request had acted on it, no function could keep track of what it has sent.
	// The changes of other sessions are committed before it sees them.
	h.Scope.Sync = func(ctx context.Context) error {
		err := meta.Sync(ctx)
		if err != nil && ctx.Err() == nil {
			a.waited.Store(true)
		}
		return err
	}
}

// newLiveHost adds to the host what a function can ask of its node.
func (a *attempt) newLiveHost(ctx context.Context) *LiveHost {
	r, h, t, spec := a.runner, a.host, a.trigger, a.prog.Spec
	redact := func(text string) string { return h.Redactor().Redact(text) }

	return &LiveHost{
		Host:        h,
		usageReader: r.usageReader(ctx, t, spec),
		rejections:  &rejections{call: a.call, redact: redact, reasons: map[int]string{}},
		ownProblems: r.ownProblems(ctx, t, redact, a.dryRun),
		spec:        spec,
		id:          a.call[0].ID,
		RunsAs:      t.Owner,
		failure:     FailureOf(spec, &a.call[0]),

		postponements: &postponements{call: a.call, isBatch: spec.Batch > 0, redact: redact},
		checkProgram: func(file string) error {
			if r.trial { // it runs as root, on the files of its user
				return nil
			}
			return CheckProgramFile(ctx, h.View(), t.Owner.UID, file)
		},
		attention: func() ([]wake.Problem, error) { return r.attention(ctx, spec, t.Owner.UID) },
	}
}
