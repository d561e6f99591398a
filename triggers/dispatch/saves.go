package dispatch

import (
	"context"
	"maps"
	"slices"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/funcapi/wait"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/dispatch/internal/sched"
	"github.com/wakefs/wakefs/triggers/run"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/worker"
)

// A file that follows a save is handled by the saved version. The deployer tells the dispatcher
// which state of each script it has decided about, by making it live or refusing it. While the
// files differ from that state, the function's events wait.

// saveTable holds those decisions. Dispatcher.mu guards it. Without a deployer it is zero, and no
// event waits.
type saveTable struct {
	rescan   func()           // asks the deployer for a scan
	starting bool             // the deployer has not decided anything yet
	byName   map[string]*save // replaced as a whole
	round    int              // counts the replacements
}

// A save is the state of a function's files.
type save struct {
	files []fs.Pre // nil while a decision is under way
	// covers is the last invocation known to precede any further save. Dispatcher.mu guards it.
	covers fs.InvocationID
}

// A DeployerView is a Dispatcher with the methods that only the deployer may call.
type DeployerView struct{ *Dispatcher }

// Accounts returns Options.Accounts.
func (d DeployerView) Accounts() registry.Accounts { return d.o.Accounts }

// Grants returns what this node grants at present.
func (d DeployerView) Grants() worker.Grants { return run.NodeGrants(&d.o.Options) }

// LoadBuild returns a script as a Pool takes it.
func (d DeployerView) LoadBuild(ctx context.Context, prog *script.Program) (*script.Program, error) {
	return d.local.Runnable(ctx, prog)
}

// FollowSaves makes events wait for the decisions of a deployer.
func (d DeployerView) FollowSaves(rescan func()) {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.mu.saves.rescan = rescan
	d.mu.saves.starting = true
}

// BeginSave makes a function's events wait until the next call of SavesDecided.
func (d DeployerView) BeginSave(name string) {
	d.mu.Lock()
	defer d.mu.Unlock()

	next := map[string]*save{}
	maps.Copy(next, d.mu.saves.byName)
	next[name] = new(save)
	d.mu.saves.byName = next
}

// SavesDecided replaces the decisions. A function whose files are nil is still undecided, and one
// that is not named does not wait. The registrations must have been refreshed.
func (d DeployerView) SavesDecided(decided map[string][]fs.Pre) {
	d.mu.Lock()
	defer d.mu.Unlock()

	next := make(map[string]*save, len(decided))
	for name, files := range decided {
		next[name] = d.mu.saves.byName[name]
		if next[name] == nil || !slices.Equal(next[name].files, files) {
			next[name] = &save{files: files}
		}
	}
	d.mu.saves.byName = next
	d.mu.saves.starting = false
	d.mu.saves.round++

	d.mu.q.Resume(wait.Save)
	d.mu.cond.Broadcast()
}

// ScanFailed lets the live versions go on although the scripts cannot be read, except for those
// that have yet to catch up, or to take over from their former name.
func (d DeployerView) ScanFailed(ctx context.Context) {
	list, err := d.o.Meta.Triggers(ctx)
	if err != nil {
		return // no call could run either, and the scan is repeated
	}

	undecided := make(map[string][]fs.Pre)
	for _, name := range registry.Renaming(list) {
		undecided[name] = nil
	}
	for i := range list {
		if note, err := d.o.Meta.Note(ctx, registry.CatchUpNote(list[i].Name)); len(note) > 0 || err != nil {
			undecided[list[i].Name] = nil
		}
	}
	if d.Refresh(ctx) == nil {
		d.SavesDecided(undecided)
	}
}

// awaitsSave reports whether a call must go back to the queue, because its function has been saved
// or changed since the version for which it was picked.
func (d *Dispatcher) awaitsSave(c *activeCall) (bool, error) {
	name, last := c.trigger.Name, c.invocations[len(c.invocations)-1].ID

	d.mu.Lock()
	defer d.mu.Unlock()

	s, round := d.mu.saves.byName[name], d.mu.saves.round
	undecided := d.mu.saves.starting || s != nil && s.files == nil
	if !undecided && s != nil && s.covers < last {
		fetched := max(d.mu.cursor, last)
		d.mu.Unlock()
		unchanged, err := allHold(c.ctx, d.o.Meta, s.files)
		d.mu.Lock()
		if err != nil {
			return false, err
		}

		undecided = !unchanged
		if unchanged {
			s.covers = max(s.covers, fetched)
		} else {
			d.mu.saves.rescan() // the deployer does not see its own changes
		}
	}

	if undecided && round == d.mu.saves.round {
		w := sched.Wait{Reason: wait.Reason{Cause: wait.Save}}
		d.mu.q.Hold(name, w, d.now())
	}
	present := d.mu.triggers[name]
	return undecided || present.Version != c.trigger.Version || RuleOf(&present).Concurrency == 0, nil
}

// allHold reports whether preconditions hold at present.
func allHold(ctx context.Context, m fs.Meta, list []fs.Pre) (bool, error) {
	var a fs.Attr // of the last read; a file's dentry comes before its content
	for _, p := range list {
		var err error
		if p.Kind == fs.PreEntry {
			a, err = m.Lookup(ctx, p.Ino, p.Name)
		} else if a.Ino != p.Ino {
			a, err = m.GetAttr(ctx, p.Ino)
		}
		if registry.IgnoreGone(err) != nil {
			return false, err
		}

		sameEntry := p.Kind == fs.PreEntry && a.Ino == p.Child
		sameData := p.Kind == fs.PreData && a.DataVersion == p.Version
		sameVersion := p.Kind == fs.PreVersion && a.Version == p.Version
		if !sameEntry && !sameData && !sameVersion {
			return false, nil
		}
	}
	return true, nil
}
