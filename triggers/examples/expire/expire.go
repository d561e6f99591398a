// Removes old files. Put a number of days into a file named .expire, and files below that folder
// are removed when they have not been written or moved for that long. A modification time preserved
// by a copy does not count. A .expire in a subfolder overrides the one above it.
//
// The function runs on its schedule, and for one folder when its .expire is saved. A user's .expire
// removes only files that belong to that user, are in that user's folders, or are in shared folders
// without the sticky bit. Nothing is removed from /triggers.
//
// The rule has arrive instead of ready, so that a call removes old unfinished files too.
//
//wake:every "${When}"
//wake:on arrive ${In}/**/.expire
//wake:allow write ${In}
//wake:budget cpu=300s wall=1h memory=128MiB read=16MiB write=1MiB ops=10000000
//wake:concurrency 1
package expire

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strconv"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

var (
	// The folder below which .expire files count.
	//
	//wake:param folder
	In = "/"
	// When to remove old files, in UTC.
	//
	//wake:param schedule
	When = "0 3 * * *"
)

const rule = ".expire"

// Handle applies the .expire file that arrived, or all of them on the scheduled run.
func Handle(c *wake.Context, e wake.Event) error {
	files := []string{e.Path}
	if e.Type == wake.Every {
		var err error
		if files, err = rules(c); err != nil {
			return err
		}
	}
	for _, file := range files {
		text := ""
		err := c.EachLine(file, func(line string) error {
			text = strings.TrimSpace(line)
			return fs.SkipAll
		})
		if errors.Is(err, fs.ErrNotExist) {
			continue // the file was removed after the event
		}
		// such as another user's link, or a file that is not text; go on with the other rules
		if errors.Is(err, fs.ErrPermission) || errors.Is(err, wake.ErrFormat) {
			c.Logf("%v; nothing is removed", err)
			continue
		}
		if err != nil {
			return err
		}
		days, err := strconv.Atoi(text)
		if err != nil || days < 1 {
			c.Logf("%s: %q is not a number of days; nothing is removed", file, text)
			if e.Type == wake.Arrive {
				return c.Reject(e, "its first line is not a number of days, so nothing is removed")
			}
			continue
		}
		author, err := c.Lstat(file)
		if err != nil {
			return err
		}
		if err := clean(c, path.Dir(file), days, author); err != nil {
			return err
		}
	}
	return nil
}

// rules returns the .expire files below In. Glob would take a name such as [old] for a pattern.
func rules(c *wake.Context) (files []string, err error) {
	err = c.Walk(In, func(name string, info wake.FileInfo) error {
		if info.Name() == rule && !info.IsDir() {
			files = append(files, name)
		}
		return nil
	})
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return files, err
}

// clean removes the files below folder that have not changed for the given number of days.
func clean(c *wake.Context, folder string, days int, author wake.FileInfo) error {
	oldest := c.Now().AddDate(0, 0, -days)
	removed, bytes := 0, int64(0)
	folders := map[string]wake.FileInfo{}
	err := c.Walk(folder, func(name string, info wake.FileInfo) error {
		if info.IsDir() {
			folders[name] = info
		}
		switch {
		case info.IsDir() && name != folder && c.Exists(path.Join(name, rule)):
			return fs.SkipDir
		case !info.Mode().IsRegular() || info.Name() == rule || !info.ChangeTime().Before(oldest):
			return nil
		case !mayRemove(author, folders[path.Dir(name)], info):
			return nil
		}
		err := c.Remove(name)
		if errors.Is(err, fs.ErrPermission) { // such as a script; go on with the other files
			c.Logf("%v; it is kept", err)
			return nil
		}
		removed++
		bytes += info.Size()
		return err
	})
	if err != nil {
		return fmt.Errorf("%s: %w", folder, err)
	}
	c.Logf("%s: removed %d files of %d bytes, not changed since %s",
		folder, removed, bytes, oldest.UTC().Format("2006-01-02"))
	return nil
}

// mayRemove reports whether the owner of a rule may remove a file from a folder. A function cannot
// look up group members, so a group-writable folder counts as shared.
func mayRemove(rule, folder, file wake.FileInfo) bool {
	uid := rule.UID()
	shared := folder.Mode()&0o022 != 0 && folder.Mode()&fs.ModeSticky == 0
	return uid == 0 || uid == folder.UID() || uid == file.UID() || shared
}
