package meta

import (
	"crypto/rand"
	"errors"
	"fmt"
	"path"

	"github.com/dustin/go-humanize"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
	"github.com/wakefs/wakefs/meta/internal/kv"
	"github.com/wakefs/wakefs/meta/internal/state"
)

// rehearsalDir has the temporary databases of undos that are being rehearsed.
const rehearsalDir = "rehearsals"

// rehearsalDisk is the metadata disk as an undo.Disk.
type rehearsalDisk struct{ n *Node }

func (d rehearsalDisk) Create() (*kv.Pebble, func() error, error) {
	dir, name := d.n.dir, path.Join(rehearsalDir, rand.Text())
	db, err := kv.OpenPebble(dir.Path(name), kv.Options{
		FS: dir.VFS(), BlockCache: 8 << 20, MemTable: 2 << 20, Values: -1, Apart: state.Large,
		OnError: func(err error) { d.n.opts.Logger.Warn("cannot write the rehearsal of an undo", "err", err) },
	})
	if err != nil {
		return nil, nil, errors.Join(err, disk.RemoveAll(dir.FS, name))
	}
	return db, func() error { return errors.Join(db.Close(), disk.RemoveAll(dir.FS, name)) }, nil
}

// CheckRoom keeps a rehearsal from making the node short of space; see Node.ShortOfSpace.
func (d rehearsalDisk) CheckRoom(bytes int) error {
	space, err := d.n.dir.FS.Space()
	if err != nil {
		return err
	}
	if spared := min(space.Total/4, 4*uint64(d.n.opts.Reserve)); space.Free < spared+uint64(bytes) {
		return fmt.Errorf("%w: %s must stay free", fs.KindNoSpace, humanize.IBytes(spared))
	}
	return nil
}
