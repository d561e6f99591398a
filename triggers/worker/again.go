package worker

import (
	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

// onAgain serves the worker's request for a further step.
func (s *server) onAgain(d *protocol.Decoder) error {
	if err := d.End(); err != nil {
		return err
	}
	return s.host.Again()
}
