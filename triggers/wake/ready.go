package wake

import (
	"errors"
	"fmt"
	"path"
	"strings"

	"github.com/bmatcuk/doublestar/v4"

	"github.com/wakefs/wakefs/triggers/internal/filenames"
)

// unfinishedXattr is fs.UnfinishedXattr, whose package a compiled function does not contain. Its
// value begins with the inode and the DataVersion of the content that is incomplete.
const unfinishedXattr = "user.wakefs.unfinished"

// IsReady reports whether a rule with ready would take a file now: it is a regular file, has no
// writer, is not unfinished, and has no temporary name. A function that lists a folder can skip the
// other files, for which its call might wait.
func (c *Context) IsReady(name string) (bool, error) {
	info, err := c.Lstat(name)
	if err != nil || !info.Mode().IsRegular() || info.OpenForWriting() {
		return false, err
	}
	if doublestar.MatchUnvalidated(filenames.Temporary, path.Join("/", name)) {
		return false, nil
	}

	mark, err := c.GetXattr(name, unfinishedXattr)
	if err != nil && !errors.Is(err, ErrNoXattr) {
		return false, err
	}
	return !strings.HasPrefix(string(mark), fmt.Sprintf("%d.%d ", info.Ino(), info.DataVersion())), nil
}
