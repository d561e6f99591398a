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

// markOf returns the path of a folder with a symbolic link to each waiting copy of a file's
// content. A file has several if it is renamed or linked while it waits, and the server gets only
// one.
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
	twins, err := c.twinsOf(nameOf(e), markOf(file))
	if err != nil {
		return err
	}
	if at := slices.IndexFunc(twins, func(d delivery) bool { return d.note.IsDelivered }); at >= 0 {
		c.logTwin(nameOf(e), twins[at].Name)
		return nil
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
	if err := c.checkPrivate(e); err != nil {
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
		c.MkdirAll(markOf(file)),
		c.RemoveAll(markOf(file)+"/"+hashOf(copyOf(e))),
		c.Symlink(copyOf(e), markOf(file)+"/"+hashOf(copyOf(e))),
		c.Postpone(e, 0, ""),
	)
}

// twinsOf returns the copies of a content that wait under other names. Once the event of one has
// ended, wakefs skips the further names itself.
func (c *call) twinsOf(name, mark string) (twins []delivery, err error) {
	if mark == "" { // the copy is from release 0.10.0
		return nil, nil
	}

	links, err := c.entriesOf(mark)
	for i := 0; i < len(links) && err == nil; i++ {
		var d delivery
		if d.Copy, err = c.Readlink(path.Join(mark, links[i].Name())); err == nil {
			d, err = c.describe(d)
		}
		if !d.isGone && d.Name != name {
			twins = append(twins, d)
		}
	}
	return twins, err
}

func (c *call) logTwin(name, delivered string) {
	c.Logf("skipped %q, since the server has got that file as %q", name, delivered)
}

// markOfCopy returns "" for a copy of release 0.10.0.
func (c *call) markOfCopy(copied string) (string, error) {
	mark, err := c.GetXattr(copied, markAttr)
	if errors.Is(err, wake.ErrNoXattr) {
		return "", nil
	}
	return string(mark), err
}

// removeCopy also removes the note and the mark of a copy.
func (c *call) removeCopy(copied string) error {
	mark, err := c.markOfCopy(copied)
	err = errors.Join(err, c.Remove(copied), c.RemoveAll(noteOf(delivery{Copy: copied})))
	if mark == "" || err != nil {
		return err
	}

	links, err := c.entriesOf(mark)
	if len(links) > 1 {
		mark += "/" + hashOf(copied)
	}
	return errors.Join(err, c.RemoveAll(mark))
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
