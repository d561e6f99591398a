package gc

import (
	"slices"

	"github.com/wakefs/wakefs/fs"
)

// Hold keeps the stripes for which wanted returns true, even once they are dead. It replaces the
// previous hold, and nil ends that. A hold gives way on disks that are about to run out of space.
func (c *Collector) Hold(wanted func(fs.StripeID) bool) {
	if wanted == nil {
		c.hold.Store(nil)
	} else {
		c.hold.Store(&wanted)
	}
	c.Kick()
}

// holds reports whether a dead stripe must stay.
func (c *Collector) holds(id fs.StripeID, pg *fs.PG) bool {
	wanted := c.hold.Load()
	return wanted != nil && (*wanted)(id) && !slices.ContainsFunc(pg.Members, c.runsOut)
}

// runsOut reports whether a server's writers are about to wait for space.
func (c *Collector) runsOut(id fs.ServerID) bool {
	s := c.cfg.ServerStatus(id)
	return s.Failed == "" && s.Free < lowMark(s.Capacity)/2
}

// holdGivesWay reports whether the next pass frees space that a hold has kept.
func (c *Collector) holdGivesWay() bool {
	if c.hold.Load() == nil {
		return false
	}
	for id := range *c.retained.Load() {
		if c.runsOut(id) {
			return true
		}
	}
	return false
}
