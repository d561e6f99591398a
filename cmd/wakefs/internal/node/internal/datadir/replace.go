package datadir

import (
	"errors"

	"github.com/wakefs/wakefs/fs"
	"github.com/wakefs/wakefs/fs/disk"
)

// replacedFile exists in the data directory if the last start had --replace-disks. A flag that was
// left in a unit would otherwise replace a disk that is mounted late by its empty mount point.
const replacedFile = "replaced"

// HadReplace reports whether the last start that opened the disks had --replace-disks.
func HadReplace(dir disk.FS) (bool, error) {
	_, err := dir.Stat(replacedFile)
	if fs.KindOf(err) == fs.KindNotFound {
		return false, nil
	}
	return err == nil, err
}

// NoteReplace records whether this start has --replace-disks.
func NoteReplace(dir disk.FS, given bool) error {
	had, err := HadReplace(dir)
	if err != nil || had == given {
		return err
	}

	if given {
		return disk.WriteFile(dir, replacedFile, nil)
	}
	return errors.Join(dir.Remove(replacedFile), dir.SyncDir("."))
}
