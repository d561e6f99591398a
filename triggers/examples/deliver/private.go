package deliver

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

// checkPrivate refuses the file of an event unless everybody, or the group of In, may read it. The
// server does not get its permissions.
func (c *call) checkPrivate(e wake.Event) error {
	if Private == "send" {
		return nil
	}
	top, err := c.Stat(In)
	if err != nil {
		return err
	}

	need := fs.FileMode(0o4) // to read the file, and then to enter each folder
	for name := e.Path; len(name) > len(path.Clean(In)); name = path.Dir(name) {
		info, err := c.Stat(name)
		if err != nil {
			return err
		}
		isOpen := info.Mode()&need != 0
		if !isOpen && info.Mode()&(need<<3) != 0 && info.GID() == top.GID() {
			_, err := c.GetXattr(name, "system.posix_acl_access")
			isOpen = errors.Is(err, wake.ErrNoXattr) // with an ACL, those bits are only its mask
		}
		if !isOpen {
			return c.refusePrivate(e, name, info.Mode())
		}
		need = 0o1
	}
	return nil
}

func (c *call) refusePrivate(e wake.Event, name string, mode fs.FileMode) error {
	err := fmt.Errorf("%q is private (mode %04o; mktemp makes such files too), and others could read it at the server; "+
		"run `chmod o+rX` on it, or to send all private files, `wakefs function set %s Private=send`; "+
		"then run `wakefs function retry %[3]s`", name, uint32(mode.Perm()), c.Trigger())
	if c.Now().Sub(e.Time) < time.Second { // install(1) sets the mode only after the close
		return wake.RetryAfter(time.Second, err)
	}
	return wake.Permanent(err)
}
