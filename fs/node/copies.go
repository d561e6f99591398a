package node

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/wakefs/wakefs/chunks"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/meta"
)

// How the metadata is copied to the data disks, and what is done when it turns out to be older than they are.
const (
	copyEvery     = time.Hour
	copyDisks     = 4        // that get copies: one more than any scheme may lose
	copyRate      = 32 << 20 // bytes a second, beside the foreground
	copyAtStop    = 10 * time.Second
	positionEvery = time.Minute
	keepStrays    = 7 * 24 * time.Hour // shards that older metadata does not know
)

// DefaultKeepDeleted is the age of the oldest of the three copies of the metadata on a disk.
const DefaultKeepDeleted = 3 * copyEvery

// dataDisk is an open disk, for what the node itself keeps there.
type dataDisk struct {
	path   string
	fs     disk.FS
	server *chunks.Server
}

// dataDisks are the disks that are open, or were until they failed.
type dataDisks struct {
	mu   sync.Mutex // leaf
	list []dataDisk
}

// put adds a disk, or one that is back in the place of what it was.
func (l *dataDisks) put(d dataDisk) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.list = append(slices.DeleteFunc(slices.Clone(l.list), func(o dataDisk) bool { return o.path == d.path }), d)
}

func (l *dataDisks) all() []dataDisk {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.list // put makes a new one
}

// copyAge is for how long no disk has had the metadata as it is, as far as this process knows.
func (n *Node) copyAge() time.Duration {
	return time.Duration(now() - max(n.copied.Load(), n.started.UnixNano()))
}

// openCopies compares the metadata with what the disks have seen, and keeps copies of it there from now on.
func (n *Node) openCopies(ctx, background context.Context) error {
	if !n.home.Others() || n.layout.Alone { // else the others know better than the disks
		if err := n.checkBehind(ctx); err != nil {
			return err
		}
		n.notePosition()
	} else if n.rejoined {
		if err := n.tellAhead(ctx); err != nil {
			return err
		}
	}
	n.run(func() { n.returnStrayed(background) })
	var last uint64 // applied, at the last copy
	n.onClose(func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, copyAtStop)
		defer cancel()
		n.saveCopies(ctx, 0, &last)
		return nil // the one of an hour ago at most is there
	})
	n.run(func() {
		copies, position := time.NewTicker(copyEvery), time.NewTicker(positionEvery)
		defer copies.Stop()
		defer position.Stop()
		for {
			select {
			case <-copies.C:
				n.saveCopies(background, copyRate, &last)
			case <-position.C:
				n.notePosition()
			case <-background.Done():
				return
			}
		}
	})
	return nil
}

// checkBehind finds out whether older metadata was put back: then its numbers go on behind those on the disks, and what it does not know
// of stays there for a week, in which the newer metadata may be found again.
func (n *Node) checkBehind(ctx context.Context) error {
	var seen time.Time
	first, highest := n.meta.FirstStripe(), fs.StripeID(0)
	for _, d := range n.dataDisks.all() {
		at, err := n.meta.Behind(d.fs)
		if err != nil {
			n.log.Warn("copies of the metadata cannot be read", "disk", d.path, "err", err)
		}
		top, err := d.server.HighestStripe()
		if err != nil {
			n.log.Warn("a disk does not tell its newest stripe", "disk", d.path, "err", err)
			continue
		}
		if top >= first && at.IsZero() {
			at = time.Unix(0, n.clock())
		}
		if at.After(seen) {
			seen = at
		}
		highest = max(highest, top)
	}
	if _, err := n.session.Propose(ctx, &fs.Tx{Time: n.clock(), Ops: []fs.Op{&fs.Begin{Stripe: highest + 1}}}, fs.Committed); err != nil {
		return err
	}
	alone := n.layout.Alone
	n.layout.Alone, n.layout.Others = false, nil
	if seen.IsZero() && !alone {
		return nil
	}
	n.layout.SweepAfter = n.keepStrays()
	if seen.IsZero() { // on these disks
		return n.layout.save(n.dir)
	}
	n.log.Error("the metadata is older than the data on the disks: what was written since is missing. Its data is kept for a week, so that newer metadata can be put back",
		"disks_last_used", seen.Format(time.DateTime), "kept_until", n.layout.SweepAfter.Format(time.DateTime))
	return n.layout.save(n.dir)
}

// tellAhead says so if the disks of a node that joins again have seen newer metadata than that with which the others go on: another node was the one to restore.
func (n *Node) tellAhead(ctx context.Context) error {
	st, err := n.session.Status(ctx)
	if err != nil {
		return err
	}
	for _, d := range n.dataDisks.all() {
		seen, err := meta.Ahead(d.fs, st.Applied)
		if err != nil {
			n.log.Warn("copies of the metadata cannot be read", "disk", d.path, "err", err)
		}
		if !seen.IsZero() {
			n.log.Error("this disk has seen newer metadata than that which was restored: what was written since is missing. Its data is kept for a week; "+
				"`wakefs restore` with this disk says from when its copy is", "disk", d.path, "disk_last_used", seen.Format(time.DateTime), "kept_until", n.layout.SweepAfter.Format(time.DateTime))
		}
	}
	return nil
}

// notePosition tells the disks how far the metadata is.
func (n *Node) notePosition() {
	for _, d := range n.dataDisks.all() {
		if d.server.Failed() != nil {
			continue
		}
		if err := n.meta.NotePosition(d.fs); err != nil {
			n.log.Info("the state of the metadata cannot be noted", "disk", d.path, "err", err)
		}
	}
}

// saveCopies copies the metadata to the disks, unless it is what it was at the last copy.
func (n *Node) saveCopies(ctx context.Context, rate int64, last *uint64) {
	var to []dataDisk
	var disks []disk.FS
	for _, d := range n.dataDisks.all() {
		if d.server.Failed() == nil && len(to) < copyDisks {
			to, disks = append(to, d), append(disks, d.fs)
		}
	}
	st, err := n.meta.Status()
	if err == nil && st.Applied == *last { // it is what it was, or this node has none
		n.copied.Store(now())
		return
	}
	if err != nil || len(to) == 0 {
		return
	}
	start, good := time.Now(), 0
	for i, err := range n.meta.SaveCopies(ctx, disks, rate) {
		switch {
		case err == nil:
			good++
		case ctx.Err() == nil || rate == 0:
			n.log.Warn("no copy of the metadata on a disk; older ones stay", "disk", to[i].path, "err", err)
		}
	}
	if good > 0 {
		n.copied.Store(start.UnixNano())
	}
	if good == len(to) {
		*last = st.Applied
	}
	n.log.Info("metadata copied", "disks", good, "took", time.Since(start))
}
