package deliver

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"
)

const nameTaken = "the server still has a file of that name; have it taken away, or set Taken=replace"

// A note is the result of the last try of a delivery. It is a file of State/notes.
type note struct {
	Name        string
	IsDelivered bool

	Reason    string    // why the delivery is held
	Since     time.Time // the first try that has failed
	Tried     time.Time // the last
	HasWaited bool      // its event has been postponed since that try
}

func noteOf(d delivery) string { return State + "/notes/" + hashOf(d.Copy) }

// readNote returns the zero note if there is none.
func (c *call) readNote(file string) (n note, err error) {
	data, err := c.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return n, nil
	}
	if err == nil {
		err = json.Unmarshal(data, &n)
	}
	return n, err
}

func (c *call) writeNote(d delivery, n note) error {
	n.Name = d.Name
	data, err := json.Marshal(n)
	if err != nil {
		return err
	}
	return c.WriteFile(noteOf(d), data)
}

// allNotes returns the notes by their paths.
func (c *call) allNotes() (map[string]note, error) {
	entries, err := c.entriesOf(State + "/notes")
	notes := map[string]note{}
	for _, info := range entries {
		file := State + "/notes/" + info.Name()
		if notes[file], err = c.readNote(file); err != nil {
			return nil, err
		}
	}
	return notes, err
}

// delivered records that the server has a file.
func (c *call) delivered(d delivery) error {
	c.Logf("delivered %q", d.Name)
	if isEarlier(d) {
		return c.removeEarlier(d)
	}

	mark, err := c.markOfCopy(d.Copy)
	if err != nil {
		return err
	}
	twins, err := c.twinsOf(d.Name, mark)
	for _, twin := range twins {
		c.logTwin(twin.Name, d.Name)
		err = cmp.Or(err, c.writeNote(twin, note{IsDelivered: true}))
	}
	return errors.Join(err, c.noteOvertaken(d.Name), c.writeNote(d, note{IsDelivered: true}))
}

// hold records why the server has not taken a file.
func (c *call) hold(d delivery, reason string) error {
	last, err := c.readNote(noteOf(d))
	if err != nil {
		return err
	}
	if last.Reason != reason {
		c.Logf("%q is held: %s", d.Name, reason)
	}

	next := note{Reason: reason, Since: last.Since, Tried: c.Now()}
	if next.Since.IsZero() {
		next.Since = next.Tried
	}
	if next.Tried.Before(c.scheduled) { // the leader's clock is ahead
		next.Tried = c.scheduled
	}
	return c.writeNote(d, next)
}

func (c *call) holdAll(list []delivery, reason string) error {
	for _, d := range list {
		if err := c.hold(d, reason); err != nil {
			return err
		}
	}
	return nil
}

// holdTakenNames asks the server for the names of the deliveries that are in doubt, and holds those
// that may not be written. It returns all others.
func (c *call) holdTakenNames(due []delivery, isInDoubt func(delivery) bool) (rest []delivery, err error) {
	if Taken == "replace" {
		return due, nil
	}

	asked := slices.DeleteFunc(slices.Clone(due), func(d delivery) bool { return !isInDoubt(d) })
	taken, unknown, refusal := c.remote.Lookup(To, namesOf(asked))
	if refusal != nil && !errors.Is(refusal, fs.ErrPermission) {
		return nil, refusal
	}

	for _, d := range due {
		file, isTaken := taken[d.Name]
		switch doubt := cmp.Or(refusal, unknown[d.Name]); {
		case isTaken && c.partOf(d) != file.Version:
			err = c.hold(d, nameTaken)
		case doubt != nil && isInDoubt(d):
			err = c.hold(d, fmt.Sprintf("it is not known whether its name is free: %v; "+
				"correct that, or set Taken=replace", doubt))
		default:
			rest = append(rest, d)
		}
		if err != nil {
			return nil, err
		}
	}
	return rest, nil
}

// removeStaleNotes removes the notes of held files that this scheduled run has not met, because
// their events were dropped. If such an event comes after all, its file is simply tried.
func (c *call) removeStaleNotes() error {
	notes, err := c.allNotes()
	for file, n := range notes {
		if !n.IsDelivered && n.Tried.Before(c.scheduled) {
			err = cmp.Or(err, c.Remove(file))
		}
	}
	return err
}

// report names the held files. An importer has some time to free a name.
func (c *call) report() error {
	lines, err := c.reportOnEarlier()
	if err != nil {
		return err
	}

	notes, err := c.allNotes()
	if err != nil {
		return err
	}
	for _, n := range notes {
		if !n.IsDelivered && (n.Reason != nameTaken || c.Now().Sub(n.Since) > 15*time.Minute) {
			lines = append(lines, fmt.Sprintf("cannot deliver %q: %s", n.Name, n.Reason))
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
