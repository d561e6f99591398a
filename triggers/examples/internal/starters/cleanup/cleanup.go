// Removes old files each night, at 03:00 UTC.
//
//wake:every "0 3 * * *" /scratch/**
package cleanup

import (
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

const maxAge = 30 * 24 * time.Hour

// Handle is called for each file.
func Handle(c *wake.Context, e wake.Event) error {
	info, err := c.Stat(e.Path)
	if err != nil {
		return err
	}

	// A copy may have the ModTime of its original.
	if c.Now().Sub(info.ChangeTime()) < maxAge {
		return nil
	}
	return c.Remove(e.Path)
}
