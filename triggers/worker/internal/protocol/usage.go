package protocol

import (
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
)

// A UsageQuery is what an OpUsage asks for.
type UsageQuery uint8

// The values of UsageQuery.
const (
	UsageOfHour UsageQuery = iota
	UsageStored
	UsageRest // of the last result
)

// UsagePage is how many rows fit into a frame, even if their folders have 4,096 bytes.
const UsagePage = MaxData / (5 << 10)

// PutUsage appends a list of at most UsagePage rows.
func (c *Conn) PutUsage(list []wake.Usage) {
	c.PutUint(uint64(len(list)))
	for _, u := range list {
		c.PutUint(uint64(u.Owner))
		c.PutString(u.Folder)
		c.PutString(u.Service)
		for _, n := range []int64{u.Requests, u.Received, u.Sent, u.Written, int64(u.CPU), u.Files, u.Stored} {
			c.PutInt(n)
		}
	}
}

func (d *Decoder) Usage() (list []wake.Usage) {
	for range d.Count() {
		list = append(list, wake.Usage{
			Owner: uint32(d.Uint()), Folder: d.Text(), Service: d.Text(),
			Requests: d.Int(), Received: d.Int(), Sent: d.Int(), Written: d.Int(), CPU: time.Duration(d.Int()),
			Files: d.Int(), Stored: d.Int(),
		})
	}
	return list
}
