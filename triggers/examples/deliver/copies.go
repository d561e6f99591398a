package deliver

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

// The waiting versions of a file are full at either size.
const (
	maxVersions     = 1000
	maxVersionBytes = 16 << 30
)

// The extended attributes of a copy.
const (
	nameAttr = "user.name" // its path below In
	partAttr = "user.part" // the Version of what a plain upload has left on the server, or anyPart
	markAttr = "user.mark" // the path of its markOf
)

func hashOf(text string) string {
	sum := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%x", sum[:16])
}

// versionsOf returns the folder for the copies of an event's file.
func versionsOf(e wake.Event) string { return State + "/waiting/" + hashOf(e.Path) }

func copyOf(e wake.Event) string { return fmt.Sprintf("%s/%020d", versionsOf(e), e.Time.UnixNano()) }

// markOf returns the path of a symbolic link, which leads to the waiting copy of a file's content.
func markOf(file wake.FileInfo) string {
	return fmt.Sprintf("%s/files/%d-%d", State, file.Ino(), file.DataVersion())
}

func nameOf(e wake.Event) string { return strings.TrimPrefix(e.Path, strings.TrimSuffix(In, "/")+"/") }

// receive is the first call for some events. It changes nothing that a transfer of other files has
// read, since that transfer would have to begin again.
func (c *call) receive() error {
	if err := c.makeFolderOfCopies(); err != nil {
		return err
	}

	for _, e := range c.events {
		var err error
		if isScheduledRun(e) {
			err = c.Postpone(e, 0, "")
		} else {
			err = c.keepCopy(e)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// makeFolderOfCopies keeps other users from the names of files.
func (c *call) makeFolderOfCopies() error {
	err := c.Mkdir(State + "/waiting")
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	return errors.Join(c.MkdirAll(State+"/waiting"), c.Chmod(State, 0o700))
}

// keepCopy keeps the present version of a file, behind the versions that still wait.
func (c *call) keepCopy(e wake.Event) error {
	if err := c.server.CheckName(nameOf(e)); err != nil {
		return c.Reject(e, "it is not delivered: "+err.Error())
	}

	file, err := c.Stat(e.Path)
	if errors.Is(err, fs.ErrPermission) {
		return wake.Permanent(err)
	}
	if err != nil {
		return err
	}
	if other, err := c.otherNameOf(e, file); other != "" || err != nil {
		if err == nil {
			c.Logf("skipped %q, since it is a hard link of %q, which waits", nameOf(e), other)
		}
		return err
	}

	versions, err := c.copiesOf(e)
	if err != nil {
		return err
	}
	hasRoom, err := c.makeRoom(e, versions)
	if err != nil {
		return err
	}
	if !hasRoom {
		return c.Reject(e, "it is skipped, since too many versions of it wait for the server; "+
			"write it again when they have been delivered")
	}

	_, err = c.Copy(e.Path, copyOf(e))
	if errors.Is(err, fs.ErrPermission) {
		return wake.Permanent(err)
	}
	if err != nil {
		return err
	}

	copied := c.Now()
	if len(versions) > 0 && !copied.After(versions[len(versions)-1].ModTime()) {
		copied = versions[len(versions)-1].ModTime().Add(time.Nanosecond)
	}
	return errors.Join(
		c.Chmod(copyOf(e), 0o600),
		c.Chtimes(copyOf(e), copied, copied),
		c.SetXattr(copyOf(e), nameAttr, []byte(nameOf(e))),
		c.SetXattr(copyOf(e), markAttr, []byte(markOf(file))),
		c.MkdirAll(State+"/files"),
		c.RemoveAll(markOf(file)),
		c.Symlink(copyOf(e), markOf(file)),
		c.Postpone(e, 0, ""),
	)
}

// otherNameOf returns the hard link under which the content of a file waits already, or "". Once it
// has been delivered, wakefs skips the further names itself.
func (c *call) otherNameOf(e wake.Event, file wake.FileInfo) (string, error) {
	if file.Nlink() < 2 || e.OldPath != "" {
		return "", nil
	}
	name, err := c.GetXattr(markOf(file), nameAttr)
	if errors.Is(err, fs.ErrNotExist) || string(name) == nameOf(e) {
		return "", nil
	}
	if err != nil {
		return "", err
	}

	// The copy may be that of a dropped event, whose name has gone since.
	if other, err := c.Stat(path.Join(In, string(name))); err != nil || other.Ino() != file.Ino() {
		return "", nil
	}
	return string(name), nil
}

// removeCopy also removes the mark of a copy. Those of release 0.10.0 have none.
func (c *call) removeCopy(copied string) error {
	if mark, err := c.GetXattr(copied, markAttr); err == nil {
		if target, err := c.Readlink(string(mark)); err == nil && target == copied {
			return errors.Join(c.Remove(string(mark)), c.Remove(copied))
		}
	}
	return c.Remove(copied)
}

// makeRoom reports whether another version of a file may wait.
func (c *call) makeRoom(e wake.Event, versions []wake.FileInfo) (bool, error) {
	var size int64
	for _, info := range versions {
		size += info.Size()
	}

	// The first version may be under way, so it is never skipped.
	if len(versions) < 2 || len(versions) < maxVersions && size-versions[0].Size() < maxVersionBytes {
		return true, nil
	}
	if Taken != "replace" {
		return false, nil
	}
	c.Logf("skipped the previous version of %q, since too many wait for the server", nameOf(e))
	return true, c.removeCopy(path.Join(versionsOf(e), versions[len(versions)-1].Name()))
}

// copiesOf lists the copies of an event's file, oldest first. Their order is that of their times,
// which keepCopy sets. The times of the events may come from different clocks.
func (c *call) copiesOf(e wake.Event) ([]wake.FileInfo, error) {
	versions, err := c.entriesOf(versionsOf(e))
	slices.SortFunc(versions, func(a, b wake.FileInfo) int { return a.ModTime().Compare(b.ModTime()) })
	return versions, err
}

// removeCopiesUpTo removes the copy of an event, and the older copies of its file.
func (c *call) removeCopiesUpTo(e wake.Event) error {
	versions, err := c.copiesOf(e)
	if err != nil {
		return err
	}

	own := slices.IndexFunc(versions, func(info wake.FileInfo) bool { return info.Name() == path.Base(copyOf(e)) })
	for _, info := range versions[:own+1] {
		if err := c.removeCopy(path.Join(versionsOf(e), info.Name())); err != nil {
			return err
		}
	}
	if own == len(versions)-1 {
		return c.RemoveAll(versionsOf(e))
	}
	return nil
}

// entriesOf lists a folder that need not exist.
func (c *call) entriesOf(folder string) ([]wake.FileInfo, error) {
	entries, err := c.ReadDir(folder)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return entries, err
}
