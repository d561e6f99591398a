package guest

import (
	"errors"

	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

// SetProblem implements wake.ProblemSetter.
func (h *client) SetProblem(name, text string) (err error) {
	lost := h.call(protocol.OpSetProblem, func(c *protocol.Conn) {
		c.PutString(protocol.Clip(name))
		c.PutString(protocol.Clip(text))
	}, func(d *protocol.Decoder) { err = d.Result() })
	return errors.Join(lost, err)
}
