package deliver

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

// Releases 0.8.0 and 0.9.0 ended a file's event at once, and kept a queue of their own. Its copies
// have no events, so they go out with the scheduled runs, and before newer versions of their names.
//
// That queue stays when the function is removed, and may be for another partner. So this
// installation adopts the queue only on one of these proofs:
//
//   - The earlier release has tried the login with the present settings.
//   - An event for State/bell waits. The earlier release wrote that file whenever it queued a copy,
//     and a removal drops all events. A person can write the file too.

// earlierPlaces are the folders of that queue, from the oldest version of a name to the newest.
// They have the copies under the hashes of their names, except that the last has a folder for each.
var earlierPlaces = []string{"sending", "held", "queued", "later"}

func isBell(e wake.Event) bool { return e.Path == path.Join(State, "bell") }

func isEarlier(d delivery) bool { return !strings.HasPrefix(d.Copy, State+"/waiting/") }

// earlierHashes returns the hashes of the names that have copies in some places.
func (c *call) earlierHashes(places []string) (hashes []string, err error) {
	for _, place := range places {
		entries, err := c.entriesOf(path.Join(State, place))
		if err != nil {
			return nil, err
		}
		for _, info := range entries {
			hashes = append(hashes, info.Name())
		}
	}
	return hashes, nil
}

// oldestEarlier returns the oldest version of a name. It has no Copy if there is none.
func (c *call) oldestEarlier(hash string) (delivery, error) {
	for _, place := range earlierPlaces[:3] {
		if file := path.Join(State, place, hash); c.Exists(file) {
			return c.describe(delivery{Copy: file, event: noEvent})
		}
	}

	versions, err := c.entriesOf(path.Join(State, "later", hash))
	if err != nil || len(versions) == 0 {
		return delivery{}, err
	}
	return c.describe(delivery{Copy: path.Join(State, "later", hash, versions[0].Name()), event: noEvent})
}

// earlierDeliveries returns the oldest version of each of the names that has any, and a batch of
// others that are due.
func (c *call) earlierDeliveries(names []string) (list []delivery, err error) {
	all, err := c.earlierHashes(earlierPlaces)
	if err != nil || len(all) == 0 {
		return nil, err
	}
	sending, err := c.takeOverBatch()
	if err != nil {
		return nil, err
	}
	if isAdopted, err := c.adopt(); !isAdopted {
		return nil, err
	}

	var needed []string
	for _, name := range append(names, sending...) {
		needed = append(needed, hashOf(name))
	}

	seen, others := map[string]bool{}, 0
	for i, hash := range append(needed, all...) {
		if seen[hash] || others == batchFiles {
			continue
		}
		seen[hash] = true

		if err := c.skipOvertaken(hash); err != nil {
			return nil, err
		}
		d, err := c.oldestEarlier(hash)
		switch {
		case err != nil:
			return nil, err
		case d.Copy != "" && i < len(needed):
			list = append(list, d)
		case d.Copy != "" && c.isDue(d):
			list = append(list, d)
			others++
		}
	}
	return list, nil
}

// takeOverBatch converts a batch that the earlier release has begun. It returns the names of the
// batch that is under way, whichever release has uploaded it.
func (c *call) takeOverBatch() (names []string, err error) {
	isUploaded := c.at.Uploaded != "" && c.at.Partner == "" && len(c.at.Batch) == 0
	if !isUploaded && !c.at.Plain {
		return namesOf(c.at.Batch), nil
	}

	hashes, err := c.earlierHashes(earlierPlaces[:1])
	for _, hash := range hashes {
		d, err := c.oldestEarlier(hash)
		if err == nil && c.at.Plain {
			err = c.SetXattr(d.Copy, partAttr, []byte(anyPart))
		}
		if err != nil {
			return nil, err
		}
		if isUploaded {
			c.at.Batch = append(c.at.Batch, d)
		}
	}

	c.at.Plain = false
	if isUploaded {
		c.at.Partner = "unknown"
	}
	return namesOf(c.at.Batch), err
}

// adopt reports whether the queue is for the present partner, and records that.
func (c *call) adopt() (bool, error) {
	partner, err := c.ReadFile(State + "/adopted")
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	if string(partner) == partnerID() {
		return true, nil
	}

	idOf080 := fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, c.server, To, Temp)))
	if c.at.Checked != c.settingsID() && c.at.Checked != idOf080 && !slices.ContainsFunc(c.events, isBell) {
		return false, nil
	}
	err = c.WriteFile(State+"/adopted", []byte(partnerID()))
	return err == nil, err
}

// noteOvertaken records that the partner has a newer version of a name than a queue that is not
// adopted.
func (c *call) noteOvertaken(name string) error {
	d, err := c.oldestEarlier(hashOf(name))
	if err != nil || d.Copy == "" {
		return err
	}
	return c.WriteFile(State+"/overtaken/"+hashOf(name), []byte(partnerID()))
}

// skipOvertaken removes the versions of a name that would replace a newer one at the partner.
func (c *call) skipOvertaken(hash string) error {
	mark := State + "/overtaken/" + hash
	partner, err := c.ReadFile(mark)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}

	for err == nil && string(partner) == partnerID() {
		var d delivery
		if d, err = c.oldestEarlier(hash); err != nil || d.Copy == "" {
			break
		}
		c.Logf("skipped an old version of %q, since the server has got a newer one", d.Name)
		err = c.removeEarlier(d)
	}
	return errors.Join(err, c.Remove(mark))
}

// removeEarlier removes the copy of a version that was delivered or skipped.
func (c *call) removeEarlier(d delivery) error {
	if err := errors.Join(c.RemoveAll(d.Copy), c.RemoveAll(noteOf(d))); err != nil {
		return err
	}

	folder := path.Join(State, "later", hashOf(d.Name))
	if versions, err := c.entriesOf(folder); err != nil || len(versions) > 0 {
		return err
	}
	return c.RemoveAll(folder)
}

func (c *call) hasUnreportedQueue() (bool, error) {
	if c.at.Warned {
		return false, nil
	}
	all, err := c.earlierHashes(earlierPlaces)
	return len(all) > 0, err
}

// reportOnEarlier returns a line for a queue that is not empty. No other report knows its files.
func (c *call) reportOnEarlier() ([]string, error) {
	all, err := c.earlierHashes(earlierPlaces)
	if err != nil || len(all) == 0 {
		return nil, err
	}
	isAdopted, err := c.adopt()
	if err != nil {
		return nil, err
	}
	if isAdopted {
		d, err := c.oldestEarlier(all[0])
		return []string{fmt.Sprintf("files that an earlier version of deliver has queued, such as %q, count as done "+
			"although the server does not have them yet; they are tried at each scheduled run", d.Name)}, err
	}

	return []string{fmt.Sprintf("an earlier version of deliver has left undelivered files in %s, which may be for "+
		"another partner; to send them to %s, create the file %[1]s/bell in wakefs; to discard them, "+
		"remove the folders %[3]s in %[1]s", State, Server, strings.Join(earlierPlaces, ", "))}, nil
}
