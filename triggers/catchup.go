package triggers

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/triggers/script"
	"github.com/wakefs/wakefs/triggers/wake"
)

// A function must see every file that arrives after its script was saved. Deployment takes a few
// milliseconds, in which another process may copy a whole folder. The deployer finds those arrivals
// in the change feed and queues them.

// recentChanges is the change feed since before the last complete scan. All functions that a scan
// deploys share it, so that deploying many does not look up the saves of all for each.
type recentChanges struct {
	since  uint64   // its first position
	read   int      // how many of its changes are in inodes
	inodes []fs.Ino // in order; those that could not arrive are dropped until they change again
}

// catchUp queues the arrivals between saved (ns) and the registration of a new function. Later ones
// are queued already, and none is handled until catchUp returns. A file that is still open for
// writing arrives when it is closed.
func (d *Deployer) catchUp(ctx context.Context, s *script.Spec, saved int64) error {
	if !slices.ContainsFunc(s.Rules, func(r script.Rule) bool { return slices.Contains(r.Events, wake.Arrive) }) {
		return nil
	}
	if err := d.readChanges(ctx); err != nil {
		return err
	}
	tx := &fs.Tx{Time: d.clock()}
	done := make(map[fs.Ino]bool)
	closing := time.Now().Add(debounce) // the release of a closed file may be in flight
	var kept []fs.Ino
	for _, ino := range d.recent.inodes {
		if done[ino] {
			continue
		}
		done[ino] = true
		for d.dispatcher.o.isWritten(ino) && time.Now().Before(closing) && ctx.Err() == nil {
			_ = fs.Sleep(ctx, time.Millisecond)
		}
		if d.dispatcher.o.isWritten(ino) {
			kept = append(kept, ino)
			continue
		}
		ev, err := d.arrival(ctx, ino)
		if err != nil {
			return err
		}
		if ev.Ino != 0 {
			kept = append(kept, ino)
		}
		if ev.Time >= saved && s.Wakes(wake.Arrive, ev.Path, "") {
			tx.Ops = append(tx.Ops, &fs.Enqueue{Trigger: s.Name, Event: ev})
		}
	}
	d.recent.inodes = kept
	if len(tx.Ops) == 0 {
		return nil
	}
	if _, err := d.c.Meta().Propose(ctx, tx, fs.Committed); err != nil {
		return err
	}
	return d.dropDuplicates(ctx, s.Name)
}

// dropDuplicates keeps only the first waiting arrival of each file.
func (d *Deployer) dropDuplicates(ctx context.Context, trigger string) error {
	first := make(map[fs.Ino]bool)
	for after := fs.InvocationID(0); ; {
		list, err := d.c.Meta().Waiting(ctx, trigger, after, fetchLimit, false)
		if err != nil || len(list) == 0 {
			return err
		}
		op := &fs.Requeue{Drop: true}
		for i := range list {
			after = list[i].ID
			if e := &list[i].Event; e.Type == fs.EventArrive && first[e.Ino] {
				op.IDs = append(op.IDs, after)
			} else if e.Type == fs.EventArrive {
				first[e.Ino] = true
			}
		}
		if len(op.IDs) > 0 {
			if _, err := d.c.Meta().Propose(ctx, &fs.Tx{Time: d.clock(), Ops: []fs.Op{op}}, fs.Committed); err != nil {
				return err
			}
		}
	}
}

// readChanges brings d.recent up to date, from as far back as the change feed reaches. It starts
// at the beginning, because a read that finds only the deployer's own changes would wait.
func (d *Deployer) readChanges(ctx context.Context) error {
	_, end, err := d.c.Meta().Changes(ctx, 0)
	if err != nil {
		return err
	}
	for at, n := d.recent.since, 0; at < end; {
		// the rest may be our own changes, which the feed omits
		soon, cancel := context.WithTimeout(ctx, 10*time.Millisecond)
		changes, next, err := d.c.Meta().Changes(soon, at)
		cancel()
		if err != nil {
			return ctx.Err()
		}
		at = next
		for _, ch := range changes {
			n++
			if n <= d.recent.read {
				continue
			}
			d.recent.read = n
			ino := ch.Ino
			if ch.Name != "" {
				a, err := d.c.Meta().Lookup(ctx, ch.Parent, ch.Name)
				if err != nil {
					continue // removed since
				}
				ino = a.Ino
			}
			if ino != 0 {
				d.recent.inodes = append(d.recent.inodes, ino)
			}
		}
	}
	return nil
}

// arrival returns the arrival event of an existing file, or a zero event if there should be none.
func (d *Deployer) arrival(ctx context.Context, ino fs.Ino) (fs.Event, error) {
	a, err := d.c.Meta().GetAttr(ctx, ino)
	if err != nil || !a.IsRegular() || a.Nlink == 0 {
		return fs.Event{}, ignoreGone(err)
	}
	p, err := d.c.Meta().Path(ctx, ino)
	if err != nil || strings.HasPrefix(p, Dir+"/") {
		return fs.Event{}, ignoreGone(err)
	}
	return fs.Event{
		Type: fs.EventArrive, Path: p, Ino: ino, Mode: a.Mode, Version: a.Version, Size: a.Size, UID: a.UID, GID: a.GID,
		Time: a.Ctime,
	}, nil
}

func ignoreGone(err error) error {
	if fs.KindOf(err) == fs.KindNotFound {
		return nil
	}
	return err
}
