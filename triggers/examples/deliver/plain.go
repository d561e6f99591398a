package deliver

import (
	"errors"
	"io/fs"
	"maps"
	"slices"
)

const plainAdvice = "; if the account may only upload, set Upload=plain"

// anyPart is the partAttr of a copy whose name was free, and whose upload may have begun.
const anyPart = "any"

// partOf returns the partAttr of a delivery, or "".
func (c *call) partOf(d delivery) string {
	part, _ := c.GetXattr(d.Copy, partAttr) // without it, the upload replaces nothing
	return string(part)
}

// beginPlainly takes step 2 of a plain upload if names are chosen, and otherwise step 1.
func (c *call) beginPlainly(due []delivery) error {
	chosen := slices.DeleteFunc(slices.Clone(due), func(d delivery) bool { return c.partOf(d) != anyPart })
	if len(chosen) > 0 {
		return c.uploadPlainly(firstBatch(chosen))
	}
	return c.chooseFreeNames(firstBatch(due))
}

// chooseFreeNames is step 1 of a plain upload. It commits before the upload, so that a later
// attempt writes over its own half file, and does not wait for it.
func (c *call) chooseFreeNames(batch []delivery) error {
	if _, err := c.checkFolders(); err != nil {
		return err
	}

	free, err := c.holdTakenNames(batch, func(delivery) bool { return true })
	for _, d := range free {
		err = errors.Join(err, c.SetXattr(d.Copy, partAttr, []byte(anyPart)))
	}
	return err
}

// uploadPlainly is step 2 of a plain upload.
func (c *call) uploadPlainly(batch []delivery) error {
	failed, err := c.send(batch, To, "")
	if err != nil {
		return err
	}

	parts, _, err := c.remote.Lookup(To, slices.Collect(maps.Keys(failed)))
	if err != nil && !errors.Is(err, fs.ErrPermission) {
		return err
	}
	for _, d := range batch {
		if failed[d.Name] == nil {
			continue
		}
		if err := c.SetXattr(d.Copy, partAttr, []byte(parts[d.Name].Version)); err != nil {
			return err
		}
	}
	return c.settle(batch, failed)
}
