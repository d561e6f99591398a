package deliver

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"time"

	"github.com/wakefs/wakefs/triggers/wake/wakerclone"
)

// upload is step 1. Each attempt has a folder of its own, because an earlier one may still write.
func (c *call) upload(names []string, began time.Time, hasAttempts bool) error {
	leftovers, err := c.leftovers()
	if err != nil {
		return err
	}
	if len(leftovers) >= maxLeftovers {
		c.at.Hidden = "" // for step 3, which reports it
		return c.holdAll(names, queued, "too many hidden folders are left on the server"+plainAdvice)
	}

	folder := path.Join(cmp.Or(Temp, To), c.at.Hidden, fmt.Sprint(began.UnixNano()))
	if hasAttempts {
		if err := c.removeAttemptsBefore(folder); err != nil && !errors.Is(err, fs.ErrPermission) {
			return err
		}
	}
	failed, err := c.send(names, queued, folder, c.at.Hidden)
	if err != nil {
		return err
	}

	c.at.Uploaded = folder
	c.at.Marks = true
	if reason := failed[c.at.Hidden]; reason != nil {
		return c.holdAll(names, queued, reason.Error()+plainAdvice)
	}
	for _, name := range names {
		if failed[name] != nil {
			err = c.hold(name, queued, failed[name].Error())
		} else {
			err = c.move(name, queued, sending)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// send uploads copies into a folder of the server, and a witness unless its name is "".
func (c *call) send(names []string, from place, folder, witness string) (failed wakerclone.Failures, err error) {
	stage := State + "/stage" // rclone needs the files under their names
	defer func() { err = cmp.Or(c.RemoveAll(stage), err) }()

	var staged []string
	if witness != "" {
		if err := c.WriteFile(path.Join(stage, witness), []byte("a delivery is under way\n")); err != nil {
			return nil, err
		}
		staged = append(staged, witness)
	}
	unlinked := wakerclone.Failures{}
	for _, name := range names {
		if err := c.Link(copyOf(name, from), path.Join(stage, name)); err != nil {
			unlinked[name] = err
		} else {
			staged = append(staged, name)
		}
	}

	if failed, err = c.remote.Upload(stage, staged, folder); err != nil {
		return nil, err
	}
	maps.Copy(failed, unlinked)
	return failed, nil
}

// removeAttemptsBefore frees the space of the uploads that have broken off.
func (c *call) removeAttemptsBefore(folder string) error {
	attempts, err := c.remote.Folders(path.Dir(folder))
	for _, name := range attempts {
		if err == nil && name < path.Base(folder) {
			err = c.remote.RemoveAll(path.Join(path.Dir(folder), name))
		}
	}
	return err
}
