package worker

import (
	"github.com/wakefs/wakefs/triggers/worker/internal/protocol"
)

// onSetProblem serves the worker's report that its function needs a person, or no longer does.
func (s *server) onSetProblem(d *protocol.Decoder) error {
	name, text := d.Text(), d.Text()
	if err := d.End(); err != nil {
		return err
	}

	s.c.PutError(s.host.SetProblem(name, text))
	return nil
}
