package meta

import (
	"context"
	"errors"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// cutDir holds the checkpoint of a Cut. A slow link keeps that for long, so it shares neither the
// directory nor the lock of local copies.
const cutDir = "cut"

// cutCheckInterval is how often a Cut looks whether its disk has run short of space.
const cutCheckInterval = time.Minute

// Cut is a checkpoint of the state, as a power cut would leave it. No stripe that is live in it is
// deleted until HoldOnly allows that, unless its disks run out of space.
type Cut struct {
	*Image
	Disk  disk.FS
	Files []disk.Info // on Disk; within a term, a table's name determines its content
	// Changes is a value of Term.Changes whose Txs are all included.
	Changes uint64

	n *Node
}

// HoldOnly lets the dead stripes be deleted for which wanted returns false, or all if it is nil.
// wanted is called concurrently.
func (c *Cut) HoldOnly(wanted func(fs.StripeID) bool) { c.n.collector.Hold(wanted) }

// WithCut calls use with a Cut that has all Txs that were accepted before. A Cut keeps old tables
// on the metadata disk, so use is canceled if it takes long while that is short of space.
func (t Term) WithCut(ctx context.Context, use func(context.Context, *Cut) error) (err error) {
	n := t.n
	if n.dir == nil {
		return fs.Errorf("copy metadata", fs.KindUnsupported, "", "this node has no data directory")
	}
	n.cutting.Lock()
	defer n.cutting.Unlock()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	n.cancelCut.Store(&cancel)
	c := &Cut{Disk: disk.Sub(n.dir.FS, cutDir), Changes: t.Changes(), n: n}
	if err := n.proposer.drain(ctx); err != nil {
		return err
	}
	c.HoldOnly(func(fs.StripeID) bool { return true })
	defer c.HoldOnly(nil)
	defer func() { err = errors.Join(err, disk.RemoveAll(n.dir.FS, cutDir)) }()
	if _, err := n.checkpoint(cutDir); err != nil {
		return err
	}
	if err := t.check(); err != nil {
		return err
	}
	if c.Files, err = n.dir.FS.ReadDir(cutDir); err != nil {
		return err
	}
	if c.Image, err = OpenImage(n.dir.FS, cutDir); err != nil {
		return err
	}
	go n.cancelIfShort(ctx, cancel)
	err = use(ctx, c)
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return errors.Join(err, c.Close())
}

func (n *Node) cancelIfShort(ctx context.Context, cancel context.CancelCauseFunc) {
	for fs.Sleep(ctx, cutCheckInterval) == nil {
		if condition, _ := n.Condition(); condition == LowOnSpace || condition == Unwritable {
			cancel(fs.Errorf("copy metadata", fs.KindNoSpace, "", "the metadata disk is nearly full; free some space on it"))
		}
	}
}

// endCut cancels the present Cut, if there is one, and waits until its files are deleted.
func (n *Node) endCut(ctx context.Context, cause error) error {
	for !n.cutting.TryLock() {
		if cancel := n.cancelCut.Load(); cancel != nil {
			(*cancel)(cause)
		}
		if err := fs.Sleep(ctx, erasePoll); err != nil {
			return err
		}
	}
	n.cutting.Unlock()
	return nil
}
