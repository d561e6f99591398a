package node

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/offsite"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/admin"
)

// The range of the interval between the points of an off-site copy.
const (
	MinOffsiteEvery = offsite.MinEvery
	MaxOffsiteEvery = offsite.MaxEvery
)

// connectOffsite lets reads fall back to the off-site copy.
func (n *Node) connectOffsite() {
	n.offsite = offsite.New(offsite.Options{
		Meta: n.meta, Session: n.session, Trust: n.trust, Stripes: n.stripes, Dial: n.dialBucket,
		Janitor: n.janitor.Load, Busy: n.metrics.MountBusy, Clock: n.clock, Log: n.log.With("part", "offsite"),
		FetchFromLeader: n.fetchFromLeader,
	})
	n.stripes.Fetch = n.offsite.Fetch
}

func (n *Node) fetchFromLeader(ctx context.Context, id fs.StripeID, off int, dst []byte) error {
	addr, err := n.router.Leader()
	if err != nil {
		return err
	}
	if addr == "" || addr == n.peers.Addr() {
		return fs.Errorf("read from the off-site copy", fs.KindUnavailable, "", "the leader is changing; try again")
	}
	leader := n.peers.Admin(addr)
	defer leader.Close()
	return leader.FetchOffsite(ctx, id, off, dst)
}

// openOffsite starts the rounds and the refill, which wait until there is a copy.
func (n *Node) openOffsite(context.Context) error {
	n.group.Go("the off-site copy", n.offsite.Run)
	return nil
}

// OffsiteCopy is an off-site copy, as its recovery file gives access to it. Its methods need no
// node, and never change the bucket.
type OffsiteCopy struct{ reader *offsite.Reader }

// OpenOffsite returns a copy whose methods report to progress.
func OpenOffsite(r admin.Recovery, progress func(*admin.OffsiteProgress)) (*OffsiteCopy, error) {
	reader, err := offsite.NewReader(r, offsite.DialS3, progress)
	return &OffsiteCopy{reader}, err
}

// List returns the points, oldest first.
func (c *OffsiteCopy) List(ctx context.Context) ([]admin.OffsitePoint, error) {
	return c.reader.List(ctx)
}

// Verify reads all of a point, or of the newest if point is empty. It needs room for the metadata
// in the temporary directory.
func (c *OffsiteCopy) Verify(ctx context.Context, point string) (_ admin.OffsiteVerdict, err error) {
	path, err := os.MkdirTemp("", "wakefs-verify-")
	if err != nil {
		return admin.OffsiteVerdict{}, fmt.Errorf("%w; name a folder for the metadata in TMPDIR", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(path)) }()
	scratch, err := disk.OpenDir(path)
	if err != nil {
		return admin.OffsiteVerdict{}, err
	}
	defer scratch.Close() // nothing in it is kept
	return c.reader.Verify(ctx, point, scratch)
}

// OffsiteRestore says what OffsiteCopy.Restore restores, and how.
type OffsiteRestore offsite.RestoreOptions

// Restore creates a new file system from a point, for the data directory and the disks in cfg.
func (c *OffsiteCopy) Restore(ctx context.Context, cfg *Config, o OffsiteRestore) (admin.OffsitePoint, error) {
	_, slots, err := cfg.inspect()
	if err == nil {
		err = datadir.CheckMounted(append([]string{cfg.Data}, cfg.Disk...)...)
	}
	if err != nil {
		return admin.OffsitePoint{}, err
	}
	return c.reader.Restore(ctx, cfg.Data, slots, offsite.RestoreOptions(o))
}
