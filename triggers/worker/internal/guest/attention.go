package guest

import (
	"errors"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

// Attention implements wake.Monitor.
func (h *client) Attention() (list []wake.Problem, err error) {
	lost := h.call(protocol.OpAttention, func(*protocol.Conn) {}, func(d *protocol.Decoder) {
		if err = d.Result(); err == nil {
			list = d.Problems()
		}
	})
	return list, errors.Join(lost, err)
}
