package deploy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/client"
	"github.com/wakefs/wakefs/triggers/internal/calllog"
	"github.com/wakefs/wakefs/triggers/internal/passes"
	"github.com/wakefs/wakefs/triggers/internal/registry"
	"github.com/wakefs/wakefs/triggers/internal/run"
	"github.com/wakefs/wakefs/triggers/layout"
	"github.com/wakefs/wakefs/triggers/script"
)

// Dispatcher is what a Deployer needs of the dispatcher. dispatch.DeployerView implements it, and
// documents the methods.
type Dispatcher interface {
	Refresh(ctx context.Context) error
	Forget(trigger string)
	CancelPasses(ctx context.Context, trigger, over string) ([]passes.Progress, error)
	HandOverPasses(ctx context.Context, from, to string) error

	FollowSaves(rescan func())
	BeginSave(name string)
	SavesDecided(decided map[string][]fs.Pre)
	ScanFailed(ctx context.Context)

	Accounts() registry.Accounts
	Grants() []string
	LoadBuild(ctx context.Context, prog *script.Program) (*script.Program, error)
}

// A Deployer makes the scripts in Dir live as they are saved. If it refuses a script, the previous
// version stays live, and the reason appears in the trigger's status and the log.
type Deployer struct {
	// Upgraded reports whether the metadata has format 5, so that every node can load every script.
	// If it is nil, that is assumed. Set it before Run.
	Upgraded func() bool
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

// scan deploys the scripts that differ from the last scan. Unless quiet is set and the folder is as
// it was then, it defers some changes and returns done = false.
func (d *Deployer) scan(ctx context.Context, quiet bool) (done bool, err error) {
	d.orders.reset()
	registered, err := d.c.Meta().Triggers(ctx)
	if err != nil {
		return false, err
	}
	if err := d.resumeCatchUps(ctx, registered); err != nil {
		return false, err
	}
	if err := d.dispatcher.Accounts().Refresh(ctx); err != nil {
		return false, err
	}
	changed, err := d.upgrade(ctx, registered)
	if err != nil {
		return false, err
	}
	byName := make(map[string]*fs.Trigger, len(registered))
	for i := range registered {
		byName[registered[i].Name] = &registered[i]
	}
	here, err := d.list(ctx)
	if err != nil {
		return false, err
	}
	// A change may have begun since the debounce time ended. Acting on half of it could make a
	// mixture of two versions live.
	quiet = quiet && here.fingerprint() == d.listing.fingerprint()
	halves := d.listing.halves
	d.listing = here
	for name, f := range d.listing.duplicates { // the script that has a name keeps it
		if t := byName[name]; t != nil && t.Source == f[0].attr.Ino {
			d.listing.duplicates[name], d.listing.scripts[name] = d.listing.scripts[name], f
		}
	}
	done = quiet
	rights := make(map[string]Rights, len(d.listing.scripts))
	decided := make(map[string][]fs.Pre, len(d.listing.scripts))
	for i := range registered {
		// Unless it is listed, an editor may be replacing it.
		if !quiet && registry.HasScript(&registered[i]) {
			decided[registered[i].Name] = nil
		}
	}
	for name, f := range d.listing.scripts {
		decided[name] = d.listing.saveOf(f)
		r, err := d.rightsOf(ctx, f)
		if fs.KindOf(err) == fs.KindNotFound { // removed concurrently; another scan follows
			continue
		}
		if err != nil {
			return false, err
		}
		was := byName[name]
		if reservedAgainst(was, &r) {
			d.listing.reserved[name] = f
			continue
		}
		rights[name] = r
		regrouped, err := d.followAccount(ctx, was, &r)
		if err != nil {
			return false, err
		}
		changed = changed || regrouped
		stored, err := d.buildsFingerprint(ctx, name, f)
		if err != nil {
			return false, err
		}
		saved := f.fingerprint() + r.fingerprint()
		// Without a registration, the function was removed, and an undo has brought its files back.
		if d.seen[name] == saved+stored && was != nil {
			continue
		}
		if was != nil && registry.IsRegisteredWatch(was) { // the script would get the watch's events
			err := fmt.Errorf("%s is the name of a watch: give the script another name", name)
			if err := d.markAll(ctx, f, err); err != nil {
				return false, err
			}
			continue
		}

		half, err := d.findHalfCopy(ctx, f, halves[name])
		if err != nil {
			return false, err
		}
		d.listing.halves[name] = half
		if time.Now().Before(half.due) {
			decided[name] = nil
			done = false
			continue
		}

		disabled := was != nil && was.Disabled
		if was == nil || was.Version == "" {
			was = cmp.Or(d.renamed(registered, f, &r), was)
		}
		if was != nil && was.Name != name {
			if err := d.finishRenameTo(ctx, registered, was); err != nil {
				return false, err
			}
		}
		did, later, err := d.deploy(ctx, name, f, &r, was, disabled, quiet)
		if err != nil {
			return false, err
		}
		if stored, err = d.buildsFingerprint(ctx, name, f); err != nil { // it may have stored one
			return false, err
		}
		if !later && half.refused == nil {
			d.seen[name] = saved + stored
		} else if !quiet {
			decided[name] = nil
		}
		changed = changed || did
	}
	if !quiet {
		for _, name := range registry.Renaming(registered) {
			decided[name] = nil
		}
	}
	if quiet {
		missing, swept, err := d.sweep(ctx, registered)
		if err != nil {
			return false, err
		}
		changed = changed || swept
		exists := func(name string) bool {
			return d.listing.scripts[name] != nil || d.listing.kept[name] || slices.Contains(missing, name)
		}
		if err := d.builds().Sweep(ctx, exists); err != nil {
			return false, err
		}
		for name, f := range d.listing.reserved {
			if err := d.refuseName(ctx, name, f, errReserved(byName[name])); err != nil {
				return false, err
			}
		}
		for name, f := range d.listing.duplicates {
			taken := fmt.Errorf("%s already defines the function %s: give this script another name",
				d.listing.scripts[name][0].path, name)
			if err := d.refuseName(ctx, name, f, taken); err != nil {
				return false, err
			}
		}
	}
	if changed {
		registered, err = d.c.Meta().Triggers(ctx)
		err = errors.Join(err, d.dispatcher.Refresh(ctx))
	}
	d.dispatcher.SavesDecided(decided)
	d.judged.Store(newJudgement(rights, registered))
	return done, err
}

// refuseName tells a script why it cannot have its name. The function of that name stays as it is.
func (d *Deployer) refuseName(ctx context.Context, name string, f sources, refused error) error {
	marked, err := d.mark(ctx, &f[0].attr, refused)
	if marked && err == nil {
		d.record(calllog.Entry{Trigger: name, Path: f[0].path, Result: calllog.ResultRefused, Error: refused.Error()})
	}
	return err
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
	d.record(calllog.Entry{Trigger: t.Name, Result: calllog.ResultRemoved})
	return nil
}

// deploy makes a script live or records why it is refused, and reports whether a registration
// changed. Unless quiet is set, it defers a refusal and sets later. old is the script's
// registration, if any, which has another name after a rename. disabled is the state of name.
func (d *Deployer) deploy(ctx context.Context, name string, f sources, r *Rights, old *fs.Trigger,
	disabled, quiet bool,
) (changed, later bool, err error) {
	if len(f) == 1 && f[0].attr.Size == 0 {
		return false, false, nil // an editor has truncated it; the content follows
	}
	kept, err := d.keepsRights(ctx, name, f, old, r)
	if kept || err != nil {
		return false, false, err
	}
	disabled = disabled || old != nil && old.Disabled
	var from *fs.Trigger // the former name, whose events the script inherits
	if old != nil && old.Name != name {
		if _, ok := d.listing.scripts[old.Name]; !ok {
			if !quiet {
				return false, true, nil // wait: the old name may get a new script
			}
			from = old
		}
		old = nil
	}
	if d.listing.functions[f[0].path].Several && !quiet {
		return false, true, nil // wait for the other files
	}
	var prog *script.Program
	main, owner := &f[0].attr, r.Cred()
	files, refused, err := d.read(f)
	if err != nil {
		if fs.KindOf(err) == fs.KindNotFound {
			return false, true, nil // removed concurrently; another scan follows
		}
		return false, false, err
	}
	if from != nil && refused == nil {
		held, err := d.holdForValues(ctx, from, name, f, files)
		if held || err != nil {
			return held, true, err
		}
	}
	if r.Refused != "" {
		refused = errors.New(r.Refused)
	}
	if refused == nil {
		prog, refused = script.Compile(name, files)
	}
	if refused == nil {
		if refused, err = d.keepBuild(ctx, f, prog.Spec, owner, old); err != nil {
			return false, false, err
		}
	}
	var t fs.Trigger
	var rolledBack *fs.PutTrigger
	if refused == nil {
		t = registry.TriggerOf(prog.Spec)
		t.Source, t.Owner, t.Deployed, t.Size = main.Ino, owner, d.clock(), int64(len(script.Pack(name, files)))
		t.Disabled = disabled
		restrict(&t)
		var same bool
		if same, refused, err = d.isLive(ctx, old, &t, f); err != nil {
			return false, false, err
		}
		if !same {
			refused, err = d.checkValuesKept(ctx, old, f, files)
			refused = cmp.Or(d.listing.halves[name].refused, refused)
			if refused == nil && err == nil {
				refused, err = d.Check(ctx, prog)
			}
			if refused == nil && err == nil {
				rolledBack, refused, err = d.inherit(ctx, from, &t, f, prog.Spec)
			}
			if err != nil {
				return false, false, err
			}
		} else if refused == nil && registry.IsMissing(old) {
			return true, false, d.resume(ctx, old, f)
		} else if refused == nil {
			return false, false, d.markAll(ctx, f, nil)
		}
	}
	if refused != nil && !quiet {
		return false, true, nil
	}
	refused = cmp.Or(d.listing.halves[name].refused, refused) // it explains any other refusal
	if err := d.markAll(ctx, f, refused); err != nil {
		return false, false, err
	}
	if refused != nil {
		if old == nil {
			old = &fs.Trigger{Name: name, Disabled: disabled}
		}
		changed, err = d.refuse(ctx, old, f, r, refused)
		return changed, false, err
	}
	fresh := old == nil || old.Version == ""
	inherits := owner.UID != 0 && (fresh || old.Owner.UID != owner.UID)
	d.dispatcher.BeginSave(name)
	if inherits { // now, in case the node stops right after the registration
		if err := d.dropHidden(ctx, &t); err != nil {
			return false, false, err
		}
	}
	ops := []fs.Op{&fs.PutTrigger{Trigger: t, Source: script.Pack(name, files)}}
	if rolledBack != nil {
		t = rolledBack.Trigger
		ops = append(ops, rolledBack)
	}
	renamed := from != nil && from.Version != ""
	if renamed {
		ended := *from
		ended.On, ended.Every, ended.Refused = nil, "", "it is "+name+" now"
		ops = append(ops, &fs.PutTrigger{Trigger: ended})
	}

	owed := debt{saved: f.saved()}
	if !fresh {
		owed.before = old.On
	}
	catchesUp := !renamed && !slices.EqualFunc(t.On, owed.before, registry.SameMatch)
	if catchesUp {
		note, err := d.noteDebt(ctx, name, &owed)
		if err != nil {
			return false, false, err
		}
		ops = append(ops, note)
	}

	var notice string
	if catchesUp && !fresh {
		if notice, err = d.unselectedNotice(ctx, &t); err != nil {
			return false, false, err
		}
	}

	t.Deployed = d.clock() // it may have taken minutes to load
	if err := d.propose(ctx, ops...); err != nil {
		return false, false, err
	}
	if inherits && !fresh { // again, for events queued in between
		if err := d.dropHidden(ctx, &t); err != nil {
			return true, false, err
		}
	}
	if renamed {
		from.On, from.Every = nil, "" // match the new registration
	}
	d.record(calllog.OwnedBy(&owner, calllog.Entry{
		Trigger: name, Version: t.Version, Path: f[0].path, Result: calllog.ResultDeployed, Output: notice,
	}))

	used := d.recent.begin(name)
	if catchesUp {
		err = d.catchUp(ctx, &t, &owed, used, d.listing.saveOf(f))
	}
	return true, false, err
}

// refuse records in t why the script f is not live, and reports whether that changed t.
func (d *Deployer) refuse(ctx context.Context, t *fs.Trigger, f sources, r *Rights, refused error) (bool, error) {
	next := *t
	next.Refused = registry.WithRefusal(t, refused)
	if t.Version == "" || r.UID == t.Owner.UID { // commands must find a script that was replaced
		next.Source = f[0].attr.Ino
	}
	if next.Refused != t.Refused {
		d.record(calllog.OwnedBy(new(r.Cred()), calllog.Entry{
			Trigger: t.Name, Path: f[0].path, Result: calllog.ResultRefused, Error: refused.Error(),
		}))
	}
	switch {
	case next.Refused == t.Refused && next.Source == t.Source:
		return false, nil
	case t.Version != "" && next.Source != t.Source:
		return true, d.proposeAt(ctx, t.Deployed, &fs.PutTrigger{Trigger: next})
	}
	return true, d.propose(ctx, &fs.SetTrigger{Name: t.Name, Source: next.Source, Disabled: t.Disabled, Refused: next.Refused})
}

// Check loads a script in a worker, which then stays warm for the first event. refused says why the
// script cannot go live.
func (d *Deployer) Check(ctx context.Context, prog *script.Program) (refused, err error) {
	if refused := d.checkFormat(prog.Spec); refused != nil {
		return refused, nil
	}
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
		return errors.New(out.Reason + run.BudgetAdvice(out.Reason, prog.Spec, nil)), nil
	}
	return nil, nil
}

// checkFormat returns an error if a script needs an upgrade of the metadata.
func (d *Deployer) checkFormat(s *script.Spec) error {
	if what := s.NeedsUpgrade(); what != "" && d.Upgraded != nil && !d.Upgraded() {
		return fmt.Errorf("nodes of earlier releases cannot load a function with %s; "+
			"install this release on all nodes, run `wakefs upgrade`, and save the script again", what)
	}
	return nil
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

func (d *Deployer) record(e calllog.Entry) {
	e.Time = time.Unix(0, d.clock())
	calllog.AddOrWarn(d.output, e, d.log)
	if e.Error != "" {
		d.log.Warn("trigger "+e.Result, "trigger", e.Trigger, "reason", e.Error)
	} else {
		d.log.Info("trigger "+e.Result, "trigger", e.Trigger)
	}
}
