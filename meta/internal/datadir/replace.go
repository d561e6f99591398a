package datadir

import (
	"fmt"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// Replace puts the subdirectory NAME.new, which must be complete and durable, in the place of NAME.
// Neither may be open. After a crash, RecoverReplace leaves one of the two intact.
func Replace(d disk.FS, name string) error {
	if err := d.Rename(name, name+".old"); err != nil && fs.KindOf(err) != fs.KindNotFound {
		return err
	}
	if err := d.Rename(name+".new", name); err != nil {
		return err
	}
	if err := d.SyncDir("."); err != nil {
		return err
	}
	return disk.RemoveAll(d, name+".old")
}

// RecoverReplace completes or undoes a Replace that a crash interrupted. NAME.new is known to be
// complete only if NAME is missing, because Replace moves NAME away only then.
func RecoverReplace(d disk.FS, name string) error {
	_, err := d.Stat(name)
	if fs.KindOf(err) == fs.KindNotFound {
		err = d.Rename(name+".new", name)
		if fs.KindOf(err) == fs.KindNotFound {
			err = nil // a new directory
		}
	}
	if err != nil {
		return err
	}
	for _, leftover := range []string{name + ".new", name + ".old"} {
		if err := disk.RemoveAll(d, leftover); err != nil {
			return fmt.Errorf("remove %s: %w", leftover, err)
		}
	}
	return nil
}
