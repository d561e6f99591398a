package guest

import (
	"errors"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

// Usage implements wake.Metered.
func (h *client) Usage(hour time.Time) ([]wake.Usage, error) {
	return h.askUsage(protocol.UsageOfHour, hour)
}

// Stored implements wake.Metered.
func (h *client) Stored() ([]wake.Usage, error) {
	return h.askUsage(protocol.UsageStored, time.Unix(0, 0))
}

func (h *client) askUsage(query protocol.UsageQuery, hour time.Time) (list []wake.Usage, err error) {
	h.usage.Lock()
	defer h.usage.Unlock()

	for more := true; more; query = protocol.UsageRest {
		lost := h.call(protocol.OpUsage, func(c *protocol.Conn) {
			c.PutUint(uint64(query))
			c.PutInt(hour.Unix())
		}, func(d *protocol.Decoder) {
			if err = d.Result(); err == nil {
				list = append(list, d.Usage()...)
				more = d.Bool()
			}
		})
		if err = errors.Join(lost, err); err != nil {
			return nil, err
		}
	}
	return list, nil
}
