package deploy

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/run/host"
	"github.com/wakefs/wakefs/triggers/script"
)

// This file moves the state folder of a renamed function.

// stateFollowsName reports whether a script has another state folder under its new name.
func stateFollowsName(spec *script.Spec, from, to string) bool {
	uses := func(name string) bool {
		return slices.ContainsFunc(spec.Params, func(p funcapi.Param) bool {
			return p.Kind == "folder" && script.Within(p.Value, host.StateOf(name))
		})
	}
	return uses(to) && !uses(from)
}

// moveOfState returns the rename of a function's state folder, or nil if it has none whose path
// follows its name. spec is that of the new name.
func (d *Deployer) moveOfState(ctx context.Context, from *fs.Trigger, to string, spec *script.Spec) (*fs.Rename, error) {
	if !stateFollowsName(spec, from.Name, to) {
		return nil, nil
	}

	root, err := d.c.Meta().Lookup(ctx, fs.RootIno, path.Base(path.Dir(host.StateOf(to))))
	if err != nil || !root.IsDir() {
		return nil, registry.IgnoreGone(err)
	}
	state, err := d.c.Meta().Lookup(ctx, root.Ino, from.Name)
	if err != nil || !state.IsDir() || state.UID != from.Owner.UID {
		return nil, registry.IgnoreGone(err)
	}
	return &fs.Rename{Parent: root.Ino, Name: from.Name, NewParent: root.Ino, NewName: to}, nil
}

// followState queues the events for files in a function's state anew, at their present paths.
func (d *Deployer) followState(ctx context.Context, from, to string) error {
	var ops []fs.Op
	err := registry.EachWaiting(ctx, d.c.Meta(), to, 0, func(inv *fs.Invocation) {
		e := inv.Event
		for _, p := range []*string{&e.Path, &e.OldPath} {
			if *p != "" && script.Within(*p, host.StateOf(from)) {
				*p = host.StateOf(to) + strings.TrimPrefix(*p, host.StateOf(from))
			}
		}
		if e.Path != inv.Event.Path && e.Type != fs.EventFolder {
			ops = append(ops, &fs.Requeue{IDs: []fs.InvocationID{inv.ID}, Drop: true}, &fs.Enqueue{Trigger: to, Event: e})
		}
	})

	defer d.dispatcher.Forget(to)
	for part := range slices.Chunk(ops, 2*registry.DropAtOnce) {
		err = cmp.Or(err, d.propose(ctx, part...))
	}
	return err
}

// moveState is the step of handOver for the state folder.
func (d *Deployer) moveState(ctx context.Context, from, to *fs.Trigger) error {
	src, err := d.c.Meta().TriggerSource(ctx, to.Name, to.Version)
	if err != nil {
		return err
	}
	prog, err := script.Load(to.Name, src)
	if err != nil { // it runs no call, and the dispatcher says so
		return nil
	}
	move, err := d.moveOfState(ctx, from, to.Name, prog.Spec)
	if move != nil {
		err = d.renameState(ctx, from, to, move)
	}
	if err != nil || !stateFollowsName(prog.Spec, from.Name, to.Name) {
		return err
	}
	return d.followState(ctx, from.Name, to.Name)
}

// renameState applies the result of moveOfState, or disables the function.
func (d *Deployer) renameState(ctx context.Context, from, to *fs.Trigger, move *fs.Rename) error {
	e := funcapi.Entry{Reader: &to.Owner, Trigger: to.Name, Version: to.Version, Result: funcapi.ResultDeployed}
	e.Output = fmt.Sprintf("wakefs: its state has moved from %s to %s\n", host.StateOf(from.Name), host.StateOf(to.Name))
	switch err := d.propose(ctx, move); fs.KindOf(err) {
	case fs.KindExists, fs.KindNotEmpty, fs.KindNotDir, fs.KindCrossDevice, fs.KindPermission:
		e.Output = ""
		e.Error = fmt.Sprintf("it is disabled, because its state cannot move from %s to %s: %v; move it, and enable the function",
			host.StateOf(from.Name), host.StateOf(to.Name), err)
		to.Disabled = true
		if err := d.propose(ctx, &fs.SetTrigger{Name: to.Name, Source: to.Source, Disabled: true}); err != nil {
			return err
		}
	default:
		if err != nil {
			return err
		}
	}

	d.record(e)
	return nil
}
