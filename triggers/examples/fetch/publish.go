package fetch

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/wake/wakerclone"
)

// publish moves the units that are not incomplete into Out. It changes the entries.
func publish(c *wake.Context, arrivals []arrival, incomplete map[string]bool) error {
	begun := map[string]bool{}
	for _, a := range arrivals {
		u := unitOf(a.entry.Name)
		if incomplete[u] && !a.isOnlyCopy {
			continue
		}

		switch err := a.publish(c); {
		case err == nil:
			begun[u] = true
		case begun[u]:
			return err // so that no half of a unit is committed
		default:
			a.entry.fail(c, err)
			incomplete[u] = true
		}
	}
	return nil
}

// publish moves a file into Out, unless its content has come before.
func (a arrival) publish(c *wake.Context) error {
	e := a.entry
	to, err := e.ownCopy(c)
	if err != nil && !a.isOnlyCopy {
		return err
	}
	if a.sum == e.Sum {
		c.Logf("%q has the same content as before", e.Name)
		*e = e.settled(e.Was)
		e.Gone = a.isOnlyCopy
		return nil
	}

	plain := path.Join(Out, inPlace(e.Name))
	wanted := plain
	if a.isOnlyCopy && checkWay(c, e.Name) != nil { // a file has the name of its folder, for example
		wanted = path.Join(Out, path.Base(e.Name))
	}
	mayBeTheOnlyCopy := Mode == "move" || e.Was != fetched || e.Gone
	if to == "" || mayBeTheOnlyCopy {
		if to, err = wakerclone.FreeName(c, wanted); err != nil {
			return err
		}
	}
	info, err := c.Lstat(a.staged)
	if err != nil {
		return err
	}
	if err := a.narrow(c, info, to); err != nil {
		return err
	}
	if err := c.Rename(a.staged, to); err != nil {
		return err
	}

	*e = e.settled(fetched)
	if Mode == "move" {
		e.State = toDelete
	}
	e.Gone = a.isOnlyCopy
	e.Sum = a.sum
	e.Ino = info.Ino()
	e.Copy = ""
	if to == plain {
		c.Logf("fetched %q", e.Name)
		return nil
	}
	e.Copy = strings.TrimPrefix(to, strings.TrimSuffix(Out, "/")+"/")
	c.Logf("fetched %q as %q", e.Name, e.Copy)
	return nil
}

// narrow closes a download to other users, since rclone cannot tell who may read the source. It
// also admits no user whom the copy that it replaces keeps out. Out is published, because otherwise
// one closed copy would close all later files, through the ledger.
func (a arrival) narrow(c *wake.Context, info wake.FileInfo, to string) error {
	mode := info.Mode().Perm()
	if Readers != "all" {
		mode &^= 0o007
	}
	if earlier, err := c.Lstat(to); err == nil {
		mode &= earlier.Mode() | 0o700
		if earlier.GID() != info.GID() || namedInACL(c, to) != namedInACL(c, a.staged) {
			mode &^= 0o077
		}
	}
	return c.Chmod(a.staged, mode)
}

// namedInACL returns the entries of a file's ACL that its mode does not show.
func namedInACL(c *wake.Context, file string) string {
	const header, entry = 4, 8                            // bytes
	acl, _ := c.GetXattr(file, "system.posix_acl_access") // most files have none
	if len(acl) < header+3*entry {
		return ""
	}
	return string(acl[header+entry : len(acl)-2*entry]) // between the owner's, and the mask
}

// ownCopy returns the path of the last version's copy, or "" if that has been changed or taken
// away. A copy of release 0.8.0 is known by its size and time, and gives the entry its Sum and Ino.
func (e *entry) ownCopy(c *wake.Context) (string, error) {
	if e.Was == "" {
		return "", nil
	}
	file := path.Join(Out, cmp.Or(e.Copy, e.Name))
	info, err := c.Lstat(file)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}

	isOld := e.Sum == "" && e.Earlier == versionOf(info)
	if !isOld && info.Ino() != e.Ino {
		return "", nil
	}
	sum, err := sumOf(c, file)
	if err != nil || (!isOld && sum != e.Sum) {
		return "", err
	}
	e.Sum = sum
	e.Ino = info.Ino()
	return file, nil
}

// versionOf returns the Version of a copy's source, whose time rclone has given it.
func versionOf(info wake.FileInfo) string {
	return fmt.Sprint(info.Size(), " ", info.ModTime().UnixNano())
}

// checkWay returns an error if something in Out keeps a file from its place.
func checkWay(c *wake.Context, name string) error {
	to := path.Join(Out, inPlace(name))
	info, err := c.Lstat(to)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err == nil && Mode == "copy" && info.IsDir():
		return fmt.Errorf("%s is a folder; move it away", to)
	}
	return err
}
