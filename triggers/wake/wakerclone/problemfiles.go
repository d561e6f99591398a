package wakerclone

import (
	"errors"
	"io/fs"
	"path"

	"github.com/wakefs/wakefs/triggers/wake"
)

// Release 0.8.0 wrote each problem into a file of this folder, whose arrival became a dead letter.
// Its functions still have a rule for these files.
const problemsFolder = "problems"

func (s Server) isProblemFile(name string) bool {
	return path.Dir(name) == path.Join(s.State, problemsFolder)
}

// emptyProblemFiles reports whether there were any to empty. Each then arrives again, and the
// success of that call drops its dead letter.
func (s Server) emptyProblemFiles(c *wake.Context) (found bool, err error) {
	files, err := c.ReadDir(path.Join(s.State, problemsFolder))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}

	for _, f := range files {
		if f.Size() > 0 {
			found = true
			err = errors.Join(err, c.WriteFile(path.Join(s.State, problemsFolder, f.Name()), nil))
		}
	}
	return found, err
}
