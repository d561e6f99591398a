package deliver

import (
	"errors"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/text/unicode/norm"

	"github.com/wakefs/wakefs/triggers/wake"
)

// A batch is full at either size.
const (
	batchFiles = 500
	batchBytes = 256 << 20
)

// A delivery is one version of a file.
type delivery struct {
	Name string // the path below To
	Copy string // the path of its copy

	// Only the deliveries in call.lines have these.
	event  int // the index in call.events, or noEvent
	size   int64
	mark   string // see markOf
	isGone bool   // the file was deleted, or the copy was skipped
	note   note
}

const noEvent = -1

// isScheduledRun reports whether an event belongs to no file of the user.
func isScheduledRun(e wake.Event) bool { return e.Type == wake.Every || isBell(e) }

// formLines finds the deliveries of the call's events, and puts them behind those of an earlier
// release.
func (c *call) formLines() error {
	var own []delivery
	isKept := map[string]bool{} // a deletion that a newer version has followed was an overwrite
	for i := len(c.events) - 1; i >= 0; i-- {
		e := c.events[i]
		if isScheduledRun(e) {
			if e.Time.After(c.scheduled) {
				c.scheduled = e.Time
			}
			continue
		}

		isKept[e.Path] = isKept[e.Path] || e.Type != wake.Remove
		d, err := c.describe(delivery{Name: nameOf(e), Copy: copyOf(e), event: i, isGone: !isKept[e.Path]})
		if err != nil {
			return err
		}
		own = append(own, d)
	}
	slices.Reverse(own)

	earlier, err := c.earlierDeliveries(namesOf(own))
	if err != nil {
		return err
	}

	lineOf := map[string]int{}
	for _, d := range append(earlier, own...) {
		if _, ok := lineOf[d.Name]; !ok {
			lineOf[d.Name] = len(c.lines)
			c.lines = append(c.lines, nil)
		}
		c.lines[lineOf[d.Name]] = append(c.lines[lineOf[d.Name]], d)
	}
	return nil
}

// describe completes a delivery from its copy and its note. The copy has the name under which the
// file was queued, whatever In is now.
func (c *call) describe(d delivery) (_ delivery, err error) {
	if d.note, err = c.readNote(noteOf(d)); err != nil {
		return d, err
	}

	info, err := c.Lstat(d.Copy)
	if errors.Is(err, fs.ErrNotExist) {
		d.isGone = true
		return d, nil
	}
	if err != nil {
		return d, err
	}

	name, err := c.GetXattr(d.Copy, nameAttr)
	d.Name, d.size = string(name), info.Size()
	if err == nil {
		d.mark, err = c.markOfCopy(d.Copy)
	}
	return d, err
}

// mayBeSent returns those deliveries of a batch that are in the call's lines, and have copies.
func (c *call) mayBeSent(batch []delivery) []delivery {
	present := map[string]bool{}
	for _, line := range c.lines {
		for _, d := range line {
			present[d.Copy] = !d.isGone
		}
	}
	return slices.DeleteFunc(slices.Clone(batch), func(d delivery) bool { return !present[d.Copy] })
}

// conclude is step 4. It returns the first version of each name that is due for a try.
func (c *call) conclude() (due []delivery, err error) {
	for _, line := range c.lines {
		for len(line) > 0 && (line[0].note.IsDelivered || line[0].isGone) {
			if err := c.endEvent(line[0]); err != nil {
				return nil, err
			}
			line = line[1:]
		}
		if len(line) == 0 {
			continue
		}

		first := line[0]
		waiter := slices.IndexFunc(line, func(d delivery) bool { return d.event != noEvent })
		switch {
		case waiter >= 0 && first.note.Reason != "" && !first.note.HasWaited:
			if err := c.awaitSchedule(first, line[waiter].event); err != nil {
				return nil, err
			}
		case waiter >= 0 || c.isDue(first):
			due = append(due, first)
		}
	}
	return due, nil
}

// isDue reports whether a delivery for which no event waits is to be tried.
func (c *call) isDue(d delivery) bool { return d.note.Reason == "" || d.note.Tried.Before(c.scheduled) }

// endEvent ends the event of a version that was delivered or withdrawn. Older copies of the file
// have no events, which would be before this one.
func (c *call) endEvent(d delivery) error {
	e := c.events[d.event]
	c.decided[d.event] = true
	if err := errors.Join(c.RemoveAll(noteOf(d)), c.removeCopiesUpTo(e)); err != nil || d.note.IsDelivered {
		return err
	}
	if e.Type == wake.Remove {
		return c.Reject(e, "it is not delivered, since it was deleted while it waited")
	}
	return c.Reject(e, "this version is not delivered, since it was skipped for a newer one, or its copy was removed")
}

// awaitSchedule postpones an event because a delivery is held. Each scheduled run ends the delay.
func (c *call) awaitSchedule(held delivery, event int) error {
	delay, err := time.ParseDuration(Retry)
	if err != nil { // it is a cron expression
		delay = 24 * time.Hour
	}

	c.decided[event] = true
	held.note.HasWaited = true
	return errors.Join(c.writeNote(held, held.note), c.Postpone(c.events[event], delay, held.note.Reason))
}

// firstBatch returns deliveries in which a server can take no two files or folders for the same,
// and which have no twins among them.
func firstBatch(due []delivery) (batch []delivery) {
	var size int64
	spellings, marks := map[string]string{}, map[string]bool{}
	for _, d := range due {
		if len(batch) < batchFiles && size < batchBytes && !marks[d.mark] && addSpellings(spellings, d.Name) {
			marks[d.mark] = d.mark != ""
			batch = append(batch, d)
			size += d.size
		}
	}
	return batch
}

// addSpellings reports whether a name and its folders are spelled like those before.
func addSpellings(spellings map[string]string, name string) bool {
	for p := name; p != "."; p = path.Dir(p) {
		folded := ignoredEnding.ReplaceAllString(strings.ToUpper(norm.NFC.String(p)), "$1")
		if other, ok := spellings[folded]; ok && other != p {
			return false
		}
		spellings[folded] = p
	}
	return true
}

// ignoredEnding matches what Windows drops from a name.
var ignoredEnding = regexp.MustCompile(`[. ]+(/|$)`)

func namesOf(list []delivery) (names []string) {
	for _, d := range list {
		names = append(names, d.Name)
	}
	return names
}
