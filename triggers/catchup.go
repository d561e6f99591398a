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

// catchUp queues the arrivals between saved (ns) and the registration of a new function. Later ones
// are queued already, and none is handled until catchUp returns. A file that is still open for
// writing arrives when it is closed.
func (d *Deployer) catchUp(ctx context.Context, s *script.Spec, saved int64) error {
	if !slices.ContainsFunc(s.Rules, func(r script.Rule) bool { return slices.Contains(r.Events, wake.Arrive) }) {
		return nil
	}
	var changed []fs.Ino
	if err := d.changedSince(ctx, func(ino fs.Ino) { changed = append(changed, ino) }); err != nil {
		return err
	}
	tx := &fs.Tx{Time: d.clock()}
	done := make(map[fs.Ino]bool)
	closing := time.Now().Add(debounce) // the release of a closed file may be in flight
	for _, ino := range changed {
		if done[ino] {
			continue
		}
		done[ino] = true
		for d.dispatcher.isWritten(ino) && time.Now().Before(closing) && ctx.Err() == nil {
			_ = fs.Sleep(ctx, time.Millisecond)
		}
		if d.dispatcher.isWritten(ino) {
			continue
		}
		ev, err := d.arrival(ctx, ino)
		if err != nil {
			return err
		}
		if ev.Time >= saved && s.Wakes(wake.Arrive, ev.Path, "") {
			tx.Ops = append(tx.Ops, &fs.Enqueue{Trigger: s.Name, Event: ev})
		}
	}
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

// changedSince calls f with each inode that changed since the last complete scan, as far back as
// the change feed reaches.
func (d *Deployer) changedSince(ctx context.Context, f func(fs.Ino)) error {
	_, end, err := d.c.Meta().Changes(ctx, 0)
	if err != nil {
		return err
	}
	for at := d.since; at < end; {
		// the rest may be our own changes, which the feed omits
		soon, cancel := context.WithTimeout(ctx, 10*time.Millisecond)
		changes, next, err := d.c.Meta().Changes(soon, at)
		cancel()
		if err != nil {
			return ctx.Err()
		}
		at = next
		for _, ch := range changes {
			ino := ch.Ino
			if ch.Name != "" {
				a, err := d.c.Meta().Lookup(ctx, ch.Parent, ch.Name)
				if err != nil {
					continue // removed since
				}
				ino = a.Ino
			}
			if ino == 0 {
				continue
			}
			f(ino)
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
