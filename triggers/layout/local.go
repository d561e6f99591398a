package layout

import (
	"io/fs"
	"os"
	"path"
)

// Local returns a folder of this machine in which a symbolic link to a file counts as that file. It
// is for the user's own folders, not for those that others have written.
func Local(dir string) fs.FS { return local{os.DirFS(dir)} }

type local struct{ fs.FS }

// ReadDir implements fs.ReadDirFS.
func (l local) ReadDir(dir string) ([]fs.DirEntry, error) {
	entries, err := fs.ReadDir(l.FS, dir)
	for i, e := range entries {
		if e.Type() != fs.ModeSymlink {
			continue
		}
		target, err := fs.Stat(l.FS, path.Join(dir, e.Name()))
		if err == nil && target.Mode().IsRegular() { // a dangling link stays a link
			entries[i] = fs.FileInfoToDirEntry(target)
		}
	}
	return entries, err
}
