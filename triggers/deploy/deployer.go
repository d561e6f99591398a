package deploy

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/fs/funcapi"
	"github.com/wakefs/wakefs/triggers/calllog"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/layout"
	"github.com/wakefs/wakefs/triggers/run"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/worker"
)

// Dispatcher is what a Deployer needs of the dispatcher. dispatch.DeployerView implements it, and
// documents the methods.
type Dispatcher interface {
	Refresh(ctx context.Context) error
	Forget(trigger string)
	CancelPasses(ctx context.Context, trigger, over string) ([]funcapi.PassProgress, error)
	HandOverPasses(ctx context.Context, from, to string) error

	FollowSaves(rescan func())
	BeginSave(name string)
	SavesDecided(decided map[string][]fs.Pre)
	ScanFailed(ctx context.Context)

	Accounts() registry.Accounts
	Grants() worker.Grants
	LoadBuild(ctx context.Context, prog *script.Program) (*script.Program, error)
}

// A Deployer makes the scripts in Dir live as they are saved. If it refuses a script, the previous
// version stays live, and the reason appears in the trigger's status and the log.
type Deployer struct {
	// Drain, if set, returns when all acknowledged changes are in the change feed.
	Drain func(context.Context) error
	// Self is the node's user, who gets the folders of the stored builds.
	Self fs.Cred

	c          *client.Client // has its own session
	pool       run.Pool
	dispatcher Dispatcher
	output     *calllog.Log
	clock      func() int64
	log        *slog.Logger

	finder  layout.Finder
	listing *listing          // as of the last scan; like seen, owned by Run
	seen    map[string]string // fingerprints of the processed scripts, by trigger name
	judged  atomic.Pointer[judgement]
	ahead   versionSet // see CheckAhead
	orders  orders
	rescans rescans

	recent recentChanges // owned by Run
	idle   atomic.Uint64 // position up to which all changes are processed; 0 while busy
}

// NewDeployer returns a Deployer; call Run to start it. It test-loads scripts in pool, and notifies
// runs of every changed registration. From now on, runs lets events wait for saved scripts.
func NewDeployer(
	c *client.Client, pool run.Pool, runs Dispatcher, output *calllog.Log, clock func() int64, log *slog.Logger,
) *Deployer {
	d := &Deployer{
		c: c, pool: pool, dispatcher: runs, output: output, clock: clock, log: log,
		finder: layout.Finder{Version: contentVersion}, listing: newListing(new(scriptTree)), seen: make(map[string]string),
	}
	d.judged.Store(&judgement{})
	d.orders.reset()
	d.dispatcher.FollowSaves(func() { d.rescans.next().request() })
	return d
}

// Run deploys saved scripts until ctx is canceled. A single file that compiles goes live at once.
// Functions of several files, refusals and absences are debounced until the folder is quiet,
// because editors and cp write in several steps.
func (d *Deployer) Run(ctx context.Context) error {
	_, at, err := d.c.Meta().Changes(ctx, 0) // the first scan covers everything earlier
	d.recent = recentChanges{since: at, partial: true}
	for quiet := true; ctx.Err() == nil; {
		done, before := true, at
		if err == nil {
			end := d.rescans.begin()
			done, err = d.scan(ctx, quiet)
			end(err)
		}
		if err != nil && ctx.Err() == nil {
			d.log.Warn("cannot read the scripts; retrying", "dir", Dir, "err", err)
			d.dispatcher.ScanFailed(ctx)
			_ = fs.Sleep(ctx, time.Second)
		}
		done = done && err == nil
		if done {
			d.recent = recentChanges{since: before}
		}
		at, quiet, err = d.await(ctx, at, done)
	}
	return nil
}

// await waits until a script may have changed, or FollowAccounts asks for a scan. If the last scan
// was not done, it also returns, with quiet set, when nothing has changed for the debounce time.
func (d *Deployer) await(ctx context.Context, at uint64, done bool) (next uint64, quiet bool, err error) {
	moment, interrupt := context.WithCancel(ctx)
	defer interrupt()
	requested := d.rescans.next().requested
	defer context.AfterFunc(requested, interrupt)()
	if !done {
		var cancel context.CancelFunc
		moment, cancel = context.WithTimeout(moment, debounce)
		defer cancel()
	}
	for {
		if done {
			d.idle.Store(at)
		}
		changes, next, err := d.c.Meta().Changes(moment, at)
		if requested.Err() != nil {
			d.idle.Store(0)
			return at, false, nil
		}
		if err != nil {
			if ctx.Err() == nil && moment.Err() != nil {
				return at, true, nil
			}
			return at, false, err
		}
		at = next
		d.recent.scanned += len(changes)
		for _, ch := range changes {
			if d.concerns(&ch) {
				d.idle.Store(0)
				return at, false, nil
			}
			d.c.Changed(ch)
		}
		if done {
			d.recent = recentChanges{since: at} // or the feed would no longer reach back to it
		}
		_ = fs.Sleep(moment, feedPause)
	}
}

// feedPause limits how often unrelated changes wake the deployer.
const feedPause = 5 * time.Millisecond

// Settled waits until all scripts saved before the call are live or refused.
func (d *Deployer) Settled(ctx context.Context) error {
	if d.Drain != nil {
		_ = d.Drain(ctx) // it fails if ctx has ended, or the term, and the deployer with it
	}
	target := uint64(0) // the end of the feed at the call
	for ctx.Err() == nil {
		at := d.idle.Load()
		if at != 0 && target == 0 {
			soon, cancel := context.WithTimeout(ctx, time.Millisecond)
			_, next, err := d.c.Meta().Changes(soon, at)
			cancel()
			if fs.KindOf(err) == fs.KindTimeout && ctx.Err() == nil {
				return nil // no changes since: the feed returns those that it has before it waits
			}
			if err != nil {
				return err
			}
			target = next
		}
		if at != 0 && at >= target {
			return nil
		}
		_ = fs.Sleep(ctx, time.Millisecond)
	}
	return ctx.Err()
}

func (d *Deployer) concerns(ch *fs.Change) bool {
	everything := ch.Ino == 0 && ch.Parent == 0
	scriptDir := ch.Parent == fs.RootIno && ch.Name == Dir[1:]
	listed := d.listing.tree.used[ch.Parent] || d.listing.tree.used[ch.Ino] || d.listing.files[ch.Ino] ||
		d.listing.files[ch.Parent]
	return everything || scriptDir || listed
}

// remove unregisters a function. Its successor, if it has one, inherits what it has.
func (d *Deployer) remove(ctx context.Context, t *fs.Trigger, successor string) (err error) {
	var first []fs.Op
	if successor != "" {
		if first, err = d.handOver(ctx, t, successor); err != nil {
			return err
		}
	}
	if _, err := d.dispatcher.CancelPasses(ctx, t.Name, ""); err != nil {
		return err
	}
	if _, err := registry.DropWaiting(ctx, d.c.Meta(), t.Name, d.clock); err != nil {
		return err
	}
	ops, err := unregistration(ctx, d.c.Meta(), t.Name, successor)
	if err != nil {
		return err
	}
	if err := d.propose(ctx, append(first, ops...)...); err != nil {
		return err
	}
	delete(d.seen, t.Name)
	d.record(funcapi.Entry{Trigger: t.Name, Result: funcapi.ResultRemoved})
	return nil
}

// Check loads a script in a worker, which then stays warm for the first event. refused says why the
// script cannot go live.
func (d *Deployer) Check(ctx context.Context, prog *script.Program) (refused, err error) {
	if d.ahead.take(prog.Spec.Version) {
		return nil, nil
	}
	if n := run.GrantsOfSpec("", prog.Spec); prog.Spec.Compiled && !n.MetBy(d.dispatcher.Grants()) {
		return nil, nil // this node must not run it
	}

	prog, err = d.dispatcher.LoadBuild(ctx, prog)
	if failed, ok := err.(*run.FunctionError); ok {
		return errors.New(failed.Msg), nil
	}
	if err != nil {
		return nil, err
	}
	out, err := d.pool.Load(ctx, prog)
	if err != nil {
		return nil, err
	}
	if out.Failed() {
		return errors.New(out.Reason + run.BudgetAdvice(out.Budget, prog.Spec, nil)), nil
	}
	return nil, nil
}

// read returns a script's files by name, or the reason for refusing them before they are compiled.
func (d *Deployer) read(f sources) (files map[string]string, refused, err error) {
	fn := d.listing.functions[f[0].path]
	if fn.Err != nil {
		return nil, fn.Err, nil
	}
	files, err = fn.Read(d.listing.tree)
	if errors.Is(err, layout.ErrTooLarge) || errors.As(err, new(*layout.ConflictError)) {
		return nil, err, nil
	}
	return files, nil, err
}

// RefusedAttr is the extended attribute that holds the reason why a script was refused.
const RefusedAttr = "user.wakefs.refused"

// markAll calls mark for each file of a function.
func (d *Deployer) markAll(ctx context.Context, f sources, refused error) error {
	for i := range f {
		if _, err := d.mark(ctx, &f[i].attr, refused); err != nil {
			return err
		}
	}
	return nil
}

// mark sets or clears a file's RefusedAttr, and reports whether that changed it.
func (d *Deployer) mark(ctx context.Context, a *fs.Attr, refused error) (bool, error) {
	if refused == nil && !a.HasXattr {
		return false, nil
	}
	had, err := d.c.Meta().GetXattr(ctx, a.Ino, RefusedAttr)
	switch {
	case err != nil && fs.KindOf(err) != fs.KindNoAttr:
		return false, err
	case refused == nil && err != nil, refused != nil && err == nil && string(had) == refused.Error():
		return false, nil
	}
	op := &fs.SetXattr{Ino: a.Ino, Name: RefusedAttr}
	if refused != nil {
		op.Value = []byte(refused.Error())
	} else {
		op.Flags = fs.XattrRemove
	}
	return true, d.c.SetXattr(ctx, &fs.Cred{}, op)
}

func (d *Deployer) record(e funcapi.Entry) {
	e.Time = time.Unix(0, d.clock())
	d.output.AddOrWarn(e, d.log)
	if e.Error != "" {
		d.log.Warn("trigger "+e.Result, "trigger", e.Trigger, "reason", e.Error)
	} else {
		d.log.Info("trigger "+e.Result, "trigger", e.Trigger)
	}
}
