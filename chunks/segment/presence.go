package segment

import (
	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// formattedDisk is the disk of an open store. Its Check also notices that the directory was
// emptied, which open files would hide.
type formattedDisk struct {
	disk.FS
	format disk.File // format.json, which an open store never replaces
}

// Check implements disk.FS.
func (d *formattedDisk) Check() error {
	if err := d.FS.Check(); err != nil || d.format == nil {
		return err
	}
	info, err := d.format.Stat()
	if err == nil && info.Links == 0 {
		err = fs.Errorf("check disk", fs.KindUnavailable, formatFile, "the file was removed or replaced while in use")
	}
	return err
}

// watch opens format.json, before the store has other goroutines.
func (d *formattedDisk) watch() (err error) {
	d.format, err = disk.Open(d.FS, formatFile)
	return err
}

func (d *formattedDisk) close() error {
	if d.format == nil {
		return nil
	}
	return d.format.Close()
}
