package archive

import (
	"path"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// RemoveCopies removes all copies of the metadata from a data disk.
func RemoveCopies(d disk.FS) error {
	list, err := d.ReadDir(copiesDir)
	if fs.KindOf(err) == fs.KindNotFound {
		return nil
	}
	for i := 0; i < len(list) && err == nil; i++ {
		if list[i].Dir {
			err = disk.RemoveAll(d, path.Join(copiesDir, list[i].Name))
		}
	}
	if err != nil {
		return err
	}
	return d.SyncDir(copiesDir)
}
