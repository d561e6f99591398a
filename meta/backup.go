package meta

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/meta/internal/archive"
)

// Copy describes a copy of the metadata.
type Copy struct {
	System  fs.SystemID `json:"system"`
	Applied uint64      `json:"applied"` // raft index
	Taken   time.Time   `json:"taken"`
	Inodes  uint64      `json:"inodes"`
}

// Found is a copy of the metadata that FindCopies has found on data disks.
type Found struct {
	Copy
	Where []int // the disks that have it, as indexes into the argument of FindCopies

	found archive.Found
}

// Restore creates a metadata directory from the copy. A file that is corrupt on one disk is read
// from another. Errors: KindExists, KindCorrupt (a file is corrupt on every disk).
func (f *Found) Restore(dir string) error { return f.found.Restore(dir) }

// Dir returns the directory of the copy on the disk Where[i], and whether it was set aside there
// because older metadata took its place (see Node.Behind).
func (f *Found) Dir(i int) (dir string, aside bool) { return f.found.Dir(i) }

// withCheckpoint calls use with a temporary checkpoint of the current store.
func (n *Node) withCheckpoint(use func(c *archive.Checkpoint) error) error {
	const dir = "export"
	if n.dir == nil {
		return fs.Errorf("copy metadata", fs.KindUnsupported, "", "this node has no data directory")
	}
	n.exporting.Lock()
	defer n.exporting.Unlock()
	if err := n.proposer.drain(n.ctx); err != nil { // acknowledged Txs may not be in the store yet
		return err
	}
	st, err := n.Status()
	if err != nil {
		return err
	}
	system, err := n.System(n.ctx)
	if err != nil {
		return err
	}
	if err := disk.RemoveAll(n.dir.FS, dir); err != nil {
		return err
	}
	c := archive.Copy{System: system, Taken: time.Unix(0, n.opts.Clock()).UTC(), Inodes: st.Inodes}
	if c.Applied, err = n.checkpoint(dir); err == nil {
		err = use(&archive.Checkpoint{Copy: c, Disk: n.dir.FS, Dir: dir})
	}
	return errors.Join(err, disk.RemoveAll(n.dir.FS, dir))
}

// SaveCopies saves a copy of the metadata on each of the data disks, at up to rate bytes per second
// (0 is unlimited), and prunes old copies. It returns one error per disk: KindNoSpace if the copy
// would leave too little space for files.
func (n *Node) SaveCopies(ctx context.Context, disks []disk.FS, rate int64) []error {
	errs := make([]error, len(disks))
	err := n.withCheckpoint(func(c *archive.Checkpoint) error {
		for i, to := range disks {
			errs[i] = c.Save(ctx, to, rate)
		}
		return nil
	})
	for i := range errs {
		errs[i] = errors.Join(errs[i], err)
	}
	return errs
}

// Backup streams the current metadata to w, without holding it in memory.
func (n *Node) Backup(ctx context.Context, w io.Writer) error {
	return n.withCheckpoint(func(c *archive.Checkpoint) error { return c.WriteBackup(ctx, w) })
}

// NotePosition records the applied index on a data disk, for Behind.
func (n *Node) NotePosition(d disk.FS) error {
	return archive.WritePosition(d, n.applied.Load(), time.Unix(0, n.opts.Clock()))
}

// Behind checks whether a data disk has seen newer metadata than this node's, which means that old
// metadata was restored. It returns when the newer metadata was last seen, or the zero time. Copies
// of the newer metadata are set aside, so that SaveCopies does not prune them.
func (n *Node) Behind(d disk.FS) (seen time.Time, err error) { return Ahead(d, n.applied.Load()) }

// Ahead is Node.Behind for metadata with the given applied index.
func Ahead(d disk.FS, applied uint64) (seen time.Time, err error) { return archive.Ahead(d, applied) }

// FindCopies returns the copies of the metadata on some data disks, newest first.
func FindCopies(disks []disk.FS) ([]Found, error) {
	list, err := archive.FindCopies(disks)
	var out []Found
	for _, f := range list {
		out = append(out, Found{Copy: Copy(f.Copy), Where: f.Where, found: f})
	}
	return out, err
}

// RestoreBackup creates a metadata directory from the output of Node.Backup. Errors: KindExists,
// KindCorrupt, KindUnsupported (the backup is from a newer release).
func RestoreBackup(dir string, r io.Reader) (Copy, error) {
	c, err := archive.RestoreBackup(dir, r)
	return Copy(c), err
}

// RestoredServers returns the chunk servers that are registered in a restored directory, which no
// node has opened yet.
func RestoredServers(dir string) ([]fs.ServerInfo, error) { return archive.RestoredServers(dir) }

// RestoredFilesOn calls f with the path of each file in a restored directory that has data in a
// stripe for which lost returns true. No node may have the directory open.
func RestoredFilesOn(dir string, lost func(fs.Stripe, fs.PG) bool, f func(path string)) error {
	return archive.RestoredFilesOn(dir, lost, f)
}

// RestoredStripes returns the stripes that a restored directory knows, including the dead ones. No
// node may have the directory open.
func RestoredStripes(dir string) (map[fs.StripeID]bool, error) { return archive.RestoredStripes(dir) }
