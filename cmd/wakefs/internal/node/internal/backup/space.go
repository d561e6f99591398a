package backup

import (
	"path"

	"github.com/wakefs/wakefs/chunks/segment"
	"github.com/wakefs/wakefs/cmd/wakefs/internal/node/internal/disks"
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// aboveReserves is a disk whose free space leaves out what files need to be overwritten: the
// reserves of its chunk server, and room for the stripes that are not committed yet.
type aboveReserves struct {
	disk.FS
	usable uint64 // the bytes of shards that fit on the empty disk
}

func withoutReserves(d disks.Disk) disk.FS {
	return aboveReserves{d.FS, d.Server.Stats().Space.Total}
}

// Space implements disk.FS.
func (d aboveReserves) Space() (disk.Space, error) {
	space, err := d.FS.Space()
	reserved := space.Total - min(d.usable, space.Total)
	uncommitted := min(4*fs.MaxStripe, d.usable/8)
	space.Free -= min(reserved+uncommitted, space.Free)
	return space, err
}

// Size returns the bytes that the copies took on the node's disks when the last one was made.
func (c *Copier) Size() uint64 { return c.size.Load() }

// measure updates Size.
func (c *Copier) measure() {
	var total uint64
	for _, d := range c.disks() {
		var bytes uint64
		err := d.Server.Do(func() (err error) {
			bytes, err = treeSize(d.FS, segment.CopiesDir)
			return err
		})
		if err != nil {
			c.log.Debug("cannot measure the metadata copies on a disk", "disk", d.Path, "err", err)
			continue
		}
		total += bytes
	}
	c.size.Store(total)
}

// treeSize returns the bytes of the files below a directory. Hard links share their file's size.
func treeSize(fsys disk.FS, dir string) (total uint64, err error) {
	list, err := fsys.ReadDir(dir)
	if err != nil {
		return 0, err
	}
	for _, e := range list {
		bytes := uint64(e.Size) / max(e.Links, 1)
		if e.Dir {
			if bytes, err = treeSize(fsys, path.Join(dir, e.Name)); err != nil {
				return 0, err
			}
		}
		total += bytes
	}
	return total, nil
}
