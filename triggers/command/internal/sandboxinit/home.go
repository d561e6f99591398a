package sandboxinit

import (
	"errors"
	"io/fs"
	"os"
	"path"

	"github.com/wakefs/wakefs/triggers/command/terminal"
)

// furnish puts files into /tmp, which may be the home folder. It runs as the program's user.
func furnish(files []terminal.Entry) error {
	for _, e := range files {
		err := os.MkdirAll(path.Dir(e.Path), 0o700)
		switch {
		case err != nil:
		case e.Kind == terminal.Folder:
			err = os.Mkdir(e.Path, 0o700)
		case e.Kind == terminal.Link:
			err = os.Symlink(e.Data, e.Path)
		default:
			err = os.WriteFile(e.Path, []byte(e.Data), ModeOf(&e))
		}
		if err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	return nil
}

// ModeOf returns the mode with which the program sees an entry. Some programs refuse settings that
// others can read.
func ModeOf(e *terminal.Entry) fs.FileMode {
	switch e.Kind {
	case terminal.Folder, terminal.LeftOutFolder:
		return fs.ModeDir | 0o755
	case terminal.Link:
		return fs.ModeSymlink | 0o777
	case terminal.Program:
		return 0o700
	}
	return 0o600
}
