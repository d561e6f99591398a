package placement

import (
	"github.com/wakefs/wakefs/chunks/protection"
	"github.com/wakefs/wakefs/fs"
)

// A lazyCensus is taken when it is first needed. If that fails, it is empty, and whatever was
// decided with it must be discarded.
type lazyCensus struct {
	take  func() ([]fs.CensusRow, error)
	list  []fs.CensusRow
	bytes map[fs.PGID]uint64 // nil until it is taken
	kept  map[fs.PGID]uint64 // the same without garbage and automatic history
	err   error
}

func (c *lazyCensus) rows() []fs.CensusRow {
	c.stored()
	return c.list
}

// stored returns the bytes of data in each group.
func (c *lazyCensus) stored() map[fs.PGID]uint64 {
	if c.bytes == nil {
		c.bytes, c.kept = map[fs.PGID]uint64{}, map[fs.PGID]uint64{}
		c.list, c.err = c.take()
		for _, row := range c.list {
			c.bytes[row.PG] += row.Bytes
			c.kept[row.PG] += protection.Kept(&row)
		}
	}
	return c.bytes
}

// keptBytes is like stored, without garbage and automatic history.
func (c *lazyCensus) keptBytes() map[fs.PGID]uint64 {
	c.stored()
	return c.kept
}
