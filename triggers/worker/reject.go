package worker

import (
	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

// onReject serves the worker's rejection of an event.
func (s *server) onReject(d *protocol.Decoder) error {
	e, reason := d.Event(), d.Text()
	if err := d.End(); err != nil {
		return err
	}

	s.c.PutError(s.host.Reject(e, reason))
	return nil
}
