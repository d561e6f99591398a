package guest

import (
	"errors"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

// Reject implements wake.Rejecter.
func (h *client) Reject(e wake.Event, reason string) (err error) {
	if err := h.checked(string(e.Type), e.Path); err != nil {
		return err
	}

	identity := wake.Event{Type: e.Type, Path: e.Path, Ino: e.Ino, Version: e.Version}
	lost := h.call(protocol.OpReject, func(c *protocol.Conn) {
		c.PutEvent(&identity)
		c.PutString(protocol.Clip(reason))
	}, func(d *protocol.Decoder) { err = d.Result() })
	return errors.Join(lost, err)
}
