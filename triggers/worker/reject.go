package worker

import (
	"fmt"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

// onReject serves the worker's rejection of an event.
func (s *server) onReject(d *protocol.Decoder) error {
	e, reason := d.Event(), d.Text()
	if err := d.End(); err != nil {
		return err
	}

	if rejecter, ok := s.host.(wake.Rejecter); ok {
		s.c.PutError(rejecter.Reject(e, reason))
	} else {
		s.c.PutError(fmt.Errorf("reject: %w", wake.ErrNotSupported))
	}
	return nil
}
