// Package backup protects a node against the loss of its metadata.
//
// A Copier writes the metadata to the data disks every hour, and at startup detects metadata that
// is older than the shards on them. Restore rebuilds the metadata from such a copy or from a backup
// file. Recover makes a surviving replica the only voter after the quorum is lost for good. Both
// work on a stopped node and start a new generation, which fences all other replicas (see package
// fencing).
//
// Invariant: shards that older metadata does not refer to are kept for a week, in case newer
// metadata turns up, and their stripe IDs are not reused. Only Restore and Recover accept older
// metadata. Until then the week does not begin, and the metadata is not copied, because Restore
// takes the copy that was made last.
package backup

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/disks"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/meta"
)

// The schedule of the copies.
const (
	CopyInterval  = time.Hour
	copyDisks     = 4        // disks that get a copy: one more than any scheme can lose
	copyRate      = 32 << 20 // bytes per second, throttled for foreground I/O
	copyAtStop    = 10 * time.Second
	positionEvery = time.Minute
)

// behindFile exists in the data directory from when the metadata is found to be older than the
// disks until it is accepted. The disks cannot tell at a later start: the metadata has moved on.
const behindFile = "behind"

// A Copier keeps copies of a node's metadata on its data disks.
type Copier struct {
	meta    *meta.Node
	dir     disk.FS // the data directory
	session fs.Meta
	disks   func() []disks.Disk
	clock   func() int64
	log     *slog.Logger
	soon    chan struct{} // see CopySoon; capacity 1

	// when a disk last held the current metadata, ns; at first, the node's start
	copied atomic.Int64
	size   atomic.Uint64 // see Size
	failed atomic.Bool   // see Failed
	behind atomic.Bool   // see Behind
	last   uint64        // applied index at the last complete copy; owned by Run, then by Close
}

// NewCopier returns a Copier from the replica m to the disks that open returns. dir is the data
// directory, and started is when the node started.
func NewCopier(m *meta.Node, dir disk.FS, session fs.Meta, open func() []disks.Disk, started time.Time,
	clock func() int64, log *slog.Logger,
) *Copier {
	c := &Copier{meta: m, dir: dir, session: session, disks: open, clock: clock, log: log, soon: make(chan struct{}, 1)}
	c.copied.Store(started.UnixNano())
	return c
}

// Age returns the time since a disk last held the current metadata, or since the node started.
func (c *Copier) Age() time.Duration { return time.Since(time.Unix(0, c.copied.Load())) }

// Failed reports whether no disk has taken the latest copy.
func (c *Copier) Failed() bool { return c.failed.Load() }

// Behind reports whether the node has started with metadata that is older than its disks, although
// no operator has restored it.
func (c *Copier) Behind() bool { return c.behind.Load() }

// CopySoon asks for a copy now, because the node's disks have changed. The older copies need the
// former disks, and may have left with them.
func (c *Copier) CopySoon() {
	select {
	case c.soon <- struct{}{}:
	default:
	}
}

// Requests carries requests for a copy to a Copier, which may not run yet. Each request is closed
// when its copy has been tried.
type Requests chan chan struct{}

// Copy returns when a Copier has tried a new copy, or ctx has ended.
func (r Requests) Copy(ctx context.Context) {
	tried := make(chan struct{})
	select {
	case r <- tried:
	case <-ctx.Done():
	}
	select {
	case <-tried:
	case <-ctx.Done():
	}
}

// Run copies the metadata every hour and on request, and records its position every minute, until
// ctx is canceled.
func (c *Copier) Run(ctx context.Context, requests Requests) {
	copies, position := time.NewTicker(CopyInterval), time.NewTicker(positionEvery)
	defer copies.Stop()
	defer position.Stop()
	c.measure()
	var noted uint64
	for {
		select {
		case <-copies.C:
			c.saveCopies(ctx, copyRate)
		case <-c.soon:
			c.saveCopies(ctx, copyRate)
		case tried := <-requests:
			c.saveCopies(ctx, copyRate)
			close(tried)
		case <-position.C:
			if now := c.meta.Position(); now != noted { // idle disks may sleep
				noted = now
				c.NotePosition()
			}
		case <-ctx.Done():
			return
		}
	}
}

// Close makes a last copy at full speed; Run must have returned. A failed copy is no error, because
// the disks keep one that is at most an hour old. If the metadata is behind, Close makes no copy.
func (c *Copier) Close(ctx context.Context) error {
	if c.Behind() {
		c.NotePosition()
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, copyAtStop)
	defer cancel()
	c.saveCopies(ctx, 0)
	return c.forgetBehind() // the node may have become part of a cluster since
}

// forgetBehind removes behindFile, if it exists.
func (c *Copier) forgetBehind() error {
	err := c.dir.Remove(behindFile)
	if fs.KindOf(err) == fs.KindNotFound {
		return nil
	}
	return errors.Join(err, c.dir.SyncDir("."))
}

// noteBehind sets Behind if the disks have seen newer metadata, or had at an earlier start.
// Restored metadata is the operator's choice, and never behind.
func (c *Copier) noteBehind(seen, restored bool) error {
	if restored {
		return c.forgetBehind()
	}
	if seen {
		c.behind.Store(true)
		return disk.WriteFile(c.dir, behindFile, nil)
	}
	_, err := c.dir.Stat(behindFile)
	if fs.KindOf(err) == fs.KindNotFound {
		return nil
	}
	c.behind.Store(true)
	return err
}

// CheckBehind detects metadata that is older than the disks. It makes new stripe IDs start above
// those on the disks, and postpones the sweep of unknown shards by a week, in case newer metadata
// turns up. It updates and saves l.
func (c *Copier) CheckBehind(ctx context.Context, l *datadir.Layout) error {
	var seen time.Time
	first, highest := c.meta.FirstStripe(), fs.StripeID(0)
	for _, d := range c.disks() {
		at, err := c.meta.Behind(d.FS)
		if err != nil {
			c.log.Warn("cannot read the metadata copies on a disk", "disk", d.Path, "err", err)
		}
		top, err := d.Server.HighestStripe()
		if err != nil {
			c.log.Warn("cannot read a disk's highest stripe ID", "disk", d.Path, "err", err)
			continue
		}
		if top >= first && at.IsZero() {
			at = time.Unix(0, c.clock())
		}
		if at.After(seen) {
			seen = at
		}
		highest = max(highest, top)
	}
	if err := c.noteBehind(!seen.IsZero(), l.Alone); err != nil {
		return err
	}
	if _, err := c.session.Propose(ctx, &fs.Tx{Time: c.clock(), Ops: []fs.Op{&fs.Begin{Stripe: highest + 1}}},
		fs.Committed); err != nil {
		return err
	}
	alone := l.Alone
	l.Alone, l.Others = false, nil
	if !c.Behind() && !alone {
		return nil
	}
	l.SweepAfter = datadir.SweepDeadline(c.clock())
	if seen.IsZero() { // these disks have seen nothing newer since the last start
		return l.Save(c.dir)
	}
	if c.Behind() {
		c.log.Error("the metadata is older than the data on the disks: later writes are missing, but their data is kept. "+
			"Stop the node, and put the newer data directory back or run `wakefs restore`; "+
			"to accept the loss, run `wakefs recover --yes`", "disks_last_used", seen.Format(time.DateTime))
		return l.Save(c.dir)
	}
	c.log.Error("the metadata is older than the data on the disks: later writes are missing. "+
		"Their data is kept for a week, so that newer metadata can be restored",
		"disks_last_used", seen.Format(time.DateTime), "kept_until", l.SweepAfter.Format(time.DateTime))
	return l.Save(c.dir)
}

// CheckAhead logs an error if the disks of a rejoining node have seen newer metadata than the
// cluster has. The operator should have restored from this node.
func (c *Copier) CheckAhead(ctx context.Context, l *datadir.Layout) error {
	st, err := c.session.Status(ctx)
	if err != nil {
		return err
	}
	for _, d := range c.disks() {
		seen, err := meta.Ahead(d.FS, st.Applied)
		if err != nil {
			c.log.Warn("cannot read the metadata copies on a disk", "disk", d.Path, "err", err)
		}
		if !seen.IsZero() {
			c.log.Error("this disk has seen newer metadata than the restored one: later writes are missing. "+
				"Their data is kept for a week; "+
				"`wakefs restore` with this disk shows the date of its copy",
				"disk", d.Path, "disk_last_used", seen.Format(time.DateTime),
				"kept_until", l.SweepAfter.Format(time.DateTime))
		}
	}
	return nil
}

// NotePosition records the metadata's raft position on each disk.
func (c *Copier) NotePosition() {
	for _, d := range c.disks() {
		if d.Server.Failed() != nil {
			continue
		}
		if err := d.Server.Do(func() error { return c.meta.NotePosition(d.FS) }); err != nil {
			c.log.Info("cannot record the metadata's position on a disk", "disk", d.Path, "err", err)
		}
	}
}

// saveCopies copies the metadata to the disks, unless it is unchanged since the last copy, or
// behind. A rate of 0 is unthrottled.
func (c *Copier) saveCopies(ctx context.Context, rate int64) {
	if c.Behind() {
		return
	}
	st, err := c.meta.Status()
	if err != nil {
		return
	}
	if st.Applied == c.last { // unchanged, or this node has no replica
		c.copied.Store(time.Now().UnixNano())
		return
	}
	c.NotePosition() // a hung disk fails here, and so does not hold up the copies to the others
	var to []disks.Disk
	var targets []disk.FS
	for _, d := range fullLast(c.disks()) {
		switch {
		case d.Server.Failed() != nil:
		case len(to) < copyDisks:
			to, targets = append(to, d), append(targets, withoutReserves(d))
		default:
			c.setAside(d, st.Applied)
		}
	}
	if len(to) == 0 {
		return
	}
	start, good := time.Now(), 0
	for i, err := range c.meta.SaveCopies(ctx, targets, rate) {
		switch {
		case err == nil:
			good++
		case ctx.Err() == nil || rate == 0:
			c.log.Warn("cannot copy the metadata to a disk; older copies remain", "disk", to[i].Path, "err", err)
		}
	}
	c.measure()
	c.failed.Store(good == 0)
	if good > 0 {
		c.copied.Store(start.UnixNano())
	}
	if good == len(to) {
		c.last = st.Applied
	}
	c.log.Info("metadata copied", "disks", good, "took", time.Since(start))
}

// setAside keeps the copies of abandoned metadata on a disk that gets no new copy from outranking
// the new one. The disk may have been absent when older metadata was restored.
func (c *Copier) setAside(d disks.Disk, applied uint64) {
	err := d.Server.Do(func() error {
		_, err := meta.Ahead(d.FS, max(applied, 1)-1)
		return err
	})
	if err != nil {
		c.log.Warn("cannot read the metadata copies on a disk", "disk", d.Path, "err", err)
	}
}

// fullLast moves the disks to the end that may have no room for a copy.
func fullLast(all []disks.Disk) []disks.Disk {
	var roomy, full []disks.Disk
	for _, d := range all {
		if space := d.Server.Stats().Space; space.Free < space.Total/10 {
			full = append(full, d)
		} else {
			roomy = append(roomy, d)
		}
	}
	return append(roomy, full...)
}
