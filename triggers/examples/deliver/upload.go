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
func (c *call) upload(batch []delivery, began time.Time, hasAttempts bool) error {
	leftovers, err := c.leftovers()
	if err != nil {
		return err
	}
	if len(leftovers) >= maxLeftovers {
		return c.holdAll(batch, "too many hidden folders are left on the server"+plainAdvice)
	}

	folder := path.Join(c.hiddenFolder(), fmt.Sprint(began.UnixNano()))
	if hasAttempts {
		if err := c.removeAttemptsBefore(folder); err != nil && !errors.Is(err, fs.ErrPermission) {
			return err
		}
	}
	failed, err := c.send(batch, folder, c.at.Hidden)
	if err != nil {
		return err
	}

	c.at.Begun, c.at.Account = "", ""
	c.at.Uploaded, c.at.Partner, c.at.Marks = folder, partnerID(), true
	if reason := failed[c.at.Hidden]; reason != nil {
		return c.holdAll(batch, reason.Error()+plainAdvice)
	}
	for _, d := range batch {
		if failed[d.Name] == nil {
			c.at.Batch = append(c.at.Batch, d)
		} else if err := c.hold(d, failed[d.Name].Error()); err != nil {
			return err
		}
	}
	return nil
}

// send uploads copies into a folder of the server, and a witness unless its name is "".
func (c *call) send(batch []delivery, folder, witness string) (failed wakerclone.Failures, err error) {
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
	for _, d := range batch {
		if err := c.Link(d.Copy, path.Join(stage, d.Name)); err != nil {
			unlinked[d.Name] = err
		} else {
			staged = append(staged, d.Name)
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
