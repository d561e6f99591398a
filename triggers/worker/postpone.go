package worker

import (
	"fmt"
	"time"

	"github.com/wakefs/wakefs/triggers/wake"
	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

// onPostpone serves the worker's postponement of an event.
func (s *server) onPostpone(d *protocol.Decoder) error {
	e, delay, reason := d.Event(), time.Duration(d.Int()), d.Text()
	if err := d.End(); err != nil {
		return err
	}

	if postponer, ok := s.host.(wake.Postponer); ok {
		s.c.PutError(postponer.Postpone(e, delay, reason))
	} else {
		s.c.PutError(fmt.Errorf("postpone: %w", wake.ErrNotSupported))
	}
	return nil
}

// onResumed reports to the worker whether its events have had an earlier step.
func (s *server) onResumed(d *protocol.Decoder) error {
	if err := d.End(); err != nil {
		return err
	}

	postponer, ok := s.host.(wake.Postponer)
	s.c.PutBool(ok && postponer.Resumed())
	return nil
}
