package deploy

import (
	"context"
	"slices"
	"sync"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
)

// The deployer writes a registration some time after it has read it: a script may take minutes to
// load. This file keeps it from undoing what a command has done in between.

// orders is what commands have done to registrations since the present scan began.
type orders struct {
	sync.Mutex // held while a registration is written
	disabled   map[string]bool
	removed    map[string]bool
}

func (o *orders) reset() {
	o.Lock()
	defer o.Unlock()
	o.disabled = make(map[string]bool)
	o.removed = make(map[string]bool)
}

// amendLocked brings an operation in line with the orders, and reports whether it still applies.
func (o *orders) amendLocked(op fs.Op) bool {
	var name string
	var disabled *bool
	switch op := op.(type) {
	case *fs.PutTrigger:
		name, disabled = op.Trigger.Name, &op.Trigger.Disabled
	case *fs.SetTrigger:
		name, disabled = op.Name, &op.Disabled
	case *fs.DropTrigger:
		return !o.removed[op.Name]
	default:
		return true
	}
	if ordered, ok := o.disabled[name]; ok {
		*disabled = ordered
	}
	return !o.removed[name]
}

func (d *Deployer) propose(ctx context.Context, ops ...fs.Op) error {
	return d.proposeAt(ctx, d.clock(), ops...)
}

// proposeAt commits operations of a scan. at becomes the time of deployment, in ns.
func (d *Deployer) proposeAt(ctx context.Context, at int64, ops ...fs.Op) error {
	d.orders.Lock()
	defer d.orders.Unlock()
	tx := &fs.Tx{Time: at}
	for _, op := range ops {
		if d.orders.amendLocked(op) {
			tx.Ops = append(tx.Ops, op)
		}
	}
	if len(tx.Ops) == 0 {
		return nil
	}
	_, err := d.c.Meta().Propose(ctx, tx, fs.Committed)
	return err
}

// SetDisabled disables or enables a function, also one that is being deployed.
func (d *Deployer) SetDisabled(ctx context.Context, name string, disabled bool) error {
	d.orders.Lock()
	defer d.orders.Unlock()
	list, err := d.c.Meta().Triggers(ctx)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(list, func(t fs.Trigger) bool { return t.Name == name })
	if i < 0 {
		return fs.Errorf("function", fs.KindNotFound, name, "no such function; see `wakefs function list`")
	}
	ops, err := registry.Switch(ctx, d.c.Meta(), &list[i], disabled, false)
	if err != nil {
		return err
	}
	if _, err := d.c.Meta().Propose(ctx, &fs.Tx{Time: d.clock(), Ops: ops}, fs.Committed); err != nil {
		return err
	}
	d.orders.disabled[name] = disabled
	return nil
}

// Unregister commits tx, which removes a function's files, together with the removal of its
// registration. m must not be the Deployer's own session, whose changes it does not see.
func (d *Deployer) Unregister(ctx context.Context, m fs.Meta, name string, tx *fs.Tx) error {
	ops, err := unregistration(ctx, m, name, "")
	if err != nil {
		return err
	}
	tx.Ops = append(ops, tx.Ops...)
	d.orders.Lock()
	defer d.orders.Unlock()
	if _, err := m.Propose(ctx, tx, fs.Committed); err != nil {
		return err
	}
	d.orders.removed[name] = true
	return nil
}

// LabelNote names the note with the label under which a function was applied. Unlike the function's
// lock file, it lasts as long as the registration.
func LabelNote(function string) string { return "apply/label/" + function }

// unregistration returns the operations that make the metadata forget a function.
func unregistration(ctx context.Context, m fs.Meta, name, heir string) ([]fs.Op, error) {
	ops := []fs.Op{&fs.DropTrigger{Name: name, Heir: heir}}
	for _, note := range []string{LabelNote(name), registry.ProblemsNote(name)} {
		old, err := m.Note(ctx, note)
		if err != nil {
			return nil, err
		}
		if len(old) > 0 {
			ops = append(ops, &fs.PutNote{Name: note, Old: old})
		}
	}
	return ops, nil
}
