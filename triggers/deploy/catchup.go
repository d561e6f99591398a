package deploy

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/deploy/registry"
	"github.com/wakefs/wakefs/triggers/dispatch/admit"
	"github.com/wakefs/wakefs/triggers/script"
)

// A function's rules apply to every file that arrives after its script was saved. Deployment takes
// a few milliseconds, in which another process may copy a whole folder. The deployer finds those
// files in the change feed. It queues the arrivals that the previous rules have missed, and drops
// those that only the previous rules wanted.

// recentChanges is the change feed since the scripts were last at rest. All functions that are
// deployed meanwhile share it, so that deploying many does not look up the saves of all for each.
type recentChanges struct {
	since   uint64 // its first position
	partial bool   // a save may lie before it; see missedsave.go
	changes []fs.Change
	scanned int            // how many of them the present scan has followed
	used    map[string]int // scanned at each function's last deployment
	scripts map[int]bool   // the changes that have turned out to be below Dir
}

// catchUp applies the rules of t to the arrivals between its save and its registration, and removes
// its catchUpNote. None of these arrivals is handled until the scan ends. from is the result of
// recentChanges.begin.
func (d *Deployer) catchUp(ctx context.Context, t *fs.Trigger, owed *debt, from int, saved []fs.Pre) error {
	if err := d.readChanges(ctx); err != nil {
		return err
	}

	var arrivals []fs.Event
	var err error
	if end, found := d.recent.endOfSave(from, saved); found || !d.recent.partial {
		arrivals, err = d.arrivalsFrom(ctx, end)
	} else {
		arrivals, err = d.search(ctx, t, owed)
	}
	if err != nil {
		return err
	}

	arrivals = slices.DeleteFunc(arrivals, func(e fs.Event) bool {
		return wantsArrival(t.On, e.Path) == wantsArrival(owed.before, e.Path)
	})
	return d.settleDebt(ctx, t, owed.encode(), arrivals)
}

// settleDebt queues those of the arrivals that t wants and lacks, and drops the others. It also
// removes the catchUpNote of t, whose content is note.
func (d *Deployer) settleDebt(ctx context.Context, t *fs.Trigger, note []byte, arrivals []fs.Event) error {
	ops := []fs.Op{&fs.PutNote{Name: registry.CatchUpNote(t.Name), Old: note}}
	if len(arrivals) == 0 {
		return d.propose(ctx, ops...)
	}

	queued, err := d.queuedArrivals(ctx, t.Name, arrivals)
	if err != nil {
		return err
	}
	for _, e := range arrivals {
		if !wantsArrival(t.On, e.Path) {
			ops = append(ops, &fs.Requeue{IDs: queued[e.Path], Drop: true})
		} else if len(queued[e.Path]) == 0 {
			ops = append(ops, &fs.Enqueue{Trigger: t.Name, Event: e})
		}
	}

	defer d.dispatcher.Forget(t.Name)
	return d.propose(ctx, ops...)
}

// unselectedNotice returns a line for the log if a version would not get some waiting events.
func (d *Deployer) unselectedNotice(ctx context.Context, t *fs.Trigger) (string, error) {
	n, err := registry.CountUnselected(ctx, d.c.Meta(), t)
	if n == 0 {
		return "", err
	}
	return fmt.Sprintf("wakefs: waiting events that are dropped, because no rule of this version selects their files: %d\n", n), err
}

func wantsArrival(rules []fs.Match, p string) bool {
	matches := func(glob string) bool { return doublestar.MatchUnvalidated(script.FilesOf(glob), p) }
	return slices.ContainsFunc(rules, func(m fs.Match) bool {
		return m.Events&fs.EventArrive != 0 && slices.ContainsFunc(m.Globs, matches) && !slices.ContainsFunc(m.Not, matches)
	})
}

// begin records a deployment, and returns how many changes the function's previous one has used.
func (r *recentChanges) begin(name string) (from int) {
	if r.used == nil {
		r.used = make(map[string]int)
		r.scripts = make(map[int]bool)
	}
	from = r.used[name]
	r.used[name] = r.scanned
	return from
}

// endOfSave returns the index of the change that has put the last of a function's files in place.
// Only the first change of each counts, since the next save may have begun.
func (r *recentChanges) endOfSave(from int, saved []fs.Pre) (end int, found bool) {
	unseen := make(map[fs.Change]bool, len(saved))
	for _, p := range saved {
		switch {
		case p.Kind == fs.PreData:
			unseen[fs.Change{Ino: p.Ino}] = true
		case p.Child != 0:
			unseen[fs.Change{Parent: p.Ino, Name: p.Name}] = true
		}
	}

	end = from
	for i := from; i < len(r.changes); i++ {
		item := fs.Change{Ino: r.changes[i].Ino, Parent: r.changes[i].Parent, Name: r.changes[i].Name}
		if unseen[item] {
			delete(unseen, item)
			end = i
			found = true
		}
	}
	return end, found
}

// readChanges brings d.recent up to date, from as far back as the change feed reaches. It starts
// at the beginning, because a read that finds only the deployer's own changes would wait.
func (d *Deployer) readChanges(ctx context.Context) error {
	if d.Drain != nil {
		if err := d.Drain(ctx); err != nil {
			return err
		}
	}
	_, end, err := d.c.Meta().Changes(ctx, 0)
	if err != nil {
		return err
	}

	d.recent.changes = d.recent.changes[:0]
	for at := d.recent.since; at < end; {
		// the rest may be our own changes, which the feed omits
		soon, cancel := context.WithTimeout(ctx, 10*time.Millisecond)
		changes, next, err := d.c.Meta().Changes(soon, at)
		cancel()
		if errors.Is(err, context.DeadlineExceeded) {
			return ctx.Err()
		}
		if err != nil {
			return err
		}

		if slices.Contains(changes, fs.Change{}) {
			d.recent.partial = true
		}
		at = next
		d.recent.changes = append(d.recent.changes, changes...)
	}
	return nil
}

// arrivalsFrom returns an arrival for each file that has got its name or content since a change. A
// file that is still open for writing arrives when it is closed.
func (d *Deployer) arrivalsFrom(ctx context.Context, from int) (arrivals []fs.Event, err error) {
	view, done := admit.ViewAs(ctx, d.c.Meta(), fs.Cred{})
	defer done()

	paths := make(map[fs.Ino]string)
	for i := from; i < len(d.recent.changes); i++ {
		ch := d.recent.changes[i]
		if d.recent.scripts[i] || !ch.Data && ch.Name == "" {
			continue
		}

		a, err := changedFile(ctx, view, ch)
		if registry.IgnoreGone(err) != nil {
			return nil, err
		}
		if !a.IsRegular() || a.Nlink == 0 || a.Writing {
			continue
		}

		p, seen := paths[a.Ino]
		if !seen {
			p, err = d.c.Meta().Path(ctx, a.Ino)
		}
		if registry.IgnoreGone(err) != nil {
			return nil, err
		}
		paths[a.Ino] = p

		if strings.HasPrefix(p, Dir+"/") {
			d.recent.scripts[i] = true
		} else if p != "" && !seen {
			arrivals = append(arrivals, arrivalOf(p, &a))
		}
	}
	return arrivals, nil
}

func arrivalOf(p string, a *fs.Attr) fs.Event {
	return fs.Event{
		Type: fs.EventArrive, Path: p, Ino: a.Ino, Mode: a.Mode, Version: a.Version, Size: a.Size, UID: a.UID, GID: a.GID,
		Time: a.Ctime,
	}
}

// changedFile returns the inode that a change is about.
func changedFile(ctx context.Context, view fs.Namespace, ch fs.Change) (fs.Attr, error) {
	if ch.Name == "" {
		return view.GetAttr(ctx, ch.Ino)
	}

	a, err := view.Lookup(ctx, ch.Parent, ch.Name)
	if err != nil {
		return a, err
	}
	return view.GetAttr(ctx, a.Ino)
}

// queuePage is how many invocations queuedArrivals reads at once.
const queuePage = 512

// queuedArrivals returns a trigger's waiting arrivals at the paths of some events.
func (d *Deployer) queuedArrivals(ctx context.Context, trigger string, at []fs.Event) (map[string][]fs.InvocationID, error) {
	queued := make(map[string][]fs.InvocationID, len(at))
	for i := range at {
		queued[at[i].Path] = nil
	}

	for after := fs.InvocationID(0); ; {
		page, err := d.c.Meta().Waiting(ctx, trigger, after, queuePage, false)
		if err != nil || len(page) == 0 {
			return queued, err
		}

		for i := range page {
			after = page[i].ID
			e := &page[i].Event
			if ids, wanted := queued[e.Path]; wanted && e.Type == fs.EventArrive {
				queued[e.Path] = append(ids, after)
			}
		}
	}
}
