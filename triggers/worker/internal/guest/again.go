package guest

import "github.com/wakefs/wakefs/triggers/worker/internal/protocol"

// Again implements wake.Stepper.
func (h *client) Again() error { return h.call(protocol.OpAgain, func(*protocol.Conn) {}, nil) }
