package node

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"

	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/datadir"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/disks"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/offsite"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/fs/glob"
	"github.com/wakefs/wakefs/fs/nodefile"
	"github.com/wakefs/wakefs/meta"
)

// openData inspects the disks, then creates and locks the data directory.
func (n *Node) openData(context.Context) error {
	if !n.front.Keeper().Inherited() {
		if err := datadir.ReleaseStaleLock(n.cfg.Data, n.cfg.Mount, n.log); err != nil {
			return err
		}
	}
	if err := n.findDisks(); err != nil {
		return err // nothing has been written yet
	}
	dir, err := disk.MakeDir(n.cfg.Data)
	if err != nil {
		return err
	}
	n.dir = dir
	n.group.OnClose("the data directory", func(context.Context) error { return dir.Close() })
	lock, err := datadir.Lock(dir, n.cfg.Data)
	if err != nil {
		return err
	}
	n.group.OnClose("the data directory", func(context.Context) error { return lock.Close() })

	// A container may have no place for it.
	if err := datadir.UserVolumes().Record(n.cfg.Data); err != nil {
		n.log.Info("cannot record the volume of the data directory; a start without that volume would create "+
			"an empty file system, unless /etc/fstab lists it", "err", err)
	}
	return nil
}

// findDisks inspects the disks. If there is no metadata, it checks that a new file system may be
// created on them.
func (n *Node) findDisks() (err error) {
	n.layout, n.slots, n.removed, err = n.cfg.findSlots()
	if err != nil {
		return err
	}
	if err := datadir.CheckFolders(&n.layout, n.slots); err != nil {
		return err
	}
	if meta.Exists(datadir.MetaDir(n.cfg.Data)) || n.layout.Joined() {
		return nil
	}
	if err := offsite.CheckNoRestore(n.cfg.Data); err != nil {
		return err
	}
	if err := datadir.CheckMounted(append([]string{n.cfg.Data}, n.cfg.Disk...)...); err != nil {
		return err
	}
	if err := datadir.UserVolumes().Check(n.cfg.Data); err != nil {
		return err
	}
	if n.cfg.Join != "" {
		return nil
	}
	if err := datadir.CheckUnused(n.cfg.Data, &n.layout, n.slots); err != nil {
		return err
	}
	if n.front.Keeper().HoldsMount() {
		return fmt.Errorf("%s has no file system, but the mount of one is paused at %s: put the data directory back, "+
			"or run `wakefs umount %[2]s` to begin with an empty one", n.cfg.Data, n.cfg.Mount)
	}
	n.layout = datadir.Layout{Header: nodefile.Header{Version: nodefile.Version}}
	return nil
}

// findSlots is like inspect, but follows the changes that `wakefs disk` has made. It also returns
// the slots that the settings name although they were removed.
func (c *Config) findSlots() (l datadir.Layout, use, removed []datadir.Slot, err error) {
	l, err = datadir.Load(c.Data)
	if err != nil {
		return l, nil, nil, err
	}
	all := *c
	if len(c.Disk) > 0 { // otherwise the layout supplies the folders anyway
		all.Disk = l.WithAdded(c.Disk)
	}
	l, slots, err := all.inspect()
	use, removed = l.Select(slots)
	return l, use, removed, err
}

// openCopyDirs opens the disks from whose copies of the metadata a corrupt table can be repaired.
func (n *Node) openCopyDirs() (copies []disk.FS) {
	n.copyDirs = make(map[string]func() error)
	for i := range n.slots {
		if n.slots[i].ID.Blank() {
			continue
		}
		d, err := disk.OpenDir(n.slots[i].Path)
		if err != nil {
			continue // it has disappeared; openDisks reports that
		}
		closeDir := sync.OnceValue(d.Close)
		n.group.OnClose("the copies of the metadata", func(context.Context) error { return closeDir() })
		n.copyDirs[n.slots[i].Path] = closeDir
		copies = append(copies, d)
	}
	return copies
}

// closeCopyDir closes what openCopyDirs has opened at a path, so that the disk can be unmounted.
func (n *Node) closeCopyDir(path string) {
	if closeDir := n.copyDirs[path]; closeDir != nil {
		_ = closeDir() // Close reports the error
	}
}

// openDisks opens and registers a chunk server on each disk, and saves the resulting layout.
func (n *Node) openDisks(ctx context.Context) error {
	for _, s := range n.removed {
		if filepath.IsAbs(s.Folder) {
			n.log.Warn("ignoring a --disk that was removed with `wakefs disk`: take it out of the settings, "+
				"or use it again with `wakefs disk add`", "disk", s.Path)
		}
	}

	replace, err := n.replacesDisks()
	if err != nil {
		return err
	}

	manager, layout, before, err := disks.Open(ctx, disks.Options{
		Slots: n.slots, Layout: &n.layout, Replace: replace, Zone: n.cfg.Zone, Meta: n.session, Servers: n.servers,
		Group: n.group, OnCorrupt: n.onCorrupt, Released: n.closeCopyDir, Tune: n.tuneChunks, Clock: n.clock, Log: n.log,
		Class: fs.DiskClass(n.cfg.DiskClass),
	})
	if err != nil {
		return err
	}
	if err := n.fence.Succeed(ctx, n.session, n.meta.Name(), &before); err != nil {
		return err
	}
	if err := layout.Save(n.dir); err != nil {
		return err
	}
	n.layout, n.diskManager = layout, manager
	return datadir.NoteReplace(n.dir, n.cfg.Replace)
}

// replacesDisks reports whether --replace-disks applies: only to the first of the starts in a row
// that have it.
func (n *Node) replacesDisks() (bool, error) {
	if !n.cfg.Replace {
		return false, nil
	}

	had, err := datadir.HadReplace(n.dir)
	if had {
		n.log.Warn("ignoring --replace-disks, because the last start had it too: take it out of the command, " +
			"and replace further disks with `wakefs disk replace`")
	}
	return !had, err
}

// startDiskManager allows changes of the disks. The admin API must have its parts.
func (n *Node) startDiskManager() {
	n.diskManager.Start(disks.Host{
		Data: n.cfg.Data, Dir: n.dir, CheckPath: n.checkNewDisk, Need: n.api.DiskNeed, Changed: n.copier.CopySoon,
	})
}

// checkNewDisk refuses a disk that the node would reach through a mount of wakefs, and so perhaps
// through itself, or that programs could read.
func (n *Node) checkNewDisk(path string) error {
	c := &n.cfg
	if c.Mount != "" {
		below := glob.Within(path, c.Mount) || glob.Within(datadir.Resolve(path), c.mountPath())
		if below {
			return fmt.Errorf("%s is below the mount point %s; give a folder on a disk of this machine", path, c.Mount)
		}
	}
	if err := datadir.CheckNotOnWakefs(path); err != nil {
		return err
	}
	_, err := c.programs(n.grants.Settings(), []string{path})
	return err
}

// onCorrupt queues the repair of a corrupt shard, once the janitor exists.
func (n *Node) onCorrupt(a fs.ShardAddr) {
	if j := n.janitor.Load(); j != nil {
		j.QueueRepair(a.Stripe)
	}
}
