package deliver

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"time"
)

const nameTaken = "the server still has a file of that name; have it taken away, or set Taken=replace"

// hold puts a file aside.
func (c *call) hold(name string, from place, reason string) error {
	c.Logf("%q is held: %s", name, reason)
	return errors.Join(c.SetXattr(copyOf(name, from), reasonAttr, []byte(reason)), c.move(name, from, held))
}

func (c *call) holdAll(names []string, from place, reason string) error {
	for _, name := range names {
		if err := c.hold(name, from, reason); err != nil {
			return err
		}
	}
	return nil
}

// retry queues the held files again, except those whose names are still taken.
func (c *call) retry(scheduled, began time.Time) error {
	if err := c.removeLeftovers(); err != nil {
		return err
	}
	names, err := c.namesIn(held, 0, 0)
	if err != nil {
		return err
	}
	if len(names) == 0 {
		return errors.Join(c.report(), c.begin(began))
	}
	blocked, err := c.blockedNames(names, held)
	if err != nil {
		return err
	}

	for _, name := range names {
		if blocked[name] == "" {
			err = cmp.Or(err, c.move(name, held, queued))
		}
	}
	c.at.Retried = scheduled
	return cmp.Or(err, c.report())
}

// blockedNames returns why any of the names may not be written on the server.
func (c *call) blockedNames(names []string, at place) (map[string]string, error) {
	if Taken == "replace" {
		return nil, nil
	}
	taken, unknown, err := c.remote.Lookup(To, names)
	if err != nil && !errors.Is(err, fs.ErrPermission) {
		return nil, err
	}

	blocked := map[string]string{}
	for _, name := range names {
		if reason := cmp.Or(err, unknown[name]); reason != nil {
			blocked[name] = fmt.Sprintf("it is not known whether its name is free: %v; "+
				"correct that, or set Taken=replace", reason)
		}
	}
	for name, file := range taken {
		part, err := c.GetXattr(copyOf(name, at), partAttr)
		if isOwn := err == nil && string(part) == file.Version; !isOwn {
			blocked[name] = nameTaken
		}
	}
	return blocked, nil
}

// report names the held files, once all have had their try. An importer has some time to free a
// name.
func (c *call) report() error {
	if waiting, err := c.namesIn(queued, 1, 0); err != nil || len(waiting) > 0 {
		return err
	}
	names, err := c.namesIn(held, 0, 0)
	if err != nil {
		return err
	}

	var lines []string
	for _, name := range names {
		reason, err := c.GetXattr(copyOf(name, held), reasonAttr)
		if err != nil {
			return err
		}
		info, err := c.Lstat(copyOf(name, held))
		if err != nil {
			return err
		}
		if string(reason) != nameTaken || c.Now().Sub(info.ModTime()) > 15*time.Minute {
			lines = append(lines, fmt.Sprintf("cannot deliver %q: %s", name, reason))
		}
	}

	leftovers, err := c.leftovers()
	if err != nil {
		return err
	}
	for _, folder := range leftovers {
		lines = append(lines, fmt.Sprintf("cannot remove %q from the server; have it removed%s", folder, plainAdvice))
	}
	return c.remote.Report(lines)
}
