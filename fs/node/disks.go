package node

import (
	"context"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/node/internal/datadir"
	"github.com/wakefs/wakefs/fs/node/internal/disks"
	"github.com/wakefs/wakefs/meta"
)

// openData inspects the disks, then creates and locks the data directory.
func (n *Node) openData(context.Context) error {
	if err := datadir.ReleaseStaleLock(n.cfg.Data, n.cfg.Mount, n.log); err != nil {
		return err
	}
	if err := n.findDisks(); err != nil {
		return err // nothing has been written yet
	}
	dir, err := disk.MakeDir(n.cfg.Data)
	if err != nil {
		return err
	}
	n.dir = dir
	n.group.OnClose(func(context.Context) error { return dir.Close() })
	lock, err := datadir.Lock(dir, n.cfg.Data)
	if err != nil {
		return err
	}
	n.group.OnClose(func(context.Context) error { return lock.Close() })
	return nil
}

// findDisks inspects the disks. If there is no metadata, it checks that a new file system may be
// created on them.
func (n *Node) findDisks() (err error) {
	if n.layout, n.slots, err = n.cfg.inspect(); err != nil {
		return err
	}
	if err := datadir.CheckFolders(&n.layout, n.slots); err != nil {
		return err
	}
	if meta.Exists(datadir.MetaDir(n.cfg.Data)) || n.layout.Joined() {
		return nil
	}
	if err := datadir.CheckMounted(append([]string{n.cfg.Data}, n.cfg.Disk...)...); err != nil {
		return err
	}
	if n.cfg.Join != "" {
		return nil
	}
	err = datadir.CheckUnused(n.cfg.Data, &n.layout, n.slots)
	n.layout = datadir.Layout{Version: datadir.Version}
	return err
}

// openDisks opens and registers a chunk server on each disk, and saves the resulting layout.
func (n *Node) openDisks(ctx context.Context) error {
	layout, before, err := disks.Open(ctx, disks.Options{
		Slots: n.slots, Layout: &n.layout, Replace: n.cfg.Replace, Meta: n.session, Servers: n.servers,
		Group: n.group, OnCorrupt: n.onCorrupt, Tune: n.tuneChunks, Clock: n.clock, Log: n.log,
	})
	if err != nil {
		return err
	}
	if n.listener != nil {
		if err := n.fence.Succeed(ctx, n.session, n.meta.Name(), &before); err != nil {
			return err
		}
	}
	if err := layout.Save(n.dir); err != nil {
		return err
	}
	n.layout = layout
	return nil
}

// onCorrupt queues the repair of a corrupt shard, once the janitor exists.
func (n *Node) onCorrupt(a fs.ShardAddr) {
	if j := n.janitor.Load(); j != nil {
		j.QueueRepair(a.Stripe)
	}
}
