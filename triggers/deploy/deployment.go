package deploy

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/script"
)

// A deployment takes one saved script to a registration, or to a refusal.
type deployment struct {
	name     string
	sources  sources
	rights   *Rights
	quiet    bool // see folderScan
	disabled bool
	// old is the script's registration, or nil. If that has a former name, the plan moves it to from.
	old *fs.Trigger

	// The plan sets the rest.
	from       *fs.Trigger // the former name, whose events the script inherits
	files      map[string]string
	prog       *script.Program
	next       fs.Trigger     // the new registration
	rolledBack *fs.PutTrigger // see inherit
	refused    error
}

// A deployAction is what the plan of a deployment asks for.
type deployAction uint8

const (
	actionNone     deployAction = iota
	actionDefer                 // a later scan decides
	actionHold                  // likewise, and holdForValues has refused the script until then
	actionUnmark                // it is live already, so no file may show a refusal
	actionResume                // it is live already, and its script was missing
	actionRefuse                // for deployment.refused
	actionRegister              // deployment.next goes live
)

// A deployResult is what a scan needs to know of a deployment.
type deployResult struct {
	changed  bool // a registration has changed
	deferred bool // the next scan must look at the script again
}

// deploy makes a script live, or records why it is refused.
func (d *Deployer) deploy(ctx context.Context, p *deployment) (deployResult, error) {
	action, err := d.planDeployment(ctx, p)
	if err != nil {
		return deployResult{}, err
	}

	switch action {
	case actionDefer:
		return deployResult{deferred: true}, nil
	case actionHold:
		return deployResult{changed: true, deferred: true}, nil
	case actionUnmark:
		return deployResult{}, d.markAll(ctx, p.sources, nil)
	case actionResume:
		return deployResult{changed: true}, d.resume(ctx, p.old, p.sources)
	case actionRefuse:
		return d.runRefusal(ctx, p)
	case actionRegister:
		owed, err := d.runRegistration(ctx, p)
		if err != nil {
			return deployResult{}, err
		}
		return deployResult{changed: true}, d.settleRegistration(ctx, p, owed)
	}
	return deployResult{}, nil
}

// planDeployment reads the script if it is ready for that, and returns what to do with it.
func (d *Deployer) planDeployment(ctx context.Context, p *deployment) (deployAction, error) {
	f := p.sources
	if len(f) == 1 && f[0].attr.Size == 0 {
		return actionNone, nil // an editor has truncated it; the content follows
	}
	if kept, err := d.keepsRights(ctx, p.name, f, p.old, p.rights); kept || err != nil {
		return actionNone, err
	}

	p.disabled = p.disabled || p.old != nil && p.old.Disabled
	if p.old != nil && p.old.Name != p.name {
		if _, hasScript := d.listing.scripts[p.old.Name]; !hasScript {
			p.from = p.old
		}
		p.old = nil
	}
	// The former name may yet get a new script, and the function further files.
	if !p.quiet && (p.from != nil || d.listing.functions[f[0].path].Several) {
		return actionDefer, nil
	}

	var err error
	if p.files, p.refused, err = d.read(f); err != nil {
		return actionDefer, registry.IgnoreGone(err) // if it is gone, another scan follows
	}
	if p.from != nil && p.refused == nil {
		if held, err := d.holdForValues(ctx, p.from, p.name, f, p.files); held || err != nil {
			return actionHold, err
		}
	}

	action, err := d.planVersion(ctx, p)
	if action == actionRefuse && !p.quiet {
		return actionDefer, err
	}
	return action, err
}

// planVersion compiles the script, and compares it with the live version.
func (d *Deployer) planVersion(ctx context.Context, p *deployment) (_ deployAction, err error) {
	if p.rights.Refused != "" {
		p.refused = errors.New(p.rights.Refused)
	}
	if p.refused != nil {
		return actionRefuse, nil
	}
	p.prog, p.refused = script.Compile(p.name, p.files)
	if p.refused != nil {
		return actionRefuse, nil
	}
	p.refused, err = d.keepBuild(ctx, p.sources, p.prog.Spec, p.rights.Cred(), p.old)
	if p.refused != nil || err != nil {
		return actionRefuse, err
	}

	t := &p.next
	*t = registry.TriggerOf(p.prog.Spec)
	t.Source, t.Owner, t.Disabled = p.sources[0].attr.Ino, p.rights.Cred(), p.disabled
	t.Deployed, t.Size = d.clock(), int64(len(script.Pack(p.name, p.files)))
	restrict(t)

	var isLive bool
	isLive, p.refused, err = d.isLive(ctx, p.old, t, p.sources)
	if !isLive && err == nil {
		p.refused, err = d.checkNewVersion(ctx, p)
	}

	switch {
	case p.refused != nil || err != nil:
		return actionRefuse, err
	case !isLive:
		return actionRegister, nil
	case registry.IsMissing(p.old):
		return actionResume, nil
	}
	return actionUnmark, nil
}

// checkNewVersion returns why a script that compiles cannot go live. If it can, this prepares its
// rename.
func (d *Deployer) checkNewVersion(ctx context.Context, p *deployment) (refused, err error) {
	refused, err = d.checkValuesKept(ctx, p.old, p.sources, p.files)
	refused = cmp.Or(d.listing.halves[p.name].refused, refused)
	if refused != nil || err != nil {
		return refused, err
	}
	if refused, err := d.Check(ctx, p.prog); refused != nil || err != nil {
		return refused, err
	}

	p.rolledBack, refused, err = d.inherit(ctx, p.from, &p.next, p.sources, p.prog.Spec)
	return refused, err
}

// runRefusal shows the refusal in the script's files, in its registration and in the log.
func (d *Deployer) runRefusal(ctx context.Context, p *deployment) (deployResult, error) {
	// Half a copy explains any other refusal.
	refused := cmp.Or(d.listing.halves[p.name].refused, p.refused)
	if err := d.markAll(ctx, p.sources, refused); err != nil {
		return deployResult{}, err
	}

	t := cmp.Or(p.old, &fs.Trigger{Name: p.name, Disabled: p.disabled})
	changed, err := d.refuse(ctx, t, p.sources, p.rights, refused)
	return deployResult{changed: changed}, err
}

// replacesVersion reports whether the function has a live version under this name.
func (p *deployment) replacesVersion() bool { return p.old != nil && p.old.Version != "" }

// renames reports whether the function has a live version under a former name.
func (p *deployment) renames() bool { return p.from != nil && p.from.Version != "" }

// changesUser reports whether events may be queued that the function's user must not see.
func (p *deployment) changesUser() bool {
	uid := p.rights.Cred().UID
	return uid != 0 && (!p.replacesVersion() || p.old.Owner.UID != uid)
}

// A catchUpPlan is what a new version owes to the files that have arrived since its save.
type catchUpPlan struct {
	debt   *debt  // nil if the rules select the same files as before
	notice string // for the log: the waiting events that the new rules do not select
}

// runRegistration proposes the Tx that makes the script live.
func (d *Deployer) runRegistration(ctx context.Context, p *deployment) (owed catchUpPlan, err error) {
	if err := d.markAll(ctx, p.sources, nil); err != nil {
		return owed, err
	}
	d.dispatcher.BeginSave(p.name)
	if p.changesUser() { // now, in case the node stops right after the registration
		if err := d.dropHidden(ctx, &p.next); err != nil {
			return owed, err
		}
	}

	ops := []fs.Op{&fs.PutTrigger{Trigger: p.next, Source: script.Pack(p.name, p.files)}}
	if p.rolledBack != nil {
		p.next = p.rolledBack.Trigger
		ops = append(ops, p.rolledBack)
	}
	if p.renames() {
		ended := *p.from
		ended.On, ended.Every, ended.Refused = nil, "", "it is "+p.name+" now"
		ops = append(ops, &fs.PutTrigger{Trigger: ended})
	}

	if owed, err = d.planCatchUp(ctx, p); err != nil {
		return owed, err
	}
	if owed.debt != nil {
		note, err := d.noteDebt(ctx, p.name, owed.debt)
		if err != nil {
			return owed, err
		}
		ops = append(ops, note)
	}

	p.next.Deployed = d.clock() // it may have taken minutes to load
	return owed, d.propose(ctx, ops...)
}

func (d *Deployer) planCatchUp(ctx context.Context, p *deployment) (owed catchUpPlan, err error) {
	var before []fs.Match
	if p.replacesVersion() {
		before = p.old.On
	}
	if p.renames() || slices.EqualFunc(p.next.On, before, registry.SameMatch) {
		return owed, nil
	}

	owed.debt = &debt{saved: p.sources.saved(), before: before}
	if p.replacesVersion() {
		owed.notice, err = d.unselectedNotice(ctx, &p.next)
	}
	return owed, err
}

// settleRegistration logs the new version, and brings its queue up to date.
func (d *Deployer) settleRegistration(ctx context.Context, p *deployment, owed catchUpPlan) error {
	if p.changesUser() && p.replacesVersion() { // again, for events queued in between
		if err := d.dropHidden(ctx, &p.next); err != nil {
			return err
		}
	}
	if p.renames() {
		p.from.On, p.from.Every = nil, "" // match the new registration
	}

	d.record(funcapi.Entry{
		Reader:  new(p.rights.Cred()),
		Trigger: p.name, Version: p.next.Version, Path: p.sources[0].path, Result: funcapi.ResultDeployed, Output: owed.notice,
	})

	used := d.recent.begin(p.name)
	if owed.debt == nil {
		return nil
	}
	return d.catchUp(ctx, &p.next, owed.debt, used, d.listing.saveOf(p.sources))
}

// refuse records in t why the script f is not live, and reports whether that changed t.
func (d *Deployer) refuse(ctx context.Context, t *fs.Trigger, f sources, r *Rights, refused error) (bool, error) {
	next := *t
	next.Refused = registry.WithRefusal(t, refused)
	if t.Version == "" || r.UID == t.Owner.UID { // commands must find a script that was replaced
		next.Source = f[0].attr.Ino
	}
	if next.Refused != t.Refused {
		d.record(funcapi.Entry{
			Reader:  new(r.Cred()),
			Trigger: t.Name, Path: f[0].path, Result: funcapi.ResultRefused, Error: refused.Error(),
		})
	}
	switch {
	case next.Refused == t.Refused && next.Source == t.Source:
		return false, nil
	case t.Version != "" && next.Source != t.Source:
		return true, d.proposeAt(ctx, t.Deployed, &fs.PutTrigger{Trigger: next})
	}
	return true, d.propose(ctx, &fs.SetTrigger{Name: t.Name, Source: next.Source, Disabled: t.Disabled, Refused: next.Refused})
}
