package guest

import (
	"errors"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

// Postpone implements wake.Postponer.
func (h *client) Postpone(e wake.Event, delay time.Duration, reason string) (err error) {
	if err := h.checked(string(e.Type), e.Path); err != nil {
		return err
	}

	identity := wake.Event{Type: e.Type, Path: e.Path, Time: e.Time}
	lost := h.call(protocol.OpPostpone, func(c *protocol.Conn) {
		c.PutEvent(&identity)
		c.PutInt(int64(delay))
		c.PutString(protocol.Clip(reason))
	}, func(d *protocol.Decoder) { err = d.Result() })
	return errors.Join(lost, err)
}

// Resumed implements wake.Postponer.
func (h *client) Resumed() (resumed bool) {
	// If the node is lost, the call cannot commit.
	_ = h.call(protocol.OpResumed, func(*protocol.Conn) {}, func(d *protocol.Decoder) { resumed = d.Bool() })
	return resumed
}
