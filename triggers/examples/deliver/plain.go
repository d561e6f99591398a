package deliver

import (
	"errors"
	"io/fs"
	"maps"
	"slices"
)

const plainAdvice = "; if the account may only upload, set Upload=plain"

// chooseFreeNames is step 1 of a plain upload. It commits before the upload, so that a later
// attempt writes over its own half file, and does not wait for it.
func (c *call) chooseFreeNames(names []string) error {
	blocked, err := c.blockedNames(names, queued)
	if err != nil {
		return err
	}

	for _, name := range names {
		if blocked[name] != "" {
			err = c.hold(name, queued, blocked[name])
		} else {
			err = c.move(name, queued, sending)
		}
		if err != nil {
			return err
		}
	}
	c.at.Plain = true
	return nil
}

// uploadPlainly is step 2 of a plain upload.
func (c *call) uploadPlainly() error {
	names, err := c.namesIn(sending, 0, 0)
	if err != nil {
		return err
	}
	failed, err := c.send(names, sending, To, "")
	if err != nil {
		return err
	}

	parts, _, err := c.remote.Lookup(To, slices.Collect(maps.Keys(failed)))
	if err != nil && !errors.Is(err, fs.ErrPermission) {
		return err
	}
	for name, part := range parts {
		if err := c.SetXattr(copyOf(name, sending), partAttr, []byte(part.Version)); err != nil {
			return err
		}
	}

	c.at.Plain = false
	c.at.Hidden = "" // for step 3
	return c.settle(names, failed)
}
