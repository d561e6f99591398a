package worker

import (
	"time"

	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

// onPostpone serves the worker's postponement of an event.
func (s *server) onPostpone(d *protocol.Decoder) error {
	e, delay, reason := d.Event(), time.Duration(d.Int()), d.Text()
	if err := d.End(); err != nil {
		return err
	}

	s.c.PutError(s.host.Postpone(e, delay, reason))
	return nil
}

// onResumed reports to the worker whether its events have had an earlier step.
func (s *server) onResumed(d *protocol.Decoder) error {
	if err := d.End(); err != nil {
		return err
	}

	s.c.PutBool(s.host.Resumed())
	return nil
}
