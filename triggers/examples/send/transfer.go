package send

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"strings"

	"github.com/wakefs/wakefs/triggers/wake"
)

// advance takes step 2 or 3. It discards the ticket if the file has changed or is gone.
func (c *call) advance(t *ticket) error {
	err := c.check(t)
	switch {
	case err != nil:
	case t.isMisdirected():
		err = errNoUpload
	case len(t.Parts) == 0:
		err = c.sendParts(t)
	default:
		err = c.deliver(t)
	}
	switch {
	case errors.Is(err, errChanged):
		if err := c.abort(t); err != nil {
			return err
		}
		return c.Remove(c.ticketOf(t.Path))
	case errors.Is(err, errNoUpload):
		// It was never completed there: a repeated completion would have succeeded.
		c.Logf("the centre no longer has the upload of %q; starting again", t.Path)
		if err := c.start(t); err != nil {
			return err
		}
		return c.save(t)
	}
	return err
}

// sendParts is step 2. The centre keeps the progress, so it may take any number of calls.
func (c *call) sendParts(t *ticket) error {
	if t.After != "" {
		if other, _ := c.load(c.ticketOf(t.After)); other != nil && other.precedes(t) {
			return fmt.Errorf("%w: %q", errTurn, t.After)
		}
	}
	stored, err := c.listParts(t)
	if err != nil {
		return err
	}

	// On a link that drops, each call begins with one unit, and doubles it while parts get through.
	size := t.largestPart()
	if t.WasCut {
		size = t.unit()
	}
	var tags []string
	var numbers []int
	for offset := int64(0); len(tags) == 0 || offset < t.Size; {
		number := int(offset/t.unit()) + 1
		p := stored[number]
		if p.ETag == "" {
			if c.sentPart && !c.canAfford(size) {
				return errYield
			}
			p.Size = min(size, t.Size-offset)
			p.ETag, err = c.putPart(t, number, offset, p.Size)
			// A change comes first, because it may be why the part has failed.
			if err := cmp.Or(c.check(t), err); err != nil {
				return c.partFailed(t, number, err)
			}
			c.sentPart = true
			size = min(2*size, t.largestPart())
		}

		offset += p.Size
		fillsUnits := p.Size > 0 && p.Size%t.unit() == 0 && offset < t.Size
		if !fillsUnits && offset != t.Size {
			return fmt.Errorf("%s lists %d bytes for part %d, which were never sent", Bucket, p.Size, number)
		}
		tags = append(tags, p.ETag)
		numbers = append(numbers, number)
	}

	t.Parts = tags
	t.Numbers = numbers
	return c.save(t)
}

// partFailed returns err, unless it can change the ticket so that the next call gets further.
func (c *call) partFailed(t *ticket, number int, err error) error {
	switch {
	case errors.Is(err, errFull) && number > 1:
		return c.giveWay(t, err)
	case t.noteCut(err):
		c.Logf("%v; the rest of %q goes in small parts", err, t.Path)
		return c.save(t)
	}
	return err
}

// giveWay frees the room that a ticket's parts take at the centre, and lets it wait for the next
// smaller file. Otherwise the first parts of several files could fill a quota for ever. The
// smallest file keeps its parts, and gets the error full.
func (c *call) giveWay(t *ticket, full error) error {
	var next *ticket
	err := c.Walk(path.Join(State, c.Trigger()+".tickets"), func(name string, info wake.FileInfo) error {
		if info.IsDir() {
			return nil
		}
		other, _ := c.load(name)
		if other != nil && other.precedes(t) && (next == nil || next.precedes(other)) {
			next = other
		}
		return nil
	})
	if err != nil {
		return err
	}
	if next == nil {
		return full
	}
	if err := c.abort(t); err != nil {
		return err
	}
	t.After = next.Path
	return c.save(t)
}

// canAfford reports whether the call should send another part, which it reads twice. It uses only a
// little of its wall budget, so that other files get their turn.
func (c *call) canAfford(size int64) bool {
	const spare = 2 << 20 // bytes, for responses and the ticket
	all, left := c.Budget(), c.Left()
	hasBytes := left.Read > 2*size+spare && left.Write > size+spare
	hasTime := left.CPU > all.CPU/2 && all.Wall-left.Wall < all.Wall/20
	return hasBytes && hasTime && left.Ops > all.Ops/2
}

// deliver is step 3.
func (c *call) deliver(t *ticket) error {
	if err := c.complete(t); err != nil {
		return err
	}
	if err := c.finish(t); err != nil {
		return err
	}
	c.Logf("delivered %q", t.Path)
	return c.Remove(c.ticketOf(t.Path))
}

// finish removes a delivered file, or records its version. If the file changes before the call has
// committed, that is a conflict, and it stays.
func (c *call) finish(t *ticket) error {
	if Mode == "copy" {
		return c.store(c.recordOf(t.Path), []byte(t.receipt()))
	}
	if err := c.check(t); err != nil {
		return err
	}
	return c.Remove(t.Path)
}

// forget removes the record of a file that is gone. The centre keeps its copy.
func (c *call) forget(name string) error {
	if _, ok, err := c.find(name); ok || err != nil {
		return err
	}
	return unlessMissing(c.Remove(c.recordOf(name)))
}

// Files and their state.

func isBelowIn(name string) bool { return strings.HasPrefix(name, strings.TrimSuffix(In, "/")+"/") }

// find describes a file, and reports whether it is a regular one below In.
func (c *call) find(name string) (info wake.FileInfo, ok bool, err error) {
	if !isBelowIn(name) {
		return info, false, nil
	}
	info, err = c.Lstat(name)
	if errors.Is(err, wake.ErrNotDir) {
		return info, false, nil
	}
	return info, err == nil && info.Mode().IsRegular(), unlessMissing(err)
}

// versionOf identifies a file's content. Once that has changed, the version never returns.
func versionOf(info wake.FileInfo) string {
	return fmt.Sprintf("%d.%d", info.Ino(), info.DataVersion())
}

// check returns errChanged unless a ticket's file has its version, and errOpen if removing the file
// could lose what a program is writing. The call for a ticket comes long after the file was ready.
func (c *call) check(t *ticket) error {
	info, ok, err := c.find(t.Path)
	switch {
	case err != nil:
		return err
	case !ok || versionOf(info) != t.Version:
		return errChanged
	case Mode == "move" && info.OpenForWriting():
		return errOpen
	}
	return nil
}
